package broker

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func (tb *testBundle) finalize() {
	tb.t.Helper()
	_, err := tb.migration().Finalize(tb.t.Context(), 0, false)
	require.NoError(tb.t, err)
}

// setOptions configures the queue "q" through the first broker.
func (tb *testBundle) setOptions(options map[string]any) error {
	_, err := tb.brokers[0].Configure(tb.t.Context(), ConfigureRequest{Tenant: DefaultTenant, Queue: "q", Options: options})
	return err
}

// endLeases lets all leases and retry delays run out.
func (tb *testBundle) endLeases() {
	tb.t.Helper()
	_, err := tb.brokers[0].db.Pool().Exec(tb.t.Context(), "update waggle.cursor set lease_expires_at = now() where lease is not null")
	require.NoError(tb.t, err)
}

func (tb *testBundle) minutesWithheld() int {
	return tb.number("select coalesce(round(extract(epoch from min(lease_expires_at) - now()) / 60), 0)::int from waggle.cursor")
}

func (tb *testBundle) send(b *Broker, acks ...AckItem) []AckResult {
	tb.t.Helper()
	results := b.Ack(tb.t.Context(), DefaultTenant, QueueMode, acks)
	for _, r := range results {
		require.True(tb.t, r.Success, r.Error)
	}
	return results
}

func TestBackOffDoublesAndCountsPerMessage(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 2)
	a, b := tb.brokers[0], tb.brokers[1]
	require.NoError(t, tb.setOptions(map[string]any{"retryBackoffMs": 3_600_000, "retryBackoffMaxMs": 86_400_000, "retryLimit": 2}))
	tb.push(a, "q", "p", 0, 3)
	fail := func(ack AckItem, minutes int) {
		t.Helper()
		require.False(t, tb.send(b, ack)[0].DLQ)
		require.InDelta(t, float64(minutes)*1.125, tb.minutesWithheld(), float64(minutes)*0.125)
		for _, batch := range []int{1, 200} {
			req := request("q")
			req.Batch = batch
			require.Nil(t, tb.pop(a, req))
		}
		require.Nil(t, tb.pop(tb.add(), request("q")), "a broker that starts during the delay")
		tb.endLeases()
	}
	fail(acksOf(tb.pop(a, request("q")), AckFailed)[0], 60)
	fail(acksOf(tb.pop(a, request("q")), AckFailed)[0], 120)

	third := tb.pop(a, request("q"))
	require.Equal(t, numbers(0, 3), payloads(third))
	tb.send(a, acksOf(third, AckCompleted)[0])
	fail(acksOf(third, AckFailed)[1], 60)
	fail(acksOf(tb.pop(a, request("q")), AckFailed)[0], 120)
	require.True(t, tb.send(a, acksOf(tb.pop(a, request("q")), AckFailed)[0])[0].DLQ)
	require.Equal(t, numbers(2, 3), payloads(tb.pop(b, request("q"))), "a dead letter starts no delay")
}

func TestAckDelayHoldsOnEveryPath(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b, req := tb.brokers[0], request("q")
	req.Partitions = 2
	tb.push(b, "q", "a", 0, 1)
	tb.push(b, "q", "b", 1, 2)
	for path, send := range map[string]func([]AckItem){
		"alone":    func(acks []AckItem) { tb.send(b, acks[0]); tb.send(b, acks[1]) },
		"together": func(acks []AckItem) { tb.send(b, acks...) },
		"transaction": func(acks []AckItem) {
			_, err := b.Transact(t.Context(), Transaction{
				Tenant: DefaultTenant, Operations: []Operation{{Ack: &acks[0], Group: QueueMode}, {Ack: &acks[1], Group: QueueMode}},
			})
			require.NoError(t, err)
		},
	} {
		var acks []AckItem
		for len(acks) < 2 {
			acks = append(acks, acksOf(tb.pop(b, req), AckRetry)...)
		}
		acks[0].Delay, acks[1].Delay = new(time.Hour), new(time.Hour)
		send(acks)
		acks[0].Lease, acks[0].Delay = "", nil
		require.Equal(t, textLease, b.Ack(t.Context(), DefaultTenant, QueueMode, acks[:1])[0].Error)
		require.Equal(t, 60, tb.minutesWithheld(), "%s: an ack without a lease does not end the delay", path)
		require.Nil(t, tb.pop(b, req), path)
		tb.endLeases()
	}
}

func TestOnlyThePoisonMessageIsDeadLettered(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ batch, partitions int }{{1, 1}, {100, 1}, {100, 3}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			t.Parallel()
			tb := newBundle(t, 2)
			tb.finalize()
			require.NoError(t, tb.setOptions(map[string]any{"deliveryLimit": 3}))
			for i, name := range []string{"a", "b", "c"} {
				tb.push(tb.brokers[0], "q", name, 5*i, 5*i+5)
			}
			req := request("q")
			req.Batch, req.Partitions = c.batch, c.partitions
			completed, crashes := map[string][]string{}, 0
			for turn := range 100 {
				got := tb.pop(tb.brokers[turn%2], req)
				if got == nil {
					break
				}
				if slices.Contains(payloads(got), `{"n":7}`) {
					if crashes++; crashes > 1 {
						require.Len(t, payloads(got), 1)
						require.Equal(t, crashes, got.Parts[0].Attempt)
					}
					tb.endLeases()
					continue
				}
				for _, part := range got.Parts {
					require.LessOrEqual(t, part.Attempt, 2)
					completed[part.Partition] = append(completed[part.Partition], payloads(&PopAnswer{Parts: []PopPart{part}})...)
				}
				tb.ackAll(tb.brokers[0], "", got)
			}
			require.Equal(t, 3, crashes)
			require.Equal(t, map[string][]string{"a": numbers(0, 5), "b": slices.Delete(numbers(5, 10), 2, 3), "c": numbers(10, 15)}, completed)
			require.Equal(t, 1, tb.number("select count(*) from waggle.dead_letter where transaction_id = 'txn-7'"))

			tb.push(tb.brokers[0], "q", "b", 20, 25)
			for range 5 {
				got := tb.pop(tb.brokers[0], request("q"))
				require.Equal(t, numbers(20, 25), payloads(got), "isolation has ended, and a retry delay is not an expired lease")
				ack := acksOf(got, AckRetry)[0]
				ack.Delay = new(time.Hour)
				tb.send(tb.brokers[0], ack)
				tb.endLeases()
			}
		})
	}
}

func TestPauseHoldsWithoutTheMesh(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 2)
	b := tb.brokers[1]
	tb.push(b, "q", "p", 0, 1)
	leased := tb.pop(b, request("q"))
	tb.push(b, "q", "p", 1, 2)
	require.NoError(t, tb.setOptions(map[string]any{"paused": true}))
	waiting, got := request("q"), make(chan *PopAnswer, 1)
	waiting.Wait, waiting.Timeout = true, time.Minute
	go func() {
		answer, _ := b.Pop(t.Context(), waiting)
		got <- answer
	}()
	tb.ackAll(b, "", leased)
	tb.push(b, "q", "p", 2, 3)
	require.Nil(t, tb.pop(b, request("q")))
	require.Nil(t, tb.pop(b, onPartition("p")))
	require.Empty(t, got)
	require.NoError(t, tb.setOptions(map[string]any{"paused": false}))
	require.Equal(t, numbers(1, 3), payloads(<-got))
}

func TestADelayDoesNotOutliveItsMessage(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	require.NoError(t, tb.setOptions(map[string]any{"retryBackoffMs": 300_000}))
	tb.push(b, "q", "p", 0, 2)
	ack := acksOf(tb.pop(b, request("q")), AckFailed)[0]
	tb.send(b, ack)
	ack.Lease, ack.Status = "", AckCompleted
	tb.send(b, ack)
	second := tb.pop(b, request("q"))
	require.Equal(t, numbers(1, 2), payloads(second))

	_, err := b.PurgeQueue(t.Context(), DefaultTenant, "q")
	require.NoError(t, err)
	tb.send(b, acksOf(second, AckFailed)...)
	tb.push(b, "q", "p", 2, 3)
	require.Equal(t, numbers(2, 3), payloads(tb.pop(b, request("q"))))
}

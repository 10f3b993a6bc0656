package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/removal"
	"waggle/pg/pgtest"
)

// longRun is more removed records than any reader could visit one by one.
const longRun = 1_000_000_000

// pushSegments pushes segments of ten messages to partition p of queue q, for the numbers from up to but excluding to.
func (tb *testBundle) pushSegments(b *Broker, from, to int) *removal.Log {
	tb.t.Helper()
	for first := from; first < to; first += 10 {
		tb.push(b, "q", "p", first, first+10)
	}
	return removal.Open(tb.t, tb.database.URL, "q", "p")
}

// fetchAt returns the offsets that a fetch of partition p of queue q brings, and where it continues.
func (tb *testBundle) fetchAt(b *Broker, offset int64, maxBytes int, wait time.Duration) (offsets []int64, next int64) {
	tb.t.Helper()
	entries := []FetchEntry{{Queue: "q", Partition: "p", Offset: offset, MaxBytes: maxBytes}}
	request := FetchRequest{Tenant: DefaultTenant, Entries: entries, MaxWait: wait, MinBytes: 1}
	answers, release, err := b.Fetch(tb.t.Context(), request)
	require.NoError(tb.t, err)
	defer release()

	require.Empty(tb.t, answers[0].Problem)
	require.Equal(tb.t, offset, entries[0].Offset, "the caller's entries stay as they are")
	for i := range answers[0].Records {
		offsets = append(offsets, answers[0].Records[i].Offset)
	}
	return offsets, answers[0].Next
}

func TestFetchPassesRemovedRecords(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 2)
	writer, cold := tb.brokers[0], tb.brokers[1]
	tb.pushSegments(writer, 0, 30).AppendRun(longRun)
	log := tb.pushSegments(writer, 30, 50)
	const survivor, end = longRun + 35, longRun + 50
	log.Remove(func(offset int64) bool { return offset != 3 && offset != 5 && offset != survivor })

	offsets, next := tb.fetchAt(cold, 0, 1<<20, 0)
	require.Equal(t, []int64{3, 5, survivor}, offsets)
	require.Greater(t, next, int64(survivor))

	// A reader that knows only the last record's offset gets one record at a time, and no empty page in between.
	for from, want := range map[int64]int64{0: 3, 4: 5, 6: survivor, 15: survivor, longRun / 2: survivor} {
		offsets, _ = tb.fetchAt(cold, from, 1, 0)
		require.Equal(t, []int64{want}, offsets, "from %d", from)
	}
	_, next = tb.fetchAt(cold, 0, 1, 0)
	require.EqualValues(t, 5, next, "a full page continues at the record that did not fit")

	for _, wait := range []time.Duration{0, 50 * time.Millisecond} {
		offsets, next = tb.fetchAt(cold, survivor+1, 1<<20, wait)
		require.Empty(t, offsets)
		require.EqualValues(t, end, next, "only removed records follow")
	}
}

func TestAWaitingFetchIsNotEndedByRemovedRecords(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 2)
	writer, cold := tb.brokers[0], tb.brokers[1]
	tb.pushSegments(writer, 0, 20).Remove(func(offset int64) bool { return offset > 0 })

	push := time.AfterFunc(200*time.Millisecond, func() {
		writer.Push(t.Context(), DefaultTenant, "", []PushItem{item("q", "p", 20)})
	})
	defer push.Stop()

	offsets, next := tb.fetchAt(cold, 1, 1<<20, time.Minute)
	require.Equal(t, []int64{20}, offsets)
	require.EqualValues(t, 21, next)
}

func TestRemovedRecordsStillDeduplicate(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 3)
	writer, behind, cold := tb.brokers[0], tb.brokers[1], tb.brokers[2]

	// The window of one broker ends inside what becomes a merged run.
	old := tb.push(behind, "q", "p", 0, 10)
	log := tb.pushSegments(writer, 10, 20)
	log.AppendRun(longRun)
	tb.pushSegments(writer, 20, 40)
	log.Merge(0, longRun+20)
	log.Remove(func(offset int64) bool { return offset != longRun+39 })

	for i, b := range []*Broker{writer, behind, cold} {
		fresh := item("q", "p", 100+i)
		results := b.Push(t.Context(), DefaultTenant, "", []PushItem{item("q", "p", 25), item("q", "p", 35), fresh})
		require.Equal(t, Duplicate, results[0].Status, "broker %d: in a row without a body", i)
		require.Equal(t, Duplicate, results[1].Status, "broker %d: beside a survivor", i)
		require.Equal(t, Queued, results[2].Status, "broker %d", i)
	}

	// A message ID serves as a transaction ID too, and this one points into the run, which has no hashes.
	byID := item("q", "p", 200)
	byID.TransactionID = old[5].MessageID.String()
	require.Equal(t, Queued, cold.Push(t.Context(), DefaultTenant, "", []PushItem{byID})[0].Status)
}

func TestAPartialCycleAckCountsOnlyDeliveredMessages(t *testing.T) {
	t.Parallel()
	for name, skip := range map[string]func(tb *testBundle){
		"removed": func(tb *testBundle) {
			removal.Open(tb.t, tb.database.URL, "q", "p").Remove(func(offset int64) bool { return offset%3 != 0 })
		},
		"filtered": func(tb *testBundle) {
			_, err := tb.brokers[0].ConfigureGroup(tb.t.Context(), ConfigureGroupRequest{
				Tenant: DefaultTenant, Queue: "q", Group: "g", SubscriptionMode: "all",
				Filter: new("@.payload.n == 0 || @.payload.n == 3 || @.payload.n == 6 || @.payload.n == 9"),
			})
			require.NoError(tb.t, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tb := newBundleIn(t, pgtest.New(t, pgtest.Finalized()), 1)
			tb.push(tb.brokers[0], "q", "p", 0, 10)
			skip(tb)
			tb.ackThreeOfFour(tb.add())
		})
	}
}

// ackThreeOfFour expects group g to receive the messages 0, 3, 6 and 9, and completes three in a stream cycle.
func (tb *testBundle) ackThreeOfFour(b *Broker) {
	t := tb.t
	req := request("q")
	req.Group, req.SubscriptionMode, req.LeaseSeconds = "g", "all", 600
	answer := tb.pop(b, req)
	require.Len(t, answer.Parts[0].Messages, 4)

	cycle := Cycle{
		Tenant: DefaultTenant, QueryID: tb.register(b, "query"), PartitionID: answer.Parts[0].PartitionID.String(),
		Group: req.Group, Ack: &CycleAck{Lease: answer.Lease.String(), OK: true, Count: 3},
	}
	_, err := b.Cycle(t.Context(), cycle)
	require.ErrorContains(t, err, textPartialAckUnnamed)

	cycle.Ack.TransactionID = "txn-6"
	got, err := b.Cycle(t.Context(), cycle)
	require.NoError(t, err)
	require.EqualValues(t, 3, got.Count)

	tb.ageLeases(time.Hour)
	require.Eventually(t, func() bool {
		answer = tb.pop(b, req)
		return answer != nil
	}, 20*time.Second, 50*time.Millisecond)
	require.Equal(t, numbers(9, 10), payloads(answer))
}

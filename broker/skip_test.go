package broker

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker/segment"
)

// only makes the group receive the messages with the key.
func (j *jobs) only(key string) {
	j.t.Helper()
	j.configure(ConfigureGroupRequest{Filter: new(fmt.Sprintf("@.key == '%s'", key))})
}

// sendWanted is send for messages without a key. Those marked 'x' have the topic that onlyWanted selects.
func (j *jobs) sendWanted(partition, marks string) {
	j.t.Helper()
	var items []PushItem
	for _, mark := range marks {
		next := item("jobs", partition, j.pushed)
		if mark == 'x' {
			next.Metadata = segment.Metadata(nil).WithHeader([]byte("waggle-topic"), []byte("order.paid"))
		}
		items = append(items, next)
		j.pushed++
	}
	for _, result := range j.brokers[0].Push(j.t.Context(), DefaultTenant, "", items) {
		require.Equal(j.t, Queued, result.Status)
	}
}

func (j *jobs) onlyWanted() {
	j.t.Helper()
	settings := j.configure(ConfigureGroupRequest{Topics: &[]string{"order.*"}})
	require.Equal(j.t, []string{"order.*"}, settings.Topics)
}

func TestAFilterCompletesWhatItRejects(t *testing.T) {
	inEveryMode(t, func(t *testing.T, j *jobs) {
		j.onlyWanted()
		j.sendWanted("p", "--x-x--")
		answer := j.take(0, 10, 2, 4)
		require.Equal(t, 1, j.committed())

		j.ack(1, answer, 2, AckCompleted)
		require.True(t, j.ack(1, answer, 4, AckCompleted).LeaseReleased)
		j.take(0, 10)
		require.Equal(t, 6, j.committed())

		waiting := j.await(0)
		j.sendWanted("p", "-")
		j.sendWanted("p", "-x")
		require.Equal(t, 1, waiting(9).Parts[0].AttemptOf(0))
	})
}

func TestAFilterChangeAppliesToTheNextPopOnEveryBroker(t *testing.T) {
	inEveryMode(t, func(_ *testing.T, j *jobs) {
		j.stopPeriodicPolls(j.brokers[1])
		j.send("aabbcc")
		j.only("a")
		j.ack(1, j.take(1, 1, 0), 0, AckRetry)

		j.only("b")
		j.ack(1, j.take(1, 1, 2), 2, AckCompleted)
		j.configure(ConfigureGroupRequest{Filter: new("")})
		j.take(1, 1, 3)
	})
}

func TestInvalidFiltersAreRefused(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	_, err := j.tryConfigure(ConfigureGroupRequest{Filter: new("@.key ==")})
	require.ErrorAs(t, err, new(*InvalidFilterError))
	_, err = j.tryConfigure(ConfigureGroupRequest{Topics: &[]string{"a\x00"}})
	require.Error(t, err)

	j.pop(j.brokers[0], PopRequest{Tenant: DefaultTenant, Queue: "jobs", Group: "newest", Conflation: new(true)})
	conflating := ConfigureGroupRequest{Tenant: DefaultTenant, Queue: "jobs", Group: "newest", Filter: new("@.key")}
	_, err = j.brokers[0].ConfigureGroup(t.Context(), conflating)
	require.ErrorContains(t, err, "conflation")
}

func TestFailuresAfterSkippedRecordsAreCountedExactly(t *testing.T) {
	t.Parallel()
	for _, sequential := range []bool{false, true} {
		t.Run(fmt.Sprint("sequential ", sequential), func(t *testing.T) {
			j := newJobs(t, PerPartition, 2)
			j.options(map[string]any{"retryLimit": 2, "deadLetterQueue": true, "dlqAfterMaxRetries": true})
			j.onlyWanted()
			j.sendWanted("p", "x"+strings.Repeat("-", 8)+"x")

			first := j.take(0, 10, 0, 9)
			failed := j.ackOf(first, 9, AckFailed)
			failed.Sequential = sequential
			j.submit(0, j.ackOf(first, 0, AckCompleted), failed)

			// The other broker's first claims end among the skipped records.
			for attempt := 2; attempt <= 3; attempt++ {
				answer := j.take(1, 1, 9)
				require.Equal(t, attempt, answer.Parts[0].AttemptOf(0))
				require.Equal(t, attempt == 3, j.ack(1, answer, 9, AckFailed).DLQ)
			}
		})
	}
}

func TestTheDeliveryLimitIsolatesFilteredBatches(t *testing.T) {
	j := newJobs(t, PerPartition, 2)
	j.options(map[string]any{"deliveryLimit": 2})
	j.onlyWanted()
	j.sendWanted("p", "-x------x-x-")
	j.ack(0, j.take(0, 20, 1, 8, 10), 1, AckCompleted)

	const expire = "update waggle.cursor set lease_expires_at = now() - interval '1 hour' returning 1"
	j.number(expire)
	j.take(1, 2, 8)
	j.number(expire)
	j.take(1, 2, 10)
	require.Equal(t, 8, j.number("select record_offset from waggle.dead_letter"))
}

// Whatever the batch size and the share of skipped records, each wanted message is delivered once and in order.
func TestFilteredPopsDeliverExactlyTheMatches(t *testing.T) {
	inEveryMode(t, func(t *testing.T, j *jobs) {
		j.onlyWanted()
		random := rand.New(rand.NewPCG(34, 1))
		want := map[string][]string{}
		for range 12 {
			partition := fmt.Sprint("p", random.IntN(4))
			share := []float64{0, 0.02, 0.3, 1}[random.IntN(4)]
			marks := []byte(strings.Repeat("-", 1+random.IntN(100)))
			for i := range marks {
				if random.Float64() < share {
					marks[i] = 'x'
					want[partition] = append(want[partition], numbered(j.pushed+i)...)
				}
			}
			j.sendWanted(partition, string(marks))
		}

		got := map[string][]string{}
		const unread = `
			select count(*) from waggle.partition p
			left join waggle.cursor c on c.partition_id = p.id
			where c.committed is distinct from
				(select max(s.base_offset + s.count - 1) from waggle.segment s where s.partition_id = p.id)`
		for j.number(unread) > 0 {
			req := j.request(1 + random.IntN(30))
			req.Partitions, req.PartitionsDefault, req.AutoAck = 1+random.IntN(4), false, random.IntN(3) == 0
			answer := j.pop(j.brokers[random.IntN(2)], req)
			if answer == nil {
				continue
			}

			require.LessOrEqual(t, len(payloads(answer)), req.Batch)
			for _, part := range answer.Parts {
				for i, m := range part.Messages {
					require.Equal(t, 1, part.AttemptOf(i))
					got[part.Partition] = append(got[part.Partition], string(m.Payload))
				}
			}
			if !req.AutoAck {
				for _, result := range j.submit(random.IntN(2), acksOf(answer, AckCompleted)...) {
					require.True(t, result.Success)
				}
				require.Zero(t, j.number("select count(*) from waggle.cursor where lease_expires_at > now()"))
			}
		}
		require.Equal(t, want, got)
	})
}

// A pop that has been skipping for too long ends empty, and keeps its progress.
func TestAPopStopsSkippingWhenItsTimeIsUp(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	b := j.brokers[0]

	j.onlyWanted()
	j.sendWanted("p", "---x")
	b.timing.pop.Scan = 0
	j.take(0, 2)
	b.timing.pop.Scan = hangLimit
	require.Equal(t, 1, j.committed())
	j.take(0, 2, 3)
}

func TestAWidenedClaimThatIsGivenBackCountsNoDelivery(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	b := j.brokers[0]
	j.onlyWanted()
	j.sendWanted("p", strings.Repeat("-", 50))
	j.take(0, 1)
	j.sendWanted("p", "xxx")

	outcome := j.claim(b, j.request(1))
	outcome.Claim.GiveBack(outcome.Results)
	j.testBundle.await("the lease to end", func() bool {
		return j.number("select count(*) from waggle.cursor where lease is null") == 1
	})

	for n := 50; n < 53; n++ {
		answer := j.take(0, 1, n)
		require.Equal(t, 1, answer.Parts[0].AttemptOf(0))
		j.ack(0, answer, n, AckCompleted)
	}
}

func TestAFilteredGroupDoesNotBeginToConflate(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	j.send("a")
	req := PopRequest{
		Tenant: DefaultTenant, Queue: "jobs", Group: "pinned", SubscriptionMode: "all", Pinned: true, Partition: "p",
		AutoAck: true,
	}
	j.takeWith(0, req, 0)
	filtered := ConfigureGroupRequest{Tenant: DefaultTenant, Queue: "jobs", Group: "pinned"}
	filtered.Filter = new("@.key == 'a'")
	_, err := j.brokers[0].ConfigureGroup(t.Context(), filtered)
	require.NoError(t, err)

	j.send("ab")
	req.Conflation = new(true)
	require.True(t, j.takeWith(0, req, 1).ConflationConflict)
}

func TestAPartialStreamAckCountsOnlyDeliveredMessages(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	j.onlyWanted()
	j.sendWanted("p", "x--x--x")
	answer := j.take(0, 10, 0, 3, 6)

	require.EqualValues(t, 2, j.cycle(answer, CycleAck{OK: true, Count: 2, TransactionID: "txn-3"}).Count)
	require.Equal(t, 3, j.committed())
	require.True(t, j.cycle(answer, CycleAck{OK: true, Count: 1, TransactionID: "txn-6"}).LeaseReleased)
}

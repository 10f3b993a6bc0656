package broker

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/catalog"
)

func TestMessageDeliveryAcksEachMessageOnAnyBroker(t *testing.T) {
	j := newJobs(t, PerMessage, 2)
	j.send("aaaaa")

	first := j.take(0, 3, 0, 1, 2)
	second := j.take(1, 3, 3, 4)
	require.Equal(t, PerMessage, second.Delivery)
	require.Equal(t, []int64{3, 4}, second.Parts[0].Offsets)
	j.take(0, 3)

	require.False(t, j.ack(1, first, 2, AckCompleted).LeaseReleased)
	j.ack(0, second, 4, AckCompleted)
	j.ack(1, first, 1, AckFailed)
	require.EqualValues(t, -1, j.committed())

	again := j.take(0, 10, 1)
	require.Equal(t, 2, again.Parts[0].AttemptOf(0))
	require.Equal(t, textLease, j.submit(0, j.ackOf(first, 1, AckCompleted))[0].Error, "another lease holds it now")
	require.Equal(t, AckResult{Success: true, Noop: true}, j.submit(0, j.ackOf(first, 2, AckCompleted))[0])
	require.Equal(t, textSettled, j.submit(0, j.ackOf(first, 2, AckFailed))[0].Error)

	require.True(t, j.ack(0, first, 0, AckCompleted).LeaseReleased)
	require.EqualValues(t, 0, j.committed())
	j.ack(1, again, 1, AckCompleted)
	j.ack(1, second, 3, AckCompleted)
	require.EqualValues(t, 4, j.committed())
	require.Zero(t, j.rows())
	j.take(1, 10)
}

func TestKeyDeliveryKeepsEachKeyInOneLeaseAndInOrder(t *testing.T) {
	j := newJobs(t, PerKey, 2)
	j.send("aab--ab")
	j.sendTo("q", "a")

	first := j.take(0, 10, 0, 2, 3, 4, 7)
	j.take(1, 10)

	j.ack(1, first, 2, AckCompleted)
	j.take(1, 10, 6)

	j.ack(0, first, 0, AckFailed)
	retried := j.take(1, 10, 0)
	j.ack(0, retried, 0, AckCompleted)

	several := j.request(10)
	several.PerKey = 5
	j.takeWith(0, several, 1, 5)
}

func TestNegativeAckReturnsTheRestOfItsKey(t *testing.T) {
	j := newJobs(t, PerKey, 1)
	j.send("aaab")
	req := j.request(10)
	req.PerKey = 3
	first := j.takeWith(0, req, 0, 1, 2, 3)

	results := j.submit(0, j.ackOf(first, 1, AckFailed), j.ackOf(first, 0, AckFailed))
	require.True(t, results[0].Success && results[1].Success)
	require.Equal(t, textLease, j.submit(0, j.ackOf(first, 2, AckCompleted))[0].Error)

	retried := j.takeWith(0, req, 0)
	j.ack(0, retried, 0, AckCompleted)
	rest := j.takeWith(0, req, 1, 2)
	require.Equal(t, []int{1, 1}, rest.Parts[0].Attempts, "returned messages are not counted")
}

func TestExpiryRedeliversOnlyUnsettledMessages(t *testing.T) {
	j := newJobs(t, PerMessage, 2)
	j.send("----")
	first := j.take(0, 2, 0, 1)
	second := j.take(0, 2, 2, 3)
	j.ack(0, first, 1, AckCompleted)
	j.ack(0, second, 2, AckCompleted)

	extended, err := j.brokers[1].Extend(t.Context(), DefaultTenant, second.Lease.String(), 3600)
	require.NoError(t, err)
	require.Equal(t, 1, extended.Renewed)
	shortened, err := j.brokers[0].Extend(t.Context(), DefaultTenant, second.Lease.String(), 1)
	require.NoError(t, err)
	require.Equal(t, extended, shortened)

	j.age(10 * time.Minute)
	require.Equal(t, textLease, j.submit(1, j.ackOf(first, 0, AckCompleted))[0].Error)
	extended, err = j.brokers[0].Extend(t.Context(), DefaultTenant, first.Lease.String(), 3600)
	require.NoError(t, err)
	require.Zero(t, extended.Renewed)
	j.take(1, 10, 0)
}

func TestMessageLeasesBelongToTheirTenantAndGroup(t *testing.T) {
	j := newJobs(t, PerMessage, 2)
	j.send("-")
	answer := j.take(0, 1, 0)
	acks := acksOf(answer, AckCompleted)
	other := uuid.New()

	for _, b := range j.brokers {
		extended, err := b.Extend(t.Context(), other, answer.Lease.String(), 3600)
		require.NoError(t, err)
		require.Zero(t, extended.Renewed)
		require.Equal(t, textNotOwned, b.Ack(t.Context(), other, "workers", acks)[0].Error)
		require.Equal(t, textLease, b.Ack(t.Context(), DefaultTenant, "others", acks)[0].Error)

		_, err = b.GroupSettings(t.Context(), other, "jobs", "workers")
		require.ErrorIs(t, err, ErrNotFound)
		ref := OpenMessageRef{Tenant: other, Queue: "jobs", Partition: "p", Group: "workers"}
		require.ErrorIs(t, b.DeadLetterOpenMessage(t.Context(), ref), ErrNotFound)
	}
	j.ack(1, answer, 0, AckCompleted)
}

func TestRetriesAreCountedAndDelayedPerMessage(t *testing.T) {
	j := newJobs(t, PerMessage, 1)
	j.options(map[string]any{"retryLimit": 1, "retryBackoffMs": 3_600_000, "retryBackoffMaxMs": 3_600_000})
	j.send("---")
	first := j.take(0, 2, 0, 1)

	j.ack(0, first, 0, AckFailed)
	j.ack(0, first, 1, AckRetry)
	second := j.take(0, 10, 1, 2)
	j.ack(0, second, 1, AckCompleted)
	require.True(t, j.ack(0, second, 2, AckDLQ).DLQ)

	j.age(2 * time.Hour)
	last := j.ackOf(j.take(0, 10, 0), 0, AckFailed)
	last.Error = "boom"
	require.True(t, j.submit(0, last)[0].DLQ)
	require.EqualValues(t, 1, j.number("select retry_count from waggle.dead_letter where error = 'boom'"))
	require.EqualValues(t, 2, j.committed())
}

func TestOperatorRetriesAndDeadLettersOpenMessages(t *testing.T) {
	j := newJobs(t, PerKey, 1)
	b := j.brokers[0]
	j.send("aab")
	first := j.take(0, 10, 0, 2)
	ref := OpenMessageRef{Tenant: DefaultTenant, Queue: "jobs", Partition: "p", Group: "workers"}
	require.ErrorIs(t, b.RetryOpenMessage(t.Context(), ref), ErrMessageLeased)

	later := j.ackOf(first, 0, AckFailed)
	later.Delay = new(time.Hour)
	require.True(t, j.submit(0, later)[0].Success)
	j.take(0, 10)
	require.NoError(t, b.RetryOpenMessage(t.Context(), ref))
	j.take(0, 10, 0)

	require.NoError(t, b.DeadLetterOpenMessage(t.Context(), ref))
	require.ErrorIs(t, b.DeadLetterOpenMessage(t.Context(), ref), ErrNotFound)
	j.take(0, 10, 1)
}

func TestAcksWithoutLeaseOrWithAmbiguousIDs(t *testing.T) {
	j := newJobs(t, PerMessage, 1)
	j.options(map[string]any{"dedupWindowSeconds": 0})
	j.send("-")
	j.pushed = 0
	j.send("----")
	first := j.take(0, 2, 0, 0)

	ack := j.ackOf(first, 0, AckCompleted)
	require.Equal(t, textAmbiguous, j.submit(0, ack)[0].Error)
	ack.Offset = new(int64(1))
	require.True(t, j.submit(0, ack)[0].Success)

	unread := AckItem{PartitionID: ack.PartitionID, TransactionID: "txn-2"}
	require.Equal(t, AckResult{Success: true}, j.submit(0, unread)[0])
	require.Equal(t, AckResult{Success: true, Noop: true}, j.submit(0, unread)[0])
	unread.TransactionID = "never pushed"
	require.Equal(t, textUnresolvable, j.submit(0, unread)[0].Error)
	require.EqualValues(t, -1, j.committed(), "an ack without a lease must not move the cursor past open messages")
	j.take(0, 10, 1, 3)
}

func TestTransactionsAckSingleMessages(t *testing.T) {
	j := newJobs(t, PerKey, 2)
	j.send("abca")
	first := j.take(0, 2, 0, 1)
	second := j.take(0, 1, 2)
	transact := func(required []string, pushID int, acks ...AckItem) error {
		push := item("results", "p", pushID)
		operations := []Operation{{Push: &push}}
		for i := range acks {
			operations = append(operations, Operation{Ack: &acks[i], Group: "workers"})
		}
		request := Transaction{Tenant: DefaultTenant, Operations: operations, RequiredLeases: required}
		_, err := j.brokers[1].Transact(t.Context(), request)
		return err
	}
	rejects := func(err error) {
		t.Helper()
		var rollback *Rollback
		require.ErrorAs(t, err, &rollback)
		require.Equal(t, ReasonAckRejected, rollback.Reason)
	}

	stale := j.ackOf(second, 2, AckCompleted)
	stale.Lease = first.Lease.String()
	rejects(transact(nil, 0, j.ackOf(first, 0, AckCompleted), stale))
	j.take(1, 10) // the first ack was undone, so its key is still busy

	require.NoError(t, transact(nil, 1, j.ackOf(first, 0, AckCompleted)))
	repeated := j.ackOf(first, 0, AckCompleted)
	rejects(transact(nil, 2, repeated))
	repeated.Offset = new(int64(0))
	rejects(transact(nil, 2, repeated))
	j.take(1, 10, 3)

	stale.Lease = ""
	rejects(transact([]string{first.Lease.String()}, 3, stale))
	rejects(transact([]string{first.Lease.String(), uuid.NewString()}, 4, stale))
	require.NoError(t, transact([]string{first.Lease.String(), second.Lease.String()}, 5, stale))
	require.Equal(t, numbered(1, 5), payloads(j.pop(j.brokers[0], request("results"))))
}

func TestAutoAckSettlesOnlyWhatItDelivers(t *testing.T) {
	j := newJobs(t, PerKey, 1)
	j.send("aabb")
	leased := j.take(0, 1, 0)

	req := j.request(10)
	req.AutoAck = true
	require.Equal(t, uuid.Nil, j.takeWith(0, req, 2).Lease)
	j.takeWith(0, req, 3)
	j.takeWith(0, req)

	j.ack(0, leased, 0, AckCompleted)
	j.takeWith(0, req, 1)
	require.EqualValues(t, 3, j.committed())
}

func TestGivenBackMessagesAreNotCounted(t *testing.T) {
	j := newJobs(t, PerMessage, 1)
	j.send("-")
	j.brokers[0].GiveBack(j.take(0, 1, 0))
	again := j.await(0)(0)
	require.Equal(t, 1, again.Parts[0].AttemptOf(0))

	unstarted := j.ackOf(again, 0, AckRetry)
	unstarted.Sequential = true
	require.True(t, j.submit(0, unstarted)[0].Success)
	require.Equal(t, 1, j.take(0, 1, 0).Parts[0].AttemptOf(0))
}

func TestLongPollsOfMessageGroupsWakeWithoutTheMesh(t *testing.T) {
	j := newJobs(t, PerKey, 2)
	waiting := j.await(1)
	j.send("aa")
	first := waiting(0)

	waiting = j.await(1)
	j.ack(0, first, 0, AckCompleted)
	second := waiting(1)

	waiting = j.await(1)
	later := j.ackOf(second, 1, AckRetry)
	later.Delay = new(1200 * time.Millisecond)
	require.True(t, j.submit(0, later)[0].Success)
	waiting(1)
}

func TestPinnedAndDiscoveryPopsOfMessageGroups(t *testing.T) {
	j := newJobs(t, PerMessage, 1)
	pinned := j.request(10)
	pinned.Pinned, pinned.Partition = true, "q"
	j.takeWith(0, pinned)

	j.send("--")
	j.sendTo("q", "--")
	j.sendTo("r", "--")
	j.takeWith(0, pinned, 2, 3)

	capped := j.request(10)
	capped.PartitionsDefault = false
	require.Len(t, j.pop(j.brokers[0], capped).Parts, 1)

	discovery := j.request(10)
	discovery.Queue, discovery.Discovery, discovery.Namespace = "", true, new("jobs")
	discovery.MaxBytes = 1
	require.Len(t, payloads(j.pop(j.brokers[0], discovery)), 1)
}

func TestMessageDeliveryRespectsDelayedProcessing(t *testing.T) {
	j := newJobs(t, PerMessage, 1)
	j.options(map[string]any{"delayedProcessing": 3600})
	j.send("-")
	j.take(0, 1)

	waiting := j.await(0)
	j.options(map[string]any{"delayedProcessing": 1})
	waiting(0)
}

func TestSeekPurgeAndDeletionHandleOpenMessages(t *testing.T) {
	j := newJobs(t, PerKey, 2)
	b := j.brokers[0]
	j.send("aab")
	first := j.take(1, 10, 0, 2)
	j.ack(1, first, 2, AckCompleted)

	_, err := b.Seek(
		t.Context(),
		SeekRequest{Tenant: DefaultTenant, Queue: "jobs", Group: "workers", Offset: new(int64(0))},
	)
	require.NoError(t, err)
	require.Equal(t, textLease, j.submit(1, j.ackOf(first, 0, AckCompleted))[0].Error)
	second := j.take(1, 10, 0, 2)

	later := j.ackOf(second, 0, AckFailed)
	later.Delay = new(time.Hour)
	require.True(t, j.submit(1, later)[0].Success)
	_, err = b.PurgeQueue(t.Context(), DefaultTenant, "jobs")
	require.NoError(t, err)
	require.EqualValues(t, 1, j.number("select attempt from waggle.cursor"), "only the leased message stays open")

	j.send("ab")
	j.take(1, 10, 3)
	j.ack(1, second, 2, AckCompleted)
	j.take(1, 10, 4)

	_, err = b.DeleteGroup(t.Context(), DefaultTenant, "workers", nil, false)
	require.NoError(t, err)
	require.Zero(t, j.rows())
	j.take(1, 10, 3, 4)

	_, err = b.DeleteQueue(t.Context(), DefaultTenant, "jobs")
	require.NoError(t, err)
	require.Zero(t, j.rows()+j.number("select count(*) from waggle.open_message_change"))
}

func TestAckAheadKeepsEarlierMessagesDelayed(t *testing.T) {
	j := newJobs(t, PerMessage, 1)
	j.send("-")
	ack := j.ackOf(j.take(0, 1, 0), 0, AckCompleted)
	j.options(map[string]any{"delayedProcessing": 3600})
	j.send("--")

	ack.Lease, ack.TransactionID = "", "txn-2"
	require.True(t, j.submit(0, ack)[0].Success)
	j.take(0, 10)
}

func TestDelayedPartitionReturnsAfterItsEntryWasPruned(t *testing.T) {
	j := newJobs(t, PerMessage, 1)
	b := j.brokers[0]
	j.options(map[string]any{"delayedProcessing": 7200})
	j.send("-")
	j.send("-")
	j.number(`with aged as (update waggle.segment
		set created_at = now() - case base_offset when 0 then interval '3h' else interval '7198.5s' end) select 0`)
	j.take(0, 1, 0)

	b.dispatcher.Prune(time.Now().Add(2 * b.timing.dispatch.PruneAge))
	j.await(0)(1)
}

func TestNewsReachOnlyThePopsOfTheirPartition(t *testing.T) {
	j := newJobs(t, PerKey, 1)
	b := j.brokers[0]
	j.sendTo("a", "kk")
	first := j.take(0, 10, 0)

	parked := map[string]<-chan *PopAnswer{}
	for _, name := range []string{"a", "b"} {
		req := j.request(10)
		req.Pinned, req.Partition = true, name
		parked[name] = j.park(b, req)
	}
	j.ack(0, first, 0, AckCompleted)
	require.Equal(t, numbered(1), payloads(<-parked["a"]))

	q, err := b.catalog.Find(t.Context(), catalog.QueueKey{Tenant: DefaultTenant, Name: "jobs"})
	require.NoError(t, err)
	require.False(t, b.dispatcher.Find(q, "workers").Notified("b"))

	j.sendTo("b", "k")
	require.Equal(t, numbered(2), payloads(<-parked["b"]))
}

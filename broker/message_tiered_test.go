package broker

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/pop"
	"waggle/fault"
	"waggle/internal/storage/objectread"
	"waggle/internal/testkit"
	"waggle/internal/testkit/memstore"
	"waggle/internal/testkit/tiered"
)

// coldJobs pushes through broker 0, and reads tiered bodies through broker 1.
type coldJobs struct {
	*jobs
	store *memstore.Store
}

func newColdJobs(t *testing.T, mode Delivery, change ...func(*Config)) *coldJobs {
	t.Helper()
	j := &coldJobs{jobs: newJobs(t, mode, 1, change...), store: memstore.New()}
	reader := j.add(append(change, func(c *Config) { c.Objects = tiered.NewReader(t, j.store) })...)
	reader.timing.dispatch.FirstPageWait = hangLimit
	return j
}

// addUncached adds a broker whose caches hold nothing, and which downloads one body at a time.
func (j *coldJobs) addUncached() {
	reader := objectread.New(objectread.Config{Store: j.store, MemoryBytes: 4})
	j.t.Cleanup(reader.Close)
	j.add(func(c *Config) { c.Objects, c.TailBytes = reader, 1 })
}

func (j *coldJobs) move(partitions ...string) string {
	return tiered.Move(j.t, j.database.URL, j.store, "jobs", partitions...)
}

func (j *coldJobs) fail() { j.store.Fail(errors.New("store.internal is down")) }

func (j *coldJobs) popFails(req PopRequest, reason string) {
	j.t.Helper()
	_, err := j.brokers[1].Pop(j.t.Context(), req)
	require.Error(j.t, err)
	require.Equal(j.t, reason, CauseOf(err).Reason)
}

func (j *coldJobs) awaitDownload() {
	j.testBundle.await("a download", func() bool { return j.store.Requests("get") > 0 })
}

func TestColdJobsArriveInAFullBatch(t *testing.T) {
	j := newColdJobs(t, PerMessage)
	j.brokers[1].delivery.Downloads().SetPatience(longWait)
	var all []int
	for n := range 100 {
		j.send("-")
		all = append(all, n)
	}
	j.move()

	j.take(1, 100, all...)
	require.LessOrEqual(t, j.store.Requests("get"), 3)

	j.brokers[1].delivery.Trim(time.Now().Add(30 * time.Second))
	require.Zero(t, j.brokers[1].delivery.Downloads().Bytes())
}

func TestColdJobsStayUntouchedDuringAnOutage(t *testing.T) {
	j := newColdJobs(t, PerKey)
	j.send("ab")
	j.move()
	j.send("a")
	j.fail()

	auto := j.request(10)
	auto.AutoAck = true
	j.popFails(auto, fault.ObjectStoreUnavailable)
	require.Equal(t, -1, j.committed())
	require.Zero(t, j.rows())

	j.store.Fail(nil)
	require.Equal(t, []int{1, 1}, j.take(1, 10, 0, 1).Parts[0].Attempts)
}

func TestColdJobsDoNotDelayOthersWhileTheStoreHangs(t *testing.T) {
	j := newColdJobs(t, PerMessage)
	j.send("---")
	leased := j.take(0, 2, 0, 1)
	j.move()
	release := j.store.Hang()

	acked := make(chan []AckResult)
	letter := j.ackOf(leased, 0, AckDLQ)
	go func() { acked <- j.submit(1, letter) }()
	j.awaitDownload()
	waiting := j.await(1)

	j.ack(1, leased, 1, AckCompleted)
	j.sendTo("hot", "-")
	waiting(3)

	release()
	require.True(t, (<-acked)[0].DLQ)
	j.take(1, 10, 2)
}

func TestColdJobsFailOnlyTheAcksThatNeedThem(t *testing.T) {
	j := newColdJobs(t, PerKey)
	j.send("aabc")
	req := j.request(10)
	req.PerKey = 2
	leased := j.takeWith(0, req, 0, 1, 2, 3)
	j.move()
	j.fail()

	letter, follower := j.ackOf(leased, 0, AckDLQ), j.ackOf(leased, 1, AckFailed)
	results := j.submit(1, letter, follower, j.ackOf(leased, 2, AckCompleted))
	require.Equal(t, fault.ObjectStoreUnavailable, results[0].Cause.Reason)
	require.NotContains(t, results[0].Error, "store.internal")
	require.Equal(t, results[0], results[1])
	require.True(t, results[2].Success)
	require.Zero(t, j.letters())

	j.store.Fail(nil)
	results = j.submit(1, letter, follower, j.ackOf(leased, 3, AckCompleted))
	require.True(t, results[0].DLQ)
	require.True(t, results[2].LeaseReleased)
	require.Equal(t, []int{1}, j.take(1, 10, 1).Parts[0].Attempts)
}

func TestColdJobsAtTheDeliveryLimitWaitForTheirLetter(t *testing.T) {
	j := newColdJobs(t, PerKey)
	j.options(map[string]any{"deliveryLimit": 3})
	j.send("a")
	for range 3 {
		j.take(0, 1, 0)
		j.age(time.Hour)
	}
	j.move()
	j.send("ab")
	j.fail()

	j.take(1, 10, 2)
	require.Zero(t, j.letters())

	j.store.Fail(nil)
	j.take(1, 10, 1)
	require.Equal(t, 1, j.letters())
}

func TestColdJobsGetTheirFairShare(t *testing.T) {
	t.Parallel()
	for _, slow := range []string{"b", "c"} {
		t.Run("partition "+slow+" arrives last", func(t *testing.T) {
			j := newColdJobs(t, PerMessage)
			j.brokers[1].delivery.Downloads().SetPatience(longWait)
			j.configure(ConfigureGroupRequest{Fair: new(true)})
			for _, partition := range []string{"a", "b", "c"} {
				j.sendTo(partition, "-")
				j.sendTo(partition, "-")
				j.sendTo(partition, "--")
			}
			objects := map[string]string{"b": j.move("b"), "c": j.move("c")}
			j.delayDownload(objects[slow])

			j.take(1, 6, 0, 1, 4, 5, 8, 9)
			j.take(1, 6, 2, 3, 6, 7, 10, 11)
		})
	}
}

// delayDownload gives other downloads, and a claim that does not wait, the time to overtake that of an object.
func (j *coldJobs) delayDownload(object string) {
	j.store.SetHook(func(_ context.Context, _, name string) error {
		if name == object {
			testkit.Pace(50 * time.Millisecond)
		}
		return nil
	})
}

func TestColdJobsFillABatchThatBeginsWithACachedOne(t *testing.T) {
	j := newColdJobs(t, PerMessage)
	j.brokers[1].delivery.Downloads().SetPatience(longWait)
	j.send("--")
	j.move()
	j.take(1, 1, 0) // its download also brings job 1

	j.send("-")
	j.move()

	// An instant download could arrive during the claim, and fill the batch without a wait.
	j.store.SetHook(func(context.Context, string, string) error {
		testkit.Pace(25 * time.Millisecond)
		return nil
	})
	j.take(1, 2, 1, 2)
}

func TestColdJobsStopAtDamageUntilASeek(t *testing.T) {
	j := newColdJobs(t, PerKey)
	j.send("a")
	require.NoError(t, j.store.Delete(t.Context(), j.move()))
	j.send("a")
	j.sendTo("other", "a")
	j.move()

	j.take(1, 10, 2)
	poll := j.request(10)
	poll.Wait = true
	j.popFails(poll, fault.ObjectDamaged)

	seek := SeekRequest{Tenant: DefaultTenant, Queue: "jobs", Group: "workers", Partition: new("p")}
	seek.Offset = new(int64(1))
	_, err := j.brokers[0].Seek(t.Context(), seek)
	require.NoError(t, err)
	j.take(1, 10, 1)
}

func TestColdJobsLetADiscoveryReachOtherQueues(t *testing.T) {
	j, req := newColdNamespace(t)

	for n := 1; n <= 3; n++ {
		j.push(j.brokers[0], "jobs.other", "p", n, n+1)
		j.takeWith(2, req, n)
	}
	_, err := j.brokers[2].Pop(t.Context(), req)
	require.ErrorContains(t, err, "--object-store")
}

func TestColdJobsDoNotHideAQueueThatRegistersSlowly(t *testing.T) {
	j, req := newColdNamespace(t)
	j.push(j.brokers[0], "jobs.other", "p", 1, 2)

	b := j.brokers[2]
	b.timing.pop.DiscoveryRegister = pop.DefaultTiming().DiscoveryRegister
	other, err := b.catalog.Find(t.Context(), catalog.QueueKey{Tenant: DefaultTenant, Name: "jobs.other"})
	require.NoError(t, err)
	release := j.holdSlot(func(ctx context.Context, hold func() error) error {
		return b.slots.ForRegistration(ctx, other.Activity, hold)
	})

	// The pop must not report that the namespace is empty.
	_, err = b.Pop(t.Context(), req)
	require.ErrorContains(t, err, objectread.CodeUnavailable)

	// The registration outlives the failed pop.
	release()
	j.testBundle.await("the registration", func() bool { return other.Activity.Registrations() > 1 })
	j.takeWith(2, req, 1)
}

// newColdNamespace returns a discovery whose namespace has one tiered job, which broker 2 cannot read.
func newColdNamespace(t *testing.T) (*coldJobs, PopRequest) {
	t.Helper()
	j := newColdJobs(t, PerMessage)
	j.send("-")
	j.move()
	j.add(quiet) // it has no store

	req := j.request(1)
	req.Queue, req.Discovery, req.Namespace, req.SubscriptionMode = "", true, new("jobs"), "all"
	return j, req
}

func TestColdJobsNeedNoCache(t *testing.T) {
	j := newColdJobs(t, PerKey)
	for range 4 {
		j.sendTo("p", "a")
		j.sendTo("q", "aa")
	}
	j.move()
	j.addUncached()

	req := j.request(10)
	req.AutoAck = true
	next := map[string]int64{}
	for next["p"]+next["q"] < 12 {
		answer := j.pop(j.brokers[2], req)
		require.NotEmpty(t, payloads(answer))
		for _, part := range answer.Parts {
			require.Equal(t, []int64{next[part.Partition]}, part.Offsets)
			next[part.Partition]++
		}
		answer.Release()
	}
}

func TestColdJobsAreDeadLetteredInTransactions(t *testing.T) {
	j := newColdJobs(t, PerMessage)
	for range 3 {
		j.send("-")
	}
	request := Transaction{Tenant: DefaultTenant, Operations: []Operation{{Push: new(item("results", "p", 9))}}}
	for _, ack := range acksOf(j.take(0, 3, 0, 1, 2), AckDLQ) {
		request.Operations = append(request.Operations, Operation{Ack: &ack, Group: "workers"})
	}
	j.move()
	j.addUncached()

	j.fail()
	_, err := j.brokers[2].Transact(t.Context(), request)
	require.ErrorContains(t, err, objectread.CodeUnavailable)
	require.Zero(t, j.letters())

	j.store.Fail(nil)
	_, err = j.brokers[2].Transact(t.Context(), request)
	require.NoError(t, err)
	require.Equal(t, 3, j.letters())
}

func TestColdJobsAreDecryptedFilteredAndReplayed(t *testing.T) {
	j := newColdJobs(t, PerKey, withKeys(t, firstKey))
	j.options(map[string]any{"encryptionEnabled": true})
	j.configure(ConfigureGroupRequest{Filter: new("@.payload.n == 2")})
	for range 3 {
		j.send("a")
	}
	j.move()

	j.ack(1, j.take(1, 10, 2), 2, AckDLQ)
	j.replay(1)
	j.add(withKeys(t, firstKey)) // a replay has its own body, and needs no store
	j.take(2, 10, 2)
}

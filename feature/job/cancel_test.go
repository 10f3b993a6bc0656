package job

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

func TestACancellationHoldsOnABrokerThatHasCachedTheGroup(t *testing.T) {
	f := newFixture(t, broker.ConfigureGroupRequest{})
	f.push("a.1", "a.2", "a.3", "b.1", "b.2")
	jobs := f.pop("a.1", "b.1")
	f.reject(jobs["b.1"], broker.AckFailed, "", time.Hour)
	f.push("c.1", "c.2")

	peer := f.peer()
	peer.status("a.2", jobinfo.BehindKey)
	peer.status("b.1", jobinfo.RetryWait)
	peer.status("c.1", jobinfo.Unread)
	peer.cancel("a.1", jobinfo.Cancelling)
	for _, job := range []string{"a.2", "b.1", "c.1", "c.1"} {
		peer.cancel(job, jobinfo.Cancelled)
	}

	f.pop("b.2", "c.2")
	require.True(t, f.status("a.1", jobinfo.Leased).Cancelling)
	f.reject(jobs["a.1"], broker.AckDLQ, "", 0)
	f.pop("a.3")
	require.Zero(t, f.count("dead_letter"))
}

func TestWritesInOneRoundTripKeepCancellations(t *testing.T) {
	f := newFixture(t, broker.ConfigureGroupRequest{})
	f.push("done", "running")
	jobs := f.pop("done", "running")
	f.cancel("done", jobinfo.Cancelling)
	f.cancel("running", jobinfo.Cancelling)

	// A later deadline puts both jobs in one row.
	_, _, err := f.env.Broker.ExtendJobs(t.Context(), f.tenant, jobs["done"].Lease, 3600, nil)
	require.NoError(t, err)
	require.True(t, f.ack(jobs["done"]).Success)
	require.Len(t, f.report(jobs["running"], "1").Cancelled, 1)
	require.True(t, f.ack(jobs["running"]).Success)

	// This row stands for a cancellation between a push and its claim.
	for offset := 2; offset < 5; offset++ {
		f.pop()
		f.exec(fmt.Sprintf("insert into waggle.cancelled_message select group_id, partition_id, %d from waggle.cursor",
			offset))
		f.push(fmt.Sprint("new", offset))
		require.Empty(t, f.popFor(10, 20*time.Millisecond))
	}
}

func TestManyUnreadJobsAreCancelledWithoutOpeningAny(t *testing.T) {
	f := newFixture(t, broker.ConfigureGroupRequest{})
	f.push(numbered(3000)...)
	f.cancel("2999", jobinfo.Cancelled)
	require.Zero(t, f.count("open_message"))

	f.exec(`insert into waggle.cancelled_message select group_id, partition_id, n
		from waggle.cancelled_message, generate_series(0, 2998) n where n % 1025 > 0`)
	f.pop("0", "1025", "2050")
}

func TestAnAckWithoutALeaseOpensNoCancelledJob(t *testing.T) {
	f := newFixture(t, broker.ConfigureGroupRequest{})
	f.push("0")
	first := f.pop("0")["0"]
	f.push("1", "2", "3")
	f.cancel("1", jobinfo.Cancelled)

	ack := broker.AckItem{TransactionID: "3", PartitionID: first.PartitionID, Offset: new(int64(3))}
	require.True(t, f.ack(ack).Success)
	f.pop("2")
}

func TestASeekForgetsTheCancellationsOfItsPartitions(t *testing.T) {
	f := newFixture(t, withHistory)
	for _, partition := range []string{"o", "p", "q"} {
		f.in(partition).push(partition)
		f.in(partition).cancel(partition, jobinfo.Cancelled)
	}

	seek := pg.Seek{Queue: pg.QueueName{Tenant: f.tenant, Name: "q"}, Group: "g", Partition: new("p")}
	_, err := f.env.DB.SeekGroup(t.Context(), seek, pg.SeekPageSize)
	require.NoError(t, err)
	f.status("p", jobinfo.Unread)
	f.ack(f.pop("p")["p"])
	f.status("p", jobinfo.Completed)
	f.in("q").status("q", jobinfo.Cancelled)
}

func TestPartitionDeliveryWaitsForCancelledJobsToBePassed(t *testing.T) {
	f := newFixture(t, broker.ConfigureGroupRequest{})
	byPartition := broker.ConfigureGroupRequest{Delivery: new(broker.PerPartition)}
	f.push("unread")
	f.cancel("unread", jobinfo.Cancelled)
	require.ErrorIs(t, f.configure(byPartition), broker.ErrDeliveryChange)

	f.push("expired")
	f.pop("expired")
	f.cancel("expired", jobinfo.Cancelling)
	f.endWaits()
	require.ErrorIs(t, f.configure(byPartition), broker.ErrDeliveryChange)

	f.pop()
	require.NoError(t, f.configure(byPartition))
}

func TestADelayedJobIsCancelledAndCanBeSentAgain(t *testing.T) {
	f := newFixture(t, withHistory)
	f.delay("later")
	f.status("later", jobinfo.Delayed)
	f.cancel("later", jobinfo.Cancelled)
	f.cancel("later", jobinfo.Cancelled)
	f.status("later", jobinfo.Cancelled)
	require.Zero(t, f.count("timer"))

	f.push("later")
	f.status("later", jobinfo.Unread)
}

func TestTenantsDoNotReachEachOthersJobs(t *testing.T) {
	f := newFixture(t, withHistory)
	id := f.push("now")
	f.delay("later")
	f.delay("gone")
	f.cancel("gone", jobinfo.Cancelled)

	other := f.peer()
	other.tenant = uuid.New()
	_, err := other.Status(t.Context(), other.name("now"), Wait{})
	require.ErrorIs(t, err, ErrNoGroup)

	require.NoError(t, other.configure(withHistory))
	other.requireMissing(Name{Tenant: other.tenant, Queue: "q", Group: "g", ID: &id})
	for _, job := range []string{"now", "later", "gone"} {
		other.requireMissing(other.name(job))
	}

	other.delay("later")
	other.cancel("later", jobinfo.Cancelled)
	f.status("later", jobinfo.Delayed)
}

func TestAnIDFromBeforeAFailoverNamesNoOtherJob(t *testing.T) {
	f := newFixture(t, withHistory)
	id := f.push("new")
	id[5]++ // the same place at another time
	f.requireMissing(Name{Tenant: f.tenant, Queue: "q", Group: "g", ID: &id})

	f.ack(with(f.pop("new")["new"], "1"))
	f.exec("update waggle.segment set body = null") // as retention leaves it
	f.requireMissing(Name{Tenant: f.tenant, Queue: "q", Group: "g", ID: &id})
	f.status("new", jobinfo.Completed)
}

func TestALostJobIsNotItsSuccessorWhileAppendTimesAreAhead(t *testing.T) {
	f := newFixture(t, withHistory)
	f.push("ahead")
	f.exec("update waggle.segment set created_at = created_at + interval '8 hours'")
	lost := f.push("lost")

	f.exec("delete from waggle.segment where base_offset = 1") // as a restore does
	f.exec("select pg_sleep(0.1)")                             // the least that it takes
	restored := f.peer()
	successor := restored.push("successor")

	require.NotEqual(t, lost, successor)
	restored.requireMissing(Name{Tenant: f.tenant, Queue: "q", Group: "g", ID: &lost})
}

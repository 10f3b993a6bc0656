package job

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
)

func TestANewPartitionGetsItsShareOfTheNextFairPop(t *testing.T) {
	f := newFixture(t, broker.ConfigureGroupRequest{Fair: new(true)})
	f.push(numbered(100)...)
	f.require(f.popFor(2, 0), "0", "1")
	f.in("new").push("a", "b", "c")
	f.require(f.popFor(4, 0), "2", "3", "a", "b")
}

func TestLimitsHoldForJobsThatAreClaimedWithTheirPush(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string]broker.ConfigureGroupRequest{
		"maxInFlightPerPartition": {MaxInFlightPerPartition: new(1)},
		"maxOpen":                 {MaxOpen: new(2)},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, settings)
			f.push("waiting", "a")
			f.reject(f.popFor(1, 0)["waiting"], broker.AckFailed, "", time.Hour)
			first := f.pop("a")["a"]

			popped := make(chan leased)
			go func() { popped <- f.popFor(10, time.Minute) }()
			testkit.Eventually(t, "the pop waits", func() bool { return f.env.Broker.Parked() == 1 })
			f.pop()
			f.push("b")
			f.status("b", jobinfo.Unread)

			f.peer().ack(first)
			f.require(<-popped, "b")
		})
	}
}

func TestAJobThatIsPurgedWhileItRunsFreesItsKeyWhenItFails(t *testing.T) {
	f := newFixture(t, withHistory)
	f.push("a.1")
	running := f.pop("a.1")["a.1"]
	_, err := f.env.Broker.PurgeQueue(t.Context(), f.tenant, "q")
	require.NoError(t, err)
	f.push("a.2")
	f.pop()

	f.reject(running, broker.AckFailed, "", time.Hour)
	testkit.Eventually(t, "the job is dropped", func() bool { return f.count("open_message") == 1 })
	f.pop("a.2")
	f.status("a.1", jobinfo.Dropped)
}

func TestAGroupWithMoreRowsThanOneTransactionLoads(t *testing.T) {
	longtest.Require(t)
	f := newFixture(t, broker.ConfigureGroupRequest{MaxOpen: new(jobinfo.HighestMaxOpen)})
	f.push("a")
	f.reject(f.pop("a")["a"], broker.AckFailed, "", time.Hour)
	f.exec(`insert into waggle.open_message (group_id, id, partition_id, first_offset, members, leased, rejected,
			attempts, failures, expiries, due_at, hashes, last_error)
		select group_id, 10 + n, partition_id, n - n % 64, 1::bigint << n % 64, false, true, 1, 1, 0, due_at, hashes, ''
		from waggle.open_message, generate_series(1, 600000) n;
		update waggle.open_message_change set last_id = 700000`)

	peer := f.peer()
	name := Name{Tenant: f.tenant, Queue: "q", Group: "g", Partition: "p", Offset: new(int64(600_000))}
	isLoaded := func() bool {
		status, err := peer.Status(t.Context(), name, Wait{})
		return err == nil && status.State == jobinfo.RetryWait
	}
	// With the race detector on a busy machine, the load itself can take longer than testkit.Timeout.
	require.Eventually(t, isLoaded, 5*testkit.Timeout, 10*time.Millisecond, "the last row is not loaded")

	peer.push("b")
	peer.in("other").push("c")
	peer.pop("c")
}

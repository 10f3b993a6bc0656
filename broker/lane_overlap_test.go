package broker

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRoundsBorrowSpareConnections(t *testing.T) {
	j := newJobs(t, PerKey, 1)
	b := j.add(j.withSpareConns(j.database.URL, 0))
	j.send("a")
	for range b.slots.Capacity().Transaction {
		j.holdSlot(b.slots.ForTransaction)
	}

	j.ack(1, j.take(1, 1, 0), 0, AckCompleted)
	require.Zero(t, b.db.Stats()["bundle"].AcquireCount())

	require.False(t, j.brokers[0].slots.HasSpareConns(), "its lanes need all flush connections")
	require.False(t, j.add(j.withSpareConns(j.database.URL, 8)).slots.HasSpareConns(), "the cap leaves none")
}

func TestOverlappingFlushesKeepAPartitionInOrder(t *testing.T) {
	j := newJobs(t, PerKey, 1)
	j.retime = func(timing timings) { timing.commit.OverlapAbove = 0 }
	b := j.add(j.withSpareConns(j.database.URL, 0))
	j.sendVia(1, "p", "-")
	j.sendVia(1, "q", "-")
	j.testBundle.await("those flushes to end", func() bool { return b.slots.InUse().Solo == 0 })
	p := cachedPartition(b, "jobs", "p")

	release := j.hold(j.connect(), "p")
	pushed := make(chan []PushResult, 2)
	push := func(n int) {
		pushed <- b.Push(context.Background(), DefaultTenant, "", []PushItem{item("jobs", "p", n)})
	}
	go push(10)
	j.awaitLockWaiters(j.connect(), 1)
	go push(11)
	j.testBundle.await("the second push to wait for the first", func() bool {
		return b.commits.Suspended(p) == 1 || b.slots.InUse().Solo == 2
	})
	require.Equal(t, 1, b.slots.InUse().Solo)

	j.sendVia(1, "q", "-")
	go b.Close()
	<-b.tasks.Context().Done()
	release()
	require.Equal(t, Queued, (<-pushed)[0].Status)
	require.Equal(t, Queued, (<-pushed)[0].Status, "a broker that closes still stores what waits")
	j.take(0, 10, 0, 10, 11, 1, 2)
}

func TestAQuietPartitionIsAppendedToWithoutALookup(t *testing.T) {
	j := newTapped(t, PerKey, 2)
	b := j.brokers[0]
	p := cachedPartition(b, "jobs", "p")

	j.sendVia(1, "p", "a")
	j.poll()
	require.EqualValues(t, 1, b.dispatcher.Flushes().NewestOffset(p, longWait))

	j.sendVia(1, "p", strings.Repeat("-", 256))
	j.poll()
	require.EqualValues(t, 257, b.dispatcher.Flushes().NewestOffset(p, longWait))
	require.EqualValues(t, -1, b.dispatcher.Flushes().NewestOffset(p, -time.Second), "the poll is too old")
}

func TestAnOverlappingFlushGivesUpOnALockedGroup(t *testing.T) {
	j := newTapped(t, PerKey, 1)
	j.retime = func(timing timings) { timing.commit.OverlapAbove = 0 }
	b := j.add(j.withSpareConns(j.tap.URL(), 0), quiet)
	j.stopPeriodicPolls(b)
	j.sendVia(1, "p", "a")
	j.ack(1, j.take(1, 1, 1), 1, AckCompleted)
	answer := j.wait(1)

	release := j.holdGroups()
	j.tap.Take()

	j.sendVia(1, "p", "b")
	trips := j.tap.Take()
	require.NotEmpty(t, trips.With("direct_lock").With("commit"))
	require.Len(t, trips.With("flush_lock_wait"), 2, "with the claim, which times out, and without it")
	release()
	answer(2)
}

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
	for range cap(b.bundling) {
		b.bundling <- struct{}{}
	}

	j.ack(1, j.take(1, 1, 0), 0, AckCompleted)
	require.Zero(t, b.db.Stats()["bundle"].AcquireCount())

	require.False(t, j.brokers[0].hasSpareConns(), "its lanes need all flush connections")
	require.False(t, j.add(j.withSpareConns(j.database.URL, 8)).hasSpareConns(), "the cap leaves none")
}

func TestOverlappingFlushesKeepAPartitionInOrder(t *testing.T) {
	j := newJobs(t, PerKey, 1)
	b := j.add(j.withSpareConns(j.database.URL, 0))
	j.sendVia(1, "p", "-")
	j.sendVia(1, "q", "-")
	l := b.lanes[0]
	l.quickest.Store(int64(time.Hour))
	p := b.catalog.cachedPartition(partitionKey{b.catalog.cached(queueKey{DefaultTenant, "jobs"}).id, "p"})

	release := j.hold(j.connect(), "p")
	pushed := make(chan []PushResult, 2)
	push := func(n int) {
		pushed <- b.Push(context.Background(), DefaultTenant, "", []PushItem{item("jobs", "p", n)})
	}
	go push(10)
	j.awaitLockWaiters(j.connect(), 1)
	go push(11)
	j.testBundle.await("the second push to wait for the first", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(p.waiting) == 1 || len(b.solo) == 2
	})
	require.Len(t, b.solo, 1)

	j.sendVia(1, "q", "-")
	go b.Close()
	<-b.ctx.Done()
	release()
	require.Equal(t, Queued, (<-pushed)[0].Status)
	require.Equal(t, Queued, (<-pushed)[0].Status, "a broker that closes still stores what waits")
	j.take(0, 10, 0, 10, 11, 1, 2)
}

func TestAQuietPartitionIsAppendedToWithoutALookup(t *testing.T) {
	j := newTapped(t, PerKey, 2)
	b := j.brokers[0]
	p := b.catalog.cachedPartition(partitionKey{b.catalog.cached(queueKey{DefaultTenant, "jobs"}).id, "p"})

	j.sendVia(1, "p", "a")
	j.poll()
	require.True(t, b.watch.nearHead(p, 1))

	j.sendVia(1, "p", strings.Repeat("-", fewMissed))
	j.poll()
	require.False(t, b.watch.nearHead(p, 1), "so many IDs are not read under the partition's lock")
}

func TestAnOverlappingFlushGivesUpOnALockedGroup(t *testing.T) {
	j := newTapped(t, PerKey, 1)
	b := j.add(j.withSpareConns(j.tap.URL(), 0), quiet)
	j.stopPeriodicPolls(b)
	j.sendVia(1, "p", "a")
	j.ack(1, j.take(1, 1, 1), 1, AckCompleted)
	answer := j.wait(1)
	b.lanes[0].quickest.Store(int64(time.Hour))
	release := j.holdGroups()
	j.tap.Take()

	j.sendVia(1, "p", "b")
	require.NotEmpty(t, j.tap.Take().With("direct_timeout").With("commit"))
	release()
	answer(2)
}

package broker

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/fault"
	"waggle/pg/pgtest"
)

func writesOpenMessages(sql string) bool {
	return strings.Contains(sql, "insert into waggle.open_message_change")
}

func TestRoundsSurviveAConnectionLostInTheCommit(t *testing.T) {
	t.Parallel()
	moments := map[string]pgtest.Moment{
		"before the server": pgtest.BeforeServer,
		"before the answer": pgtest.BeforeAnswer,
	}
	for name, moment := range moments {
		t.Run(name, func(t *testing.T) {
			j := newJobs(t, PerKey, 1)
			proxy := pgtest.NewProxy(t, j.database.URL)
			j.addAt(proxy.URL(), quiet)
			j.send("aaa")
			j.ack(1, j.take(1, 10, 0), 0, AckCompleted)

			fired := proxy.CutOnSync(moment, writesOpenMessages)
			answer := j.take(1, 10, 1)
			<-fired
			require.Equal(t, 1, answer.Parts[0].AttemptOf(0))
			j.take(0, 10)

			fired = proxy.CutOnSync(moment, writesOpenMessages)
			j.ack(1, answer, 1, AckCompleted)
			<-fired
			j.take(0, 10, 2)
		})
	}
}

func TestRoundsWaitForTheGroupsLock(t *testing.T) {
	j := newJobs(t, PerMessage, 1)
	j.send("--")
	j.take(0, 1, 0)

	holder, err := j.connect().Begin(t.Context())
	require.NoError(t, err)
	_, err = holder.Exec(t.Context(), "select from waggle.consumer_group for no key update")
	require.NoError(t, err)

	waiting := j.await(0)
	j.awaitLockWaiters(j.connect(), 1)
	require.NoError(t, holder.Rollback(t.Context()))
	waiting(1)
}

func TestBrokerThatMissedTooManyChangesReloads(t *testing.T) {
	j := newJobs(t, PerKey, 2)
	j.stopPeriodicPolls(j.brokers[1])
	j.send("aab")
	first := j.take(1, 1, 0)
	j.ack(0, first, 0, AckCompleted)
	j.take(0, 1, 1)

	j.number(`with trimmed as (delete from waggle.open_message_change where version < 3) select 0`)
	j.take(1, 10, 2)
	require.Equal(t, textLease, j.submit(1, j.ackOf(first, 0, AckCompleted))[0].Error)
}

func TestHintsWakeMessageGroupsOfPeers(t *testing.T) {
	hints := &hintsTo{}
	j := newJobs(t, PerKey, 1, func(c *Config) { c.Hints = hints })
	peer := j.add()
	hints.mu.Lock()
	hints.peers = []*Broker{peer}
	hints.mu.Unlock()
	defer func() {
		hints.mu.Lock()
		defer hints.mu.Unlock()
		hints.peers = nil
	}()

	j.send("aa")
	first := j.take(0, 10, 0)
	j.take(1, 10)
	parked := j.park(peer, j.request(10))
	j.testBundle.await("the pop's first claim", func() bool {
		return peer.Parked() == 1 && !isClaiming(peer)
	})

	j.stopPeriodicPolls(peer)
	j.ack(0, first, 0, AckCompleted)
	require.Equal(t, numbered(1), payloads(<-parked))
}

func TestMessageDeliveryOfEncryptedQueues(t *testing.T) {
	j := newJobs(t, PerKey, 1, withKeys(t, firstKey))
	j.add(withKeys(t), quiet)
	j.take(1, 10)
	j.sendTo("clear", "-")
	j.encrypt(j.brokers[0], "jobs", true)
	j.send("aa")
	j.stopPeriodicPolls(j.brokers[1]) // its next claim knows of both partitions

	j.take(1, 10, 0)
	_, err := j.brokers[1].Pop(t.Context(), j.request(10))
	require.ErrorAs(t, err, new(*SealedError))

	answer := j.take(0, 10, 1)
	refused := j.submit(1, j.ackOf(answer, 1, AckDLQ))[0]
	require.Equal(t, fault.Encryption, refused.Cause.Reason)
	require.True(t, j.ack(0, answer, 1, AckDLQ).DLQ)
	require.Empty(t, j.tablesHolding(`{"n":1}`))
	j.take(0, 10, 2)
}

func TestRetentionKeepsOpenMessagesAndSettledOnesStaySettled(t *testing.T) {
	j := newJobs(t, PerMessage, 1)
	b := j.brokers[0]
	for range 4 {
		j.send("-")
	}
	answer := j.take(0, 10, 0, 1, 2, 3)
	for _, n := range []int{0, 2, 3} {
		j.ack(0, answer, n, AckCompleted)
	}
	stuck := j.ackOf(answer, 1, AckRetry)
	stuck.Delay = new(time.Hour)
	require.True(t, j.submit(0, stuck)[0].Success)

	retain := func(options map[string]any) {
		j.options(options)
		report, err := j.reign(b).Retention().Run(t.Context())
		require.NoError(t, err)
		for queue, n := range report.ByQueue {
			b.NoteRemoved(queue, n.Expired, n.Completed, n.Evicted, n.Steps)
		}
	}
	j.number(`with aged as (
		update waggle.segment
		set created_at = created_at - case when base_offset < 2 then interval '3h' else '1h' end) select 0`)

	retain(map[string]any{"retentionEnabled": true, "completedRetentionSeconds": 60})
	require.Equal(t, 1, j.number("select live_offset from waggle.log_start"), "the open message holds retention back")

	retain(map[string]any{"retentionSeconds": 7200, "completedRetentionSeconds": 0})
	j.testBundle.await("the removed message to be closed", func() bool { return j.rows() == 0 })
	require.Equal(t, 3, j.committed())
	j.take(0, 10)
}

func TestStuckMessageDoesNotGrowMemoryOrTables(t *testing.T) {
	inTwoSizes(t, 2_000, 1_000_000, func(t *testing.T, later int) {
		const batch = 500
		j := &jobs{mode: PerKey}
		j.testBundle = newBundleIn(t, pgtest.New(t, pgtest.Finalized()), 1, func(c *Config) { c.TailBytes = 1 << 20 })
		j.configure(ConfigureGroupRequest{Delivery: &j.mode})
		j.options(map[string]any{"leaseTime": 86400, "dedupWindowSeconds": 0})
		b := j.brokers[0]
		j.send("s")
		j.take(0, 1, 0)

		heap := func() uint64 {
			runtime.GC()
			var stats runtime.MemStats
			runtime.ReadMemStats(&stats)
			return stats.HeapAlloc
		}
		var early uint64
		for done := 0; done < later; done += batch {
			j.send(strings.Repeat("-", batch))
			answer := j.pop(b, j.request(batch))
			require.Len(t, payloads(answer), batch)
			j.ackAll(b, "workers", answer)
			answer.Release()
			if done == 100_000 {
				early = heap()
			}
		}

		require.Equal(t, -1, j.committed())
		require.Equal(t, later, j.number("select attempt_offset from waggle.cursor"))
		require.Equal(t, 1, j.rows())
		require.LessOrEqual(t, j.number("select count(*) from waggle.open_message_change"), 1024+128)
		require.EqualValues(t, 1, b.delivery.OpenMessages())
		if early > 0 { // only the long run is alone in its process
			t.Logf("heap after 100,000 messages: %d bytes; at the end: %d", early, heap())
			require.Less(t, heap(), early+8<<20)
		}
	})
}

func TestPopThatHasLeftClaimsNothing(t *testing.T) {
	j := newJobs(t, PerMessage, 1, quiet)
	j.retime = func(timing timings) { timing.dispatch.Database = hangLimit } // the blocked round must time out first
	patient := j.add(quiet)
	j.send("--")
	j.take(0, 1, 0)
	holder, err := j.connect().Begin(t.Context())
	require.NoError(t, err)
	_, err = holder.Exec(t.Context(), "select from waggle.consumer_group for no key update")
	require.NoError(t, err)

	ctx, leave := context.WithCancel(t.Context())
	left := make(chan error, 1)
	go func() {
		req := j.request(10)
		req.AutoAck, req.Wait = true, true
		_, err := patient.Pop(ctx, req)
		left <- err
	}()
	j.awaitLockWaiters(j.connect(), 1)
	leave()
	require.ErrorIs(t, <-left, context.Canceled)

	require.NoError(t, holder.Rollback(t.Context()))
	j.take(0, 10, 1)
}

func TestDeadLetterThatCannotBeEncryptedBlocksNothing(t *testing.T) {
	j := newJobs(t, PerMessage, 1, withKeys(t, firstKey))
	j.add(withKeys(t), quiet)
	j.options(map[string]any{"deliveryLimit": 3})
	j.send("-")
	for range 3 {
		j.age(time.Hour)
		j.take(0, 1, 0)
	}
	j.send("-")
	j.encrypt(j.brokers[0], "jobs", true)

	j.age(time.Hour)
	j.take(1, 10, 0)
	j.take(1, 10, 1)
}

func TestManyNewPartitionsDoNotHoldUpARound(t *testing.T) {
	inTwoSizes(t, 2_500, 40_000, func(t *testing.T, partitions int) {
		j := newJobs(t, PerMessage, 1)
		j.take(0, 1)
		for from := 0; from < partitions; from += 2_500 {
			var items []PushItem
			for i := from; i < from+2_500; i++ {
				items = append(items, item("jobs", fmt.Sprint("p", i), i))
			}
			j.brokers[0].Push(t.Context(), DefaultTenant, "", items)
		}
		j.number("with deleted as (delete from waggle.cursor) select 0") // as if 0.6.0 had made the partitions

		req := j.request(1)
		req.Wait = true
		require.Len(t, payloads(j.pop(j.brokers[0], req)), 1)
		require.Less(t, j.number("select count(*) from waggle.cursor"), partitions)
	})
}

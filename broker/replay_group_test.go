package broker

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/commit"
	managestore "waggle/broker/internal/manage/store"
	"waggle/broker/internal/txn"
	"waggle/pg"
)

// inEveryMode runs the test for a group of each delivery mode, on two brokers.
func inEveryMode(t *testing.T, test func(*testing.T, *jobs)) {
	t.Helper()
	t.Parallel()
	for _, mode := range []Delivery{PerPartition, PerKey, PerMessage} {
		t.Run(string(mode), func(t *testing.T) { test(t, newJobs(t, mode, 2)) })
	}
}

// ack.DeadLetter pops the next messages one at a time and dead-letters them.
func (j *jobs) deadLetter(numbers ...int) {
	j.t.Helper()
	for _, n := range numbers {
		require.True(j.t, j.ack(0, j.take(0, 1, n), n, AckDLQ).DLQ)
	}
}

func (j *jobs) tryReplay(req ReplayManyRequest) (ReplayCounts, error) {
	req.Tenant, req.Queue = DefaultTenant, "jobs"
	return j.brokers[0].ReplayMany(j.t.Context(), req)
}

// replay replays all dead letters, and requires their number.
func (j *jobs) replay(want int) {
	j.t.Helper()
	counts, err := j.tryReplay(ReplayManyRequest{})
	require.NoError(j.t, err)
	require.Equal(j.t, ReplayCounts{Replayed: want}, counts)
}

func (j *jobs) replays() int { return j.number("select count(*) from waggle.replay") }

func (j *jobs) letters() int { return j.number("select count(*) from waggle.dead_letter") }

// ageReplays is age, also for the retry delays of replays.
func (j *jobs) ageReplays(by time.Duration) {
	j.t.Helper()
	j.age(by)
	_, err := j.brokers[0].db.Pool().Exec(j.t.Context(), "update waggle.replay set due_at = due_at - $1::interval", by)
	require.NoError(j.t, err)
}

func TestAReplayReachesOnlyItsGroup(t *testing.T) {
	inEveryMode(t, func(t *testing.T, j *jobs) {
		j.send("ab")
		billing := PopRequest{
			Tenant: DefaultTenant, Queue: "jobs", Group: "billing", Batch: 10, AutoAck: true, SubscriptionMode: "all",
		}
		j.takeWith(0, billing, 0, 1)
		original := j.take(0, 1, 0)
		j.ack(0, original, 0, AckDLQ)
		j.ack(0, j.take(0, 1, 1), 1, AckCompleted)

		id := fmt.Sprint(j.number("select id from waggle.dead_letter"))
		_, err := j.brokers[0].Replay(t.Context(), ReplayRequest{Tenant: uuid.New(), ID: id, Scope: ScopeGroup})
		require.ErrorIs(t, err, ErrNoDeadLetter, "another tenant's")
		own := ReplayRequest{Tenant: DefaultTenant, ID: id, Scope: ScopeGroup}
		replayed, err := j.brokers[0].Replay(t.Context(), own)
		require.NoError(t, err)
		require.Equal(t, original.Parts[0].Messages[0].ID, replayed.As.MessageID)
		require.Zero(t, j.letters())

		again := j.take(1, 10, 0)
		require.Equal(t, original.Parts[0].Messages, again.Parts[0].Messages)
		require.Equal(t, original.Parts[0].PartitionID, again.Parts[0].PartitionID)
		require.Equal(t, 1, again.Parts[0].AttemptOf(0))
		j.take(0, 10)
		j.takeWith(0, billing)

		require.True(t, j.ack(0, again, 0, AckCompleted).LeaseReleased)
		j.take(1, 10)
		require.Zero(t, j.replays()+j.letters()+j.rows())
		require.Equal(t, 2, j.number("select sum(count) from waggle.segment"), "nothing is appended")
		require.Equal(t, 2, j.number("select count(*) from waggle.cursor where committed = 1"))
	})
}

func TestAReplayWakesAWaitingPop(t *testing.T) {
	inEveryMode(t, func(_ *testing.T, j *jobs) {
		j.send("a")
		j.deadLetter(0)
		waiting := j.await(1)
		j.replay(1)
		waiting(0)
	})
}

func TestAReplayDoesNotMoveOrHoldTheCursor(t *testing.T) {
	inEveryMode(t, func(t *testing.T, j *jobs) {
		j.options(map[string]any{"retryBackoffMs": 3_600_000, "retryBackoffMaxMs": 3_600_000})
		j.send("abc")
		j.deadLetter(0)
		j.replay(1)
		j.ack(0, j.take(0, 1, 0), 0, AckFailed)
		require.Zero(t, j.committed())

		rest := j.take(1, 10, 1, 2)
		j.submit(1, acksOf(rest, AckCompleted)...)
		require.Equal(t, 2, j.committed())
		j.take(0, 10)

		j.ageReplays(2 * time.Hour)
		require.Equal(t, 2, j.take(0, 10, 0).Parts[0].AttemptOf(0))
	})
}

func TestAReplayThatKeepsFailingIsADeadLetterAgain(t *testing.T) {
	inEveryMode(t, func(t *testing.T, j *jobs) {
		j.options(map[string]any{"retryLimit": 2, "deadLetterQueue": true, "dlqAfterMaxRetries": true})
		j.send("a")
		for round := range 2 {
			for attempt := 1; attempt <= 3; attempt++ {
				answer := j.take(attempt%2, 1, 0)
				require.Equal(t, attempt, answer.Parts[0].AttemptOf(0))
				ack := j.ackOf(answer, 0, AckFailed)
				ack.Error = fmt.Sprint("round ", round)
				require.Equal(t, attempt == 3, j.submit(0, ack)[0].DLQ)
			}

			require.Zero(t, j.replays())
			const count = "select count(*) from waggle.dead_letter where error = 'round %d' and retry_count = 2"
			require.Equal(t, 1, j.number(fmt.Sprintf(count, round)))
			j.replay(1)
		}
	})
}

func TestAReplayIsRedeliveredAfterExpiryUpToTheDeliveryLimit(t *testing.T) {
	inEveryMode(t, func(t *testing.T, j *jobs) {
		j.options(map[string]any{"deliveryLimit": 3})
		j.send("a")
		j.deadLetter(0)
		j.replay(1)

		first := j.take(0, 1, 0)
		extended, err := j.brokers[1].Extend(t.Context(), DefaultTenant, first.Lease.String(), 7200)
		require.NoError(t, err)
		require.Equal(t, 1, extended.Renewed)
		j.age(time.Hour)
		j.take(1, 1)

		for attempt := 2; attempt <= 3; attempt++ {
			j.age(3 * time.Hour)
			require.Equal(t, attempt, j.take(1, 1, 0).Parts[0].AttemptOf(0))
		}
		require.Equal(t, textLease, j.submit(0, j.ackOf(first, 0, AckCompleted))[0].Error)

		j.age(3 * time.Hour)
		j.take(0, 1)
		require.Equal(t, 1, j.letters())
		require.Zero(t, j.replays())
	})
}

func TestAReplayWaitsForALiveLease(t *testing.T) {
	t.Parallel()
	for _, mode := range []Delivery{PerPartition, PerKey} {
		t.Run(string(mode), func(t *testing.T) {
			j := newJobs(t, mode, 2)
			j.send("aaa")
			j.deadLetter(0)
			running := j.take(0, 1, 1)
			j.replay(1)
			j.take(1, 10)

			// The waiting pop gets the partition in the same commit as the ack, so it is never seen free.
			waiting := j.await(0)
			j.ack(0, running, 1, AckCompleted)
			replay := waiting(0)
			j.take(1, 10)

			j.ack(1, replay, 0, AckCompleted)
			require.Equal(t, 1, j.take(1, 10, 2).Parts[0].AttemptOf(0))
		})
	}
}

func TestALeaseThatBeginsAfterTheSearchKeepsAReplayWaiting(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	j.send("aa")
	j.deadLetter(0)
	j.take(0, 1, 1)
	j.replay(1)

	queue := int64(j.number("select id from waggle.queue"))
	partition := int64(j.number("select id from waggle.partition"))
	err := j.brokers[0].db.AckSet(t.Context(), queue, partition, "workers", func(tx *pg.AckTx) error {
		replay, err := tx.DeliverableReplay(partition, "workers", uuid.Nil)
		require.Nil(t, replay)
		return err
	})
	require.NoError(t, err)
}

func TestReplaysKeepTheirOrder(t *testing.T) {
	t.Parallel()
	for _, mode := range []Delivery{PerPartition, PerKey} {
		t.Run(string(mode), func(t *testing.T) {
			j := newJobs(t, mode, 1)
			j.options(map[string]any{"retryBackoffMs": 3_600_000, "retryBackoffMaxMs": 3_600_000})
			j.send("aaa")
			j.deadLetter(0, 1, 2)
			counts, err := j.tryReplay(ReplayManyRequest{Limit: 2})
			require.NoError(t, err)
			require.Equal(t, ReplayCounts{Replayed: 2, Remaining: 1}, counts)

			j.ack(0, j.take(0, 10, 0), 0, AckFailed)
			j.replay(1)
			j.take(0, 10)
			j.ageReplays(2 * time.Hour)
			for n := range 3 {
				j.ack(0, j.take(0, 10, n), n, AckCompleted)
			}
			require.Zero(t, j.replays())
		})
	}
}

func TestAReplayThatIsRetriedForEverStarvesNoPartition(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	j.send("a")
	j.deadLetter(0)
	j.replay(1)
	j.sendTo("other", "b")

	for range 10 {
		answer := j.pop(j.brokers[0], j.request(1))
		if answer.Parts[0].Partition == "other" {
			return
		}
		j.ack(0, answer, 0, AckRetry)
	}
	require.Fail(t, "the other partition was never served")
}

func TestAnAckOfAnotherMessageDoesNotSettleAReplay(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	j.send("abc")
	j.deadLetter(0)
	done := j.take(0, 1, 1)
	j.ack(0, done, 1, AckCompleted)
	j.replay(1)
	replay := j.take(0, 10, 0)

	late := j.ackOf(done, 1, AckCompleted)
	late.Lease = ""
	early := late
	early.TransactionID = "txn-2"
	results := j.submit(0, late, early)
	require.True(t, results[0].Noop)
	require.False(t, results[1].Success)
	j.take(0, 10)

	own := j.ackOf(replay, 0, AckCompleted)
	own.Lease = ""
	require.True(t, j.submit(0, own)[0].LeaseReleased)
	require.Equal(t, 1, j.committed())
	j.take(0, 10, 2)
}

func TestAReplayCanBeAckedInATransaction(t *testing.T) {
	inEveryMode(t, func(t *testing.T, j *jobs) {
		j.send("a")
		j.deadLetter(0)
		j.replay(1)
		ack := j.ackOf(j.take(0, 1, 0), 0, AckCompleted)

		b := j.brokers[1]
		work := txn.Bundle{
			Pushes: b.commits.ItemPushes(DefaultTenant, "", nil, nil, commit.TxOptions{}),
			Acks:   b.acks.NewTx(DefaultTenant, []AckItem{ack}, []string{"workers"}, nil),
		}
		require.NoError(t, work.Acks.Authorize(t.Context()))
		refusal := errors.New("refused")
		work.Also = func(context.Context, *pg.BundleTx) error { return refusal }
		require.ErrorIs(t, b.transactions.Run(t.Context(), work), refusal)
		require.Equal(t, 1, j.replays())

		work.Also = nil
		require.NoError(t, b.transactions.Run(t.Context(), work))
		require.Zero(t, j.replays())
		require.ErrorContains(t, b.transactions.Run(t.Context(), work), textLease)
	})
}

func TestAReplayRespectsPauseRateAndAutoAck(t *testing.T) {
	inEveryMode(t, func(t *testing.T, j *jobs) {
		j.send("ab")
		j.deadLetter(0, 1)
		j.replay(2)
		j.configure(ConfigureGroupRequest{Paused: new(true), Filter: new("@.key == 'never'")})
		j.take(1, 10)

		j.configure(ConfigureGroupRequest{Paused: new(false), RatePerSecond: new(0.001)})
		req := j.request(10)
		req.AutoAck = true
		j.takeWith(1, req, 0)
		j.takeWith(0, req)
		require.Equal(t, 1, j.replays())
	})
}

func TestAReplayThatIsGivenBackIsNotCounted(t *testing.T) {
	inEveryMode(t, func(t *testing.T, j *jobs) {
		j.send("a")
		j.deadLetter(0)
		j.replay(1)
		j.brokers[0].GiveBack(j.pop(j.brokers[0], j.request(1)))
		require.Equal(t, 1, j.await(1)(0).Parts[0].AttemptOf(0))
	})
}

func TestDiscardedReplaysBecomeDeadLettersAgain(t *testing.T) {
	inEveryMode(t, func(t *testing.T, j *jobs) {
		b := j.brokers[0]
		j.send("a")
		j.deadLetter(0)
		for _, discard := range []func() error{
			func() error {
				toEnd := SeekRequest{Tenant: DefaultTenant, Queue: "jobs", Group: "workers", ToEnd: true}
				_, err := b.Seek(t.Context(), toEnd)
				return err
			},
			func() error {
				_, err := b.PurgeQueue(t.Context(), DefaultTenant, "jobs")
				return err
			},
			func() error { // the log is empty by now, and the replay has its own body
				_, err := b.DeleteGroup(t.Context(), DefaultTenant, "workers", nil, true)
				return err
			},
		} {
			j.replay(1)
			leased := j.take(1, 1, 0)
			require.NoError(t, discard())
			require.Equal(t, 1, j.letters())
			require.Zero(t, j.replays()+j.rows())
			require.False(t, j.submit(1, j.ackOf(leased, 0, AckCompleted))[0].Success)
		}

		_, err := j.tryReplay(ReplayManyRequest{})
		require.ErrorIs(t, err, ErrReplayRefused)
		require.ErrorContains(t, err, `group "workers"`)
		require.Equal(t, 1, j.letters())
	})
}

func TestAReplayAfterASeekBackIsDeliveredOnceAtATime(t *testing.T) {
	j := newJobs(t, PerMessage, 1)
	j.send("ab")
	j.deadLetter(0, 1)
	_, err := j.brokers[0].Seek(t.Context(), SeekRequest{Tenant: DefaultTenant, Queue: "jobs", Group: "workers"})
	require.NoError(t, err)
	open := j.take(0, 1, 0)

	j.replay(2)
	unread := j.take(0, 10, 1)
	j.ack(0, open, 0, AckCompleted)
	j.ack(0, unread, 1, AckCompleted)
	j.take(0, 10)
	require.Zero(t, j.replays()+j.rows())
	require.Equal(t, 1, j.committed())
}

func TestPendingReplaysKeepTheModeAndGoWithTheQueue(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	j.send("a")
	j.deadLetter(0)
	j.replay(1)
	_, err := j.tryConfigure(ConfigureGroupRequest{Delivery: new(PerKey)})
	require.ErrorIs(t, err, ErrDeliveryChange)

	_, err = j.brokers[0].DeleteQueue(t.Context(), DefaultTenant, "jobs")
	require.NoError(t, err)
	require.Zero(t, j.replays())
}

func TestTheReplayFlagIsRemovedAfterTheLastReplay(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	j.send("a")
	j.deadLetter(0)
	j.replay(1)
	j.ack(0, j.take(0, 1, 0), 0, AckCompleted)
	j.take(0, 1)

	const flagged = "select count(*) from waggle.queue where options -> 'groupLimits' is not null"
	require.Eventually(t, func() bool { return j.number(flagged) == 0 }, hangLimit, 5*time.Millisecond)
}

func TestBulkReplaySelectsAndCounts(t *testing.T) {
	j := newJobs(t, PerMessage, 1)
	j.send("abc")
	for n, cause := range []string{"timeout", "100% wrong", "timeout again"} {
		ack := j.ackOf(j.take(0, 1, n), n, AckDLQ)
		ack.Error = cause
		j.submit(0, ack)
	}

	const foreign = `
		insert into waggle.dead_letter (queue_id, partition_id, group_name, record_offset, message_id, transaction_id,
		                                payload, error, retry_count, pushed_at)
		values (-1, -1, 'workers', 0, gen_random_uuid(), 'of another queue', '{}', 'timeout', 0, now()) returning 1`
	j.number(foreign)

	for want, req := range map[int]ReplayManyRequest{
		0: {Group: new("other")},
		1: {ErrorContains: "%"},
		2: {ErrorContains: "timeout", Group: new("workers")},
		3: {From: time.Now().Add(-time.Hour), To: time.Now().Add(time.Hour)},
	} {
		req.DryRun = true
		counts, err := j.tryReplay(req)
		require.NoError(t, err)
		require.Equal(t, ReplayCounts{Remaining: want}, counts)
	}
	for _, req := range []ReplayManyRequest{{From: time.Now().Add(time.Hour)}, {To: time.Now().Add(-time.Hour)}} {
		counts, err := j.tryReplay(req)
		require.NoError(t, err)
		require.Zero(t, counts)
	}
	_, err := j.brokers[0].ReplayMany(t.Context(), ReplayManyRequest{Tenant: uuid.New(), Queue: "jobs"})
	require.ErrorIs(t, err, ErrNotFound)

	counts, err := j.tryReplay(ReplayManyRequest{ErrorContains: "timeout", Scope: ScopeQueue})
	require.NoError(t, err)
	require.Equal(t, ReplayCounts{Replayed: 2}, counts)
	require.Equal(t, 5, j.number("select sum(count) from waggle.segment"))
	j.take(0, 10, 0, 2)
}

func TestAGroupHasALimitedNumberOfReplays(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	j.send("ab")
	j.deadLetter(0, 1)
	db := j.brokers[0].db
	queue := int64(j.number("select id from waggle.queue"))
	ids, err := managestore.PickReplayable(t.Context(), db, managestore.LetterFilter{Queue: queue}, true, 10)
	require.NoError(t, err)
	letters, err := managestore.ReplayLetters(t.Context(), db, queue, ids, 1)
	require.NoError(t, err)
	require.Len(t, letters, 1, "the size limit")
	letters, err = managestore.ReplayLetters(t.Context(), db, queue, ids, 1<<20)
	require.NoError(t, err)

	result, err := db.ReplayForGroups(t.Context(), queue, letters, 1, nil)
	require.NoError(t, err)
	require.Equal(t, 1, result.Replayed)
	require.True(t, result.Full)
	require.NotNil(t, result.Refused)
	require.Equal(t, 1, j.letters())
}

func TestAnAckWithoutALeaseSettlesAnExpiredReplayAndNothingElse(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	j.send("ab")
	j.ack(0, j.take(0, 1, 0), 0, AckCompleted)
	j.deadLetter(1)
	_, err := j.brokers[0].Seek(t.Context(), SeekRequest{Tenant: DefaultTenant, Queue: "jobs", Group: "workers"})
	require.NoError(t, err)
	j.replay(1)

	ack := j.ackOf(j.take(0, 10, 1), 1, AckCompleted)
	ack.Lease = ""
	j.age(time.Hour)
	require.Equal(t, AckResult{Success: true}, j.submit(0, ack)[0])
	require.Zero(t, j.replays())
	j.take(0, 10, 0, 1)
}

func TestReplaysOfAGroupThatBeginsToConflate(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	b := j.brokers[0]
	req := PopRequest{Tenant: DefaultTenant, Queue: "jobs", Group: "newest", SubscriptionMode: "all", Pinned: true}
	for _, req.Partition = range []string{"p", "q"} {
		j.sendTo(req.Partition, "a")
		require.True(t, b.Ack(t.Context(), DefaultTenant, "newest", acksOf(j.pop(b, req), AckDLQ))[0].DLQ)
	}
	j.replay(2)

	req.Pinned, req.Conflation = false, new(true)
	acks := append(acksOf(j.takeWith(0, req, 0), AckCompleted), acksOf(j.takeWith(0, req, 1), AckCompleted)...)
	b.Ack(t.Context(), DefaultTenant, "newest", acks)
	require.Zero(t, j.replays())
}

func TestAPollFindsAReplayThatNoBrokerAnnounced(t *testing.T) {
	inEveryMode(t, func(t *testing.T, j *jobs) {
		j.send("a")
		j.deadLetter(0)
		j.take(1, 1)
		waiting := j.await(1)

		db := j.brokers[0].db
		queue := int64(j.number("select id from waggle.queue"))
		letters, err := managestore.ReplayLetters(t.Context(), db, queue, []int64{1}, 1<<20)
		require.NoError(t, err)
		_, err = db.ReplayForGroups(t.Context(), queue, letters, 1, nil)
		require.NoError(t, err)
		waiting(0)
	})
}

func TestAStreamCycleSettlesAReplay(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	j.send("ab")
	j.deadLetter(0)
	j.replay(1)

	require.True(t, j.cycle(j.take(0, 10, 0), CycleAck{}).LeaseReleased)
	require.EqualValues(t, 1, j.cycle(j.take(0, 10, 0), CycleAck{OK: true, Count: 1}).Count)
	require.Zero(t, j.replays())
	j.take(0, 10, 1)
}

// cycle acknowledges a response through a stream cycle.
func (j *jobs) cycle(answer *PopAnswer, ack CycleAck) CycleAnswer {
	j.t.Helper()
	ack.Lease = answer.Lease.String()
	done, err := j.brokers[0].Cycle(j.t.Context(), Cycle{
		Tenant: DefaultTenant, QueryID: j.register(j.brokers[0], "query"), Group: "workers",
		PartitionID: answer.Parts[0].PartitionID.String(), Ack: &ack,
	})
	require.NoError(j.t, err)
	return done
}

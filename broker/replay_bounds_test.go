package broker

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/delivery/store"
	managestore "waggle/broker/internal/manage/store"
	"waggle/pg"
	"waggle/pg/pgtest"
)

// changeReplays runs a statement as a restore or a wrong clock would leave its rows.
func (j *jobs) changeReplays(statement string) {
	j.t.Helper()
	_, err := j.brokers[0].db.Pool().Exec(j.t.Context(), statement)
	require.NoError(j.t, err)
}

func (j *jobs) dueReplays(partitions ...int64) []int64 {
	j.t.Helper()
	due, _, err := j.brokers[0].db.DueReplays(j.t.Context(), pg.ReplayQuery{
		Queue: int64(j.number("select id from waggle.queue")), GroupName: "workers",
		Group: int64(j.number("select id from waggle.consumer_group")), Partitions: partitions,
	})
	require.NoError(j.t, err)
	return due
}

func TestAReplayThatCommitsBehindTheBoundIsFound(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	j.send("a")
	j.deadLetter(0)
	j.replay(1)
	j.take(0, 1, 0)
	j.sendTo("other", "b")
	j.deadLetter(1)

	// The second replay gets its time, and then waits for the dead letter's lock.
	url := j.brokers[0].db.URL()
	holder, err := pgtest.Connect(t.Context(), url)
	require.NoError(t, err)
	defer func() { _ = holder.Close(t.Context()) }()
	_, err = holder.Exec(t.Context(), "begin; select from waggle.dead_letter for update")
	require.NoError(t, err)

	replayed := make(chan error, 1)
	go func() {
		_, err := j.tryReplay(ReplayManyRequest{})
		replayed <- err
	}()
	pgtest.AwaitBlocked(t, url, holder.PgConn().PID())

	j.changeReplays("update waggle.replay set due_at = now()")
	for range 40 { // enough to advance the bound
		require.Empty(t, j.dueReplays())
	}
	_, err = holder.Exec(t.Context(), "commit")
	require.NoError(t, err)
	require.NoError(t, <-replayed)

	require.Len(t, j.dueReplays(), 1)
}

func TestAReplayThatReturnsBehindTheBoundComesFirst(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	j.send("aa")
	j.deadLetter(0, 1)
	j.replay(2)
	j.ack(0, j.take(0, 1, 0), 0, AckRetry)

	j.changeReplays(`with moved as (delete from waggle.replay where due_at is not null returning *)
		insert into waggle.replay overriding system value
		select (jsonb_populate_record(null::waggle.replay, to_jsonb(m) || '{"id": 0, "due_at": "2000-01-01"}')).*
		from moved m`)
	j.take(0, 1, 0)
}

func TestTheFirstReplaysStayLockedUntilTheyAreSettled(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	j.send("aaa")
	j.deadLetter(0, 1, 2)
	j.replay(3)

	queue := int64(j.number("select id from waggle.queue"))
	partition := int64(j.number("select id from waggle.partition"))
	err := j.brokers[0].db.AckSet(t.Context(), queue, partition, "workers", func(tx *pg.AckTx) error {
		_, err := tx.DeliverableReplay(partition, "workers", uuid.Nil)
		require.Equal(t, 1, j.number("select count(*) from (select from waggle.replay for update skip locked) free"))
		return err
	})
	require.NoError(t, err)
}

func TestANamedPartitionIsFoundAmongManyWithReplays(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	for n := range 70 {
		j.sendTo(fmt.Sprint("p", n), "a")
		j.deadLetter(n)
	}
	j.replay(70)

	last := int64(j.number("select max(id) from waggle.partition"))
	require.Equal(t, []int64{last}, j.dueReplays(last))

	j.changeReplays(fmt.Sprint("update waggle.replay set due_at = now() + '1 hour' where partition_id = ", last))
	require.Empty(t, j.dueReplays(last))
}

func TestTheLimitOnManyReplaysIsExactDespiteGapsInTheirIDs(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	j.send("aaa")
	j.deadLetter(0, 1, 2)
	j.changeReplays(`insert into waggle.replay (id, queue_id, partition_id, group_name, record_offset, message_id,
			transaction_id, payload, sealed, pushed_at, error, retry_count, key_hash) overriding system value
		select 10 * n, p.queue_id, p.id, 'workers', 10 * n, gen_random_uuid(), '', '', false, now(), '', 0, 0
		from waggle.partition p, generate_series(1, 600) n`)

	db := j.brokers[0].db
	queue := int64(j.number("select id from waggle.queue"))
	letters, err := managestore.ReplayLetters(t.Context(), db, queue, []int64{1, 2, 3}, 1<<20)
	require.NoError(t, err)
	result, err := db.ReplayForGroups(t.Context(), queue, letters, 602, nil)
	require.NoError(t, err)
	require.Equal(t, 2, result.Replayed)
	require.True(t, result.Full)
}

func TestReplaysThatFollowARoundAreFound(t *testing.T) {
	inEveryMode(t, func(_ *testing.T, j *jobs) {
		j.send("a")
		for range 3 {
			j.deadLetter(0)
			j.take(1, 1)
			j.replay(1)
		}
		j.take(1, 1, 0)
	})
}

func TestAReplayBoundFromBeforeTheClockWasSetBackIsIgnored(t *testing.T) {
	j := newJobs(t, PerKey, 1)
	j.send("a")
	j.deadLetter(0)
	j.replay(1)
	group := int64(j.number("select id from waggle.consumer_group"))

	// The transaction hides the new replay from the broker's rounds.
	tx, err := j.brokers[0].db.Pool().Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(t.Context()) }()
	_, err = tx.Exec(t.Context(), "update waggle.replay set due_at = now() - interval '2 hours'")
	require.NoError(t, err)

	for ahead, found := range map[time.Duration]bool{-time.Hour: false, time.Hour: true} {
		lock := store.Lock{Group: group, Replays: store.ReplayBound{ReplayedAt: time.Now().Add(ahead)}}
		batch := &pgx.Batch{}
		lock.Queue(batch)
		require.NoError(t, tx.SendBatch(t.Context(), batch).Close())
		require.Equal(t, found, lock.Locked.NewReplays)
	}
}

// besideAnUpdate runs work, which must wait for the update's rows, and commits the update meanwhile.
func (j *jobs) besideAnUpdate(update string, work func() error) {
	j.t.Helper()
	db := j.brokers[0].db
	tx, err := db.Pool().Begin(j.t.Context())
	require.NoError(j.t, err)
	defer func() { _ = tx.Rollback(j.t.Context()) }()
	_, err = tx.Exec(j.t.Context(), update)
	require.NoError(j.t, err)

	done := make(chan error, 1)
	go func() { done <- work() }()
	pgtest.AwaitBlocked(j.t, db.URL(), tx.Conn().PgConn().PID())
	require.NoError(j.t, tx.Commit(j.t.Context()))
	require.NoError(j.t, <-done)
}

func TestAReplayOrLetterThatIsBeingUpdatedIsStillRemoved(t *testing.T) {
	j := newJobs(t, PerPartition, 1)
	j.send("a")
	j.deadLetter(0)
	j.replay(1)
	db := j.brokers[0].db

	queue := int64(j.number("select id from waggle.queue"))
	j.besideAnUpdate("update waggle.replay set replayed_at = now()", func() error {
		return db.ReturnReplays(t.Context(), queue)
	})
	require.Zero(t, j.replays())

	letter := int64(j.number("select id from waggle.dead_letter"))
	j.besideAnUpdate("update waggle.dead_letter set failed_at = now()", func() error {
		_, err := db.DeleteDeadLetter(t.Context(), letter)
		return err
	})
	require.Zero(t, j.letters())
}

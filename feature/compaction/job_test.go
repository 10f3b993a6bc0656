package compaction_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature"
	"waggle/feature/compaction/store"
	"waggle/internal/testkit"
	"waggle/pg"
	"waggle/pg/pgtest"
)

const indexRows = `select (select count(*) from waggle.compaction_index) + (select count(*) from waggle.compaction_key)
	+ (select count(*) from waggle.compaction_partition) + (select count(*) from waggle.compaction_removal)
	+ (select count(*) from waggle.compaction_empty)`

func TestOnlySupersededRecordsOfTheSamePartitionAreRemoved(t *testing.T) {
	f := newFixture(t, nil, nil)
	f.push("p", "a=1", "b=1", "7", "a=2")
	f.push("q", "a=9")
	f.settle()
	require.Equal(t, []string{"1:b=1", "2:=7", "3:a=2"}, f.stored("p"))

	f.push("p", "b=2", "=1", "=2")
	f.settle()
	require.Equal(t, []string{"2:=7", "3:a=2", "4:b=2", "6:=2"}, f.stored("p"), "the empty key is a key")
	require.Equal(t, []string{"0:a=9"}, f.stored("q"))
}

func TestYoungMessagesAreKept(t *testing.T) {
	f := newFixture(t, nil, map[string]any{"compactionDelaySeconds": 3600})
	f.push("p", "a=1", "a=2")
	f.settle()
	require.Len(t, f.stored("p"), 2)

	f.age(2 * time.Hour)
	f.push("p", "b=1", "b=2")
	f.settle()
	require.Equal(t, []string{"1:a=2", "2:b=1", "3:b=2"}, f.stored("p"))
}

func TestATombstoneOutlivesItsOlderValues(t *testing.T) {
	f := newFixture(t, nil, map[string]any{"compactionDelaySeconds": 3600, "tombstoneSeconds": 600})
	f.push("p", "a=1", "b=1")
	f.push("p", "a=null", `c="null"`)
	f.settle()
	f.age(24 * time.Hour)

	// While retention holds the partition's counters, the older value cannot be removed.
	holder := testkit.ConnectTo(t, f.plane.URL)
	f.exec(`insert into waggle.partition_stat (partition_id, queue_id) select id, queue_id from waggle.partition`)
	testkit.RunSQL(t, holder, `begin; select from waggle.partition_stat for update`)
	f.settle()
	require.Zero(t, f.number(`select count(cleared_at) from waggle.compaction_key`))
	testkit.RunSQL(t, holder, `commit`)

	f.settle()
	f.elapse(5 * time.Minute)
	require.Equal(t, []string{"1:b=1", "2:a=null", `3:c="null"`}, f.stored("p"), "its time counts from now")

	f.elapse(6 * time.Minute)
	require.Equal(t, []string{"1:b=1", `3:c="null"`}, f.stored("p"))
	require.Equal(t, "none", f.latest("a"))
	require.EqualValues(t, 2, f.number(`select count(*) from waggle.compaction_key`))
}

func TestATombstoneOutlivesTheCaches(t *testing.T) {
	f := newFixture(t, nil, map[string]any{"tombstoneSeconds": 0})
	f.push("p", "a=1", "a=null")
	f.settle()

	const expiredEarly = `select count(*) from waggle.compaction_key
		where expired and cleared_at > now() - interval '9 s'`
	require.Zero(t, f.number(expiredEarly))
	require.EqualValues(t, 1, f.number(`select count(cleared_at) from waggle.compaction_key`))

	f.elapse(11 * time.Second)
	require.Empty(t, f.stored("p"))
}

func TestCachesDropRemovedRecordsThatAreReadAllTheTime(t *testing.T) {
	f := newFixture(t, nil, map[string]any{"compaction": false})
	f.push("p", "a=1", "b=1")
	f.push("p", "a=2")

	// The reader has only fetched, and learns of the option from nothing else.
	reader := f.peer(nil).plane.Env.Broker
	fetched := func() int {
		entries := []broker.FetchEntry{{Queue: queueName, Partition: "p", MaxBytes: 1 << 20}}
		answers, release, err := reader.Fetch(t.Context(), broker.FetchRequest{Tenant: f.tenant, Entries: entries})
		require.NoError(t, err)
		defer release()
		return len(answers[0].Records)
	}
	require.Equal(t, 3, fetched())

	f.configure(map[string]any{"compaction": true})
	f.settle()
	testkit.Eventually(t, "the cached segment expires", func() bool { return fetched() == 2 })
}

func TestHashesLastForTheWindowAndThenRowsMerge(t *testing.T) {
	f := newFixture(t, nil, nil)
	behind := f.peer(nil)
	require.Equal(t, "queued", behind.pushWithID("t0", "kept=0"))
	for i := 1; i <= 3; i++ {
		require.Equal(t, "queued", f.pushWithID(fmt.Sprint("t", i), fmt.Sprint("a=", i)))
	}
	f.settle()
	f.elapse(2 * time.Hour)
	require.Equal(t, []string{"0+1 ids body", "1+1 ids", "2+1 ids", "3+1 ids body"}, f.rows())
	require.Equal(t, "duplicate", f.peer(nil).pushWithID("t1", "a=1"))

	f.age(2 * time.Hour)
	f.elapse(2 * time.Hour)
	require.Equal(t, []string{"0+1 ids body", "1+2", "3+1 ids body"}, f.rows())

	require.Equal(t, "queued", f.pushWithID("t4", "a=4"))
	f.settle()
	f.elapse(time.Minute)
	require.Equal(t, []string{"0+1 ids body", "1+3", "4+1 ids body"}, f.rows(), "a run grows")

	// Windows are built and extended across the merged row, also after it has come back into the window.
	f.configure(map[string]any{"dedupWindowSeconds": 86400})
	for _, other := range []*fixture{f.peer(nil), behind} {
		require.Equal(t, "duplicate", other.pushWithID("t4", "a=4"))
	}
	require.Equal(t, "queued", behind.pushWithID("t5", "b=5"))
	require.Equal(t, "duplicate", behind.pushWithID("t5", "b=5"))
}

func TestRowsOfAKafkaTopicLastForItsProducers(t *testing.T) {
	f := newFixture(t, nil, map[string]any{"dedupWindowSeconds": 0})
	_, err := f.plane.Env.Broker.UseTopic(t.Context(), f.tenant, queueName, 0)
	require.NoError(t, err)
	f.push("p", "a=1")
	f.push("p", "a=2")
	f.settle()
	f.age(10 * time.Minute)
	f.elapse(time.Hour)
	f.elapse(time.Hour)
	require.Equal(t, []string{"0+1 ids", "1+1 ids body"}, f.rows())

	f.age(10 * time.Minute)
	f.elapse(time.Hour)
	require.Equal(t, []string{"0+1", "1+1 ids body"}, f.rows())
}

func TestTheNewestRowAndLeasedRowsAreNotMerged(t *testing.T) {
	f := newFixture(t, nil, map[string]any{"dedupWindowSeconds": 0, "leaseTime": 3600})
	f.pushWithID("leased", "a=1")
	request := broker.PopRequest{Tenant: f.tenant, Queue: queueName, Group: "g", SubscriptionMode: "all", Batch: 1}
	lease, err := f.plane.Env.Broker.Pop(t.Context(), request)
	require.NoError(t, err)
	defer lease.Release()

	f.push("p", "a=2")
	f.push("p", "a=3")
	f.push("p", "a=null")
	f.age(time.Hour)
	f.settle()
	f.elapse(48 * time.Hour)
	f.elapse(48 * time.Hour)
	require.Equal(t, []string{"0+1 ids", "1+2", "3+1 ids"}, f.rows())

	ack := broker.AckItem{
		TransactionID: "leased", PartitionID: lease.Parts[0].PartitionID.String(),
		Status: broker.AckCompleted, Lease: lease.Lease.String(),
	}
	result := f.peer(nil).plane.Env.Broker.Ack(t.Context(), f.tenant, "g", []broker.AckItem{ack})[0]
	require.True(t, result.Success, result.Error)

	f.push("p", "b=1")
	f.elapse(48 * time.Hour)
	require.Equal(t, []string{"0+4", "4+1 ids body"}, f.rows())
}

func TestTheIndexComesAndGoesWithTheOption(t *testing.T) {
	f := newFixture(t, nil, map[string]any{"compaction": false})
	f.push("p", "a=1")
	f.push("p", "a=2")
	f.age(24 * time.Hour)
	f.settle()
	require.Len(t, f.stored("p"), 2)

	f.configure(map[string]any{"compaction": true})
	f.settle()
	require.Equal(t, []string{"1:a=2"}, f.stored("p"), "the history is compacted")

	f.configure(map[string]any{"compaction": false})
	f.push("p", "a=3")
	f.settle()
	require.Len(t, f.stored("p"), 2)
	require.Zero(t, f.number(indexRows))

	f.configure(map[string]any{"compaction": true})
	f.settle()
	f.elapse(time.Minute)
	require.Equal(t, []string{"0+2", "2+1 ids body"}, f.rows(), "the new index finishes what the old one began")

	_, err := f.plane.Env.Broker.DeleteQueue(t.Context(), f.tenant, queueName)
	require.NoError(t, err)
	f.settle()
	require.Zero(t, f.number(indexRows))
}

func TestCountersFollowCompactionAndPurge(t *testing.T) {
	f := newFixture(t, nil, nil)
	statistics := f.fenced.Statistics()
	requireCounted := func() {
		t.Helper()
		const exact = `select count(*) from waggle.queue_stat q, (
				select count(body) as segments, coalesce(sum(count) filter (where body is not null), 0) as messages,
					coalesce(sum(octet_length(body)), 0) as bytes
				from waggle.segment) s
			where (q.segments, q.messages, q.bytes) = (s.segments, s.messages, s.bytes)`
		testkit.Eventually(t, "the counters match the log", func() bool {
			_, _, err := statistics.Batch(t.Context())
			return err == nil && f.number(exact) == 1
		})
	}

	f.push("p", "a=1", "b=1")
	f.push("p", "a=2", "c=1")
	f.push("p", "b=2")
	requireCounted()
	f.push("p", "a=3")
	f.push("p", "a=4")
	f.settle()
	requireCounted()

	_, err := f.plane.Env.Broker.PurgeQueue(t.Context(), f.tenant, queueName)
	require.NoError(t, err)
	requireCounted()
	require.Equal(t, "none", f.latest("a"))

	f.age(time.Hour)
	f.elapse(time.Hour)
	require.Zero(t, f.number(`select count(*) from waggle.compaction_key`), "the sweep frees the index")
}

func TestRetentionTakesWhatWaitsForRemoval(t *testing.T) {
	f := newFixture(t, nil, map[string]any{"compactionDelaySeconds": 3600})
	f.push("p", "a=1", "b=1", "a=2")
	f.settle()
	_, err := f.plane.Env.Broker.PurgeQueue(t.Context(), f.tenant, queueName)
	require.NoError(t, err)

	f.age(2 * time.Hour)
	f.settle()
	require.Empty(t, f.stored("p"))
	require.Zero(t, f.number(`select count(*) from waggle.compaction_removal`))
}

func TestOutdatedStepsChangeNothing(t *testing.T) {
	f := newFixture(t, nil, map[string]any{"compactionDelaySeconds": 3600})
	ctx, db := t.Context(), f.plane.Env.DB
	f.push("p", "a=1", "b=1", "c=1", "a=2")
	f.settle()
	works, err := store.ListWork(ctx, db, 0, 1)
	require.NoError(t, err)
	index := works[0].ID
	removals, err := store.DueRemovals(ctx, db, index, time.Now().Add(time.Hour), 1)
	require.NoError(t, err)
	rewrite := func(body []byte) []int {
		replacement := store.Replacement{Removal: removals[0], NewBody: body, NewSize: removals[0].Size}
		written, err := store.Rewrite(ctx, f.conn, index, []store.Replacement{replacement})
		require.NoError(t, err)
		return written
	}

	again := store.Changes{Advances: []store.Advance{{Partition: removals[0].Partition, From: 0, To: 4}}}
	require.ErrorIs(t, store.Record(ctx, f.conn, index, &again), store.ErrOvertaken)

	f.push("p", "b=2")
	f.settle()
	bodies, err := store.ReadBodies(ctx, db, []store.Place{removals[0].Place})
	require.NoError(t, err)
	require.Len(t, rewrite(bodies[removals[0].Place]), 1)
	require.EqualValues(t, 1, f.number(`select count(*) from waggle.compaction_removal`), "it has gained a position")

	f.configure(map[string]any{"compactionDelaySeconds": 0})
	current, err := store.IsCurrent(ctx, f.conn, &works[0])
	require.NoError(t, err)
	require.False(t, current)

	f.settle()
	require.Empty(t, rewrite(bodies[removals[0].Place]))
	require.Equal(t, []string{"2:c=1", "3:a=2", "4:b=2"}, f.stored("p"))
}

func TestAFormerLeaderChangesNothing(t *testing.T) {
	f := newFixture(t, nil, nil)
	f.push("p", "a=1", "a=2")
	f.resign()
	f.peer(nil).lead()

	_, err := f.job.Round(t.Context())
	require.ErrorAs(t, err, new(*pg.FencedError))
	require.Zero(t, f.number(indexRows))
}

func TestEncryptedQueuesCompactThroughAKeyRotation(t *testing.T) {
	f := newFixture(t, keyring(t, "old"), nil)
	const keyOfIndex = `select key_id from waggle.compaction_index`
	f.push("p", "a=0")
	f.settle()

	f.configure(map[string]any{"encryptionEnabled": true})
	f.push("p", "a=1", `b="secret"`, "a=2")
	f.settle()
	require.Equal(t, []string{`2:b="secret"`, "3:a=2"}, f.stored("p"))
	require.Equal(t, []string{"old"}, f.texts(keyOfIndex), "the unkeyed index is replaced")
	require.Zero(t, f.number(`select count(*) from waggle.segment where position('secret' in body) > 0`))

	_, err := f.peer(nil).service.Latest(t.Context(), f.tenant, queueName, []byte("a"), nil)
	var refusal *feature.Error
	require.ErrorAs(t, err, &refusal)
	require.Equal(t, "encryption_key_missing", refusal.Code)

	f.resign()
	keyless := f.peer(nil)
	keyless.lead()
	both := f.peer(keyring(t, "new", "old"))
	both.push("p", "a=3")
	testkit.Eventually(t, "a leader without the key reports the queue", func() bool {
		_, err := keyless.job.Round(t.Context())
		return err != nil && !timedOut(err)
	})

	keyless.resign()
	both.lead()
	both.settle()
	both.resign()

	rotated := f.peer(keyring(t, "new"))
	rotated.lead()
	rotated.settle()
	require.Equal(t, []string{"new"}, f.texts(keyOfIndex))
	require.Equal(t, []string{`2:b="secret"`, "4:a=3"}, rotated.stored("p"), "a rewrite uses the current key")
	require.Equal(t, `"secret"`, rotated.latest("b"))
}

func TestOneStepIsBounded(t *testing.T) {
	f := newFixture(t, nil, nil)
	texts := make([]string, 1000)
	for batch := range 10 {
		for i := range texts {
			texts[i] = fmt.Sprintf("%d-%d=1", batch, i)
		}
		f.push("p", texts...)
	}

	const keys = `select count(*) from waggle.compaction_key`
	testkit.Eventually(t, "a step has indexed keys", func() bool {
		_, err := f.job.Round(t.Context())
		require.True(t, err == nil || timedOut(err), err)
		return f.number(keys) > 0
	})
	require.LessOrEqual(t, f.number(keys), int64(8192))

	f.settle()
	require.EqualValues(t, 10_000, f.number(keys))
}

func TestKeyPartitionsStayFixedBehindAnEmptyNewestRow(t *testing.T) {
	f := newFixture(t, nil, map[string]any{"keyPartitions": 1})
	routed := item("", "a=1")
	routed.ByKey = true
	f.plane.Env.Broker.Push(t.Context(), f.tenant, "", []broker.PushItem{routed})
	f.push("0", "b=null")
	f.settle()
	f.elapse(48 * time.Hour)
	require.Equal(t, []string{"0+1 ids body", "1+1 ids"}, f.rows())

	request := broker.ConfigureRequest{Tenant: f.tenant, Queue: queueName, Options: map[string]any{"keyPartitions": 2}}
	_, err := f.plane.Env.Broker.Configure(t.Context(), request)
	require.ErrorIs(t, err, broker.ErrKeyedMessages)
}

func TestARewriteStoresTheHighestTimestampOfTheSurvivors(t *testing.T) {
	f := newFixture(t, nil, nil)
	items := []broker.PushItem{item("p", "a=1"), item("p", "a=2")}
	items[0].Metadata = items[0].Metadata.WithTimestamp(9000)
	items[1].Metadata = items[1].Metadata.WithTimestamp(100)
	f.plane.Env.Broker.Push(t.Context(), broker.DefaultTenant, "", items)
	require.EqualValues(t, 9000, f.number("select max_timestamp from waggle.segment"))

	f.settle()
	require.EqualValues(t, 100, f.number("select max_timestamp from waggle.segment"))
}

func TestAPartitionThatIsBeingDeletedGetsNoCounters(t *testing.T) {
	f := newFixture(t, nil, nil)
	f.push("p", "a1")
	place := store.Place{Partition: f.number("select id from waggle.partition")}

	conn := testkit.ConnectTo(t, f.plane.URL)
	testkit.RunSQL(t, conn, "begin; delete from waggle.partition")
	merged := make(chan error)
	go func() {
		merged <- f.plane.Env.DB.Write(t.Context(), func(tx pg.Tx) error {
			_, err := store.Mergeable(t.Context(), tx, 1, []store.Place{place}, time.Hour)
			return err
		})
	}()
	pgtest.AwaitBlocked(t, f.plane.URL, conn.PgConn().PID())
	testkit.RunSQL(t, conn, "commit")

	require.NoError(t, <-merged)
	require.Zero(t, f.number("select count(*) from waggle.partition_stat"))
}

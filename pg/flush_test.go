package pg_test

import (
	"context"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// flushBundle is a database with one queue, as the flush statements see it.
type flushBundle struct {
	t     *testing.T
	url   string
	db    *pg.DB
	queue pg.Queue
}

func newFlushBundle(t *testing.T) *flushBundle {
	t.Helper()
	database := pgtest.New(t)
	db, err := pg.Open(t.Context(), pg.Config{
		URL: database.URL, ApplicationName: "waggle self", MaxConns: 8,
		Knows: pg.Knows{System: schema.BuildKnows, Record: 1},
	})
	require.NoError(t, err)
	t.Cleanup(db.Close)
	queues, err := db.EnsureQueues(t.Context(), []pg.NewQueue{{QueueName: pg.QueueName{Tenant: uuid.UUID{1}, Name: "q"}}}, []byte("{}"))
	require.NoError(t, err)
	return &flushBundle{t: t, url: database.SuperURL, db: db, queue: queues[0]}
}

func (b *flushBundle) partition(name string) int64 {
	b.t.Helper()
	found, err := b.db.EnsurePartitions(b.t.Context(), []pg.PartitionName{{Queue: b.queue.ID, Name: name}})
	require.NoError(b.t, err)
	return found[0].ID
}

// hash is an id of a record; 0 is that of a record without one.
func hash(n byte) []byte { return append(make([]byte, 15), n) }

func (b *flushBundle) append(partition, known int64, hashes ...byte) pg.Append {
	a := pg.Append{
		Partition: partition, Queue: b.queue.ID, Version: b.queue.Version, Format: 1, Known: known, Count: len(hashes),
		Size: 10 * len(hashes), Body: []byte("body"),
	}
	for _, h := range hashes {
		a.IDs = append(a.IDs, hash(h)...)
	}
	return a
}

func (b *flushBundle) flush(f pg.Flush) *pg.Flushed {
	b.t.Helper()
	result, err := b.db.Flush(b.t.Context(), &f)
	require.NoError(b.t, err)
	return result
}

func (b *flushBundle) connect() *pgx.Conn {
	b.t.Helper()
	conn, err := pgtest.Connect(b.t.Context(), b.url)
	require.NoError(b.t, err)
	b.t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}

func TestAppendOutcomes(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	p, held := b.partition("p"), b.partition("held")
	conn := b.connect()
	tx, err := conn.Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), "select from waggle.partition where id = $1 for no key update", held)
	require.NoError(t, err)

	stale := b.append(b.partition("stale"), -1, 1)
	stale.Version++
	format := b.append(b.partition("format"), -1, 1)
	format.Format = 2
	result := b.flush(pg.Flush{Appends: []pg.Append{
		b.append(p, 0, 1, 2), b.append(p, 0, 3), b.append(held, 0, 1), b.append(1<<40, -1, 1), stale, format,
	}})
	outcomes := []pg.AppendOutcome{}
	for _, a := range result.Appendings {
		outcomes = append(outcomes, a.Outcome)
	}
	require.Equal(t, []pg.AppendOutcome{pg.Appended, pg.Skipped, pg.Gone, pg.Stale, pg.Stale}, outcomes)
	require.Equal(t, int64(0), result.Appendings[0].Base)
	require.NoError(t, tx.Rollback(t.Context()))
	first := result.Appendings[0].CreatedAt

	t.Run("a hash at or after the known head is refused with all of its partition", func(t *testing.T) {
		result := b.flush(pg.Flush{Appends: []pg.Append{b.append(p, 2, 7), b.append(p, 2, 3), b.append(held, 0, 9)}})
		require.Equal(t, pg.Clash, result.Appendings[0].Outcome)
		require.Equal(t, int64(3), result.Appendings[0].Base)
		require.Len(t, result.Appendings[0].Missed, 1)
		require.Equal(t, hash(3), result.Appendings[0].Missed[0].IDs)
		require.Equal(t, pg.Appended, result.Appendings[1].Outcome)
	})
	t.Run("one before it is the caller's business, and the others learn what they missed", func(t *testing.T) {
		result := b.flush(pg.Flush{Appends: []pg.Append{b.append(p, 2, 1)}})
		require.Equal(t, pg.Appended, result.Appendings[0].Outcome)
		require.Equal(t, int64(3), result.Appendings[0].Base)
		require.Len(t, result.Appendings[0].Missed, 1)
		require.False(t, result.Appendings[0].CreatedAt.Before(first), "times rise with offsets")
	})
	t.Run("records without an id never clash", func(t *testing.T) {
		result := b.flush(pg.Flush{Appends: []pg.Append{b.append(p, 4, 0, 0)}})
		require.Equal(t, pg.Appended, result.Appendings[0].Outcome)
		result = b.flush(pg.Flush{Appends: []pg.Append{b.append(p, 4, 0)}})
		require.Equal(t, pg.Appended, result.Appendings[0].Outcome)
	})
	t.Run("a time in the future is kept up with", func(t *testing.T) {
		_, err := conn.Exec(t.Context(), "update waggle.segment set created_at = clock_timestamp() + interval '1 hour' where partition_id = $1", held)
		require.NoError(t, err)
		result := b.flush(pg.Flush{Appends: []pg.Append{b.append(held, 1, 5)}})
		require.Greater(t, time.Until(result.Appendings[0].CreatedAt), 50*time.Minute)
	})
}

// The claims of a flush see what it appends, fill each pop's batch in order, and give one cursor to one pop.
func TestClaimOutcomes(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	var partitions []int64
	for _, name := range []string{"a", "b", "c", "d"} {
		partitions = append(partitions, b.partition(name))
	}
	group, err := b.db.RegisterGroup(t.Context(), b.queue.ID, "g", pg.Start{Mode: pg.StartAll})
	require.NoError(t, err)
	claim := func(partition int64, pop int, lease byte, batch, most int) pg.Claim {
		return pg.Claim{
			Partition: partition, Group: group.ID, Queue: b.queue.ID, Version: b.queue.Version, Pop: pop, Lease: uuid.UUID{lease},
			LeaseSeconds: 60, Batch: batch, Partitions: most, LeaseRow: true, CachedFrom: 1 << 60, CachedTo: 1 << 60,
		}
	}
	later := b.partitionWithoutCursors("later")
	stale := claim(partitions[3], 2, 3, 10, 1)
	stale.Version = 99
	result := b.flush(pg.Flush{
		Appends: []pg.Append{
			b.append(partitions[0], -1, 1, 2, 3), b.append(partitions[1], -1, 1, 2, 3), b.append(partitions[2], -1, 1), b.append(partitions[3], -1, 1),
		},
		Claims: []pg.Claim{
			claim(partitions[0], 0, 1, 5, 2), claim(partitions[1], 0, 1, 5, 2), claim(partitions[2], 0, 1, 5, 2), claim(later, 0, 1, 5, 2),
			claim(partitions[2], 1, 2, 5, 1), claim(partitions[0], 1, 2, 5, 1),
			stale,
		},
	})
	got := result.Claimings
	want := []pg.ClaimOutcome{pg.Claimed, pg.Claimed, pg.Beyond, pg.NoCursor, pg.Locked, pg.Locked, pg.ClaimStale}
	for i, outcome := range want {
		require.Equal(t, outcome, got[i].Outcome, "%d", i)
	}
	require.Equal(t, []int64{0, 2}, []int64{got[0].First, got[0].Last})
	require.Equal(t, []int64{0, 1}, []int64{got[1].First, got[1].Last}, "the batch is shared")
	require.Equal(t, []byte("body"), got[0].Segments[0].Body)
	_, err = b.db.SeedCursors(t.Context(), 1<<40, []int64{later}, pg.Start{})
	require.ErrorIs(t, err, pg.ErrNoGroup)
	there, err := b.db.SeedCursors(t.Context(), group.ID, []int64{later, 1 << 40}, pg.Start{})
	require.NoError(t, err)
	require.Equal(t, []int64{later}, there)

	cached := claim(partitions[2], 0, 4, 5, 1)
	cached.CachedFrom, cached.CachedTo = 0, 10
	result = b.flush(pg.Flush{Claims: []pg.Claim{cached, claim(partitions[0], 1, 5, 5, 1), claim(later, 2, 6, 5, 1)}, Relaxed: true})
	got = result.Claimings
	require.Equal(t, []pg.ClaimOutcome{pg.Claimed, pg.Leased, pg.Empty}, []pg.ClaimOutcome{got[0].Outcome, got[1].Outcome, got[2].Outcome})
	require.Nil(t, got[0].Segments[0].Body)
	require.InDelta(t, 60, got[1].Remaining.Seconds(), 5)

	renewed, _, err := b.db.ExtendLease(t.Context(), uuid.UUID{1}, uuid.UUID{1}, 0, 90)
	require.NoError(t, err)
	require.Equal(t, 2, renewed)
	require.NoError(t, b.db.ReturnClaims(t.Context(), []pg.Claim{claim(partitions[0], 0, 1, 5, 2), claim(partitions[1], 0, 9, 5, 2)}))
	result = b.flush(pg.Flush{Claims: []pg.Claim{claim(partitions[0], 0, 7, 5, 1), claim(partitions[1], 1, 8, 5, 1)}})
	got = result.Claimings
	require.Equal(t, pg.Claimed, got[0].Outcome)
	require.Equal(t, 1, got[0].Attempt, "what came back was no delivery")
	require.Equal(t, pg.Leased, got[1].Outcome, "another lease is not touched")

	ack := b.flush(pg.Flush{Acks: []pg.Ack{
		{Cursor: got[0].Cursor, Lease: uuid.UUID{7}, Upto: 1}, {Cursor: got[1].Cursor, Lease: uuid.UUID{9}, Upto: 1}, {Cursor: 1 << 40, Lease: uuid.UUID{7}},
	}})
	require.Len(t, ack.Ackings, 2)
	for _, a := range ack.Ackings {
		require.Equal(t, a.Cursor == got[0].Cursor, a.Moved)
	}
}

// The segments of an answer end where its bytes do, and a pop that finds no room in a flush takes nothing.
func TestClaimsAreCutByBytes(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	var appends []pg.Append
	var partitions []int64
	for _, name := range []string{"a", "b", "c", "d"} {
		p := b.partition(name)
		partitions = append(partitions, p)
		for range 4 {
			a := b.append(p, -1, 1)
			a.Size = 10 << 20
			appends = append(appends, a)
		}
	}
	group, err := b.db.RegisterGroup(t.Context(), b.queue.ID, "g", pg.Start{Mode: pg.StartAll})
	require.NoError(t, err)
	b.flush(pg.Flush{Appends: appends})
	var claims []pg.Claim
	for i, p := range partitions {
		claims = append(claims, pg.Claim{
			Partition: p, Group: group.ID, Queue: b.queue.ID, Version: b.queue.Version, Pop: i, Lease: uuid.UUID{byte(i + 1)},
			LeaseSeconds: 60, Batch: 100, Partitions: 1, LeaseRow: true,
		})
	}
	got := b.flush(pg.Flush{Claims: claims}).Claimings
	require.Equal(t, []pg.ClaimOutcome{pg.Claimed, pg.Claimed, pg.Beyond, pg.Beyond},
		[]pg.ClaimOutcome{got[0].Outcome, got[1].Outcome, got[2].Outcome, got[3].Outcome})
	require.Equal(t, []int64{2, 2}, []int64{got[0].Last, got[1].Last})
	require.Len(t, got[0].Segments, 3)
}

func TestClaimsOfOneMessageAreCutByBytes(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	var claims []pg.Claim
	for i, size := range []int{70 << 20, 10, 10} {
		a := b.append(b.partition(string(rune('a'+i))), -1, 1)
		a.Size = size
		b.flush(pg.Flush{Appends: []pg.Append{a}})
		claims = append(claims, pg.Claim{
			Partition: a.Partition, Queue: b.queue.ID, Version: b.queue.Version, Pop: i, Lease: uuid.UUID{byte(i + 1)},
			LeaseSeconds: 60, Batch: 1, Partitions: 1,
		})
	}
	group, err := b.db.RegisterGroup(t.Context(), b.queue.ID, "g", pg.Start{Mode: pg.StartAll})
	require.NoError(t, err)
	for i := range claims {
		claims[i].Group = group.ID
	}
	for _, want := range [][]pg.ClaimOutcome{{pg.Claimed, pg.Beyond, pg.Beyond}, {pg.Leased, pg.Claimed, pg.Claimed}} {
		got := b.flush(pg.Flush{Claims: claims}).Claimings
		require.Equal(t, want, []pg.ClaimOutcome{got[0].Outcome, got[1].Outcome, got[2].Outcome})
	}
}

// What one flush costs grows with what it carries, not with its square.
func TestALargeFlushIsLinear(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	group, err := b.db.RegisterGroup(t.Context(), b.queue.ID, "g", pg.Start{Mode: pg.StartAll})
	require.NoError(t, err)
	names := make([]pg.PartitionName, 4000)
	for i := range names {
		names[i] = pg.PartitionName{Queue: b.queue.ID, Name: uuid.NewString()}
	}
	partitions, err := b.db.EnsurePartitions(t.Context(), names)
	require.NoError(t, err)
	ids := make([]int64, len(partitions))
	for i, p := range partitions {
		ids[i] = p.ID
	}
	_, err = b.db.SeedCursors(t.Context(), group.ID, ids, pg.Start{})
	require.NoError(t, err)
	run := func(n int) time.Duration {
		f := pg.Flush{}
		for i, id := range ids[:n] {
			f.Appends = append(f.Appends, b.append(id, 0, 1, 2, 3))
			f.Claims = append(f.Claims, pg.Claim{
				Partition: id, Group: group.ID, Queue: b.queue.ID, Version: b.queue.Version, Pop: i, Lease: uuid.New(), LeaseSeconds: 60,
				Batch: 1, Partitions: 1, AutoAck: true, LeaseRow: true,
			})
		}
		started := time.Now()
		b.flush(f)
		return time.Since(started)
	}
	run(4000) // what follows misses what this one wrote, and clashes with all of it
	small := min(run(400), run(400), run(400))

	// Load only adds time, so one run within the limit is enough. A quadratic flush has none.
	deadline := time.Now().Add(time.Minute)
	for large := run(4000); large >= 40*small+500*time.Millisecond; large = run(4000) {
		require.True(t, time.Now().Before(deadline), "%v for 400, %v for 4000", small, large)
		small = min(run(400), run(400), run(400))
	}
}

// A group that begins with what is new was registered on a clock that was a minute fast. It loses nothing of a partition that is made
// after the clock was set back.
func TestAGroupBeginsBeforeWhatIsPushedAfterTheClockWasSetBack(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	before := b.partition("before")
	b.flush(pg.Flush{Appends: []pg.Append{b.append(before, 0, 1, 2)}})
	group, err := b.db.RegisterGroup(t.Context(), b.queue.ID, "g", pg.Start{Mode: pg.StartNew})
	require.NoError(t, err)
	conn := b.connect()
	_, err = conn.Exec(t.Context(), "update waggle.consumer_group set registered_at = registered_at + interval '1 minute', start_at = start_at + interval '1 minute'")
	require.NoError(t, err)
	later := b.partition("later")
	b.flush(pg.Flush{Appends: []pg.Append{b.append(later, 0, 1, 2)}})
	_, err = conn.Exec(t.Context(), "delete from waggle.cursor")
	require.NoError(t, err)

	_, err = b.db.SeedCursors(t.Context(), group.ID, []int64{before, later}, pg.Start{})
	require.NoError(t, err)
	committed := func(partition int64) (at int64) {
		require.NoError(t, conn.QueryRow(t.Context(), "select committed from waggle.cursor where partition_id = $1", partition).Scan(&at))
		return at
	}
	require.EqualValues(t, -1, committed(later))
	require.EqualValues(t, 1, committed(before), "what came before the group is not new")
}

func TestSharedFlushComparesBeforeItCommits(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	p, q := b.partition("p"), b.partition("q")
	b.flush(pg.Flush{Appends: []pg.Append{b.append(p, 0, 1, 2)}})

	result := b.flush(pg.Flush{Company: pg.Shared, Appends: []pg.Append{b.append(p, 0, 3, 0)}})
	require.Equal(t, pg.Appended, result.Appendings[0].Outcome)
	require.Equal(t, int64(2), result.Appendings[0].Base)
	require.Len(t, result.Appendings[0].Missed, 1)

	result = b.flush(pg.Flush{Company: pg.Shared, Appends: []pg.Append{b.append(p, 2, 4), b.append(p, 2, 3), b.append(q, 0, 3)}})
	require.Equal(t, pg.Clash, result.Appendings[0].Outcome, "one of its ids was appended at the known head")
	require.Equal(t, pg.Appended, result.Appendings[1].Outcome, "the other partition is written all the same")

	var records int
	require.NoError(t, b.connect().QueryRow(t.Context(), "select sum(count) from waggle.segment").Scan(&records))
	require.Equal(t, 5, records, "nothing of the clash, nothing twice")
}

func TestFlushAloneWritesOnlyWhatIsAsTheCallerKnows(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	p, q, moved := b.partition("p"), b.partition("q"), b.partition("moved")
	b.flush(pg.Flush{Appends: []pg.Append{b.append(moved, 0, 1)}})
	stale := b.append(b.partition("stale"), -1, 1)
	stale.Version++

	result := b.flush(pg.Flush{Company: pg.Alone, Appends: []pg.Append{
		b.append(p, 0, 1, 2), b.append(moved, 0, 2), stale, b.append(1<<40, -1, 1), b.append(q, -1, 3),
	}})
	outcomes := []pg.AppendOutcome{}
	for _, a := range result.Appendings {
		outcomes = append(outcomes, a.Outcome)
	}
	require.Equal(t, []pg.AppendOutcome{pg.Appended, pg.Skipped, pg.Skipped, pg.Skipped, pg.Appended}, outcomes)
	first := result.Appendings[0]

	result = b.flush(pg.Flush{Company: pg.Alone, Appends: []pg.Append{b.append(p, 2, 3)}})
	require.Equal(t, pg.Appended, result.Appendings[0].Outcome)
	require.Equal(t, int64(2), result.Appendings[0].Base)
	require.False(t, result.Appendings[0].CreatedAt.Before(first.CreatedAt), "times rise with offsets")

	result = b.flush(pg.Flush{Company: pg.Alone, Appends: []pg.Append{b.append(p, 3, 4), b.append(p, 3, 5)}})
	require.Equal(t, int64(3), result.Appendings[0].Base, "two segments of one partition are written as ever")
}

// A claim for what the caller has in memory is given that as a whole, or nothing at all.
func TestClaimsOfWhatIsRecalled(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	names := []string{"a", "b", "moved", "leased", "another log", "stale", "retained", "no cursor", "auto"}
	var appends []pg.Append
	for _, name := range names {
		appends = append(appends, b.append(b.partition(name), -1, 1, 2, 3))
	}
	written := b.flush(pg.Flush{Appends: appends}).Appendings
	group, err := b.db.RegisterGroup(t.Context(), b.queue.ID, "g", pg.Start{Mode: pg.StartAll})
	require.NoError(t, err)
	conn := b.connect()
	for name, change := range map[string]string{
		"moved":       "update waggle.cursor set committed = 0 where partition_id = $1",
		"leased":      "update waggle.cursor set lease = gen_random_uuid(), lease_expires_at = clock_timestamp() + interval '1 minute' where partition_id = $1",
		"another log": "update waggle.segment set created_at = created_at + interval '1 microsecond' where partition_id = $1",
		"retained":    "insert into waggle.log_start (partition_id, live_offset) values ($1, 1)",
		"no cursor":   "delete from waggle.cursor where partition_id = $1",
	} {
		_, err := conn.Exec(t.Context(), change, b.partition(name))
		require.NoError(t, err, name)
	}
	claim := func(i int, lease byte) pg.Claim {
		return pg.Claim{
			Partition: written[i].Partition, Group: group.ID, Queue: b.queue.ID, Version: b.queue.Version, Lease: uuid.UUID{lease}, LeaseSeconds: 60,
			Batch: 10, LeaseRow: true, Recalled: pg.Recalled{First: 0, Last: 1, Base: 0, CreatedAt: written[i].CreatedAt},
		}
	}
	var claims []pg.Claim
	for i := range names {
		claims = append(claims, claim(i, 1))
	}
	claims[5].Version++
	claims[8].AutoAck, claims[8].Pop = true, 1
	twice := claim(0, 2)
	twice.Pop = 2
	result := b.flush(pg.Flush{Claims: append(claims, twice)}).Claimings
	for i, name := range names {
		if name == "a" || name == "b" || name == "auto" {
			require.Equal(t, pg.Claimed, result[i].Outcome, name)
			require.Equal(t, []int64{0, 1, 1, -1}, []int64{result[i].First, result[i].Last, int64(result[i].Attempt), result[i].Repeated}, name)
			continue
		}
		require.Equal(t, pg.Changed, result[i].Outcome, name)
	}
	require.Equal(t, pg.Changed, result[len(names)].Outcome, "it is given to one of them")
	var cursors []int64
	require.NoError(t, conn.QueryRow(t.Context(), "select cursor_ids from waggle.lease where id = $1", uuid.UUID{1}).Scan(&cursors))
	require.ElementsMatch(t, []int64{result[0].Cursor, result[1].Cursor}, cursors)
	var committed int64
	require.NoError(t, conn.QueryRow(t.Context(), "select committed from waggle.cursor where id = $1", result[8].Cursor).Scan(&committed))
	require.Equal(t, int64(1), committed, "autoAck")

	_, err = conn.Exec(t.Context(), "update waggle.cursor set lease_expires_at = clock_timestamp() where id = $1", result[0].Cursor)
	require.NoError(t, err)
	again := b.flush(pg.Flush{Claims: []pg.Claim{claim(0, 3)}}).Claimings[0]
	require.Equal(t, []int64{2, 1}, []int64{int64(again.Attempt), again.Repeated}, "the second delivery is counted")

	// What is to be the end of the log is given only if it is.
	end, moved := claim(1, 4), claim(2, 4)
	end.Recalled.End, moved.Recalled.End = true, true
	for _, c := range []*pg.Claim{&end, &moved} {
		c.Recalled.Last = 2
	}
	_, err = conn.Exec(t.Context(), "update waggle.cursor set lease = null where id = $1", result[1].Cursor)
	require.NoError(t, err)
	more := b.flush(pg.Flush{Appends: []pg.Append{b.append(end.Partition, -1, 4), b.append(moved.Partition, -1, 4)}}).Appendings[0]
	result = b.flush(pg.Flush{Claims: []pg.Claim{end, moved}}).Claimings
	require.Equal(t, []pg.ClaimOutcome{pg.Longer, pg.Changed}, []pg.ClaimOutcome{result[0].Outcome, result[1].Outcome})
	end.Recalled.Last, end.Recalled.Base, end.Recalled.CreatedAt = more.Base, more.Base, more.CreatedAt
	result = b.flush(pg.Flush{Claims: []pg.Claim{end}}).Claimings
	require.Equal(t, pg.Claimed, result[0].Outcome)
	require.Equal(t, more.Base, result[0].Last)
}

// After a failover, a flush that was made with what the old server had told is made anew.
func TestAFlushForAnotherHistoryWritesNothing(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	p := b.partition("p")
	here := b.db.History()
	require.NotZero(t, here)
	f := pg.Flush{Appends: []pg.Append{b.append(p, -1, 1)}, History: here + 1}
	_, err := b.db.Flush(t.Context(), &f)
	require.Equal(t, pg.Contended, pg.Classify(err), "%v", err)
	require.Equal(t, pg.Contended, pg.Classify(b.db.Bundle(t.Context(), &pg.Bundle{History: f.History})))
	f.History = here
	result, err := b.db.Flush(t.Context(), &f)
	require.NoError(t, err)
	require.Zero(t, result.Appendings[0].Base)
}

func TestReadyPagesNameWhereSomethingIsToBeDone(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	partitions := map[string]int64{}
	for _, name := range []string{"a-done", "b-leased", "c-behind", "d-empty", "e-new"} {
		partitions[name] = b.partition(name)
	}
	b.flush(pg.Flush{Appends: []pg.Append{b.append(partitions["a-done"], -1, 1), b.append(partitions["b-leased"], -1, 1)}})
	group, err := b.db.RegisterGroup(t.Context(), b.queue.ID, "g", pg.Start{Mode: pg.StartNew})
	require.NoError(t, err)
	b.flush(pg.Flush{Appends: []pg.Append{
		b.append(partitions["b-leased"], -1, 2), b.append(partitions["c-behind"], -1, 1), b.append(partitions["e-new"], -1, 1),
	}})
	b.flush(pg.Flush{Claims: []pg.Claim{{
		Partition: partitions["b-leased"], Group: group.ID, Queue: b.queue.ID, Version: b.queue.Version, Lease: uuid.UUID{1},
		LeaseSeconds: 60, Batch: 5, Partitions: 1, LeaseRow: true, CachedFrom: 1 << 60, CachedTo: 1 << 60,
	}}})
	var pages [][]string
	for after, more := "", true; more; more = after != "" {
		page, next, err := b.db.ReadyPage(t.Context(), b.queue.ID, group.ID, after, 2)
		require.NoError(t, err)
		names := []string{}
		for _, r := range page {
			require.Equal(t, partitions[r.Name], r.Partition)
			require.Equal(t, r.Name == "b-leased", r.LeaseRemaining > 50*time.Second)
			names = append(names, r.Name)
		}
		pages, after = append(pages, names), next
	}
	require.Equal(t, [][]string{{"b-leased"}, {"c-behind"}, {"e-new"}}, pages)
}

package pg

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// Bundle is a transaction of its own in two trips: the first locks, appends and reads, then Decide says what to do about
// it, and the second writes that and commits. An error of Decide rolls everything back, and is what Bundle returns.
//
// A bundle without Decide runs only Locks, and commits in the same trip. If the connection breaks, it returns
// ErrUnknownOutcome at once. Unless it is Relaxed, it waits for the synchronous standbys even if it writes nothing.
type Bundle struct {
	Appends []Append
	// Cursors name distinct cursors.
	Cursors []CursorName
	Decide  func(*BundleTx) error
	// History is that of the database which Known heads were learned from.
	History History
	// Hasty bundles wait for no lock that is held for long.
	Hasty bool
	// Locks, if set, adds statements to the first trip, after the partitions are locked and before the cursors are.
	Locks func(*pgx.Batch)
	// Relaxed lets an error of Decide return without waiting for the synchronous standbys. It is for bundles whose
	// rollback tells no client that its work is done already.
	Relaxed bool
	// ReadOnly is for a bundle without Decide whose Locks neither lock nor write. It skips the version gate, and does
	// not wait for standbys.
	ReadOnly bool
	// Borrowed takes a connection of the flush pool. The caller must know that no flush needs it.
	Borrowed bool

	replays *replayBounds
}

// CursorName says which cursor is meant.
type CursorName struct {
	Queue     int64
	Partition int64
	Group     string
}

// BundleTx is a bundle in the middle of its transaction.
type BundleTx struct {
	// Appendings answer for each partition appended to, in the order in which they were given.
	Appendings []Appending
	// Cursors stand at the indexes of their names; the zero Cursor where there is none.
	Cursors []Cursor
	// Clock was read as the transaction began.
	Clock Reading

	ctx       context.Context
	conn      Tx
	replays   *replayBounds
	moves     cursorMoves
	withheld  []withholding
	recounted []recounting
	batch     pgx.Batch
}

// cursorMoves hold one entry a cursor that is written.
type cursorMoves struct {
	ids, committed []int64
	release        []bool
	retry          []int32
}

// Move writes the cursor at the index when the bundle commits.
func (t *BundleTx) Move(cursor int, committed int64, release bool, retry int) {
	m := &t.moves
	m.ids, m.committed = append(m.ids, t.Cursors[cursor].ID), append(m.committed, committed)
	m.release, m.retry = append(m.release, release), append(m.retry, int32(retry))
}

// Bury stores a dead letter when the bundle commits.
func (t *BundleTx) Bury(l DeadLetter) { t.batch.Queue(statement("bury"), l.columns()...) }

// Set gives the cursor at the index what a set of acks may do under its lock, at once and for one trip each.
func (t *BundleTx) Set(cursor int) *AckTx {
	return &AckTx{Cursor: t.Cursors[cursor], ctx: t.ctx, tx: t.conn, replays: t.replays}
}

const (
	// bundleTimeout bounds a bundle from its first byte to its last.
	bundleTimeout   = 10 * time.Second
	rollbackTimeout = 2 * time.Second

	// lockWaitMillis lets a bundle or a flush wait for a lock without keeping its connection for ever.
	lockWaitMillis = 2000
	// hastyLockWaitMillis is for a bundle's first attempt. Fewer connections serve the longer waits.
	hastyLockWaitMillis = 200
)

// Bundle runs b once. A lock that was not granted in time is an error of class Contended. When the connection breaks in
// the commit it finds out what happened; ErrUnknownOutcome is left for what cannot be found out.
func (d *DB) Bundle(ctx context.Context, b *Bundle) error {
	ctx, cancel := context.WithTimeout(ctx, bundleTimeout)
	defer cancel()

	version := d.version.Load()
	return d.retryAfterRollback(ctx, version, d.bundle(ctx, b))
}

// retryAfterRollback marks a failure as one to repeat if `migrate down` has dropped an optional column or table since
// the schema had the given version. Otherwise writes would fail until the next heartbeat.
func (d *DB) retryAfterRollback(ctx context.Context, version int64, failure error) error {
	const undefinedColumn, undefinedTable = "42703", "42P01"
	refusal, refused := errors.AsType[*pgconn.PgError](failure)
	if !refused || refusal.Code != undefinedColumn && refusal.Code != undefinedTable {
		return failure
	}

	current, err := d.SchemaVersion(ctx)
	if err != nil || int64(current) >= version {
		return failure
	}
	return fmt.Errorf("%w: %w", errRolledBack, failure)
}

func (d *DB) bundle(ctx context.Context, b *Bundle) error {
	b.replays = d.replays
	pool := d.bundles
	if b.Borrowed {
		pool = d.flushes
	}
	conn, err := d.acquire(ctx, pool, b.History)
	if err != nil {
		return err
	}
	if b.Decide == nil {
		defer conn.Release()
		return b.runInOneTrip(ctx, conn.Conn(), d.knows)
	}

	on := serverOf(conn.Conn())
	var gate gated
	xid, err := b.run(ctx, conn.Conn(), d.knows, &gate)
	if err != nil && xid == 0 && !b.Relaxed {
		err = gate.settleRollback(ctx, conn, err)
	}
	if err != nil && conn.Conn().PgConn().TxStatus() != 'I' && !conn.Conn().IsClosed() {
		// A connection that cannot even do this is thrown away by its pool.
		rolling, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
		_, _ = conn.Exec(rolling, "rollback")
		cancel()
	}
	broken := conn.Conn().IsClosed() && ctx.Err() == nil
	conn.Release()
	var refused *pgconn.PgError
	switch {
	case err == nil:
		return nil
	case floorRaised(err):
		return ErrFloor
	case xid == 0 && broken:
		return fmt.Errorf("%w: %w", errRolledBack, err) // the commit was never sent
	case xid == 0, errors.As(err, &refused) && refused.Code[:2] != "57" && refused.Code[:2] != "08":
		return err
	}
	_, err = d.recover(&Flush{}, doubt{xid: xid, on: on, cause: err})
	return err
}

// run returns the xid only while the outcome may be in doubt: from sending the commit on.
func (b *Bundle) run(ctx context.Context, conn *pgx.Conn, knows Knows, gate *gated) (doubtful int64, err error) {
	tx := &BundleTx{ctx: ctx, conn: conn, replays: b.replays}
	if err := b.first(ctx, conn, knows, gate, tx); err != nil {
		return 0, err
	}
	if err := b.Decide(tx); err != nil {
		return 0, err
	}
	if m := &tx.moves; len(m.ids) > 0 {
		tx.batch.Queue(statement("bundle_write"), m.ids, m.committed, m.release, m.retry)
	}
	for _, w := range tx.withheld {
		tx.batch.Queue(statement("withhold"), w.cursor, w.delay.Milliseconds())
	}
	for _, r := range tx.recounted {
		tx.batch.Queue(statement("recount"), r.cursor, r.offset)
	}
	gate.queueCommit(&tx.batch)
	if err := conn.SendBatch(ctx, &tx.batch).Close(); err != nil {
		return gate.xid, fmt.Errorf("commit bundle: %w", err)
	}
	return 0, nil
}

// first is the trip that locks, appends and reads.
func (b *Bundle) first(ctx context.Context, conn *pgx.Conn, knows Knows, gate *gated, tx *BundleTx) error {
	batch := &pgx.Batch{}
	batch.Queue("begin")
	b.queueGate(batch, knows, gate)
	if len(b.Appends) > 0 {
		b.queueAppends(batch, tx)
	}
	if b.Locks != nil {
		b.Locks(batch)
	}
	if len(b.Cursors) > 0 {
		b.queueCursors(batch, tx)
	}
	tx.Clock.At = time.Now() // the answer waits for all locks
	err := conn.SendBatch(ctx, batch).Close()
	tx.Clock.Server = gate.began
	return err
}

func (b *Bundle) queueGate(batch *pgx.Batch, knows Knows, gate *gated) {
	lockTimeout := lockWaitMillis
	if b.Hasty {
		lockTimeout = hastyLockWaitMillis
	}
	batch.Queue(statement("flush_gate"), knows.System, knows.Record, lockTimeout).QueryRow(gate.scan)
}

// runInOneTrip runs a bundle without Decide as one implicit transaction.
func (b *Bundle) runInOneTrip(ctx context.Context, conn *pgx.Conn, knows Knows) error {
	var gate gated
	batch := &pgx.Batch{}
	if b.ReadOnly {
		b.Locks(batch)
		return conn.SendBatch(ctx, batch).Close()
	}

	b.queueGate(batch, knows, &gate)
	b.Locks(batch)
	if !b.Relaxed {
		batch.Queue(statement("settle"))
	}

	err := conn.SendBatch(ctx, batch).Close()
	refused, fromServer := errors.AsType[*pgconn.PgError](err)
	switch {
	case err == nil:
		return nil
	case floorRaised(err):
		return ErrFloor
	case fromServer && !conn.IsClosed():
		return err
	case fromServer && gate.xid == 0 && (refused.Code == "57P01" || refused.Message == fenceFailed):
		return fmt.Errorf("%w: %w", errRolledBack, err) // the session ended before its first result
	default:
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
}

func (b *Bundle) queueAppends(batch *pgx.Batch, tx *BundleTx) {
	f := Flush{Appends: b.Appends}
	parts := f.parts()
	number, before := f.layout(parts)
	n := len(parts)
	ids, queues, versions, known := make([]int64, n), make([]int64, n), make([]int64, n), make([]int64, n)
	formats := make([]int16, n)
	tx.Appendings = make([]Appending, n)
	for i, p := range parts {
		ids[i], queues[i], versions[i], formats[i], known[i] = p.Partition, p.Queue, p.Version, p.Format, p.Known
		tx.Appendings[i].Partition = p.Partition
	}
	n = len(b.Appends)
	counts, sizes, hashes, bodies := make([]int, n), make([]int, n), make([][]byte, n), make([][]byte, n)
	timestamps := make([]int64, n)
	for i := range b.Appends {
		a := &b.Appends[i]
		counts[i], sizes[i], hashes[i], bodies[i] = a.Count, a.Size, a.IDs, a.Body
		timestamps[i] = a.MaxTimestamp
	}

	text := statement("flush_append")
	args := []any{ids, queues, versions, formats, known, number, before, counts, sizes, hashes, bodies, true}
	if hasTimestamps(b.Appends) {
		var noProducers [][]byte
		text = appendWithTimestamps
		args = append(args, noProducers, timestamps)
	}

	batch.Queue(statement("flush_lock_wait"), ids)
	var part, outcome int
	var base int64
	var stamp time.Time
	var count *int
	var missed []byte
	batch.Queue(text, args...).
		Query(func(rows pgx.Rows) error {
			_, err := pgx.ForEachRow(rows, []any{&part, &outcome, &base, &stamp, &count, &missed}, func() error {
				a := &tx.Appendings[part]
				if outcome >= 0 {
					a.Outcome, a.Base, a.CreatedAt = AppendOutcome(outcome), base, stamp.UTC()
					return nil
				}
				a.Missed = append(a.Missed, Segment{Base: base, CreatedAt: stamp.UTC(), Count: *count, IDs: missed})
				missed = nil
				return nil
			})
			return err
		})
}

func (b *Bundle) queueCursors(batch *pgx.Batch, tx *BundleTx) {
	n := len(b.Cursors)
	queues, partitions, groups := make([]int64, n), make([]int64, n), make([]string, n)
	for i, c := range b.Cursors {
		queues[i], partitions[i], groups[i] = c.Queue, c.Partition, c.Group
	}
	tx.Cursors = make([]Cursor, n)
	batch.Queue(statement("bundle_cursors"), queues, partitions, groups).Query(func(rows pgx.Rows) error {
		var i int
		var c Cursor
		var lease *[16]byte
		columns := []any{
			&i, &c.ID, &c.Committed, &c.BatchEnd, &lease, &c.Live, &c.Retry, &c.Group, &c.Generation, &c.Conflation,
			&c.QueueVersion, &c.FailedOffset,
		}
		_, err := pgx.ForEachRow(rows, columns, func() error {
			if c.Lease = uuid.Nil; lease != nil {
				c.Lease = *lease
			}
			tx.Cursors[i] = c
			return nil
		})
		return err
	})
}

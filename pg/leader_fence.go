package pg

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/clocklimit"
	"waggle/pg/internal/agenda"
)

// Reign is what a job transaction must find in the database to be allowed to commit. The epoch alone is not enough:
// a promoted standby that lost the last bump lets two leaders have the same one.
type Reign struct {
	Timeline string
	Epoch    int64
	StartID  uuid.UUID
}

// Fenced gives the jobs of one reign their transactions. It is safe for concurrent use.
type Fenced struct {
	db    *DB
	reign Reign
	// timeout bounds a transaction, and settings is its first statement. Only tests change them.
	timeout  time.Duration
	settings string
	// watch is nil until the server has said whether it can watch the client of a running statement.
	watch atomic.Pointer[string]
	// changes connects the statistics pass to the walks of retention.
	changes *agenda.Feed
}

// FencedError says that a job transaction was refused because another reign has begun, or none is.
type FencedError struct{ Wanted, Found Reign }

// Error shows both reigns.
func (e *FencedError) Error() string {
	return fmt.Sprintf("fenced: the database is at timeline %s, epoch %d, start id %s; this leader has timeline %s, epoch %d, start id %s",
		e.Found.Timeline, e.Found.Epoch, e.Found.StartID, e.Wanted.Timeline, e.Wanted.Epoch, e.Wanted.StartID)
}

// LeadershipLost marks the error as one that ends the reign.
func (*FencedError) LeadershipLost() bool { return true }

// jobTransactionTimeout bounds a whole job transaction: a quarter of the default lease. The next leader waits for it.
const jobTransactionTimeout = 2500 * time.Millisecond

// Fenced returns the job transactions of a reign.
func (d *DB) Fenced(reign Reign) *Fenced {
	return &Fenced{
		db: d, reign: reign, timeout: jobTransactionTimeout, settings: statement("leader_job_settings"),
		changes: &agenda.Feed{},
	}
}

// Do runs one short transaction that commits only under its reign. It returns a *FencedError when another reign has
// begun, ErrFloor when a floor was raised above this build, and whatever run returned. The context given to run ends
// with the transaction's time, and after that nothing is committed: the fence alone would still allow it to a leader
// that has been demoted but not yet replaced. run may be run again by the caller: it must have no effects outside the transaction.
// If the context has a clock limit and the database's clock is past it, Do rolls back and returns clocklimit.ErrPassed.
func (f *Fenced) Do(ctx context.Context, run func(context.Context, pgx.Tx) error) error {
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	watch := f.clientWatch(ctx)
	err := pgx.BeginTxFunc(ctx, f.db.pool, pgx.TxOptions{CommitQuery: commitQuery(ctx)}, func(tx pgx.Tx) error {
		if err := f.enter(ctx, tx, watch); err != nil {
			return err
		}
		return run(ctx, tx)
	})
	switch cause := context.Cause(ctx); {
	case floorRaised(err):
		return ErrFloor
	case clockLimitPassed(err):
		return clocklimit.ErrPassed
	case err != nil && cause != nil && !errors.Is(err, cause):
		// The driver says only that the context has ended; its cause says that leadership has.
		return fmt.Errorf("%w: %w", cause, err)
	}
	return err
}

// execCount is Do for a single statement. It returns the number of affected rows.
func (f *Fenced) execCount(ctx context.Context, name statementName, args ...any) (rows int64, err error) {
	return f.Exec(ctx, statement(name), args...)
}

// Exec runs one statement under the fence, and returns the number of rows that it affected.
func (f *Fenced) Exec(ctx context.Context, sql string, args ...any) (rows int64, err error) {
	err = f.Do(ctx, func(ctx context.Context, tx pgx.Tx) error {
		tag, err := tx.Exec(ctx, sql, args...)
		rows = tag.RowsAffected()
		return err
	})
	return rows, err
}

// enter sends the settings and the fence in one trip.
func (f *Fenced) enter(ctx context.Context, tx pgx.Tx, watch string) error {
	batch := &pgx.Batch{}
	batch.Queue(f.settings, watch, false)
	return f.sendFence(ctx, tx, batch)
}

// Join puts a bundle under the fence, for a job that appends messages. It returns a *FencedError when another reign has
// begun. The next leader waits for the bundle from then on, so call it shortly before the commit.
func (f *Fenced) Join(ctx context.Context, tx *BundleTx) error {
	batch := &pgx.Batch{}
	batch.Queue(statement("leader_join_settings"))
	return f.sendFence(ctx, tx.conn, batch)
}

// sendFence adds the fence to the batch, and sends it.
func (f *Fenced) sendFence(ctx context.Context, tx Tx, batch *pgx.Batch) error {
	var found Reign
	var startID *uuid.UUID
	fence := statementName("leader_fence")
	if strings.HasPrefix(f.reign.Timeline, startTimeline) {
		fence = "leader_fence_without_wal"
	}
	batch.Queue(statement(fence), f.db.knows.System, f.db.knows.Record).QueryRow(func(row pgx.Row) error {
		return row.Scan(nil, nil, &found.Epoch, &startID, &found.Timeline)
	})
	if err := tx.SendBatch(ctx, batch).Close(); err != nil {
		if errors.Is(err, pgx.ErrNoRows) {
			return &FencedError{Wanted: f.reign}
		}
		return fmt.Errorf("begin fenced transaction: %w", err)
	}
	if startID != nil {
		found.StartID = *startID
	}
	if found != f.reign || startID == nil {
		return &FencedError{Wanted: f.reign, Found: found}
	}
	return nil
}

// Look reads without a fence but with the settings of a job: it changes nothing, and what it finds is looked at again
// under the fence.
func (f *Fenced) Look(ctx context.Context, run func(context.Context, pgx.Tx) error) error {
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	watch := f.clientWatch(ctx)
	return pgx.BeginTxFunc(ctx, f.db.pool, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, f.settings, watch, true); err != nil {
			return fmt.Errorf("set job settings: %w", err)
		}
		return run(ctx, tx)
	})
}

// clientWatch is the interval of the client check, or "0" on a server that cannot. It asks once, outside any transaction,
// because a refusal would end one.
func (f *Fenced) clientWatch(ctx context.Context) string {
	if known := f.watch.Load(); known != nil {
		return *known
	}
	watch := clientCheck
	_, err := f.db.pool.Exec(ctx, statement("session_check_interval"), watch, true)
	if err != nil {
		watch = "0"
	}
	if err == nil || unsupported(err) {
		f.watch.Store(&watch)
	}
	return watch
}

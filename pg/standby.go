package pg

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// A commit becomes visible when its wait for the synchronous standbys is cancelled, for example by a timeout. A retry
// then finds its work done, although a failover would lose it. So a response that says "already done" must wait for
// the standbys as a write does. This is called settling, and it happens in three ways:
//
//   - Write, WriteBatch and Bundle settle by themselves, whether they commit nothing or their caller rolls them back.
//   - ReadSettled and QueueSettle settle in the round trip of a statement.
//   - SettleAfter settles after any number of reads.

// settleTimeout bounds a wait for the standbys that has no transaction of its own to bound it.
const settleTimeout = 10 * time.Second

// Settle waits until the synchronous standbys have everything that is visible on the current server. The caller must
// check afterwards that History is still that of its reads; SettleAfter does both.
func (d *DB) Settle(ctx context.Context) error { return settle(ctx, patient{d, d.pool}) }

func settle(ctx context.Context, db querier) error {
	_, err := collect(ctx, db, "settle", pgx.RowTo[string])
	return err
}

// QueueSettle makes the commit of the batch wait for the synchronous standbys, even if the batch changes nothing. It
// works in any database.
func QueueSettle(batch *pgx.Batch) { batch.Queue(statement("settle")) }

// ReadSettled is Read for rows that a failover to a synchronous standby must not take back.
func ReadSettled[T any](ctx context.Context, d *DB, scan pgx.RowToFunc[T], sql string, args ...any) ([]T, error) {
	return readAgain(ctx, d.pool, func() ([]T, error) {
		conn, err := d.await(ctx, d.pool)
		if err != nil {
			return nil, err
		}
		defer conn.Release()

		var found []T
		batch := &pgx.Batch{}
		batch.Queue(sql, args...).Query(func(rows pgx.Rows) (err error) {
			found, err = pgx.CollectRows(rows, scan)
			return err
		})
		QueueSettle(batch)

		ctx, cancel := context.WithTimeout(ctx, settleTimeout)
		defer cancel()
		if err := conn.SendBatch(ctx, batch).Close(); err != nil {
			return nil, fmt.Errorf("read and settle: %w", err)
		}
		return found, nil
	})
}

// lastHistoryKey is the context key of an *atomic.Int64 that holds the History of the context's latest statement.
type lastHistoryKey struct{}

// noteHistory records where a statement runs, if its context is from SettleAfter.
func noteHistory(ctx context.Context, conn *pgx.Conn) {
	last, tracked := ctx.Value(lastHistoryKey{}).(*atomic.Int64)
	history := serverOf(conn).history
	if tracked && history != 0 {
		last.Store(int64(history))
	}
}

// SettleAfter returns a context for a request's statements, and a function to call before responding. That waits until
// the synchronous standbys have what the statements saw. It fails with ErrUnknownOutcome if they do not confirm it, or
// if the server has been replaced since the last statement.
func (d *DB) SettleAfter(ctx context.Context) (context.Context, func() error) {
	last := new(atomic.Int64)
	last.Store(int64(d.History()))

	wait := func() error {
		ctx, cancel := context.WithTimeout(ctx, settleTimeout)
		defer cancel()
		if err := d.Settle(ctx); err != nil {
			return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
		}

		read := History(last.Load())
		if read != 0 && read != d.History() {
			return fmt.Errorf("%w: the database server or its timeline changed", ErrUnknownOutcome)
		}
		return nil
	}
	return context.WithValue(ctx, lastHistoryKey{}, last), wait
}

// gated is a transaction that has passed the version gate.
type gated struct {
	doubt
	// standbys says that commits wait for synchronous standbys.
	standbys bool
}

// scan reads the result of flush_gate.sql.
func (g *gated) scan(row pgx.Row) error { return row.Scan(&g.xid, &g.began, nil, nil, &g.standbys) }

// queueCommit adds a commit that waits for the standbys even if the transaction has written nothing.
func (g *gated) queueCommit(batch *pgx.Batch) {
	if g.standbys {
		QueueSettle(batch)
	}
	batch.Queue("commit")
}

// settleRollback settles after a rollback, because its reason may be that the work is done already. It uses the
// transaction's own connection, so it cannot reach another server. It returns the reason, unless settling fails.
func (g *gated) settleRollback(ctx context.Context, conn *pgxpool.Conn, reason error) error {
	_, refusedByServer := errors.AsType[*pgconn.PgError](reason)
	if !g.standbys || refusedByServer {
		return reason
	}

	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	err := settle(ctx, conn)
	switch {
	case err == nil:
		return reason
	case ctx.Err() != nil:
		return fmt.Errorf("wait for the synchronous standbys: %w", err)
	default:
		return fmt.Errorf("%w: %w", errRolledBack, err)
	}
}

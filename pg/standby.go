package pg

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// A commit becomes visible when its wait for the synchronous standbys is cancelled, for example by a timeout. A retry
// then finds its work done, although a failover would lose it. So a response that says "already done" must wait for
// the standbys as a write does. This is called settling, and it happens in three ways:
//
//   - Write, WriteBatch and Bundle settle by themselves, whether they commit nothing or their caller rolls them back.
//   - ReadSettled settles in the round trip of its query.
//   - SettleAfter and SettleIn settle after any number of reads.

// settleTimeout bounds a wait for the standbys that has no transaction of its own to bound it.
const settleTimeout = 10 * time.Second

// Settle waits until the synchronous standbys have everything that is visible on the current server. The context must
// be bound to the history of the caller's reads, or the caller must check History afterwards. SettleAfter sees to that.
func (d *DB) Settle(ctx context.Context) error { return settle(ctx, patient{d, d.pool}) }

func settle(ctx context.Context, db Querier) error {
	_, err := collect(ctx, db, "settle", pgx.RowTo[string])
	return err
}

// SettleIn is Settle for a pool on an application's database. It needs the privilege to execute
// pg_logical_emit_message only if that database has synchronous standbys.
func SettleIn(ctx context.Context, pool Tx) error {
	var standbys bool
	if err := pool.QueryRow(ctx, statement("has_standbys")).Scan(&standbys); err != nil || !standbys {
		return err
	}
	return settle(ctx, pool)
}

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
		batch.Queue(statement("settle"))

		ctx, cancel := context.WithTimeout(ctx, settleTimeout)
		defer cancel()
		if err := conn.SendBatch(ctx, batch).Close(); err != nil {
			return nil, fmt.Errorf("read and settle: %w", err)
		}
		return found, nil
	})
}

// SettleAfter returns a context for a request's statements, and a function to call before responding. That waits until
// the synchronous standbys have what the statements saw. It fails with ErrUnknownOutcome if they do not confirm it, or
// if the server has been replaced since the first statement. A request that has only waited out a failover succeeds.
func (d *DB) SettleAfter(ctx context.Context) (context.Context, func() error) {
	before := d.History()
	ctx = OneHistory(ctx)

	wait := func() error {
		read := cmp.Or(HistoryOf(ctx), before)
		ctx, cancel := context.WithTimeout(InHistory(ctx, read), settleTimeout)
		defer cancel()
		if err := d.Settle(ctx); err != nil {
			return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
		}
		return nil
	}
	return ctx, wait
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
		batch.Queue(statement("settle"))
	}
	batch.Queue("commit")
}

// settleRollback precedes a rollback, whose reason may be that the work is done already. It discards the transaction's
// work and locks, settles, and leaves an empty transaction to be rolled back. The connection is never outside a
// transaction, so not even a pooler can lead it to another server. It returns the reason, unless settling fails.
func (g *gated) settleRollback(ctx context.Context, conn *pgxpool.Conn, reason error) error {
	failed := conn.Conn().IsClosed() || conn.Conn().PgConn().TxStatus() != 'T'
	if !g.standbys || failed {
		return reason
	}

	batch := &pgx.Batch{}
	batch.Queue("rollback and chain")
	batch.Queue(statement("settle"))
	batch.Queue("commit and chain")

	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	err := conn.SendBatch(ctx, batch).Close()
	switch {
	case err == nil:
		return reason
	case ctx.Err() == nil && conn.Conn().IsClosed():
		return fmt.Errorf("%w: %w", errRolledBack, err)
	default:
		return fmt.Errorf("wait for the synchronous standbys: %w", err)
	}
}

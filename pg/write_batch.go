package pg

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
)

// WriteBatch is Write in two round trips. The first begins the transaction, checks the version gate and sends the
// statements that queue adds. The second commits if keep returns true, and otherwise rolls back. Both functions may be
// called several times.
func (d *DB) WriteBatch(ctx context.Context, queue func(*pgx.Batch), keep func() bool) error {
	return d.writeDeciding(ctx, queue, func(runner) error {
		if keep() {
			return nil
		}
		return errDiscarded
	})
}

// errDiscarded rolls back a transaction of writeDeciding that has not failed.
var errDiscarded = errors.New("the transaction is not needed")

// writeDeciding is WriteBatch with a function that can read more, and whose writes are sent with the commit.
func (d *DB) writeDeciding(ctx context.Context, queue func(*pgx.Batch), decide func(runner) error) error {
	err := d.retryWrite(ctx, func() (bool, error) { return d.writeBatchOnce(ctx, queue, decide) })
	if errors.Is(err, errDiscarded) {
		return nil
	}
	return err
}

// writeBatchOnce has the results of writeOnce.
func (d *DB) writeBatchOnce(
	ctx context.Context, queue func(*pgx.Batch), decide func(runner) error,
) (broken bool, err error) {
	conn, err := d.await(ctx, d.pool)
	if err != nil {
		return false, err
	}
	defer conn.Release()

	var gate gated
	batch := &pgx.Batch{}
	batch.Queue("begin")
	batch.Queue(statement("flush_gate"), d.knows.System, d.knows.Record, 0).QueryRow(gate.scan)
	queue(batch)

	commit := &pgx.Batch{}
	err = conn.SendBatch(ctx, batch).Close()
	if err == nil {
		err = decide(deferredTx{conn: conn, pending: commit})
	}
	if err != nil {
		err = gate.settleRollback(ctx, conn, err)
		rollBackBatch(ctx, conn)
		return conn.Conn().IsClosed() && !errors.Is(err, errDiscarded), err
	}

	if conn.Conn().PgConn().TxStatus() == failedTransaction { // its commit would report no error
		rollBackBatch(ctx, conn)
		return false, pgx.ErrTxCommitRollback
	}

	gate.queueCommit(commit)
	err = conn.SendBatch(ctx, commit).Close()
	if err == nil {
		return false, nil
	}
	if !conn.Conn().IsClosed() {
		rollBackBatch(ctx, conn)
		return false, err
	}

	// The search for the outcome needs a connection, and the pool may have no other place.
	gate.on, gate.cause = serverOf(conn.Conn()), err
	conn.Release()
	_, err = d.recover(&Flush{}, gate.doubt)
	return false, err
}

// WriteIdempotent checks the version gate, runs the statements that queue adds and commits, all in one round trip. If
// the connection breaks, it runs them again without finding out whether they were committed.
func (d *DB) WriteIdempotent(ctx context.Context, queue func(*pgx.Batch)) error {
	return d.retryWrite(ctx, func() (broken bool, err error) {
		conn, err := d.await(ctx, d.pool)
		if err != nil {
			return false, err
		}
		defer conn.Release()

		batch := &pgx.Batch{} // one implicit transaction
		batch.Queue(statement("flush_gate"), d.knows.System, d.knows.Record, 0)
		queue(batch)
		err = conn.SendBatch(ctx, batch).Close()
		return conn.Conn().IsClosed(), err
	})
}

// failedTransaction is the status of a connection whose transaction an error has aborted.
const failedTransaction = 'E'

// rollBackBatch ignores failures, because the pool discards a connection that is still in a transaction.
func rollBackBatch(ctx context.Context, conn runner) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
	defer cancel()
	_, _ = conn.Exec(ctx, "rollback")
}

// collectInto returns a function for a batch's query that stores all its rows.
func collectInto[T any](all *[]T, scan pgx.RowToFunc[T]) func(pgx.Rows) error {
	return func(rows pgx.Rows) (err error) {
		*all, err = pgx.CollectRows(rows, scan)
		return err
	}
}

package pg

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// WriteBatch is Write in two round trips. The first begins the transaction, checks the version gate and sends the
// statements that queue adds. The second commits if keep returns true, and otherwise rolls back. Both functions may be
// called several times.
func (d *DB) WriteBatch(ctx context.Context, queue func(*pgx.Batch), keep func() bool) error {
	return d.retryWrite(ctx, func() (bool, error) { return d.writeBatchOnce(ctx, queue, keep) })
}

// writeBatchOnce has the results of writeOnce.
func (d *DB) writeBatchOnce(ctx context.Context, queue func(*pgx.Batch), keep func() bool) (broken bool, err error) {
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

	err = conn.SendBatch(ctx, batch).Close()
	if err != nil || !keep() {
		err = gate.settleRollback(ctx, conn, err)
		rollBackBatch(ctx, conn)
		return conn.Conn().IsClosed(), err
	}

	commit := &pgx.Batch{}
	gate.queueCommit(commit)
	err = conn.SendBatch(ctx, commit).Close()
	if err == nil || !conn.Conn().IsClosed() {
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

// rollBackBatch ignores failures, because the pool discards a connection that is still in a transaction.
func rollBackBatch(ctx context.Context, conn runner) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
	defer cancel()
	_, _ = conn.Exec(ctx, "rollback")
}

package pg

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// runExtended is run for a flush that may have BeforeCommit. If the server refuses one of the added statements, the
// flush is run again without them.
func (f *Flush) runExtended(ctx context.Context, conn *pgx.Conn, knows Knows) (*Flushed, int64, error) {
	result, xid, err := f.run(ctx, conn.PgConn(), knows)
	if f.BeforeCommit == nil {
		return result, xid, err
	}
	if err == nil && f.Company == Shared && f.clashes(result.Appendings) {
		err = errClash
	}
	if err != nil {
		rollBackBatch(ctx, conn)
		return nil, 0, err
	}

	batch := &pgx.Batch{}
	f.BeforeCommit(result.Appendings, batch)
	f.BeforeCommit = nil
	batch.Queue("commit")
	err = conn.SendBatch(ctx, batch).Close()

	_, refused := errors.AsType[*pgconn.PgError](err)
	if refused && !conn.IsClosed() && conn.PgConn().TxStatus() == failedTransaction {
		rollBackBatch(ctx, conn)
		return f.run(ctx, conn.PgConn(), knows)
	}

	result.Extended = err == nil
	return result, xid, err
}

// readOpen ends the first trip of a flush with BeforeCommit, whose transaction stays open.
func (f *Flush) readOpen(pipeline *pgconn.Pipeline, claims splitClaims) (*Flushed, int64, error) {
	sent := time.Now()
	if err := pipeline.Sync(); err != nil {
		return nil, 0, err
	}
	if err := read(pipeline, func(*row) {}); err != nil { // begin
		return nil, 0, err
	}

	result, xid, err := readGate(pipeline)
	if err != nil {
		return nil, 0, err
	}
	result.Clock.At = sent // the response has waited for all locks
	if err := f.readAppendings(pipeline, result); err != nil {
		return nil, 0, err
	}
	return result, xid, f.readAnswers(pipeline, claims, result)
}

package pg

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// deferredTx keeps the statements of Exec until a query needs their effect, or else for the trip of the commit. Exec
// reports neither rows nor errors: a failure comes from whatever sends the statement.
type deferredTx struct {
	conn    Tx
	pending *pgx.Batch
}

func (t deferredTx) Exec(_ context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	t.pending.Queue(sql, args...)
	return pgconn.CommandTag{}, nil
}

func (t deferredTx) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	if err := t.send(ctx); err != nil {
		return nil, err
	}
	return t.conn.Query(ctx, sql, args...)
}

func (t deferredTx) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	if err := t.send(ctx); err != nil {
		return failedRow{err}
	}
	return t.conn.QueryRow(ctx, sql, args...)
}

func (t deferredTx) send(ctx context.Context) error {
	if t.pending.Len() == 0 {
		return nil
	}
	batch := *t.pending
	*t.pending = pgx.Batch{}
	return t.conn.SendBatch(ctx, &batch).Close()
}

// failedRow is the result of a query that was not sent.
type failedRow struct{ err error }

func (r failedRow) Scan(...any) error { return r.err }

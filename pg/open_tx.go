package pg

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
)

// connection gives the embedded field another name than the method Conn.
type connection = pgx.Conn

// openTx is a transaction that a batch has begun. pgx has no such thing: it sends BEGIN in a round trip of its own.
type openTx struct{ *connection }

// errNotOwner is for code that tries to end or nest a transaction which it was only given.
var errNotOwner = errors.New("only the code that began the transaction may end it, and it has no savepoints")

// beginGated begins a transaction and passes the version gate, in one round trip.
func (d *DB) beginGated(ctx context.Context, conn *pgx.Conn, gate *gated) (openTx, error) {
	batch := &pgx.Batch{}
	batch.Queue("begin")
	batch.Queue(statement("flush_gate"), d.knows.System, d.knows.Record, 0).QueryRow(gate.scan)
	return openTx{conn}, conn.SendBatch(ctx, batch).Close()
}

// commit fails if an error has aborted the transaction, although the server then reports none.
func (t openTx) commit(ctx context.Context) error {
	tag, err := t.Exec(ctx, "commit")
	if err == nil && tag.String() == "ROLLBACK" {
		return pgx.ErrTxCommitRollback
	}
	return err
}

func (t openTx) Conn() *pgx.Conn                       { return t.connection }
func (t openTx) Begin(context.Context) (pgx.Tx, error) { return nil, errNotOwner }
func (t openTx) Commit(context.Context) error          { return errNotOwner }
func (t openTx) Rollback(context.Context) error        { return errNotOwner }
func (t openTx) LargeObjects() pgx.LargeObjects        { return pgx.LargeObjects{} }

package pg

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// Tx is an open transaction, for the store packages of features.
type Tx interface {
	Query(context.Context, string, ...any) (pgx.Rows, error)
	QueryRow(context.Context, string, ...any) pgx.Row
	Exec(context.Context, string, ...any) (pgconn.CommandTag, error)
}

// Tx returns the bundle's transaction.
func (t *BundleTx) Tx() Tx { return t.conn }

// Write runs a transaction behind the version gate. It retries after a deadlock, a lock timeout or a lost connection, so run must have
// no other effects. If the connection breaks during the commit, it finds out the outcome or returns ErrUnknownOutcome.
func (d *DB) Write(ctx context.Context, run func(Tx) error) error {
	return d.write(ctx, func(tx pgx.Tx) error { return run(tx) })
}

// Read runs a query and scans all its rows. It waits for a restarting server and retries after a lost connection.
func Read[T any](ctx context.Context, d *DB, scan pgx.RowToFunc[T], sql string, args ...any) ([]T, error) {
	return readAgain(ctx, d.pool, func() ([]T, error) {
		rows, err := patient{d, d.pool}.Query(ctx, sql, args...)
		if err != nil {
			return nil, err
		}
		return pgx.CollectRows(rows, scan)
	})
}

// HasStep reports whether the last heartbeat or SchemaVersion found the migration applied.
func (d *DB) HasStep(step int) bool { return d.version.Load() >= int64(step) }

// RequireStep returns ErrNotFinalized unless the migration has been applied. Once it has, no statement is sent.
func (d *DB) RequireStep(ctx context.Context, step int) error {
	if d.HasStep(step) {
		return nil
	}
	version, err := d.SchemaVersion(ctx)
	if err == nil && version < step {
		return ErrNotFinalized
	}
	return err
}

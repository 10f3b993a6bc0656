package pg

import (
	"cmp"
	"context"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// Tx is an open transaction, for the store packages of features.
type Tx interface {
	Query(context.Context, string, ...any) (pgx.Rows, error)
	QueryRow(context.Context, string, ...any) pgx.Row
	Exec(context.Context, string, ...any) (pgconn.CommandTag, error)
	SendBatch(context.Context, *pgx.Batch) pgx.BatchResults
}

// Tx returns the bundle's transaction.
func (t *BundleTx) Tx() Tx { return t.conn }

// Queue sends a statement together with the commit, which saves a round trip.
func (t *BundleTx) Queue(sql string, args ...any) { t.batch.Queue(sql, args...) }

// Batch returns what Queue adds to, for statements whose results are needed.
func (t *BundleTx) Batch() *pgx.Batch { return &t.batch }

// Write runs a transaction behind the version gate. It retries after a deadlock, a lock timeout or a lost connection, so run must have
// no other effects. If the connection breaks during the commit, it finds out the outcome or returns ErrUnknownOutcome.
func (d *DB) Write(ctx context.Context, run func(Tx) error) error {
	return d.write(ctx, func(tx pgx.Tx) error { return run(tx) })
}

// Read runs a query and scans all its rows. It waits for a restarting server and retries after a lost connection.
func Read[T any](ctx context.Context, d *DB, scan pgx.RowToFunc[T], sql string, args ...any) ([]T, error) {
	return readFrom(ctx, patient{d, d.pool}, scan, sql, args)
}

// ReadIndexed is Read with a plan that uses indexes whatever the table statistics say. It shares its few connections with the polls
// of pops, so it is for short queries of background loops.
func ReadIndexed[T any](ctx context.Context, d *DB, scan pgx.RowToFunc[T], sql string, args ...any) ([]T, error) {
	return readFrom(ctx, patient{d, d.probes}, scan, sql, args)
}

func readFrom[T any](ctx context.Context, from patient, scan pgx.RowToFunc[T], sql string, args []any) ([]T, error) {
	return readAgain(ctx, from.pool, func() ([]T, error) { return queryAll(ctx, from, scan, sql, args) })
}

// ReadValue is Read for a query that returns one value.
func ReadValue[T any](ctx context.Context, d *DB, sql string, args ...any) (value T, err error) {
	values, err := Read(ctx, d, pgx.RowTo[T], sql, args...)
	if len(values) == 0 {
		return value, cmp.Or(err, pgx.ErrNoRows)
	}
	return values[0], nil
}

// Collect runs a query once, in a transaction or on DB.General, and scans all its rows.
func Collect[T any](ctx context.Context, from Querier, scan pgx.RowToFunc[T], sql string, args ...any) ([]T, error) {
	return queryAll(ctx, from, scan, sql, args)
}

// First is Collect for the first row. It returns nil if there is none.
func First[T any](ctx context.Context, from Querier, scan pgx.RowToFunc[T], sql string, args ...any) (*T, error) {
	rows, err := queryAll(ctx, from, scan, sql, args)
	if len(rows) == 0 {
		return nil, err
	}
	return &rows[0], nil
}

// ForEach runs a query once, and calls visit after scanning each row into columns.
func ForEach(ctx context.Context, from Querier, sql string, args, columns []any, visit func() error) error {
	rows, err := from.Query(ctx, sql, args...)
	if err != nil {
		return err
	}
	_, err = pgx.ForEachRow(rows, columns, visit)
	return err
}

// Exec is DB.Write for a single statement.
func Exec(ctx context.Context, d *DB, sql string, args ...any) error {
	return d.Write(ctx, func(tx Tx) error {
		_, err := tx.Exec(ctx, sql, args...)
		return err
	})
}

func queryAll[T any](ctx context.Context, db Querier, scan pgx.RowToFunc[T], sql string, args []any) ([]T, error) {
	rows, err := db.Query(ctx, sql, args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, scan)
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

var highestText = strings.Repeat(string(unicode.MaxRune), 1024/utf8.UTFMax+1)

// PrefixEnd returns an upper bound in the "C" collation for texts of up to 1,024 bytes that have the prefix.
func PrefixEnd(prefix string) string { return prefix + highestText }

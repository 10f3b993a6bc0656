// Package store holds the queries of the key-value store.
package store

import (
	"context"
	"embed"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
	"waggle/internal/storage/sweep"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// ID names a row.
type ID struct {
	Tenant         [16]byte
	Namespace, Key string
}

// Row is a stored value. Version 0 means that the key does not exist.
type Row struct {
	ID
	Value     []byte
	Version   int64
	ExpiresAt *time.Time
	UpdatedAt time.Time
	Expired   bool
}

var scanRow = pgx.RowToStructByPos[Row]

func idColumns(ids []ID) []any {
	tenants, namespaces, keys := make([][16]byte, len(ids)), make([]string, len(ids)), make([]string, len(ids))
	for i, id := range ids {
		tenants[i], namespaces[i], keys[i] = id.Tenant, id.Namespace, id.Key
	}
	return []any{tenants, namespaces, keys}
}

// Read returns the rows that exist, including expired ones. The synchronous standbys have them too.
func Read(ctx context.Context, db *pg.DB, ids []ID) ([]Row, error) {
	return pg.ReadSettled(ctx, db, scanRow, sql("read"), idColumns(ids)...)
}

// Locked is the result of QueueLock.
type Locked struct {
	// Rows has one for each key. The caller must write every row that has version 0.
	Rows []Row
	// Now is the time after the locks were granted.
	Now time.Time
}

// QueueLock adds the statements that lock distinct keys to a batch, which fills in the result.
func QueueLock(batch *pgx.Batch, ids []ID) *Locked {
	locked, columns := &Locked{}, idColumns(ids)
	batch.Queue(sql("lock"), columns...)
	batch.Queue(sql("read"), columns...).Query(func(found pgx.Rows) (err error) {
		locked.Rows, err = pgx.CollectRows(found, scanRow)
		return err
	})
	batch.Queue("select clock_timestamp()").QueryRow(func(row pgx.Row) error { return row.Scan(&locked.Now) })
	return locked
}

// Write stores locked rows.
func Write(ctx context.Context, tx pg.Tx, rows []Row) error {
	_, err := tx.Exec(ctx, sql("write"), rowColumns(rows)...)
	return err
}

// WriteAtCommit is Write in the round trip of the commit.
func WriteAtCommit(tx *pg.BundleTx, rows []Row) { tx.Queue(sql("write"), rowColumns(rows)...) }

func rowColumns(rows []Row) []any {
	n := len(rows)
	ids, values, versions, expires, updated := make([]ID, n), make([][]byte, n), make([]int64, n), make([]*time.Time, n), make([]time.Time, n)
	for i, r := range rows {
		ids[i], values[i], versions[i], expires[i], updated[i] = r.ID, r.Value, r.Version, r.ExpiresAt, r.UpdatedAt
	}
	return append(idColumns(ids), values, versions, expires, updated)
}

// Range selects the keys of a namespace that have a prefix and sort after After.
type Range struct {
	Prefix, After            string
	Limit                    int
	KeysOnly, IncludeExpired bool
}

// Scan returns the range in key order. If there is more than Limit rows or maxBytes of values, it returns one row too many. tx may be nil.
func Scan(ctx context.Context, db *pg.DB, tx pg.Tx, tenant uuid.UUID, namespace string, r Range, maxBytes int) ([]Row, error) {
	args := []any{tenant, namespace, r.Prefix, r.After, pg.PrefixEnd(r.Prefix), r.Limit + 1, r.KeysOnly, r.IncludeExpired, maxBytes}
	if tx != nil {
		return pg.Collect(ctx, tx, scanRow, sql("scan"), args...)
	}
	return pg.Read(ctx, db, scanRow, sql("scan"), args...)
}

// Namespace is a namespace and its number of live keys.
type Namespace struct {
	Name string
	Keys int64
}

// Namespaces lists a tenant's namespaces.
func Namespaces(ctx context.Context, db *pg.DB, tenant uuid.UUID) ([]Namespace, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Namespace], sql("namespaces"), tenant)
}

// Count returns a tenant's number of live keys.
func Count(ctx context.Context, db *pg.DB, tenant uuid.UUID) (int64, error) {
	return pg.ReadValue[int64](ctx, db, sql("count"), tenant)
}

// MostKeys returns an upper bound for the keys of all tenants, from the size of their table.
func MostKeys(ctx context.Context, db *pg.DB) (int64, error) {
	return pg.ReadValue[int64](ctx, db, sql("most_keys"))
}

// Expire removes one batch of expired rows.
func Expire(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	const batch = 500
	return sweep.Run(ctx, fenced, sql("expire"), batch)
}

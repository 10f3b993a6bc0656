// Package store holds the queries of receipts.
package store

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

const uniqueViolation = "23505"

// tenant keeps the rows out of every user's lists and quota. No request can name their namespace, which has a space.
var tenant = uuid.MustParse("5c0e9b3a-7d41-4f86-a2c7-e1b84d6f9035")

// Row is a receipt.
type Row struct {
	// Name is its key.
	Name string
	// Value is never empty, which tells it from a tombstone.
	Value []byte
}

// InsertAtCommit stores the rows in the round trip of the commit. If a name exists, the commit's error wraps used.
func InsertAtCommit(tx *pg.BundleTx, rows []Row, lifetime time.Duration, used error) {
	names, values := make([]string, len(rows)), make([][]byte, len(rows))
	for i, row := range rows {
		names[i], values[i] = row.Name, row.Value
	}

	insert := tx.Batch().Queue(sql("insert"), tenant, names, values, lifetime.Seconds())
	insert.Fn = func(results pgx.BatchResults) error {
		_, err := results.Exec()
		if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && refusal.Code == uniqueViolation {
			return fmt.Errorf("%w: %w", used, err) // the server's error shows package pg that nothing has committed
		}
		return err
	}
}

// Terms are the rules of Resolve.
type Terms struct {
	// Tombstone is the lifetime of one.
	Tombstone time.Duration
	// A broker is older if it does not know the migration FirstKnown. It counts until LeftWithin after it has left.
	FirstKnown int
	LeftWithin time.Duration
}

// Found is the result of Resolve.
type Found struct {
	// Value is empty for a tombstone.
	Value []byte
	// HasOlderBrokers says that the registry has one that stores no receipts.
	HasOlderBrokers bool
}

// Resolve stores a tombstone unless the name has a receipt. It waits for the synchronous standbys in either case.
func Resolve(ctx context.Context, db *pg.DB, name string, terms Terms) (found Found, err error) {
	err = db.Write(ctx, func(tx pg.Tx) error {
		row := tx.QueryRow(ctx, sql("resolve"),
			tenant, name, terms.Tombstone.Seconds(), terms.FirstKnown, terms.LeftWithin.Seconds())
		return row.Scan(&found.Value, &found.HasOlderBrokers)
	})
	return found, err
}

// Exists reports whether the name has a receipt or a tombstone.
func Exists(ctx context.Context, db *pg.DB, name string) (bool, error) {
	return pg.ReadValue[bool](ctx, db, sql("exists"), tenant, name)
}

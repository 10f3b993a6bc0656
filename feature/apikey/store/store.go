// Package store holds the queries of API keys.
package store

import (
	"context"
	"embed"
	"encoding/json"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Key is a row of waggle.api_key.
type Key struct {
	ID uuid.UUID
	// Tenant is the default tenant for an operator key.
	Tenant   uuid.UUID
	Name     string
	Operator bool
	Role     string
	Grants   []string
	// Hash is that of the newest secret, and Retiring has the earlier ones.
	Hash     []byte
	Retiring []Retiring

	CreatedAt time.Time
	// ExpiresAt and UsedAt are nil for never.
	ExpiresAt, UsedAt *time.Time
}

// Retiring is a secret that a rotation has replaced.
type Retiring struct {
	Hash  []byte    `json:"hash"`
	Until time.Time `json:"until"`
}

// Mark identifies a state of the keys. The count also reveals rows that were deleted with SQL, or that a restore loaded
// after the version.
type Mark struct{ Version, Keys int64 }

var scanKey = pgx.RowToAddrOfStructByPos[Key]

// ReadMark returns the current mark. Like All, it does not queue behind administrative reads.
func ReadMark(ctx context.Context, db *pg.DB) (Mark, error) {
	marks, err := pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[Mark], sql("mark"))
	if err != nil {
		return Mark{}, err
	}
	return marks[0], nil
}

// All returns every key.
func All(ctx context.Context, db *pg.DB) ([]*Key, error) {
	return pg.ReadIndexed(ctx, db, scanKey, sql("list"), nil, true)
}

// List returns the keys of a tenant, or of all if it is nil, by tenant and name.
func List(ctx context.Context, db *pg.DB, tenant *uuid.UUID, withOperators bool) ([]*Key, error) {
	return pg.Read(ctx, db, scanKey, sql("list"), tenant, withOperators)
}

// Advance waits for other changes and raises the version.
func Advance(ctx context.Context, tx pg.Tx) (version int64, err error) {
	err = tx.QueryRow(ctx, sql("advance")).Scan(&version)
	return version, err
}

// Get returns nil if there is no such key.
func Get(ctx context.Context, tx pg.Tx, tenant uuid.UUID, name string) (*Key, error) {
	found, err := pg.Collect(ctx, tx, scanKey, sql("get"), tenant, name)
	if len(found) == 0 {
		return nil, err
	}
	return found[0], nil
}

// Count counts the keys of a tenant and of the cluster.
func Count(ctx context.Context, tx pg.Tx, tenant uuid.UUID) (own, all int, err error) {
	err = tx.QueryRow(ctx, sql("count"), tenant).Scan(&own, &all)
	return own, all, err
}

// Put stores a new or rotated key.
func Put(ctx context.Context, tx pg.Tx, k *Key) error {
	retiring, err := json.Marshal(k.Retiring)
	if err != nil {
		return err
	}

	_, err = tx.Exec(ctx, sql("put"),
		k.ID, k.Tenant, k.Name, k.Operator, k.Role, k.Grants, k.Hash, string(retiring), k.CreatedAt, k.ExpiresAt)
	return err
}

// Delete removes a key.
func Delete(ctx context.Context, tx pg.Tx, id uuid.UUID) error {
	_, err := tx.Exec(ctx, sql("delete"), id)
	return err
}

// RecordUses moves the last use of the keys forward.
func RecordUses(ctx context.Context, db *pg.DB, uses map[uuid.UUID]time.Time) error {
	var ids []uuid.UUID
	var times []time.Time
	for id, at := range uses {
		ids = append(ids, id)
		times = append(times, at)
	}

	return db.Write(ctx, func(tx pg.Tx) error {
		_, err := tx.Exec(ctx, sql("record_uses"), ids, times)
		return err
	})
}

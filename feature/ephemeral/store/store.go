// Package store keeps the declarations of ephemeral queues.
package store

import (
	"context"
	"embed"
	"encoding/json"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/audit"
	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Declaration is a queue and its options as JSON.
type Declaration struct {
	Tenant         uuid.UUID
	Queue, Options string
}

// Load returns the declarations of all tenants.
func Load(ctx context.Context, db *pg.DB) ([]Declaration, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Declaration], sql("load"))
}

// Save creates or replaces a declaration.
func Save(ctx context.Context, db *pg.DB, d Declaration) error {
	return db.Write(ctx, func(tx pg.Tx) error {
		old, err := pg.Collect(ctx, tx, pgx.RowTo[json.RawMessage], sql("save"), d.Tenant.String(), d.Queue, d.Options)
		if len(old) > 0 {
			audit.Stage(tx, audit.Change{
				Tenant: d.Tenant, Action: "ephemeral.configure", Queue: d.Queue,
				Old: old[0], New: json.RawMessage(d.Options),
			})
		}
		return err
	})
}

// Delete reports whether the declaration existed.
func Delete(ctx context.Context, db *pg.DB, tenant uuid.UUID, queue string) (existed bool, err error) {
	err = db.Write(ctx, func(tx pg.Tx) error {
		old, err := pg.Collect(ctx, tx, pgx.RowTo[json.RawMessage], sql("delete"), tenant.String(), queue)
		existed = len(old) > 0
		if existed {
			audit.Stage(tx, audit.Change{Tenant: tenant, Action: "ephemeral.delete", Queue: queue, Old: old[0]})
		}
		return err
	})
	return existed, err
}

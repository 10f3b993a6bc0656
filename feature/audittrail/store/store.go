// Package store holds the SQL of the audit trail.
package store

import (
	"context"
	"embed"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/client"
	"waggle/internal/domain/audit"
	"waggle/internal/storage/sqlfs"
	"waggle/internal/storage/sweep"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Entry is a row of waggle.audit_entry.
type Entry = client.AuditEntry

// Insert stores entries if the table exists. It converts their times from this process's clock to the database's.
func Insert(ctx context.Context, tx audit.Tx, entries ...Entry) error {
	var exists bool
	if err := tx.QueryRow(ctx, sql("exists")).Scan(&exists); err != nil || !exists {
		return err
	}

	for _, e := range entries {
		_, err := tx.Exec(ctx, sql("insert"), e.ID, time.Since(e.Time).Seconds(), e.Tenant, e.Subject, e.Address,
			e.ForwardedFor, e.Via, e.Action, e.Queue, e.Target, e.Outcome, e.Old, e.New, e.Details)
		if err != nil {
			return fmt.Errorf("store audit entry: %w", err)
		}
	}
	return nil
}

// Scope is what a caller may read.
type Scope struct {
	// Tenant owns the entries.
	Tenant uuid.UUID
	// Cluster adds the entries that belong to no tenant.
	Cluster bool
}

// Position is an entry's place in the order of List. The zero value precedes all entries.
type Position struct {
	// Time and ID are those of the entry.
	Time *time.Time
	ID   uuid.UUID
}

// List returns the entries that follow a position, newest first.
func List(ctx context.Context, db *pg.DB, scope Scope, q client.AuditQuery, after Position) ([]Entry, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Entry], sql("list"), pgx.QueryExecModeCacheDescribe,
		scope.Tenant, scope.Cluster, q.Queue, q.Subject, q.Action, q.Since, q.MaxAge.Seconds(),
		after.Time, after.ID, q.Limit)
}

// Expire deletes one batch of the entries that are older than retention.
func Expire(ctx context.Context, fenced *pg.Fenced, retention time.Duration) (rows int64, more bool, err error) {
	const batch = 2000
	return sweep.Run(ctx, fenced, sql("expire"), batch, retention.Seconds())
}

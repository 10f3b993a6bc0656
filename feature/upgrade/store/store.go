// Package store holds what the upgrade plan reads besides the uses of features. Nothing here locks or changes a row.
package store

import (
	"context"
	"embed"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/migration"
	"waggle/internal/storage/sqlfs"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// maxRows bounds each list.
const maxRows = 100

// Role describes the connection's role.
type Role struct {
	// Name is its name, and Owner that of the role which owns the tables.
	Name, Owner string
	// MayMigrate says that it has the owner's privileges, and may create tables in the schema.
	MayMigrate bool
	// WithoutDefaults are the other roles that write messages, and would have no privileges on a new table.
	WithoutDefaults []string
}

// ReadRole needs a schema with tables.
func ReadRole(ctx context.Context, conn *pgx.Conn) (Role, error) {
	rows, _ := conn.Query(ctx, sql("read_role"))
	return pgx.CollectOneRow(rows, pgx.RowToStructByPos[Role])
}

// SpoolDirectory is a spool that a broker has registered.
type SpoolDirectory struct {
	// ID is what `waggle spool forget` takes.
	ID string
	// Broker and Path say where it is.
	Broker, Path string
	// Orphaned says that its broker has stopped, and no other has adopted it.
	Orphaned bool
}

// ListSpools returns the orphaned directories first.
func ListSpools(ctx context.Context, conn *pgx.Conn) ([]SpoolDirectory, error) {
	rows, _ := conn.Query(ctx, sql("list_spools"), maxRows)
	return pgx.CollectRows(rows, pgx.RowToStructByPos[SpoolDirectory])
}

// Workers are the connected consumers that use one of waggle's SDKs in one version.
type Workers struct {
	// UserAgent names the SDK. It has a version from release 0.7.0 on.
	UserAgent string
	// Count is their number.
	Count int
	// Host is the address of one of them.
	Host string
}

// ListWorkers returns the workers by their SDK.
func ListWorkers(ctx context.Context, conn *pgx.Conn) ([]Workers, error) {
	rows, _ := conn.Query(ctx, sql("list_workers"), maxRows)
	return pgx.CollectRows(rows, pgx.RowToStructByPos[Workers])
}

// HasKeys reports whether a database of any schema version has an API key.
func HasKeys(ctx context.Context, conn *pgx.Conn, current int) (found bool, _ error) {
	if current < migration.Teams {
		return false, nil
	}
	err := conn.QueryRow(ctx, sql("has_keys")).Scan(&found)
	return found, err
}

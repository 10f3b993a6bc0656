package store

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/broker/seal"
	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

// Route counts the open messages of a task in a queue that have the same values of its limits' arguments.
type Route struct {
	// Queue is a row ID.
	Queue int64
	// Task is the name.
	Task string
	// Values has the hash of each argument's value.
	Values []int64
	// Queued and Running are as in client.TaskBacklog.
	Queued, Running int64
	// BulkPartitions names those that have one of the messages.
	BulkPartitions []string
}

func scanRoute(row pgx.CollectableRow) (r Route, _ error) {
	const hashBytes = 8

	var pairs []byte
	err := row.Scan(&r.Queue, &r.Task, &pairs, &r.Queued, &r.Running, &r.BulkPartitions)
	for pair := range slices.Chunk(pairs, 2*hashBytes) {
		if len(pair) == 2*hashBytes {
			r.Values = append(r.Values, int64(binary.BigEndian.Uint64(pair[hashBytes:])))
		}
	}
	return r, err
}

// CountRoutes returns the routes with values, first those with running jobs, and then those with most jobs.
func CountRoutes(ctx context.Context, db *pg.DB, queues []Queue, b Bounds) ([]Route, error) {
	ids, groups := idsOf(queues)
	return pg.Read(ctx, db, scanRoute, sql("count_routes"), ids, groups, b.OpenRows, b.Routes)
}

// App is a row of waggle.limit_app.
type App struct {
	// ID is the row ID.
	ID int64
	// Name is the app's.
	Name string
	// HasValues says that an override may be for a single value.
	HasValues bool
	// LimitSecret hides the values.
	seal.LimitSecret
}

// FindApps returns those of the named apps whose priorities share their limits. It needs migration.SharedLimits, as the
// functions for overrides do.
func FindApps(ctx context.Context, db *pg.DB, tenant uuid.UUID, names []string) ([]App, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[App], sql("find_limit_apps"), tenant, names)
}

// Gate is a limit, or its part for one value.
type Gate struct {
	// Limit is a name from taskinfo.Limits.Named.
	Limit string
	// Value is the hash of a value, or 0 for the whole limit.
	Value int64
}

// Override is a row of waggle.limit_override.
type Override struct {
	Gate
	taskinfo.Override
	// HeldUntil may be nil, or in the past.
	HeldUntil *time.Time
	// Sealed is the value's encrypted text.
	Sealed []byte
}

// FindOverrides returns those that an app has for the gates.
func FindOverrides(ctx context.Context, db *pg.DB, app int64, gates []Gate) ([]Override, error) {
	limits, values := make([]string, len(gates)), make([]int64, len(gates))
	for i, gate := range gates {
		limits[i], values[i] = gate.Limit, gate.Value
	}
	return pg.Read(ctx, db, pgx.RowToStructByPos[Override], sql("find_overrides"), app, limits, values)
}

// ListOverrides returns up to count overrides of an app, in the order of their gates.
func ListOverrides(ctx context.Context, db *pg.DB, app int64, from Gate, count int) ([]Override, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Override], sql("list_overrides"), app, from.Limit, from.Value, count)
}

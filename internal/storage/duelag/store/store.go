// Package store measures the due lag of consumer groups, by which everything decides whether a group is behind.
//
// A group's lag is the age of its oldest unfinished message. Its due lag leaves out the messages that are not meant to
// run now: those in a retry delay, those of a paused task, and those behind the key of either. A message whose delay
// has ended counts from that moment. The due lag is never more than the lag.
package store

import (
	"context"
	"embed"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/migration"
	"waggle/internal/storage/sqlfs"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

const (
	// routedGroup is taskinfo.Group, the only group to which the pause of a task applies.
	routedGroup = "tasks"
	// minSeconds is the lag below which a group is not examined. It spares the busy groups that keep up.
	minSeconds = 1
)

// Database is a broker's pool or a single connection.
type Database struct {
	// Read runs a query and scans all its rows.
	Read func(ctx context.Context, scan pgx.RowToFunc[Row], sql string, args ...any) ([]Row, error)
	// HasStep reports whether a migration has been applied.
	HasStep func(step int) bool
}

// Row is what the database knows of one group.
type Row struct {
	// Seconds is the due lag. It is nil if that is the lag.
	Seconds *float64
	// PausedTasks are the names of the group's paused tasks.
	PausedTasks []string
	// PausedReady counts the open messages of those tasks that would otherwise be delivered now.
	PausedReady int64
}

// Lag is a consumer group with its lag. pg.GroupLag converts to it.
type Lag struct {
	// Tenant, Queue and Group name the group.
	Tenant uuid.UUID
	Queue  string
	Group  string
	// Records counts its unfinished messages.
	Records int64
	// Seconds is the age of the oldest.
	Seconds float64
}

// Measure returns the due lag of each group in seconds. Groups with less lag than atLeast are not examined, and get
// their lag. If that applies to all, no statement is sent.
func Measure(ctx context.Context, db Database, lags []Lag, atLeast time.Duration) ([]float64, error) {
	due := make([]float64, len(lags))
	var examined []Lag
	var positions []int
	for i, lag := range lags {
		due[i] = lag.Seconds
		if lag.Records > 0 && lag.Seconds >= max(atLeast.Seconds(), minSeconds) {
			examined = append(examined, lag)
			positions = append(positions, i)
		}
	}
	if len(examined) == 0 {
		return due, nil
	}

	rows, err := read(ctx, db, examined, true)
	if err != nil {
		return nil, err
	}
	for i, row := range rows {
		if row.Seconds != nil {
			at := positions[i]
			due[at] = min(due[at], *row.Seconds)
		}
	}
	return due, nil
}

// Pauses returns a group's paused tasks, and counts the open messages that only those pauses hold.
func Pauses(ctx context.Context, db Database, tenant uuid.UUID, queue, group string) ([]string, int64, error) {
	if group != routedGroup || !db.HasStep(migration.TaskRouting) {
		return nil, 0, nil
	}

	rows, err := read(ctx, db, []Lag{{Tenant: tenant, Queue: queue, Group: group}}, false)
	if err != nil {
		return nil, 0, err
	}
	return rows[0].PausedTasks, rows[0].PausedReady, nil
}

// read returns one row for each group.
func read(ctx context.Context, db Database, groups []Lag, withDelays bool) ([]Row, error) {
	var tenants []uuid.UUID
	var queues, names []string
	for _, g := range groups {
		tenants = append(tenants, g.Tenant)
		queues = append(queues, g.Queue)
		names = append(names, g.Group)
	}

	query := sqlfs.WithPart(sql("measure_due"), "tasks", db.HasStep(migration.TaskRouting))
	rows, err := db.Read(ctx, pgx.RowToStructByPos[Row], query, tenants, queues, names, routedGroup, withDelays)
	if err != nil {
		return nil, fmt.Errorf("measure due lag: %w", err)
	}
	return rows, nil
}

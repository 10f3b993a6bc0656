// Package store holds the SQL for the activity of consumer groups. All of it needs schema step 25.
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

// CoarseMinutes is the length of the rows that are kept for days. Each count is also in a row of one minute.
const CoarseMinutes = 30

// Group is a consumer group at one moment.
type Group struct {
	// Queue is a row ID.
	Queue int64
	// Name is the group's name.
	Name string
	// Now is the database's time.
	Now time.Time
	// Workers counts the connected workers.
	Workers int64
}

// FindGroup returns nil unless the tenant's queue has the group.
func FindGroup(ctx context.Context, db *pg.DB, tenant uuid.UUID, queue, group string) (*Group, error) {
	found, err := pg.Read(ctx, db, pgx.RowToAddrOfStructByPos[Group], sql("find_group"), tenant, queue, group)
	if len(found) == 0 {
		return nil, err
	}
	return found[0], err
}

// Point is the activity of one bucket of time.
type Point struct {
	// At is the bucket's start.
	At time.Time `json:"at"`
	// Completed, Failed, Retried and Timed are as in tally.Counts.
	Completed int64 `json:"completed"`
	Failed    int64 `json:"failed"`
	Retried   int64 `json:"retried"`
	Timed     int64 `json:"timed"`
	// AvgDurationMs and MaxDurationMs describe the timed attempts.
	AvgDurationMs float64 `json:"avgDurationMs"`
	MaxDurationMs int64   `json:"maxDurationMs"`
	// Workers is the most that were connected at once.
	Workers int64 `json:"workers"`
}

// Series returns the buckets with activity that overlap the span before g.Now.
func Series(ctx context.Context, db *pg.DB, g *Group, span time.Duration, minutes int) ([]Point, error) {
	rowMinutes := 1
	if minutes >= CoarseMinutes {
		rowMinutes = CoarseMinutes
	}
	from := g.Now.Add(-span).Truncate(time.Duration(minutes) * time.Minute)
	query := sql("series")
	return pg.Read(ctx, db, pgx.RowToStructByPos[Point], query, g.Queue, g.Name, rowMinutes, minutes, from)
}

// Worker is a connected consumer.
type Worker struct {
	// Name, Host, Client and Subject are as in tally.Worker.
	Name    string `json:"name"`
	Host    string `json:"host"`
	Client  string `json:"client"`
	Subject string `json:"subject"`
	// Since is when it was first recorded, and SeenAt when it was last active.
	Since  time.Time `json:"since"`
	SeenAt time.Time `json:"seenAt"`
}

// Workers lists connected workers by name and host.
func Workers(ctx context.Context, db *pg.DB, g *Group, limit int) ([]Worker, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Worker], sql("workers"), g.Queue, g.Name, g.Now, limit)
}

// Expire deletes some of the workers that have left, and of the rows that are older than their kind is kept.
func Expire(ctx context.Context, fenced *pg.Fenced, fine, coarse time.Duration) (rows int64, more bool, err error) {
	const batch = 5000
	rows, _, err = sweep.Run(ctx, fenced, sql("expire_metrics"), batch, fine.Seconds(), CoarseMinutes, coarse.Seconds())
	if err != nil {
		return 0, false, err
	}

	workers, err := fenced.Exec(ctx, sql("expire_workers"), batch)
	return rows + workers, max(rows, workers) >= batch, err
}

// Package store holds the progress of archives: a row for each destination and partition.
package store

import (
	"context"
	"embed"
	"errors"
	"fmt"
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

// Group is a destination's consumer group.
type Group struct {
	// QueueID and ID are zero if the group does not exist.
	QueueID, ID int64
	// Name outlives the deletion of the group, so the rows are stored under it.
	Name string
	// Ready says that the group is registered and has partition delivery.
	Ready bool
	// Paused says that the group or its queue is paused.
	Paused bool
	// RemovalSeconds is the age at which the queue may remove a message that is not archived yet, or 0 for never.
	RemovalSeconds float64
}

// FindGroup returns the zero Group if there is none.
func FindGroup(ctx context.Context, db pg.Queries, tenant uuid.UUID, queue, name string) (g Group, err error) {
	row := db.QueryRow(ctx, sql("find_group"), [16]byte(tenant), queue, name)
	err = row.Scan(&g.QueueID, &g.ID, &g.Name, &g.Ready, &g.Paused, &g.RemovalSeconds)
	if err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return g, fmt.Errorf("find the group: %w", err)
	}
	return g, nil
}

// Plan is an object that may or may not have been uploaded.
type Plan struct {
	// Name is the object's key, or empty if there is no plan.
	Name string
	// Start is the first offset, and End the one after the last.
	Start, End int64
	// Bytes is the compressed size.
	Bytes int64
	// Sum is a hash of the offsets that the object had when it was planned.
	Sum int64
}

// Partition is a partition with work to do.
type Partition struct {
	// ID, Name and CreatedAt are those of the partition's row.
	ID        int64
	Name      string
	CreatedAt time.Time
	// HasCursor is false until the group's start in this partition is fixed.
	HasCursor bool
	// Cursor is the group's next offset. A seek can put it beyond Archived.
	Cursor int64
	// Archived is the end of the last object, or of a planned one that has been cut. No new object begins below it.
	Archived int64
	// Start and End delimit the waiting messages, and Bytes estimates their size as lines.
	Start, End, Bytes int64
	// Removed counts the offsets below Start that retention has removed before they were archived.
	Removed int64
	// Plan must be carried out before any later message is archived.
	Plan Plan
}

// IsCut reports whether the planned object was shortened, so that the store may hold a longer one under its name.
func (p Partition) IsCut() bool { return p.Plan.Name != "" && p.Archived == p.Plan.End }

// Query selects a page of partitions, by name.
type Query struct {
	// From is where the page begins. Inclusive says that it may hold that name.
	From      string
	Inclusive bool
	// Limit counts partitions with or without work.
	Limit int
	// Messages are due once they fill Bytes, or the oldest has reached Age.
	Bytes int64
	Age   time.Duration
}

// Scan returns the page's partitions that are due, and the query for the next page, or nil at the end.
func Scan(ctx context.Context, db pg.Queries, g Group, q Query) (due []Partition, next *Query, err error) {
	rows, err := db.Query(ctx, sql("scan"),
		g.QueueID, g.ID, g.Name, q.From, q.Inclusive, q.Limit, q.Bytes, q.Age.Seconds())
	if err != nil {
		return nil, nil, fmt.Errorf("scan partitions: %w", err)
	}

	var p Partition
	var scanned int
	var isDue bool
	columns := []any{
		&p.ID, &p.Name, &p.CreatedAt, &scanned, &isDue, &p.HasCursor, &p.Archived, &p.Start, &p.End, &p.Bytes,
		&p.Plan.Name, &p.Plan.Start, &p.Plan.End, &p.Plan.Bytes, &p.Plan.Sum, &p.Removed, &p.Cursor,
	}
	_, err = pgx.ForEachRow(rows, columns, func() error {
		if isDue {
			due = append(due, p)
		}
		return nil
	})
	if err != nil {
		return nil, nil, fmt.Errorf("scan partitions: %w", err)
	}

	if scanned < q.Limit {
		return due, nil, nil
	}
	q.From, q.Inclusive = p.Name, false
	return due, &q, nil
}

// Stalled reports whether a partition exists, and has made no progress since the scan that returned it.
func Stalled(ctx context.Context, db pg.Queries, group string, p Partition) (stalled bool, err error) {
	err = db.QueryRow(ctx, sql("stalled"), p.ID, group, p.Archived).Scan(&stalled)
	return stalled, err
}

// Clean removes a batch of the rows of deleted partitions.
func Clean(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	const batch = 5000
	return sweep.Run(ctx, fenced, sql("clean"), batch)
}

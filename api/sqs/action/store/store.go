// Package store holds the queries of the SQS queue actions. They only read, and need schema step 16.
package store

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/broker"
	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

// timeout bounds each query, including the wait for a restarting server.
const timeout = 10 * time.Second

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Listing selects some of a tenant's queues whose names SQS allows.
type Listing struct {
	// Tenant owns the queues.
	Tenant uuid.UUID
	// Prefix begins their names.
	Prefix string
	// DeadLetterQueue, unless it is empty, is the target of their redrive policies.
	DeadLetterQueue string
	// After is less than their names.
	After string
	// Limit is the highest number of names to return.
	Limit int
}

// ListQueues returns the names in byte order.
func ListQueues(ctx context.Context, db *pg.DB, l Listing) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	names, err := pg.Read(ctx, db, pgx.RowTo[string], sql("list_queues"),
		[16]byte(l.Tenant), l.Prefix, pg.PrefixEnd(l.Prefix), l.After, l.DeadLetterQueue, l.Limit)
	if err != nil {
		return nil, fmt.Errorf("list queues: %w", err)
	}
	return names, nil
}

// CreatedAt returns the time at which a queue's row was created, or pg.ErrNoQueue.
func CreatedAt(ctx context.Context, db *pg.DB, queue int64) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	at, err := pg.ReadValue[time.Time](ctx, db, sql("created_at"), queue)
	if errors.Is(err, pgx.ErrNoRows) {
		return at, pg.ErrNoQueue
	}
	if err != nil {
		return at, fmt.Errorf("read the queue's creation time: %w", err)
	}
	return at, nil
}

// Counts are a queue's messages that one group has not settled.
type Counts = pg.SQSCounts

// CountMessages counts for broker.SQSGroup in one snapshot. If that group does not exist, it has settled nothing.
// Held timers cost a row each, so they are counted only with withTimers.
func CountMessages(ctx context.Context, db *pg.DB, q broker.SQSQueue, withTimers bool) (Counts, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	return db.CountSQSMessages(ctx, q.CountQuery(withTimers))
}

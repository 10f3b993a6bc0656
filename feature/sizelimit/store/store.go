// Package store holds the queries of size limits.
package store

import (
	"context"
	"embed"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/queuesize"
	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// The bounds of one statement.
const (
	maxTouched                       = 20_000
	maxDue                           = 10_000
	oldestSegments, oldestPartitions = 40_000, 20_000
)

// Queue is one version of a queue with a limit.
type Queue struct {
	pg.Queue
	Policy queuesize.Policy
	// Stored is its size.
	Stored int64
}

// OverLimit reports whether the queue has reached its limit.
func (q *Queue) OverLimit() bool { return q.Stored >= q.Policy.MaxBytes }

// Changes is what has happened in limited queues.
type Changes struct {
	// Partitions must be counted again.
	Partitions []int64
	// ClockStepped says that append times lie in the future, or that sightings of such times are stored.
	ClockStepped bool
	// Walked counts the partitions that were examined because of such times.
	Walked int
	// FirstTouched is the ID of the first row of touched that was read, or else the given bound.
	FirstTouched int64
	// Queues are those that have changed or are full, and a page of the others. LastQueue precedes the next page.
	Queues    []int64
	LastQueue int64
	// Suspending are the limited queues whose suspended jobs must be counted.
	Suspending []int64
}

// Outdated returns the changes in limited queues, and whether there are such queues. It ignores append times in the
// future unless walk is set, and the rows of touched below touchedFrom.
func Outdated(ctx context.Context, db *pg.DB, walk bool, touchedFrom, afterQueue int64) (Changes, bool, error) {
	rows, err := pg.Read(ctx, db, pgx.RowToStructByPos[Changes], sql("outdated"), maxTouched, walk, touchedFrom,
		afterQueue)
	if len(rows) == 0 {
		return Changes{}, false, err
	}
	return rows[0], true, err
}

// Due returns the queues whose marker is wrong, and those that must drop messages. It reads the queues with the IDs
// in among, or all for nil.
func Due(ctx context.Context, db *pg.DB, among []int64) (mark, drop []Queue, err error) {
	queues, err := pg.Read(ctx, db, scanQueue, sql("due"), queuesize.Weights(maxDue, among)...)
	for _, q := range queues {
		if q.Policy.Drops() {
			drop = append(drop, q)
		} else if q.Policy.Rejects() {
			mark = append(mark, q)
		}
	}
	return mark, drop, err
}

func scanQueue(row pgx.CollectableRow) (q Queue, err error) {
	err = row.Scan(&q.ID, &q.Tenant, &q.Name, &q.Version, &q.Options, &q.Stored)
	q.Policy = queuesize.PolicyOf(q.Options)
	return q, err
}

// Mark sets or removes the markers of the queues that have not changed since they were read.
func Mark(ctx context.Context, fenced *pg.Fenced, queues []Queue) error {
	ids, versions, sizes := make([]int64, len(queues)), make([]int64, len(queues)), make([]int64, len(queues))
	for i, q := range queues {
		ids[i], versions[i] = q.ID, q.Version
		if q.OverLimit() {
			sizes[i] = q.Stored
		}
	}

	_, err := fenced.Exec(ctx, sql("mark"), ids, versions, sizes)
	return err
}

// Oldest returns the next of the segments that the queue must lose.
func Oldest(ctx context.Context, db *pg.DB, q Queue) ([]pg.LogPrefix, error) {
	arguments := queuesize.Weights(q.ID, q.Policy.MaxBytes, oldestSegments, oldestPartitions)
	return pg.Read(ctx, db, pgx.RowToStructByPos[pg.LogPrefix], sql("oldest"), arguments...)
}

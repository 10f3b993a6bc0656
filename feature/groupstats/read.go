package groupstats

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"

	"waggle/feature/groupstats/store"
	"waggle/pg"
)

const (
	// MaxSpan is how far back a report can reach.
	MaxSpan = 7 * 24 * time.Hour
	// FineSpan is the longest report that is made from rows of one minute.
	FineSpan = 6 * time.Hour

	maxListedWorkers = 100
	readTimeout      = 15 * time.Second
)

// ErrNoGroup means that the tenant has no such queue, or the queue no such group.
var ErrNoGroup = errors.New("no such consumer group in this queue; run `waggle group list` to list the groups")

// Point is the activity of one bucket of time.
type Point = store.Point

// Report is the recent activity of a group.
type Report struct {
	// At is the database's time.
	At time.Time `json:"at"`
	// Minutes is the length of a bucket.
	Minutes int `json:"minutes"`
	// Points has the buckets with activity, oldest first.
	Points []Point `json:"points"`
	// WorkerCount is the number of connected workers.
	WorkerCount int64 `json:"workerCount"`
	// Workers lists the first 100 of them.
	Workers []store.Worker `json:"workers"`
}

// Reader makes reports.
type Reader struct {
	// DB is the broker's database.
	DB *pg.DB
}

// GroupActivity reports on the span before now. Its errors include ErrNoGroup.
func (r Reader) GroupActivity(ctx context.Context, tenant uuid.UUID, queue, group string, span time.Duration,
) (Report, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), readTimeout)
	defer cancel()

	found, err := store.FindGroup(ctx, r.DB, tenant, queue, group)
	if err != nil {
		return Report{}, err
	}
	if found == nil {
		return Report{}, ErrNoGroup
	}

	report := Report{At: found.Now.UTC(), Minutes: BucketMinutes(span), WorkerCount: found.Workers}
	report.Points, err = store.Series(ctx, r.DB, found, span, report.Minutes)
	if err != nil {
		return Report{}, err
	}
	report.Workers, err = store.Workers(ctx, r.DB, found, maxListedWorkers)
	return report, err
}

// BucketMinutes keeps a report below 100 points.
func BucketMinutes(span time.Duration) int {
	switch {
	case span <= time.Hour:
		return 1
	case span <= FineSpan:
		return 5
	case span <= 48*time.Hour:
		return store.CoarseMinutes
	}
	return 4 * store.CoarseMinutes
}

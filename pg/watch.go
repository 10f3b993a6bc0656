package pg

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/jackc/pgx/v5"
)

// SafePoint returns a time before which no segment can still appear, by the server's clock.
func (d *DB) SafePoint(ctx context.Context) (at time.Time, err error) {
	at, _, err = d.SafePointAge(ctx)
	return at, err
}

// SafePointAge also tells how long ago the safe point was: more than about a second when a transaction holds it back.
func (d *DB) SafePointAge(ctx context.Context) (at time.Time, age time.Duration, err error) {
	s := d.writers.latest.Load()
	if s == nil || time.Since(s.taken) > sampleReuse {
		if s, err = d.writers.sample(ctx, d.probes); err != nil {
			return at, 0, err
		}
	}
	at = s.pollPoint(math.MaxInt64).Since
	return at, s.at.Sub(at), nil
}

// PollPoint is a safe point that leaves out long-running writers.
type PollPoint struct {
	// Since is the time before which only the Late writers can still add segments. Now is the server's clock.
	Since, Now time.Time
	// Late holds opaque transaction identifiers. When one is no longer listed, segments of any age may have appeared.
	Late []string
}

// PollPoint reads the safe point, leaving out writers that may be older than maxAge.
func (d *DB) PollPoint(ctx context.Context, maxAge time.Duration) (PollPoint, error) {
	s, err := d.writers.sample(ctx, d.probes)
	if err != nil {
		return PollPoint{}, err
	}
	return s.pollPoint(maxAge), nil
}

// Written is a partition that got segments, up to the offset Newest.
type Written struct {
	Partition int64
	Queue     int64
	Newest    int64
}

// Look is what Recheck found: the partitions that were written to, the generations of groups and the versions of queues, by id. Those that
// are missing were deleted.
type Look struct {
	Written               []Written
	Generations, Versions map[int64]int64
}

// Recheck looks at the queues and groups, and for what was written since a safe point.
func (d *DB) Recheck(ctx context.Context, queues, groups []int64, since time.Time) (*Look, error) {
	found := &Look{Generations: make(map[int64]int64, len(groups)), Versions: make(map[int64]int64, len(queues))}
	var kind int
	var id, value, newest int64
	columns := []any{&kind, &id, &value, &newest}
	err := forEach(ctx, d.probes, "recheck", []any{queues, since, groups}, columns, func() error {
		switch kind {
		case 0:
			found.Written = append(found.Written, Written{Partition: id, Queue: value, Newest: newest})
		case 1:
			found.Generations[id] = value
		default:
			found.Versions[id] = value
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("recheck: %w", err)
	}
	return found, nil
}

// Readiness is a partition in which a group has something to do.
type Readiness struct {
	Partition int64
	Name      string
	// LeaseRemaining is positive while somebody holds a lease.
	LeaseRemaining time.Duration
}

// ReadyPageSize is how many partitions one page of a ready set looks at.
const ReadyPageSize = 10000

// ReadyPage looks at the next limit partitions of the queue by name. The next page begins after next, "" says that there is none.
func (d *DB) ReadyPage(ctx context.Context, queue, group int64, after string, limit int) (page []Readiness, next string, err error) {
	page, err = collect(ctx, d.probes, "ready_page", func(row pgx.CollectableRow) (r Readiness, err error) {
		var remaining int64
		err = row.Scan(&r.Partition, &r.Name, &remaining)
		r.LeaseRemaining = time.Duration(remaining) * time.Millisecond
		return r, err
	}, queue, group, after, limit)
	if last := len(page) - 1; last >= 0 && page[last].Partition == 0 {
		page, next = page[:last], page[last].Name
	}
	return page, next, err
}

package tiering

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/feature/tiering/store"
	"waggle/internal/storage/objectref"
	"waggle/pg"
)

// Amount is a number of objects.
type Amount struct {
	// Count is their number.
	Count int64 `json:"count"`
	// Bytes is their size.
	Bytes int64 `json:"bytes"`
}

func (a *Amount) add(count, bytes int64) {
	a.Count += count
	a.Bytes += bytes
}

// Report is the state of tiering in all tenants.
type Report struct {
	// Location is empty before the first use of a store.
	Location string
	// DeleteDelay is how long an unused object is kept.
	DeleteDelay time.Duration
	// Lag is the highest lag of a queue.
	Lag time.Duration
	// Objects are in use, and Pending ones will be deleted.
	Objects, Pending Amount
	// Inherited objects, whether in use or not, are under a cluster ID that has not been adopted.
	Inherited Amount
	// NextDeletion is nil if no object is pending.
	NextDeletion *time.Time
	// DeletionStopped says why objects are not deleted, and LastError why bodies do not move.
	DeletionStopped, LastError string
	// IndexMissing and LeaderLacksStore say why the jobs do not run. They are false if there is no work for them.
	IndexMissing, LeaderLacksStore bool
	// DatabaseBytes and TieredBytes are the sums over Queues.
	DatabaseBytes, TieredBytes int64
	// Queues are tiered, or on their way back.
	Queues []QueueReport
	// Fallbacks is empty unless a queue is direct.
	Fallbacks []store.Fallback
}

// QueueReport is the state of one queue.
type QueueReport struct {
	// ID, Tenant and Name identify the queue.
	ID     int64
	Tenant uuid.UUID
	Name   string
	// Storage is its option. With "database", bodies are still coming back.
	Storage string
	// Objects are in use. Their size includes bodies that have been removed since.
	Objects Amount
	// Lag is how long its oldest body is overdue.
	Lag time.Duration
	// DatabaseBytes and TieredBytes are its retained bodies in each place. Only Measure sets them.
	DatabaseBytes, TieredBytes int64
}

// Status scans no segments and does not contact the store.
func Status(ctx context.Context, db *pg.DB) (*Report, error) {
	return readReport(ctx, db, true)
}

// readReport counts the objects, of which there may be millions, only with wantsTotals or if Findings needs that.
func readReport(ctx context.Context, db *pg.DB, wantsTotals bool) (*Report, error) {
	ctx = pg.OneHistory(ctx)
	state, err := store.ReadState(ctx, db)
	if err != nil {
		return nil, err
	}
	queues, err := readQueues(ctx, db)
	if err != nil {
		return nil, err
	}
	r := &Report{Location: state.Location, DeleteDelay: state.Delay}
	if len(queues) == 0 && !state.HasObjects {
		return r, nil
	}

	r.DeletionStopped = state.Stopped
	r.LastError = state.MoveError
	r.IndexMissing = !state.HasIndex
	r.LeaderLacksStore, err = store.LeaderLacksStore(ctx, db)
	if err != nil {
		return nil, fmt.Errorf("read the leader: %w", err)
	}
	if slices.ContainsFunc(queues, func(q queue) bool { return q.Storage == objectref.StorageDirect }) {
		r.Fallbacks, err = store.Fallbacks(ctx, db)
		if err != nil {
			return nil, fmt.Errorf("read the fallbacks of direct writes: %w", err)
		}
	}

	isReturning := slices.ContainsFunc(queues, func(q queue) bool { return !q.isTiered() })
	totals, err := readTotals(ctx, db, state.Owned, wantsTotals || isReturning)
	if err != nil {
		return nil, fmt.Errorf("count objects: %w", err)
	}

	used := r.addTotals(totals, state.Owned)
	for _, q := range queues {
		r.Lag = max(r.Lag, q.lag())
		r.Queues = append(r.Queues, QueueReport{
			ID: q.ID, Tenant: q.Tenant, Name: q.Name, Storage: cmp.Or(q.Storage, objectref.StorageDatabase),
			Objects: used[q.ID], Lag: q.lag(),
		})
	}
	return r, nil
}

// readTotals returns none unless always is set or an object is inherited.
func readTotals(ctx context.Context, db *pg.DB, owned []string, always bool) ([]store.Total, error) {
	if !always {
		hasInherited, err := store.HasInherited(ctx, db, owned)
		if err != nil || !hasInherited {
			return nil, err
		}
	}
	return store.Totals(ctx, db)
}

// addTotals returns the objects in use by queue.
func (r *Report) addTotals(totals []store.Total, owned []string) map[int64]Amount {
	used := map[int64]Amount{}
	for _, t := range totals {
		isOwned := slices.Contains(owned, t.Cluster)
		if !isOwned {
			r.Inherited.add(t.Count, t.Bytes)
		}

		switch {
		case t.NextDeletion == nil:
			r.Objects.add(t.Count, t.Bytes)
			amount := used[t.Queue]
			amount.add(t.Count, t.Bytes)
			used[t.Queue] = amount
		case isOwned:
			r.Pending.add(t.Count, t.Bytes)
			if r.NextDeletion == nil || t.NextDeletion.Before(*r.NextDeletion) {
				r.NextDeletion = t.NextDeletion
			}
		}
	}
	return used
}

// Measure sets the bytes in each place. It reads every segment row of the report's queues.
func Measure(ctx context.Context, db *pg.DB, r *Report) error {
	r.DatabaseBytes, r.TieredBytes = 0, 0
	for i := range r.Queues {
		q := &r.Queues[i]
		sizes, err := store.Measure(ctx, db, q.ID)
		if err != nil {
			return fmt.Errorf("measure queue %q: %w", q.Name, err)
		}

		q.DatabaseBytes = sizes.Database
		q.TieredBytes = sizes.Tiered
		r.DatabaseBytes += sizes.Database
		r.TieredBytes += sizes.Tiered
	}
	return nil
}

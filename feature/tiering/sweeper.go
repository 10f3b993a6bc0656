package tiering

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"waggle/feature/tiering/store"
	"waggle/internal/storage/objectstore"
	"waggle/pg"
)

const (
	// deleteBatch is how many objects are deleted after one beacon, parallelDeletions at a time.
	deleteBatch, parallelDeletions = 1024, 32
	// markPages bounds the search for unused objects in one sweep. The search must outrun the uploads of all brokers,
	// or it never returns to the older objects.
	markPages = 128
	// The sum over all objects is repeated after gaugeEvery, plus gaugePerObject for each of them.
	gaugeEvery, gaugePerObject = 30 * time.Second, 100 * time.Microsecond
)

// Sweeper is the leader job objects, for one leadership term and one history of the database.
type Sweeper struct {
	*Service
	fenced *pg.Fenced

	// dueAt is the time of the next sweep, unless the delay changes.
	dueAt      time.Time
	delay      time.Duration
	markedTo   int64
	gaugeDueAt time.Time
}

// sweep is the result of one run.
type sweep struct {
	rows int64
	// stopped says why beacons have prevented deletions.
	stopped error
}

// Sweeper returns the job objects.
func (s *Service) Sweeper(fenced *pg.Fenced) *Sweeper { return &Sweeper{Service: s, fenced: fenced} }

// Run sends beacons if they are due, and then marks and deletes objects. It returns the number of both.
func (s *Sweeper) Run(ctx context.Context) (rows int64, more bool, err error) {
	ctx = pg.OneHistory(ctx)
	state, err := s.begin(ctx)
	if err != nil || state == nil {
		return 0, false, err
	}
	if !state.HasObjects {
		// There is nothing to protect. The first object gets its beacon at once.
		s.dueAt = time.Time{}
		s.gaugeDueAt = time.Time{}
		s.storedBytes.Set(0)
		return 0, false, s.publish(ctx, state, nil)
	}
	if state.Delay == s.delay && time.Now().Before(s.dueAt) {
		return 0, false, nil
	}
	s.delay = state.Delay
	s.dueAt = time.Now().Add(beaconEvery(state.Delay))

	var result sweep
	for _, cluster := range state.Owned {
		err = errors.Join(err, s.sweep(ctx, state, cluster, &result))
	}
	publishErr := s.publish(ctx, state, errors.Join(result.stopped, err))
	return result.rows, false, errors.Join(err, publishErr, s.updateGauge(ctx))
}

// sweep works on the objects under one cluster ID.
func (s *Sweeper) sweep(ctx context.Context, state *store.State, cluster string, result *sweep) error {
	bucket, err := confirmStore(ctx, s.db, s.fenced, s.objects.Store(), state)
	if err != nil {
		return err
	}

	found, err := s.survey(ctx, bucket, state, cluster)
	if err != nil {
		return err
	}
	_, err = deleteAll(ctx, s.objects.Store(), found.obsolete[:min(len(found.obsolete), deleteBatch)])
	if err != nil || !state.HasIndex {
		return err
	}
	if err := s.mark(ctx, found.now, result); err != nil {
		return fmt.Errorf("mark unused objects: %w", err)
	}

	if !found.stoppedUntil.IsZero() {
		const text = "another database has written a beacon under cluster ID %s, so nothing there is deleted " +
			"before %s; after a restore this ends by itself, and a running copy needs `waggle migrate new-identity`"
		result.stopped = fmt.Errorf(text, cluster, found.stoppedUntil.UTC().Format(time.RFC3339))
		return nil
	}
	return s.deleteDue(ctx, cluster, found, result)
}

// mark continues the search for unused objects.
func (s *Sweeper) mark(ctx context.Context, storeNow time.Time, result *sweep) error {
	for range markPages {
		page, err := store.UnusedPage(ctx, s.db, s.markedTo)
		if err != nil {
			return err
		}
		marked, err := store.Mark(ctx, s.fenced, page.IDs, storeNow)
		if err != nil {
			return err
		}

		result.rows += marked
		s.markedTo = page.Next
		if page.Next == 0 {
			break
		}
	}
	return nil
}

func (s *Sweeper) deleteDue(ctx context.Context, cluster string, found *survey, result *sweep) error {
	due, err := store.DueObjects(ctx, s.fenced, store.DueQuery{
		Pattern: objectPattern(cluster), StoreNow: found.now, Inherited: found.inherited, Limit: deleteBatch,
	})
	if err != nil {
		return fmt.Errorf("list the objects to delete: %w", err)
	}

	var names []string
	for _, object := range due {
		if object.ProtectedUntil == nil {
			names = append(names, object.Name)
			continue
		}
		const text = "the delete delay was shortened after a restart, failover or copy of the database; " +
			"older objects stay until %s, because the original of a copy would need them"
		result.stopped = fmt.Errorf(text, object.ProtectedUntil.UTC().Format(time.RFC3339))
	}

	deleted, err := deleteAll(ctx, found.bucket, names)
	if len(deleted) == 0 {
		return err
	}
	s.deletions.Add(float64(len(deleted)))
	result.rows += int64(len(deleted))
	if len(names) == deleteBatch {
		s.dueAt = time.Time{}
	}
	return errors.Join(err, store.DeleteObjects(ctx, s.fenced, deleted))
}

// deleteAll goes on after a failure, and returns the names that are gone.
func deleteAll(ctx context.Context, bucket objectstore.Store, names []string) (deleted []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	var mu sync.Mutex // guards deleted
	var requests errgroup.Group
	requests.SetLimit(parallelDeletions)
	for _, name := range names {
		requests.Go(func() error {
			if err := bucket.Delete(ctx, name); err != nil {
				return fmt.Errorf("delete %q: %w", name, err)
			}

			mu.Lock()
			defer mu.Unlock()
			deleted = append(deleted, name)
			return nil
		})
	}
	err = requests.Wait()
	return deleted, err
}

// publish reports why deletion is stopped, or with nil that it is not.
func (s *Sweeper) publish(ctx context.Context, state *store.State, reason error) error {
	text := problemText(reason)
	if reason == nil {
		s.deletionStopped.Set(0)
	} else {
		s.deletionStopped.Set(1)
	}
	if text == state.Stopped {
		return nil
	}
	if err := store.NoteStopped(ctx, s.fenced, text); err != nil {
		return fmt.Errorf("record the state of deletion: %w", err)
	}

	if state.Stopped == "" {
		s.logger.Warn("deletion of objects is stopped", zap.String("code", "WG0972"), zap.String("reason", text))
	}
	return nil
}

func (s *Sweeper) updateGauge(ctx context.Context) error {
	if time.Now().Before(s.gaugeDueAt) {
		return nil
	}
	totals, err := store.Totals(ctx, s.db)
	if err != nil {
		return fmt.Errorf("count objects: %w", err)
	}

	var all Amount
	for _, total := range totals {
		all.add(total.Count, total.Bytes)
	}
	s.storedBytes.Set(float64(all.Bytes))
	s.gaugeDueAt = time.Now().Add(gaugeEvery + time.Duration(all.Count)*gaugePerObject)
	return nil
}

package compaction

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"waggle/broker"
	"waggle/feature/compaction/store"
	"waggle/pg"
)

const (
	// discoverPage is the number of segments, of all queues, that one transaction looks at.
	discoverPage = 10_000
	// maxDiscoverPages bounds one poll, so that a long backlog does not hold up the other steps.
	maxDiscoverPages = 20
	// saltSize is the length of an index's salt, in bytes.
	saltSize = 32
	// sweepPause is the time between two sweeps of an index that gains no keys and has no outdated ones.
	sweepPause = time.Minute
)

// poll creates the indexes of newly compacted queues, and finds the partitions that have new messages.
func (j *Job) poll(ctx context.Context) (err error) {
	began := time.Now()
	var queues []store.Queue
	if !j.rounds.short {
		queues, err = store.UnindexedQueues(ctx, j.env.DB, indexPage)
		if err != nil {
			return fmt.Errorf("find compacted queues: %w", err)
		}
	}
	indexes, err := store.ListWork(ctx, j.env.DB, 0, 1)
	if err != nil {
		return fmt.Errorf("list key indexes: %w", err)
	}
	if len(queues) == 0 && len(indexes) == 0 {
		return nil
	}

	safe, err := j.env.DB.SafePoint(ctx)
	if err != nil {
		return err
	}
	if err := j.createIndexes(ctx, queues, safe); err != nil {
		return fmt.Errorf("create key indexes: %w", err)
	}
	if err := j.discover(ctx, safe); err != nil {
		return fmt.Errorf("find new messages: %w", err)
	}

	err = j.rest(ctx, began)
	j.discovered = time.Now()
	return err
}

func (j *Job) createIndexes(ctx context.Context, queues []store.Queue, safe time.Time) error {
	if len(queues) == 0 {
		return nil
	}

	return j.transact(ctx, func(ctx context.Context, tx pg.Tx, _ store.State) error {
		for _, q := range queues {
			index := store.Index{Salt: make([]byte, saltSize)}
			rand.Read(index.Salt) // never fails, or ends the process

			// Unreadable options are reported when the index is visited.
			options, err := broker.ParseOptions(q.Options)
			if err == nil && isEncrypted(options) {
				index.KeyID = j.env.Keys.Current()
			}

			if err := store.CreateIndex(ctx, tx, q.ID, index, safe); err != nil {
				return err
			}
		}
		return nil
	})
}

// discover reads the segments since the last safe point. It reads past the new one, so that a long transaction delays
// only its own messages, but the next poll begins there again.
func (j *Job) discover(ctx context.Context, safe time.Time) error {
	var next *time.Time
	readPage := func(ctx context.Context, tx pg.Tx, state store.State) error {
		if state.DiscoveredUntil == nil || state.DiscoveredUntil.After(state.Now) {
			next = nil
			return store.RestartDiscovery(ctx, tx, safe)
		}

		from := state.DiscoveredUntil
		if next != nil {
			from = next
		}

		var err error
		next, err = store.Discover(ctx, tx, *from, safe, j.limit(discoverPage))
		return err
	}

	discovery := task{step: "discover"}
	for range maxDiscoverPages {
		began := time.Now()
		j.shrink = j.shrunk[discovery]
		err := j.transact(ctx, readPage)
		j.adapt(discovery, err, time.Since(began))
		if err != nil {
			return err
		}
		if next == nil {
			break
		}
	}
	return nil
}

// listPartitions finds the history of a queue that has a new index. It counts as a change even without partitions.
func (j *Job) listPartitions(ctx context.Context, q *queue) (int64, error) {
	return j.change(ctx, q, func(ctx context.Context, tx pg.Tx) (int64, error) {
		visited, err := store.ListPartitions(ctx, tx, q.ID, j.limit(maxRows))
		return max(visited, 1), err
	})
}

// sweep deletes the index rows of records and partitions that are gone.
func (j *Job) sweep(ctx context.Context, q *queue) (int64, error) {
	return j.change(ctx, q, func(ctx context.Context, tx pg.Tx) (int64, error) {
		return store.Sweep(ctx, tx, q.ID, j.limit(maxRows), j.rounds.sweepPause(), q.IsTopic)
	})
}

func (j *Job) retireIndex(ctx context.Context, q *queue) (int64, error) {
	var retired int64
	err := j.transact(ctx, func(ctx context.Context, tx pg.Tx, _ store.State) error {
		var err error
		retired, err = store.RetireIndex(ctx, tx, q.ID)
		return err
	})
	return retired, err
}

func (j *Job) dropIndex(ctx context.Context, q *queue) (int64, error) {
	var deleted int64
	err := j.transact(ctx, func(ctx context.Context, tx pg.Tx, _ store.State) error {
		var err error
		deleted, err = store.DropIndex(ctx, tx, q.ID, j.limit(maxRows))
		return err
	})
	return deleted, err
}

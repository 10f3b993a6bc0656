// Package queuecopy copies queues between deployments over the HTTP API.
//
// Each batch is pushed in a transaction that also advances the partition's checkpoint in the target's key-value store, by compare and
// swap. A copy can therefore be interrupted, repeated or run twice at once without storing a message twice.
//
// A copy calls Check, any number of Pass, NoteTimers, a last Pass, Finish and Verify. Once those have succeeded for all
// queues, it calls MoveTimers, and Verify again.
package queuecopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"waggle/client"
)

const concurrency = 4

const compactionOption = "compaction"

// Queue is the copy of one queue. Its methods must not be called concurrently.
type Queue struct {
	From, To *client.Client
	Name     string
	// Progress is told how many source offsets a pass has covered. It may be called concurrently.
	Progress func(done, total int64)
	// Warn, unless it is nil, is told where the copy differs from its source.
	Warn func(text string)

	source        client.QueueDetail
	targetID      string
	since         time.Time
	copied, ahead atomic.Int64
	// deduplication is held while the target's deduplication is switched off.
	deduplication sync.Mutex
	// encrypted is set once the target is known to encrypt.
	encrypted bool
	// warnedNotTiered is set once Warn has been told that the target cannot tier.
	warnedNotTiered bool

	// support is nil until both sides have been asked.
	support *support
	// keepsIDs is set once the queue is known to have jobs, whose message IDs are their idempotency keys.
	keepsIDs bool
	// timers are those from NoteTimers, and after Finish those to move.
	timers timers

	// Finish sets the rest. tasks is the source's group of that name, and read has its steps, signals and
	// unique values.
	checkpoints map[string]*checkpoint
	tasks       groupState
	read        map[fingerprint]bool
	given       *given
}

// prepare creates the target queue. Retention stays off until Finish, because the groups have no positions yet.
func (q *Queue) prepare(ctx context.Context) (err error) {
	if q.source, err = q.From.Queue(ctx, q.Name); err != nil {
		return fmt.Errorf("source: %w", err)
	}
	if _, err := q.To.KV(ctx, client.KVGet(namespace, "probe")); err != nil {
		return fmt.Errorf("the target needs a usable key-value store: %w", err)
	}
	if err := q.probe(ctx); err != nil {
		return err
	}
	target, err := q.To.Queue(ctx, q.Name)
	switch {
	case err != nil && !errors.Is(err, client.ErrNotFound):
		return fmt.Errorf("target: %w", err)
	case target.ID == q.source.ID:
		return errors.New("source and target are the same queue; check --from, --to and the tenants")
	case len(target.Partitions) == 0:
		options := maps.Clone(q.source.Options)
		options["retentionEnabled"], options["maxWaitTimeSeconds"] = false, 0
		options["maxBytes"] = 0
		delete(options, "defaultPartition") // until Finish, so that the partition Default is copied to itself
		if err := q.copyOptions(ctx, options); err != nil {
			return err
		}
		target, err = q.To.Queue(ctx, q.Name)
	}
	q.encrypted = target.Options[encryptionOption] == true
	if q.targetID = target.ID; err != nil {
		return err
	}
	if err := q.withdrawOrphans(ctx); err != nil {
		return err
	}
	ranges, _, err := q.To.ChangedPartitions(ctx, q.Name, time.Time{})
	return cmp.Or(err, eachPartition(ctx, ranges, func(ctx context.Context, _ int, r client.PartitionRange) error {
		_, err := q.loadChecked(ctx, r.Name, r.Last+1)
		return err
	}))
}

func (q *Queue) configure(ctx context.Context, options map[string]any) error {
	got, err := q.To.Configure(ctx, client.Configuration{
		Queue: q.Name, Namespace: &q.source.Namespace, Task: &q.source.Task, Options: options,
	})
	if err == nil && options[compactionOption] == true && slices.Contains(got.Ignored, compactionOption) {
		return errors.New("the source queue is compacted and the target cannot compact; upgrade the target and run " +
			"`waggle migrate finalize` there, or set compaction=false at the source")
	}
	return err
}

// Pass copies the messages that the source has now.
func (q *Queue) Pass(ctx context.Context) error {
	if q.targetID == "" {
		if err := q.prepare(ctx); err != nil {
			return err
		}
	}
	ranges, next, err := q.From.ChangedPartitions(ctx, q.Name, q.since)
	if err != nil {
		return err
	}
	if len(ranges) > 0 {
		if err := q.matchEncryption(ctx); err != nil {
			return err
		}
		if err := q.findJobs(ctx); err != nil {
			return err
		}
	}

	var total int64
	var done atomic.Int64
	for _, r := range ranges {
		total += r.Last + 1 - r.Start
	}
	err = eachPartition(ctx, ranges, func(ctx context.Context, _ int, r client.PartitionRange) error {
		reported := r.Start
		return q.copyPartition(ctx, r, func(offset int64) {
			offset = min(max(offset, reported), r.Last+1)
			q.Progress(done.Add(offset-reported), total)
			reported = offset
		})
	})
	if err == nil {
		q.since = next
	}
	return err
}

// findJobs sets keepsIDs. Other messages get new IDs, which take no space and lead to their place.
func (q *Queue) findJobs(ctx context.Context) error {
	if q.keepsIDs || !q.movesJobs() {
		return nil
	}

	groups, err := q.From.Admin().QueueGroups(ctx, q.Name)
	hasJobs := func(group client.GroupSummary) bool { return groupState{settings: group.Settings}.leasesMessages() }
	q.keepsIDs = q.isOfApp() || slices.ContainsFunc(groups, hasJobs)
	return err
}

func eachPartition(ctx context.Context, ranges []client.PartitionRange, do func(context.Context, int, client.PartitionRange) error) error {
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(concurrency)
	for i := 0; i < len(ranges) && running.Err() == nil; i++ {
		group.Go(func() error {
			if err := do(running, i, ranges[i]); err != nil {
				return fmt.Errorf("partition %q: %w", ranges[i].Name, err)
			}
			return nil
		})
	}
	return cmp.Or(group.Wait(), ctx.Err())
}

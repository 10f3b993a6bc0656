package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/semaphore"

	"waggle/broker"
	"waggle/feature"
	"waggle/feature/connector"
	"waggle/feature/connector/archive/store"
	"waggle/internal/lib/budget"
	"waggle/internal/lib/retry"
	"waggle/pg"
)

const (
	// pageSize is the number of partitions that one statement scans.
	pageSize     = 1000
	queryTimeout = 30 * time.Second
	// Passes are a quarter of the flush interval apart, within these bounds.
	minPassInterval, maxPassInterval = 50 * time.Millisecond, 2 * time.Second
	// A queue with many partitions is scanned for a tenth of the time, and at least every maxScanPause.
	scanPauseFactor, maxScanPause = 9, 30 * time.Second
	// workingBytes is the memory of one attempt besides its object: a fetch, a line and a compressor.
	workingBytes = 3 << 20
)

// Config describes one destination on one broker.
type Config struct {
	// Env is the broker.
	Env feature.Env
	// Destination has the type s3.
	Destination *connector.Destination
	// Group is the name of its consumer group.
	Group string
	// Filter is compiled from the destination, or nil.
	Filter *broker.CompiledFilter
	// Bucket receives the objects.
	Bucket connector.Bucket
	// Concurrency limits the objects that are written at once.
	Concurrency int
	// MaxBytes limits their memory. It must be at least 4 MiB.
	MaxBytes int64

	// AwaitFilter returns when the group has the destination's filter. It is called before each pass.
	AwaitFilter func(context.Context) error
	// Archived counts the messages of a completed object.
	Archived func(messages int)
	// Problem shows why work is being retried. Nil clears it.
	Problem func(error)
}

// Archiver writes one destination's objects. Any number of them can run on one database.
type Archiver struct {
	Config
	tenant uuid.UUID
	format *format

	slots   *semaphore.Weighted
	memory  *budget.Budget
	workers sync.WaitGroup
	// queueID is that of the last pass.
	queueID int64
	// flush is the destination's flush interval, shortened for the queue's options as of the last pass.
	flush atomic.Int64

	mu sync.Mutex // guards what follows
	// active holds the partitions that have a worker here, which may still be waiting for its claim.
	active map[int64]bool
	// stalled is the partition whose error is shown.
	stalled  *store.Partition
	delays   retry.Backoff
	resumeAt time.Time
	removals removals
}

// New returns an archiver that does nothing until it is run.
func New(config Config) *Archiver {
	a := &Archiver{
		Config: config,
		tenant: cmp.Or(config.Destination.Tenant, broker.DefaultTenant),
		format: gzipFormat,
		slots:  semaphore.NewWeighted(int64(config.Concurrency)),
		memory: budget.New(config.MaxBytes),
		active: map[int64]bool{},
		delays: uploadBackoff.Start(),
	}
	a.flush.Store(int64(config.Destination.FlushInterval()))
	if config.Destination.ObjectCompression == "zstd" {
		a.format = zstdFormat
	}
	return a
}

// Run archives until the context ends or the database fails. It can then be called again.
func (a *Archiver) Run(ctx context.Context) error {
	defer a.logRemoved(0)
	defer a.workers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	a.Problem(nil)
	for {
		scanning, err := a.pass(pg.InHistory(ctx, 0))
		if err != nil {
			return err
		}
		if err := a.clearRecovered(ctx); err != nil {
			return err
		}

		a.logRemoved(removalLogInterval)

		interval := min(max(time.Duration(a.flush.Load())/4, minPassInterval), maxPassInterval)
		if err := retry.Sleep(ctx, max(interval, min(scanning*scanPauseFactor, maxScanPause))); err != nil {
			return err
		}
	}
}

// pass starts a worker for each partition that is due. It returns the time that it spent scanning.
func (a *Archiver) pass(ctx context.Context) (scanning time.Duration, err error) {
	g, err := a.prepareGroup(ctx)
	if err != nil || !g.Ready || g.Paused || a.Env.Broker.PopsPaused() {
		return 0, err
	}
	if err := a.AwaitFilter(ctx); err != nil {
		return 0, err
	}
	a.flush.Store(int64(a.flushBefore(g.RemovalSeconds)))

	for query := new(a.query("", pageSize)); query != nil; {
		began := time.Now()
		due, next, err := a.scanSeeded(ctx, g, *query)
		if err != nil {
			return 0, err
		}
		scanning += time.Since(began)

		for _, p := range due {
			if err := a.startWorker(ctx, g, p); err != nil {
				return 0, err
			}
		}
		query = next
	}
	return scanning, nil
}

// prepareGroup creates the group if it is missing, and gives it partition delivery.
func (a *Archiver) prepareGroup(ctx context.Context) (store.Group, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()

	g, err := store.FindGroup(ctx, a.Env.DB.General(), a.tenant, a.Destination.Queue, a.Group)
	if err != nil {
		return g, err
	}
	if g.Ready {
		a.queueID = g.QueueID
		return g, nil
	}

	request := broker.ConfigureGroupRequest{
		Tenant: a.tenant, Queue: a.Destination.Queue, Group: a.Group, Delivery: new(broker.PerPartition),
		SubscriptionMode: cmp.Or(a.Destination.StartFrom, "all"),
	}
	if a.queueID != 0 && g.QueueID != a.queueID {
		request.SubscriptionMode = "all" // everything in a recreated queue is new
	}
	if g.ID == 0 {
		request.Topics, request.Filter = &a.Destination.Topics, &a.Destination.Filter
	}
	if _, err := a.Env.Broker.ConfigureGroup(ctx, request); err != nil {
		return g, fmt.Errorf("set up the group: %w", err)
	}

	g, err = store.FindGroup(ctx, a.Env.DB.General(), a.tenant, a.Destination.Queue, a.Group)
	a.queueID = cmp.Or(g.QueueID, a.queueID)
	return g, err
}

func (a *Archiver) query(from string, limit int) store.Query {
	return store.Query{
		From: from, Inclusive: true, Limit: limit,
		Bytes: a.Destination.ObjectSize(), Age: time.Duration(a.flush.Load()),
	}
}

func (a *Archiver) scan(ctx context.Context, g store.Group, q store.Query) ([]store.Partition, *store.Query, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	return store.Scan(ctx, a.Env.DB.General(), g, q)
}

// scanSeeded gives new partitions their cursors, and then scans again to see whether they are due.
func (a *Archiver) scanSeeded(ctx context.Context, g store.Group, q store.Query,
) ([]store.Partition, *store.Query, error) {
	due, next, err := a.scan(ctx, g, q)

	var unseeded []int64
	for _, p := range due {
		if !p.HasCursor {
			unseeded = append(unseeded, p.ID)
		}
	}
	if len(unseeded) == 0 {
		return due, next, err
	}

	seeding, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if _, err := a.Env.DB.SeedCursors(seeding, g.ID, unseeded, pg.Start{Mode: pg.StartAll}); err != nil {
		return nil, nil, err
	}

	due, next, err = a.scan(ctx, g, q)
	return slices.DeleteFunc(due, func(p store.Partition) bool { return !p.HasCursor }), next, err
}

// startWorker waits for a slot and for memory.
func (a *Archiver) startWorker(ctx context.Context, g store.Group, p store.Partition) error {
	if a.isActive(p.ID) {
		return nil
	}
	if err := a.slots.Acquire(ctx, 1); err != nil {
		return err
	}

	room := a.roomFor(p)
	memory := a.memory.NewHold()
	if err := memory.Acquire(ctx, workingBytes+room); err != nil {
		a.slots.Release(1)
		return err
	}

	a.setActive(p.ID, true)
	a.workers.Go(func() {
		defer a.slots.Release(1)
		defer memory.Release()
		defer a.setActive(p.ID, false)

		if a.awaitBackoff(ctx) == nil {
			a.drain(ctx, g, p, room)
		}
	})
	return nil
}

func (a *Archiver) isActive(partition int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.active[partition]
}

func (a *Archiver) setActive(partition int64, active bool) {
	a.mu.Lock()
	defer a.mu.Unlock()

	if active {
		a.active[partition] = true
	} else {
		delete(a.active, partition)
	}
}

// roomFor returns the memory to reserve for a partition's next compressed object.
func (a *Archiver) roomFor(p store.Partition) int64 {
	const minRoom = 4 << 10

	// Base64 and escapes can make lines larger than the estimate.
	wanted := min(2*p.Bytes, a.Destination.ObjectSize())
	if p.Plan.Name != "" {
		wanted = p.Plan.Bytes
	}
	return min(max(wanted, minRoom), a.MaxBytes-workingBytes)
}

package dispatch

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch/readyset"
	"waggle/broker/internal/process"
	"waggle/internal/lib/chans"
	"waggle/pg"
)

const (
	// concurrentPages bounds the reads of pages. On a cold disk, one can take a minute.
	concurrentPages = 2
	// pausePerRead is the pause after a page, as a multiple of the time that it took. It leaves PostgreSQL most of a
	// processor while a queue of a million partitions is read beside its traffic.
	pausePerRead = 3
)

// loading is the progress of reading a set's partitions. It is guarded by Dispatcher.mu.
type loading struct {
	// done is nil unless the set is loading. It is closed at the end, and hurried as soon as a call waits for that.
	done, hurried chan struct{}
	hasFirstPage  bool
	// mustRestart says that cursors were moved during the load, and doubtsLeases that leases may have ended.
	mustRestart, doubtsLeases bool
}

// hurry ends the pauses between pages, and returns done.
func (l *loading) hurry() <-chan struct{} {
	if !chans.IsClosed(l.hurried) {
		close(l.hurried)
	}
	return l.done
}

func (l *loading) end() {
	close(l.done)
	l.done = nil
}

func (s *ReadySet) isLoading() bool { return s.loading.done != nil }

// awaitsFirstPage reports whether a pop would be given an arbitrary part of what there is.
func (s *ReadySet) awaitsFirstPage() bool {
	return !s.loading.hasFirstPage && time.Since(s.createdAt) < s.dispatcher.timing.FirstPageWait
}

// startLoading reads the set's partitions in the background. Events that arrive meanwhile count as well.
func (s *ReadySet) startLoading() {
	s.loading.done, s.loading.hurried = make(chan struct{}), make(chan struct{})
	s.isQuiet = false

	d := s.dispatcher
	if !d.tasks.Go(func() { d.loader.load(s) }) {
		s.failLoading(contract.ErrClosed)
	}
}

// reload discards what the set knows, because cursors were moved or polls may have missed an append.
func (s *ReadySet) reload() {
	s.mode.notice(groupChanged)
	s.partitions.CursorsMoved()

	switch {
	case !s.group.Registered:
	case s.isLoading():
		s.loading.mustRestart = true
	default:
		s.startLoading()
	}
}

// doubtLeases takes every lease as possibly ended, including those that the load is yet to report.
func (s *ReadySet) doubtLeases() {
	s.loading.doubtsLeases = s.isLoading()
	s.partitions.DoubtLeases()
}

// addPage reports whether the load has ended. A last page after which it has not means that it must begin again.
func (s *ReadySet) addPage(page []pg.Readiness, isLast bool) (hasEnded bool) {
	if s.isDropped {
		s.loading.end()
		return true
	}

	now := time.Now()
	for _, found := range page {
		var leasedUntil time.Time
		if found.LeaseRemaining > 0 && s.Mode() == contract.PerPartition {
			leasedUntil = now.Add(found.LeaseRemaining)
		}
		row := pg.Partition{ID: found.Partition, Queue: s.key.queue, Name: found.Name}
		s.partitions.Entry(s.dispatcher.catalog.StorePartition(s.history, row)).Loaded(leasedUntil)
	}
	s.loading.hasFirstPage = true
	if !isLast {
		return false
	}
	if s.loading.mustRestart {
		s.loading.mustRestart = false
		return false
	}

	s.loading.end()
	if s.loading.doubtsLeases {
		s.doubtLeases()
	}
	return true
}

func (s *ReadySet) failLoading(err error) {
	d := s.dispatcher
	if d.tasks.Context().Err() != nil {
		err = contract.ErrClosed
	} else if !errors.Is(err, pg.ErrHistoryChanged) {
		d.log.Warn("could not find the partitions that have messages for a group",
			zap.String("code", "WG0418"), zap.String("queue", s.queue.Name), zap.Error(err))
	}

	s.drop(contract.ReadFailure(err))
	s.loading.end()
}

// isServing reports whether pops have enough to do with what is loaded. If all of that is leased and pops wait, they
// need the rest.
func (s *ReadySet) isServing() bool {
	count := s.partitions.Count
	return count(readyset.Ready)+count(readyset.Claiming) > 0 || count(readyset.Leased) > 0 && s.waiters.count == 0
}

// loader reads the partitions of ready sets, in pages. Its methods take the lock themselves.
type loader struct {
	d *Dispatcher
	// reads is a semaphore.
	reads chan struct{}
	// smallSets lets sets that are created together share their first read.
	smallSets *process.Batcher[setKey, pg.ReadySet]
}

func newLoader(d *Dispatcher) *loader {
	l := &loader{d: d, reads: make(chan struct{}, concurrentPages)}
	l.smallSets = process.NewBatcher(l.readSmallSets)
	return l
}

func (l *loader) load(s *ReadySet) {
	began := time.Now()
	if err := l.readAll(s); err != nil {
		l.d.mu.Lock()
		defer l.d.unlock()
		s.failLoading(err)
		return
	}
	l.d.metrics.loadSeconds.Observe(time.Since(began).Seconds())
}

func (l *loader) readAll(s *ReadySet) error {
	ctx, cancel := context.WithTimeout(l.d.tasks.Context(), l.d.timing.Database)
	defer cancel()
	if err := l.d.poller.Begin(ctx); err != nil {
		return err
	}

	for after := ""; ; {
		began := time.Now()
		page, next, err := l.readPage(s, after)
		if err != nil {
			return err
		}

		var hasEnded bool
		s.update(func() { hasEnded = s.addPage(page, next == "") })
		if hasEnded {
			return nil
		}
		l.pause(s, time.Since(began))
		after = next
	}
}

// readPage first tries to share a statement if other sets are being read. next is empty after the last page.
func (l *loader) readPage(s *ReadySet, after string) (page []pg.Readiness, next string, err error) {
	if after == "" && len(l.reads) == cap(l.reads) {
		ctx, cancel := s.background(l.d.timing.PageLoad)
		set, err := l.smallSets.Get(ctx, s.key)
		hasTimedOut := ctx.Err() != nil // perhaps only in the wait for a slot, which has no limit below
		cancel()
		if !hasTimedOut && (err != nil || !set.Incomplete) {
			return set.Partitions, "", err
		}
	}

	if err := l.acquire(l.d.tasks.Context()); err != nil {
		return nil, "", err
	}
	defer l.release()

	ctx, cancel := s.background(l.d.timing.PageLoad)
	defer cancel()
	return l.d.db.ReadyPage(ctx, s.key.queue, s.key.group, after, pg.ReadyPageSize)
}

func (l *loader) readSmallSets(ctx context.Context, keys []setKey) ([]pg.ReadySet, error) {
	if err := l.acquire(ctx); err != nil {
		return nil, err
	}
	defer l.release()

	queues, groups := make([]int64, len(keys)), make([]int64, len(keys))
	for i, key := range keys {
		queues[i], groups[i] = key.queue, key.group
	}
	return l.d.db.ReadySets(ctx, queues, groups, pg.ReadyPageSize/len(keys))
}

func (l *loader) acquire(ctx context.Context) error {
	select {
	case l.reads <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (l *loader) release() { <-l.reads }

// pause delays the next page while the set is serving pops, and none needs all of it.
func (l *loader) pause(s *ReadySet, lastRead time.Duration) {
	l.d.mu.Lock()
	isServing, hurried := s.isServing(), s.loading.hurried
	l.d.unlock()
	if !isServing {
		return
	}

	select {
	case <-l.d.tasks.Context().Done():
	case <-hurried:
	case <-time.After(min(pausePerRead*lastRead, time.Second)):
	}
}

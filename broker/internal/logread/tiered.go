package logread

import (
	"context"
	"errors"
	"slices"
	"time"

	"waggle/broker/internal/logread/store"
	"waggle/broker/internal/logwatch"
	"waggle/broker/internal/tail"
	"waggle/internal/lib/budget"
	"waggle/internal/lib/fairshare"
	"waggle/internal/lib/retry"
	"waggle/internal/storage/objectread"
	"waggle/internal/storage/objectref"
	"waggle/pg"
)

const (
	// storeTimeout is how long a fetch without any record waits for the object store.
	storeTimeout = 6 * time.Second
	// sharedWait is how long one partition's bodies may delay the others. waitPerMiB extends it by the largest body,
	// which may not fit into the cache, and must then arrive during one wait.
	sharedWait = 200 * time.Millisecond
	waitPerMiB = 50 * time.Millisecond

	// An answer with a failure of the store and no records is delayed within these bounds, because some clients repeat
	// their request at once.
	minFailurePause = 50 * time.Millisecond
	maxFailurePause = 500 * time.Millisecond
)

var errLate = errors.New("timed out waiting for the object store")

// storeWait is what a fetch has spent on waiting for the object store.
type storeWait struct {
	// memory is its part of Reader.storeMemory.
	memory budget.Hold
	// total covers all reads for one answer, and read the current one.
	total, read time.Duration
}

// failures says why segments still hold references.
type failures map[*pg.Segment]error

// readTiered is read, repeated while there are no records because bodies are late. Downloads go on between the reads,
// and each read sees what the other partitions have received meanwhile.
func (f *fetch) readTiered(ctx context.Context, observed []logwatch.Observation) (complete bool, err error) {
	f.store = storeWait{memory: f.storeMemory.NewHold()}
	for {
		f.store.read = 0
		complete, err = f.read(ctx, observed)
		f.store.memory.Release()
		if err != nil || !slices.ContainsFunc(f.logs, isLate) {
			return complete, err
		}

		if slices.ContainsFunc(f.logs, hasRecords) {
			f.forgiveLate()
			return true, nil
		}
		if f.store.total >= storeTimeout {
			return true, nil
		}

		f.memory.Release()
		began := time.Now()
		// After a timeout, the next read still serves whatever needs no download.
		_ = f.store.memory.Resize(ctx, int64(f.request.Memory), f.allowedWait(sharedWait))
		f.store.total += time.Since(began)
	}
}

// forgiveLate answers late entries like those that did not fit: without an error.
func (f *fetch) forgiveLate() {
	for i, log := range f.logs {
		if isLate(log) {
			f.logs[i].Unreadable = nil
		}
	}
}

// allowedWait returns how long the next wait may take. The limit applies only if there are other entries to serve.
func (f *fetch) allowedWait(limit time.Duration) time.Duration {
	remaining := storeTimeout - f.store.total
	if len(f.logs) == 1 {
		return remaining
	}
	return min(remaining, limit)
}

// resolve replaces the references among the segments that are not in the segment cache.
func (f *fetch) resolve(ctx context.Context, open []int, pages []store.LogPage, cached [][]*tail.Entry) failures {
	var absent []*pg.Segment
	for k, i := range open {
		if f.logs[i].Problem != 0 {
			continue
		}
		for n, entry := range cached[k] {
			stored := &pages[k].Segments[n]
			if entry == nil && !f.config.Objects.ResolveCached(&stored.Body, objectread.Sequential) {
				absent = append(absent, stored)
			}
		}
	}
	if len(absent) == 0 {
		return nil
	}
	return f.download(ctx, absent)
}

// download waits for bodies, if the fetch has time left and its memory may be spared.
func (f *fetch) download(ctx context.Context, segments []*pg.Segment) failures {
	failed := failures{}
	bodies := make([]*[]byte, len(segments))
	largest := 0
	for i, stored := range segments {
		bodies[i] = &stored.Body
		largest = max(largest, objectref.BodySize(stored.Body))
		failed[stored] = lateError(stored.Body)
	}

	wait := f.allowedWait(sharedWait + time.Duration(largest>>20)*waitPerMiB - f.store.read)
	if wait <= 0 || !f.store.memory.TryResize(int64(f.request.Memory)) {
		return failed
	}

	// Unlike a deadline, a cancellation is not counted as a failure of the store.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	began := time.Now()
	timer := time.AfterFunc(wait, cancel)
	defer timer.Stop()

	errs := f.config.Objects.Resolve(ctx, bodies, objectread.Sequential)
	f.store.read += time.Since(began)
	f.store.total += time.Since(began)

	for i, stored := range segments {
		if !objectref.Is(stored.Body) {
			delete(failed, stored)
		} else if ctx.Err() == nil || isDamaged(errs[i]) {
			failed[stored] = errs[i]
		}
	}
	return failed
}

// pauseAfterFailure delays an answer that has a failure of the store and no records. News of a partition ends it early.
func (f *fetch) pauseAfterFailure(ctx context.Context) error {
	if !slices.ContainsFunc(f.logs, hasStoreFailure) || slices.ContainsFunc(f.logs, hasRecords) {
		return nil
	}

	f.memory.Release()
	fairshare.Leave(ctx)
	if err := retry.Sleep(ctx, minFailurePause); err != nil {
		return err
	}

	wait, drained := f.config.Source.Wait(min(f.request.MaxWait, maxFailurePause))
	select {
	case <-time.After(wait - time.Since(f.arrived)):
	case <-f.subscription.Changed():
	case <-drained:
	case <-ctx.Done():
	}
	return ctx.Err()
}

func lateError(stored []byte) error {
	reference, err := objectref.Parse(stored)
	if err != nil {
		return &objectread.Error{Damaged: true, Err: err}
	}
	return &objectread.Error{Object: reference.Object, Err: errLate}
}

func isDamaged(err error) bool {
	failure, found := errors.AsType[*objectread.Error](err)
	return found && failure.Damaged
}

func isLate(log Log) bool {
	failure := log.StoreFailure()
	return failure != nil && errors.Is(failure.Err, errLate)
}

func hasStoreFailure(log Log) bool { return log.StoreFailure() != nil }

func hasRecords(log Log) bool { return log.segments > 0 }

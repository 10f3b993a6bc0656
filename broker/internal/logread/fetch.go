package logread

import (
	"context"
	"time"

	"waggle/broker/internal/logwatch"
	"waggle/internal/lib/budget"
	"waggle/internal/lib/fairshare"
	"waggle/pg"
)

const (
	// gatherPause separates the reads of a fetch that has records, but fewer than its minimum.
	gatherPause = 10 * time.Millisecond
	// rereadPause follows a wake that has not completed a request which may be large.
	rereadPause = 25 * time.Millisecond
	// latePollWait is how long after its deadline a fetch waits for the shared poll.
	latePollWait = time.Second
)

// fetch is the state of one request.
type fetch struct {
	*Reader
	request      Request
	sink         Sink
	arrived      time.Time
	names        []pg.LogName
	subscription *logwatch.Subscription
	memory       budget.Hold
	store        storeWait
	logs         []Log
}

// Fetch passes records to the sink, and answers each entry at the same index. It modifies the entries. Unless it fails,
// the caller must call release once it has written the records.
func (r *Reader) Fetch(ctx context.Context, request Request, sink Sink) (logs []Log, release func(), err error) {
	f := &fetch{Reader: r, request: request, sink: sink, arrived: time.Now(), memory: r.config.Memory.NewHold()}
	f.logs = make([]Log, len(request.Entries))
	f.names = make([]pg.LogName, len(request.Entries))
	for i, entry := range request.Entries {
		f.names[i] = pg.LogName{Tenant: request.Tenant, Queue: entry.Queue, Partition: entry.Partition}
	}

	var watched []pg.LogName
	if request.MaxWait > 0 || request.Frequent {
		watched = f.names
	}
	f.subscription = r.Subscribe(watched)
	defer f.subscription.Close()

	if err := f.run(ctx); err != nil {
		f.memory.Release()
		return nil, nil, err
	}
	return f.logs, f.memory.Release, nil
}

// run reads and waits until the answer is complete.
func (f *fetch) run(ctx context.Context) error {
	wait, drained := f.config.Source.Wait(f.request.MaxWait)
	deadline := time.NewTimer(wait)
	defer deadline.Stop()

	last := wait <= 0 || f.request.MinBytes <= 0
	if !last {
		f.announce()
	}

	for woken := false; ; woken = true {
		trusted := woken || f.request.Frequent || len(f.logs) == 0
		observed := f.subscription.Observe()
		if !trusted || !f.idle(observed, last) {
			complete, err := f.readTiered(ctx, observed)
			if err != nil {
				return err
			}
			if complete {
				return f.pauseAfterFailure(ctx)
			}
		}
		if last {
			return nil
		}

		f.discard(woken)
		fairshare.Leave(ctx)
		select {
		case <-f.subscription.Changed():
		case <-deadline.C:
			last = true
			if wait >= f.config.PollInterval {
				f.awaitLatePoll(ctx, drained)
			}
		case <-drained:
			last = true
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (f *fetch) announce() {
	for i, name := range f.names {
		if i == 0 || name.Queue != f.names[i-1].Queue {
			f.config.Source.Interested(name.Tenant, name.Queue)
		}
	}
}

// discard gives up an answer that is too small, and paces the reads that follow.
func (f *fetch) discard(woken bool) {
	bytes, _ := f.sink.Size()
	f.sink.Reset()
	f.memory.Release()
	if woken && !f.request.Frequent {
		time.Sleep(rereadPause)
	} else if bytes > 0 {
		time.Sleep(gatherPause)
	}
}

// awaitLatePoll waits for the shared poll if that is all an empty answer lacks. A poll of many partitions can fall
// behind, and if each fetch then read for itself, they would slow it down further.
func (f *fetch) awaitLatePoll(ctx context.Context, drained <-chan struct{}) {
	observed := f.subscription.Observe()
	if !f.idle(observed, false) || f.idle(observed, true) {
		return
	}

	select {
	case <-f.subscription.Polled():
	case <-f.subscription.Changed():
	case <-time.After(latePollWait):
	case <-drained:
	case <-ctx.Done():
	}
}

// idle reports whether every partition is known to be read to its end, and if so fills in the answer. An older
// observation is reason enough to wait, but a final answer needs one that was made after the request arrived.
func (f *fetch) idle(observed []logwatch.Observation, final bool) bool {
	for i, o := range observed {
		entry := &f.request.Entries[i]
		if !o.Current || !entry.accepts(o.Queue) || o.High != entry.Offset {
			return false
		}
		if final && o.ReadAt.Before(f.arrived) {
			return false
		}
	}

	for i, o := range observed {
		f.logs[i] = Log{LogState: o.LogState, Next: o.High, LastMillis: f.request.Entries[i].LastMillis}
	}
	return true
}

func (e *Entry) accepts(queue int64) bool {
	return queue != 0 && (e.QueueID == 0 || e.QueueID == queue)
}

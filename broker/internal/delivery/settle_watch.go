package delivery

import (
	"sync"

	"waggle/broker/internal/delivery/store"
	"waggle/internal/lib/chans"
)

// settleWatches has the requests that wait for a message to be settled. The zero value has none.
type settleWatches struct {
	mu    sync.Mutex // guards byJob
	byJob map[watchedJob]map[chan struct{}]struct{}
}

// watchedJob leaves the database's history out, because a needless signal does no harm.
type watchedJob struct {
	group int64
	place store.Place
}

// WatchSettling signals the channel, which needs a buffer, when this broker commits a message's final state to the
// group's history. What other brokers settle is not reported. The caller must call stop.
func (e *Engine) WatchSettling(group int64, at store.Place, settled chan struct{}) (stop func()) {
	job := watchedJob{group: group, place: at}
	e.watches.add(job, settled)
	return func() { e.watches.remove(job, settled) }
}

func (w *settleWatches) add(job watchedJob, settled chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byJob == nil {
		w.byJob = map[watchedJob]map[chan struct{}]struct{}{}
	}
	if w.byJob[job] == nil {
		w.byJob[job] = map[chan struct{}]struct{}{}
	}
	w.byJob[job][settled] = struct{}{}
}

func (w *settleWatches) remove(job watchedJob, settled chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.byJob[job], settled)
	if len(w.byJob[job]) == 0 {
		delete(w.byJob, job)
	}
}

// notify takes the entries that a transaction has added to a group's history.
func (w *settleWatches) notify(group int64, entries []entry) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range entries {
		if entries[i].State == "" {
			continue
		}
		for settled := range w.byJob[watchedJob{group: group, place: entries[i].Place}] {
			chans.Signal(settled)
		}
	}
}

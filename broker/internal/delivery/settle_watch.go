package delivery

import "waggle/broker/internal/delivery/store"

// watchedJob leaves the database's history out, because a needless signal does no harm.
type watchedJob struct {
	group int64
	place store.Place
}

// WatchSettling signals the channel, which needs a buffer, when this broker commits a message's final state to the
// group's history. What other brokers settle is not reported. The caller must call stop.
func (e *Engine) WatchSettling(group int64, at store.Place, settled chan struct{}) (stop func()) {
	return e.watches.Add(watchedJob{group: group, place: at}, settled)
}

// notifyWatches takes the entries that a transaction has added to a group's history.
func (e *Engine) notifyWatches(group int64, entries []entry) {
	for i := range entries {
		if entries[i].State != "" {
			e.watches.Notify(watchedJob{group: group, place: entries[i].Place})
		}
	}
}

package logwatch

import (
	"time"

	logstore "waggle/broker/internal/logread/store"
	"waggle/pg"
)

// Subscription is one reader's interest in some logs. Its methods index them in the order of Subscribe.
type Subscription struct {
	watcher *Watcher
	logs    []*log
	changed chan struct{}
	// firstPoll is closed at the end of the first poll that includes the logs.
	firstPoll chan struct{}
}

// Observation is the last known state of a log.
type Observation struct {
	pg.LogState
	// ReadAt is when the statement that returned the state began. It is zero if the log has not been read.
	ReadAt time.Time
	// Current says that the log has been read, and that no hint has arrived since.
	Current bool
}

// Subscribe watches the logs until Close.
func (w *Watcher) Subscribe(names []pg.LogName) *Subscription {
	s := &Subscription{watcher: w, logs: make([]*log, len(names)), changed: make(chan struct{}, 1)}

	w.mu.Lock()
	defer w.mu.Unlock()
	s.firstPoll = w.nextPoll
	for i, name := range names {
		if w.queues[name.Queue] == nil {
			w.queues[name.Queue] = map[pg.LogName]*log{}
		}
		l := w.queues[name.Queue][name]
		if l == nil {
			l = &log{name: name, subscribers: map[*Subscription]struct{}{}}
			w.queues[name.Queue][name] = l
		}
		l.subscribers[s] = struct{}{}
		s.logs[i] = l
	}
	return s
}

// Changed receives a value when a log may have changed.
func (s *Subscription) Changed() <-chan struct{} { return s.changed }

// Polled returns a channel that is closed when the first poll since Subscribe has ended. It starts that poll if it has
// not begun.
func (s *Subscription) Polled() <-chan struct{} {
	s.watcher.mu.Lock()
	defer s.watcher.mu.Unlock()

	if s.firstPoll == s.watcher.nextPoll {
		s.watcher.PollSoon()
	}
	return s.firstPoll
}

// Observe returns what is known of each log, and takes back a pending signal.
func (s *Subscription) Observe() []Observation {
	observations := make([]Observation, len(s.logs))

	s.watcher.mu.Lock()
	defer s.watcher.mu.Unlock()
	for i, l := range s.logs {
		observations[i] = Observation{LogState: l.state, ReadAt: l.readAt, Current: l.readAt.After(l.hintedAt)}
	}
	select {
	case <-s.changed:
	default:
	}
	return observations
}

// Record shares the result of the subscriber's own statement, which began at the given time.
func (s *Subscription) Record(pages []logstore.LogPage, began time.Time) {
	s.watcher.mu.Lock()
	defer s.watcher.mu.Unlock()

	for i, l := range s.logs {
		l.record(pages[i].LogState, began, s)
	}
}

// Close ends the subscription.
func (s *Subscription) Close() {
	now := time.Now()

	s.watcher.mu.Lock()
	defer s.watcher.mu.Unlock()
	for _, l := range s.logs {
		delete(l.subscribers, s)
		l.leftAt = now
		if l.state.Queue == 0 && len(l.subscribers) == 0 { // any name can be asked for
			delete(s.watcher.queues[l.name.Queue], l.name)
		}
	}
}

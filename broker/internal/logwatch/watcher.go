package logwatch

import (
	"context"
	"sync"
	"time"

	"github.com/google/uuid"

	"waggle/internal/lib/chans"
	"waggle/pg"
)

const (
	// keepIdle is how long a log without subscribers is kept.
	keepIdle = 2 * time.Second
	// After a slow poll, the pause is pauseFactor times its duration, up to maxPause.
	pauseFactor = 4
	maxPause    = 2 * time.Second
)

// Poll reads the state of each log from the database.
type Poll func(ctx context.Context, names []pg.LogName) ([]pg.LogState, error)

// Watcher holds the watched logs of one broker. It is safe for concurrent use.
type Watcher struct {
	soon chan struct{}

	mu sync.Mutex // guards the rest, and every log in queues
	// queues is keyed by the bare name, because a hint may lack the tenant.
	queues map[string]map[pg.LogName]*log
	// nextPoll is closed at the end of the poll that begins next.
	nextPoll chan struct{}
}

// log is one watched partition.
type log struct {
	name  pg.LogName
	state pg.LogState
	// readAt is when the statement that returned state began, and hintedAt when the last hint arrived.
	readAt, hintedAt time.Time
	// leftAt is when a subscription last ended.
	leftAt      time.Time
	subscribers map[*Subscription]struct{}
}

// New returns a watcher, which polls only while Run runs.
func New() *Watcher {
	return &Watcher{
		soon:     make(chan struct{}, 1),
		queues:   map[string]map[pg.LogName]*log{},
		nextPoll: make(chan struct{}),
	}
}

// Hint says that a partition may have changed. A nil tenant stands for all tenants, and an empty partition for all
// partitions of the queue.
func (w *Watcher) Hint(tenant *uuid.UUID, queue, partition string) {
	w.mu.Lock()
	defer w.mu.Unlock()

	logs := w.queues[queue]
	if tenant != nil && partition != "" {
		if l := logs[pg.LogName{Tenant: *tenant, Queue: queue, Partition: partition}]; l != nil {
			l.hint()
		}
		return
	}

	for name, l := range logs {
		if (tenant == nil || name.Tenant == *tenant) && (partition == "" || name.Partition == partition) {
			l.hint()
		}
	}
}

// PollSoon makes up for hints that may have been lost.
func (w *Watcher) PollSoon() { chans.Signal(w.soon) }

// Watches reports whether a queue with the name is watched, for any tenant.
func (w *Watcher) Watches(queue string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.queues[queue]) > 0
}

// Queues returns one name for each watched queue.
func (w *Watcher) Queues() []pg.LogName {
	w.mu.Lock()
	defer w.mu.Unlock()

	var queues []pg.LogName
	seen := map[pg.LogName]bool{}
	for _, logs := range w.queues {
		for name := range logs {
			name.Partition = ""
			if !seen[name] {
				seen[name] = true
				queues = append(queues, name)
			}
		}
	}
	return queues
}

// Run polls the logs that have subscribers until ctx ends.
func (w *Watcher) Run(ctx context.Context, interval time.Duration, poll Poll) {
	timer := time.NewTimer(interval)
	defer timer.Stop()

	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-w.soon:
		}

		began := time.Now()
		watched, done := w.beginPoll()
		if len(watched) > 0 {
			w.pollLogs(ctx, watched, poll)
		}
		close(done)
		timer.Reset(max(interval, min(pauseFactor*time.Since(began), maxPause)))
	}
}

// beginPoll returns the logs to read, and the channel to close afterwards.
func (w *Watcher) beginPoll() (watched []*log, done chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()

	select {
	case <-w.soon: // this poll serves it
	default:
	}
	done = w.nextPoll
	w.nextPoll = make(chan struct{})
	return w.sweep(), done
}

// sweep evicts idle logs, and returns those that have subscribers. The caller holds w.mu.
func (w *Watcher) sweep() []*log {
	var watched []*log
	for queue, logs := range w.queues {
		for name, l := range logs {
			if len(l.subscribers) > 0 {
				watched = append(watched, l)
			} else if time.Since(l.leftAt) > keepIdle {
				delete(logs, name)
			}
		}
		if len(logs) == 0 {
			delete(w.queues, queue)
		}
	}
	return watched
}

// pollLogs treats a failure as a hint, so that each subscriber reads for itself and reports the outage.
func (w *Watcher) pollLogs(ctx context.Context, logs []*log, poll Poll) {
	names := make([]pg.LogName, len(logs))
	for i, l := range logs {
		names[i] = l.name
	}

	began := time.Now()
	states, err := poll(ctx, names)

	w.mu.Lock()
	defer w.mu.Unlock()
	for i, l := range logs {
		if err != nil {
			l.hint()
		} else {
			l.record(states[i], began, nil)
		}
	}
}

func (l *log) hint() {
	l.hintedAt = time.Now()
	l.notify(nil)
}

// record keeps a state unless a later statement has been recorded. reader, unless nil, needs no signal for it.
func (l *log) record(state pg.LogState, began time.Time, reader *Subscription) {
	changed := state != l.state
	if began.Before(l.readAt) {
		// The statement that began first may still have had the later snapshot.
		if state.High > l.state.High {
			l.hint()
		} else if changed && reader != nil {
			chans.Signal(reader.changed)
		}
		return
	}

	l.state, l.readAt = state, began
	if changed {
		l.notify(reader)
	}
}

func (l *log) notify(except *Subscription) {
	for s := range l.subscribers {
		if s != except {
			chans.Signal(s.changed)
		}
	}
}

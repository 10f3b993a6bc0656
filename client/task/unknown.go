package task

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"time"

	"waggle/client"
	"waggle/client/internal/jobrules"
	"waggle/client/worker"
)

const (
	minUnknownDelay = time.Second
	maxUnknownDelay = time.Minute
	// upkeepInterval is the least time between two warnings, and between two searches for stale entries.
	upkeepInterval = time.Minute
	// A job is dead-lettered once it is oldAfter old, and this worker has returned the same attempt for unknownGrace.
	oldAfter     = 24 * time.Hour
	unknownGrace = 10 * time.Minute
	// A job that has not come back for staleAfter was probably taken by another worker.
	staleAfter = time.Hour
	maxOldJobs = 10_000
)

// unknownTasks decides about jobs for which a worker has no handler, which is normal during a deploy. Age alone does
// not dead-letter one: it may have waited in a backlog, or be between the retries of a worker that knows it.
type unknownTasks struct {
	logger *slog.Logger

	mu       sync.Mutex // guards what follows
	old      map[jobAttempt]returns
	upkeepAt time.Time
}

type jobAttempt struct {
	id      string
	attempt int
}

// returns says when a worker first and last returned an attempt.
type returns struct{ first, last time.Time }

func newUnknownTasks(logger *slog.Logger) *unknownTasks {
	return &unknownTasks{logger: logger, old: map[jobAttempt]returns{}}
}

// verdict returns the handler's result for the job.
func (u *unknownTasks) verdict(ctx context.Context, task string, m *client.Message, now time.Time) error {
	u.mu.Lock()
	defer u.mu.Unlock()

	if now.Sub(u.upkeepAt) >= upkeepInterval {
		u.upkeepAt = now
		maps.DeleteFunc(u.old, func(_ jobAttempt, r returns) bool { return now.Sub(r.last) >= staleAfter })
		u.logger.WarnContext(ctx, "unknown task; leaving its jobs to another worker", "task", task)
	}

	age := now.Sub(m.CreatedAt)
	if age >= oldAfter && u.hasOutlastedGrace(m, now) {
		return worker.DeadLetter(
			fmt.Errorf("task %.120q is still unknown after a day; run a worker that has it, and replay the job", task))
	}
	return jobrules.HandBack{Delay: min(max(age/2, minUnknownDelay), maxUnknownDelay)}
}

// hasOutlastedGrace notes a delivery of an old job.
func (u *unknownTasks) hasOutlastedGrace(m *client.Message, now time.Time) bool {
	key := jobAttempt{id: strings.Clone(m.ID), attempt: m.DeliveryAttempt} // the ID shares its response's memory
	first := now
	if earlier, found := u.old[key]; found {
		first = earlier.first
		delete(u.old, key)
	}
	if now.Sub(first) >= unknownGrace {
		return true
	}

	// If live entries were evicted, no job of a larger backlog would reach the end of its grace.
	if len(u.old) < maxOldJobs {
		u.old[key] = returns{first: first, last: now}
	}
	return false
}

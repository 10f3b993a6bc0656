package tally

import (
	"strings"
	"sync"

	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
)

// maxTasks bounds a TaskSheet to about 10 MiB, and maxQueueTasks keeps one queue from using all of that.
const maxTasks, maxQueueTasks = 10_000, taskinfo.MaxTasks

// TaskCounts describe the jobs of a task over some time.
type TaskCounts struct {
	// Completed counts the jobs that succeeded, and Failed those that were dead-lettered or dropped.
	Completed, Failed int64
	// FailedAttempts counts the attempts that failed or whose lease expired.
	FailedAttempts int64
	// Durations has the attempts for which IsTimed is true.
	Durations Histogram
}

// IsTimed reports whether an attempt's duration describes its task. That of a job which was handed back does not.
func IsTimed(attempt taskinfo.Attempt) bool {
	return attempt.Duration >= 0 && (attempt.Outcome == jobinfo.AttemptCompleted || hasFailed(attempt))
}

func hasFailed(attempt taskinfo.Attempt) bool {
	outcome := attempt.Outcome
	return outcome == jobinfo.AttemptFailed || outcome == jobinfo.AttemptDLQ || outcome == jobinfo.AttemptExpired
}

func (c *TaskCounts) count(attempt taskinfo.Attempt) {
	switch attempt.State {
	case jobinfo.Completed:
		c.Completed++
	case jobinfo.DeadLettered, jobinfo.Dropped:
		c.Failed++
	}

	if hasFailed(attempt) {
		c.FailedAttempts++
	}
	if IsTimed(attempt) {
		c.Durations.Observe(attempt.Duration)
	}
}

// Merge adds other counts.
func (c *TaskCounts) Merge(other *TaskCounts) {
	c.Completed += other.Completed
	c.Failed += other.Failed
	c.FailedAttempts += other.FailedAttempts
	c.Durations.Merge(other.Durations)
}

// TaskBatch has counts by a queue's row ID and a task's name.
type TaskBatch map[int64]map[string]*TaskCounts

// TaskSheet collects the attempts of tasks until they are taken. The zero value is ready, and is safe for concurrent
// use.
type TaskSheet struct {
	mu      sync.Mutex // guards all fields
	counts  TaskBatch
	size    int
	dropped int64
}

// Add counts the attempts of one round.
func (s *TaskSheet) Add(queue int64, attempts []taskinfo.Attempt) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, attempt := range attempts {
		if counts := s.entry(queue, attempt.Task); counts != nil {
			counts.count(attempt)
		}
	}
}

// GiveBack restores a batch that could not be stored.
func (s *TaskSheet) GiveBack(batch TaskBatch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for queue, tasks := range batch {
		for task, lost := range tasks {
			if counts := s.entry(queue, task); counts != nil {
				counts.Merge(lost)
			}
		}
	}
}

// entry returns nil if the sheet has no room for another task.
func (s *TaskSheet) entry(queue int64, task string) *TaskCounts {
	if counts := s.counts[queue][task]; counts != nil {
		return counts
	}
	if s.size >= maxTasks || len(s.counts[queue]) >= maxQueueTasks {
		s.dropped++
		return nil
	}

	if s.counts == nil {
		s.counts = TaskBatch{}
	}
	if s.counts[queue] == nil {
		s.counts[queue] = map[string]*TaskCounts{}
	}
	counts := &TaskCounts{}
	s.counts[queue][strings.Clone(task)] = counts
	s.size++
	return counts
}

// Take empties the sheet. dropped counts the updates for which it had no room.
func (s *TaskSheet) Take() (batch TaskBatch, dropped int64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	batch, dropped = s.counts, s.dropped
	s.counts, s.size, s.dropped = nil, 0, 0
	return batch, dropped
}

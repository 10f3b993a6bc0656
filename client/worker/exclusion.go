package worker

import (
	"sync"
	"time"

	"waggle/client"
)

// A message whose subject is busy is delayed for as long as the subject has been busy, within these bounds.
const (
	minBusyDelay = 50 * time.Millisecond
	maxBusyDelay = 5 * time.Second
)

// handling is shared by all workers of the process, because a handler can outlive its lease and even its Run.
var handling = exclusion{since: map[subject]time.Time{}}

// subject is what only one handler of a group may work on at a time: a partition, a key or a single message.
type subject struct {
	queue, group, partitionID, key string
	offset                         int64
}

// emptyKey stands for a key without bytes, which the broker orders like any other. It is not a valid text key.
const emptyKey = "\xffempty"

// keyOf returns the key that orders a message, which need not be text.
func keyOf(m *client.Message) string {
	switch {
	case m.Wire == nil || m.Wire.Key == nil:
		return m.Key
	case len(m.Wire.Key) == 0:
		return emptyKey
	default:
		return string(m.Wire.Key)
	}
}

func (w *worker) appendSubjects(subjects []subject, messages []client.Message) []subject {
	for i := range messages {
		m := &messages[i]
		s := subject{queue: w.Queue, group: w.Group, partitionID: m.PartitionID}

		switch {
		case !w.leasesMessages():
			return append(subjects, s)
		case w.Delivery == PerKey && keyOf(m) != "":
			s.key = keyOf(m)
		default:
			s.offset = m.Offset
		}
		subjects = append(subjects, s)
	}
	return subjects
}

// exclusion is the set of subjects that have a running handler.
type exclusion struct {
	mu    sync.Mutex // guards since
	since map[subject]time.Time
}

// enter takes all the subjects or none. If one is busy, it returns for how long it has been.
func (e *exclusion) enter(subjects []subject) (busyFor time.Duration, ok bool) {
	now := time.Now()
	e.mu.Lock()
	defer e.mu.Unlock()

	for _, s := range subjects {
		if since, busy := e.since[s]; busy {
			return now.Sub(since), false
		}
	}
	for _, s := range subjects {
		e.since[s] = now
	}
	return 0, true
}

func (e *exclusion) leave(subjects []subject) {
	e.mu.Lock()
	defer e.mu.Unlock()

	for _, s := range subjects {
		delete(e.since, s)
	}
}

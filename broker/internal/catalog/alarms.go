package catalog

import (
	"sync"
	"time"
)

// Alarms keeps a problem that affects every message of a queue from filling the log. The zero value is ready for use.
type Alarms struct {
	mu   sync.Mutex // guards last
	last map[alarm]time.Time
}

type alarm struct {
	queue QueueKey
	code  string
}

const (
	alarmEvery = time.Minute
	maxAlarms  = 10_000
)

// Due reports whether a problem of the queue should be logged now. If so, it is not due for another minute.
func (a *Alarms) Due(key QueueKey, code string) bool { return a.due(alarm{key, code}, time.Now()) }

// due tells whether the alarm may ring again, and takes it that it does.
func (a *Alarms) due(at alarm, now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if last, rung := a.last[at]; rung && now.Sub(last) < alarmEvery {
		return false
	}
	if a.last == nil || len(a.last) >= maxAlarms {
		a.last = map[alarm]time.Time{}
	}
	a.last[at] = now
	return true
}

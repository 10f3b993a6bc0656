package broker

import (
	"sync"
	"time"
)

// alarms keeps what goes wrong with every message of a queue from filling the log.
type alarms struct {
	mu   sync.Mutex // guards last
	last map[alarm]time.Time
}

type alarm struct {
	queue queueKey
	code  string
}

const (
	alarmEvery = time.Minute
	maxAlarms  = 10_000
)

// Due reports whether a problem of the queue should be logged now. If so, it is not due for another minute.
func (a *alarms) Due(key queueKey, code string) bool { return a.due(alarm{key, code}, time.Now()) }

// due tells whether the alarm may ring again, and takes it that it does.
func (a *alarms) due(at alarm, now time.Time) bool {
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

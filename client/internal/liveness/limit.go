package liveness

import (
	"sync"
	"time"
)

const (
	// MaxTimeout is the usual length of a poll. It is below the 29 or 30 s that many proxies allow.
	MaxTimeout = 25 * time.Second
	// limitFor is how long a lower limit lasts.
	limitFor = 10 * time.Minute
	// minCutOff is the age from which a failed poll may have met a proxy's timeout.
	minCutOff = 900 * time.Millisecond
)

// Limit keeps the polls to one URL within what its proxies allow. The zero value is ready for concurrent use.
type Limit struct {
	mu sync.Mutex // guards the rest
	// failedAt is when polls last failed, and age is that of the oldest of them.
	failedAt time.Time
	age      time.Duration
	// limit applies before until.
	limit time.Duration
	until time.Time
}

// Timeout returns how long the next poll may wait.
func (l *Limit) Timeout() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Now().Before(l.until) {
		return l.limit
	}
	return MaxTimeout
}

// CutOff notes the failure of a poll. A crash ends polls once, but a timeout also ends a later one at the same age.
func (l *Limit) CutOff(began time.Time) {
	age := time.Since(began)
	if age < minCutOff {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if began.Before(l.failedAt) {
		l.age = max(l.age, age)
		return
	}
	if (age - l.age).Abs() <= l.age/4 {
		l.limit, l.until = age/2, time.Now().Add(limitFor)
	}
	l.failedAt, l.age = time.Now(), age
}

// Silent notes a probe without a response. Long polls may have taken all connections that are allowed.
func (l *Limit) Silent() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.limit, l.until = 0, time.Now().Add(limitFor)
}

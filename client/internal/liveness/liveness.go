// Package liveness notices within ten seconds that long polls wait at a frozen broker.
//
// All polls of a process that wait at one URL share one probe every five seconds. Behind a load balancer, the probe may
// reach another broker. That one misses its frozen peer too, and says that all healthy brokers keep their polls short.
package liveness

import (
	"context"
	"net/http"
	"sync"
	"time"
)

const (
	interval     = 5 * time.Second
	probeTimeout = 3 * time.Second
	// minAge spares the probe while polls return often.
	minAge = time.Second
	// After a doubtful probe, a healthy broker has doubtDelay to end its long polls. A short one takes at most
	// shortPollAge, even with a slow database.
	doubtDelay   = 1500 * time.Millisecond
	shortPollAge = 5 * time.Second
)

// Probe asks a broker whether it lives. It reports false if that fails, or if the broker keeps its polls short.
type Probe func(context.Context) bool

// Target is where polls wait.
type Target struct {
	// URL is that of a broker or a load balancer.
	URL string
	// HTTP is the application's own client, if any. It may send the URL's requests anywhere.
	HTTP *http.Client
}

// Monitor watches the polls of a process. The zero value is ready for concurrent use, and needs no closing.
type Monitor struct {
	mu sync.Mutex // guards polls
	// polls has an entry for each target whose next check is scheduled.
	polls map[Target]map[*poll]struct{}
}

type poll struct {
	began  time.Time
	probe  Probe
	giveUp func()
}

// Watch calls giveUp, which must not block, if the broker at the target freezes before release is called.
func (m *Monitor) Watch(target Target, probe Probe, giveUp func()) (release func()) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.polls == nil {
		m.polls = map[Target]map[*poll]struct{}{}
	}
	if m.polls[target] == nil {
		m.polls[target] = map[*poll]struct{}{}
		time.AfterFunc(interval, func() { m.check(target) })
	}

	p := &poll{began: time.Now(), probe: probe, giveUp: giveUp}
	m.polls[target][p] = struct{}{}
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.polls[target], p)
	}
}

func (m *Monitor) check(target Target) {
	began := time.Now()
	probe := m.nextProbe(target)
	if probe == nil {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	switch {
	case probe(ctx):
	case ctx.Err() != nil:
		m.giveUp(target, began)
	default:
		time.AfterFunc(doubtDelay, func() { m.giveUp(target, time.Now().Add(-shortPollAge)) })
	}
}

// nextProbe schedules the next check while there are polls. It returns nil if none of them is old enough for a probe.
func (m *Monitor) nextProbe(target Target) Probe {
	m.mu.Lock()
	defer m.mu.Unlock()

	if len(m.polls[target]) == 0 {
		delete(m.polls, target)
		return nil
	}
	time.AfterFunc(interval, func() { m.check(target) })

	for p := range m.polls[target] {
		if time.Since(p.began) >= minAge {
			return p.probe
		}
	}
	return nil
}

// giveUp ends the polls that have waited since the time.
func (m *Monitor) giveUp(target Target, since time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()

	for p := range m.polls[target] {
		if !p.began.After(since) {
			p.giveUp()
		}
	}
}

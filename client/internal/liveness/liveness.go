// Package liveness notices within ten seconds that long polls wait at a frozen broker.
//
// All polls of a process that wait at one URL share one probe every five seconds. Behind a load balancer, the probe may
// reach another broker. That one misses its frozen peer too, and so does not confirm long polls. Each poll is then
// asked to end, which shows whether its own broker responds.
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
	// After a doubtful probe, the polls of at least doubtAge have doubtDelay to end.
	doubtAge   = 3500 * time.Millisecond
	doubtDelay = 1500 * time.Millisecond
)

// Poll is a long poll that is being watched.
type Poll struct {
	// Probe reports whether the target confirms that it allows long polls.
	Probe func(context.Context) bool
	// End asks the broker to end the poll. It must not block.
	End func()
	// GiveUp cancels the poll. silent says that the probe had no response either. It must not block.
	GiveUp func(silent bool)

	began time.Time
}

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
	polls map[Target]map[*Poll]struct{}
}

// Watch gives the poll up if the broker at the target freezes before release is called.
func (m *Monitor) Watch(target Target, p *Poll) (release func()) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.polls == nil {
		m.polls = map[Target]map[*Poll]struct{}{}
	}
	if m.polls[target] == nil {
		m.polls[target] = map[*Poll]struct{}{}
		time.AfterFunc(interval, func() { m.check(target) })
	}

	p.began = time.Now()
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
		m.each(target, began, func(p *Poll) { p.GiveUp(true) })
	default:
		since := time.Now().Add(-doubtAge)
		m.each(target, since, func(p *Poll) { p.End() })
		time.AfterFunc(doubtDelay, func() { m.each(target, since, func(p *Poll) { p.GiveUp(false) }) })
	}
}

// nextProbe schedules the next check while there are polls. It returns nil if none of them is old enough for a probe.
func (m *Monitor) nextProbe(target Target) func(context.Context) bool {
	m.mu.Lock()
	defer m.mu.Unlock()

	if len(m.polls[target]) == 0 {
		delete(m.polls, target)
		return nil
	}
	time.AfterFunc(interval, func() { m.check(target) })

	for p := range m.polls[target] {
		if time.Since(p.began) >= minAge {
			return p.Probe
		}
	}
	return nil
}

// each visits the polls that have waited since the time.
func (m *Monitor) each(target Target, since time.Time, visit func(*Poll)) {
	m.mu.Lock()
	defer m.mu.Unlock()

	for p := range m.polls[target] {
		if !p.began.After(since) {
			visit(p)
		}
	}
}

package fairshare

import (
	"context"
	"sync"
	"time"
)

const (
	// interval is the period over which demand and throughput are measured.
	interval = 250 * time.Millisecond
	// fewRequests is the highest demand with which a quiet credential passes the line.
	fewRequests = 4
	// maxPassing bounds such requests of one tenant, which may have any number of credentials.
	maxPassing = 8
)

// Gate admits requests. It is safe for concurrent use, and needs no shutdown. A nil Gate admits everything.
type Gate struct {
	mu      sync.Mutex // guards the rest
	callers callers
	// running is the sum over all tenants, and blocked has those with waiting requests.
	running int
	blocked map[*tenant]struct{}

	limit     limit
	probe     probe
	nextProbe time.Time
	current   intervalStats
	stats     Stats

	// timer fires at wakeAt, which is zero while it is not set.
	timer  *time.Timer
	wakeAt time.Time
}

type intervalStats struct {
	number      int64
	began       time.Time
	ended       int
	longestWait time.Duration
}

// Stats describes a Gate.
type Stats struct {
	// Entered counts all requests so far, and Open those in progress, whether they run or wait.
	Entered, Open int
	// Callers counts the tracked credentials.
	Callers int
	// Waited is the total time that requests have spent in line.
	Waited time.Duration
	// Limit is how many requests a tenant may run, or 0 for any number.
	Limit float64
}

// NewGate returns a gate without a limit.
func NewGate() *Gate {
	return &Gate{callers: callers{tenants: map[[16]byte]*tenant{}}, blocked: map[*tenant]struct{}{}}
}

// Stats returns the current figures.
func (g *Gate) Stats() Stats {
	if g == nil {
		return Stats{}
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	g.advance(time.Now())
	g.stats.Limit = g.limit.requests
	g.stats.Callers = g.callers.count
	return g.stats
}

// IsQuiet reports whether another caller has several times as many requests in progress.
func (g *Gate) IsQuiet(caller Caller) bool {
	if g == nil {
		return false
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	c := g.callers.find(caller, time.Now())
	_, quiet := g.callers.add(c, 1, g.current.number)
	g.callers.add(c, -1, g.current.number)
	return quiet
}

// Enter waits until a request may run, or returns the error of ctx. Call it once the whole request has arrived.
func (g *Gate) Enter(ctx context.Context, caller Caller, kind Kind) (*Ticket, error) {
	if g == nil {
		return nil, nil
	}

	now := time.Now()
	t := &Ticket{gate: g, arrived: now, began: now}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.advance(now)
	g.classify(t, caller, kind)

	owner := t.caller.tenant
	probes := t.latency != nil && t.latency.wantsProbe && g.probe.ticket == nil && !now.Before(g.nextProbe)
	t.passing = probes || t.latency != nil && t.demand <= fewRequests && owner.passing < maxPassing
	switch {
	case t.passing:
		owner.passing++
	case owner.waiting.size == 0 && g.mayStart(owner, now):
		g.start(t, now)
	case !g.wait(ctx, t):
		return nil, ctx.Err()
	}

	if probes {
		g.startProbe(ctx, t)
	}
	return t, nil
}

// classify counts a new request, and finds out whether its caller is quiet.
func (g *Gate) classify(t *Ticket, caller Caller, kind Kind) {
	g.stats.Entered++
	g.stats.Open++
	c := g.callers.find(caller, t.arrived)
	demand, quiet := g.callers.add(c, 1, g.current.number)
	t.caller, t.demand = c, demand
	if !quiet {
		return
	}

	if c.latencies[kind] == nil {
		c.latencies[kind] = &latency{}
	}
	t.latency = c.latencies[kind]
	if len(g.blocked) > 0 {
		t.crowd = g.running / len(g.blocked)
	}
}

// uncount undoes the counts of classify.
func (g *Gate) uncount(t *Ticket) {
	g.stats.Open--
	g.callers.add(t.caller, -1, g.current.number)
}

func (g *Gate) busiest() int { return g.callers.busiest.note(g.current.number, 0) }

func (g *Gate) mayStart(owner *tenant, now time.Time) bool {
	if g.probe.ticket != nil {
		return false
	}
	if g.limit.allows(owner.running) && !now.Before(owner.restUntil) {
		return true
	}

	// The limit that a flood needs must not serialize a quiet tenant.
	return owner.running < maxPassing && quietRatio*owner.demand.note(g.current.number, 0) <= g.busiest()
}

func (g *Gate) start(t *Ticket, now time.Time) {
	owner := t.caller.tenant
	t.began, t.generation = now, owner.generation
	owner.movedAt = now
	owner.running++
	g.running++
}

// wait reports whether the request was admitted before ctx ended. It releases mu meanwhile.
func (g *Gate) wait(ctx context.Context, t *Ticket) bool {
	owner := t.caller.tenant
	t.admitted = make(chan struct{})
	owner.waiting.push(t, t.caller.name)
	g.blocked[owner] = struct{}{}
	g.admit(owner, t.arrived)
	if awaitUnlocked(ctx, &g.mu, t.admitted) {
		return true
	}

	owner.waiting.remove(t, t.caller.name)
	g.uncount(t)
	return false
}

// admit starts as many of a tenant's waiting requests as it may run.
func (g *Gate) admit(owner *tenant, now time.Time) {
	for owner.waiting.size > 0 && g.mayStart(owner, now) {
		t := owner.waiting.pop()
		g.start(t, now)
		close(t.admitted)

		waited := max(now.Sub(t.arrived), 0)
		g.stats.Waited += waited
		g.current.longestWait = max(g.current.longestWait, waited)
	}

	switch {
	case owner.waiting.size == 0:
		delete(g.blocked, owner)
	case now.Before(owner.restUntil):
		g.wakeBy(owner.restUntil)
	default:
		g.wakeBy(now.Add(interval))
	}
}

func (g *Gate) admitAll(now time.Time) {
	for owner := range g.blocked {
		g.admit(owner, now)
	}
}

func (g *Gate) end(t *Ticket, served bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if t.ended {
		return
	}

	now := time.Now()
	t.ended = true
	g.uncount(t)
	g.release(t, now)
	if served && t.latency != nil {
		g.learn(t, now)
	}

	if g.probe.ticket == t {
		g.endProbe(now)
	}
	g.checkProbe(now)
	g.admit(t.caller.tenant, now)
}

// release frees the request's place.
func (g *Gate) release(t *Ticket, now time.Time) {
	owner := t.caller.tenant
	if t.passing {
		owner.passing--
		return
	}

	g.current.ended++
	g.probe.moved(now)
	if t.generation != owner.generation {
		return
	}
	owner.movedAt, owner.lastTook = now, now.Sub(t.began)
	owner.running--
	g.running--
	if rest := g.limit.restAfter(owner.lastTook); rest > 0 {
		owner.restUntil = now.Add(rest)
	}
}

// learn takes in how long a quiet request has taken.
func (g *Gate) learn(t *Ticket, now time.Time) {
	took := now.Sub(t.began)
	if t.alone {
		t.latency.probed(took, now)
		g.limit.anticipate(t, g.busiest())
		return
	}

	t.latency.observe(took, now)
	g.limit.adjust(t, took, g.busiest())
}

// advance begins the next interval if it is time.
func (g *Gate) advance(now time.Time) {
	elapsed := int64(now.Sub(g.current.began) / interval)
	if elapsed < 1 {
		return
	}

	g.limit.review(g.current, g.busiest(), now)
	g.current = intervalStats{number: g.current.number + min(elapsed, 2), began: now}
	for _, owner := range g.callers.tenants {
		if owner.isBlocked(now) {
			g.running -= owner.running
			owner.running = 0
			owner.generation++
		}
	}
	g.admitAll(now)
}

// wakeBy makes the timer fire at the given time or sooner.
func (g *Gate) wakeBy(at time.Time) {
	if !g.wakeAt.IsZero() && !g.wakeAt.After(at) {
		return
	}

	g.wakeAt = at
	if g.timer == nil {
		g.timer = time.AfterFunc(time.Until(at), g.wake)
		return
	}
	g.timer.Reset(time.Until(at))
}

// wake keeps requests moving when none begins or ends.
func (g *Gate) wake() {
	g.mu.Lock()
	defer g.mu.Unlock()

	now := time.Now()
	g.wakeAt = time.Time{}
	g.advance(now)
	g.checkProbe(now)
	g.admitAll(now)
}

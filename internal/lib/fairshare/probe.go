package fairshare

import (
	"context"
	"time"
)

const (
	// maxDrain bounds a probe's wait for the running requests.
	maxDrain = time.Second
	// minPatience is the least time for which it waits for the next of them to end.
	minPatience = 25 * time.Millisecond
	// settleStep is how long no request must arrive after that, and maxSettle bounds the wait for such a pause.
	settleStep, maxSettle = time.Millisecond, 100 * time.Millisecond
	// maxSolo bounds how long it then holds up the others.
	maxSolo = 100 * time.Millisecond
	// probeShare is the part of the time, one in so many, in which probes may run.
	probeShare = 20
)

// probe is a quiet request that runs alone.
type probe struct {
	ticket *Ticket
	// drained is closed, and then nil, once no limited request is running, or none has ended by stalledAt. A
	// single slow request must not keep the gate closed.
	drained   chan struct{}
	stalledAt time.Time
	// movedAt is when the last running request ended during that wait, or when the probe began.
	movedAt time.Time
	// idleAt is when the wait for drained ended.
	idleAt time.Time
}

// moved notes that a running request has ended.
func (p *probe) moved(now time.Time) {
	if p.drained != nil {
		p.movedAt = now
		p.stalledAt = now.Add(max(2*p.ticket.latency.last, minPatience))
	}
}

// startProbe closes the gate and waits for the running requests. It is called with mu held, and releases it meanwhile.
func (g *Gate) startProbe(ctx context.Context, t *Ticket) {
	t.latency.wantsProbe = false
	g.probe = probe{ticket: t, movedAt: t.arrived}
	drained := g.running == 0 || g.drain(ctx)
	g.probe.idleAt = time.Now()
	if drained {
		g.settle(min(t.latency.last, maxSettle))
	}

	t.alone, t.began = drained, time.Now()
	if t.alone {
		g.wakeBy(t.began.Add(maxSolo))
		return
	}

	if ctx.Err() == nil { // such a backlog needs no baseline to be too long
		t.latency.observe(maxDrain, t.began)
		g.limit.lower(t, 1.0/quietRatio, g.busiest())
	}
	g.endProbe(t.began)
}

func (g *Gate) drain(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, maxDrain)
	defer cancel()

	g.probe.drained = make(chan struct{})
	g.probe.moved(time.Now())
	g.checkProbe(time.Now())
	return awaitUnlocked(ctx, &g.mu, g.probe.drained)
}

// settle waits until the clients that have just been answered have sent their next requests. Reading hundreds of those
// would slow the probe.
func (g *Gate) settle(limit time.Duration) {
	expected := g.busiest()
	for entered := 0; time.Since(g.probe.idleAt)+settleStep < limit; {
		if entered == g.stats.Entered && g.stats.Open >= expected {
			return
		}
		entered = g.stats.Entered
		g.mu.Unlock()
		time.Sleep(settleStep)
		g.mu.Lock()
	}
}

// checkProbe starts the probe once it is alone, and opens the gate if it takes too long.
func (g *Gate) checkProbe(now time.Time) {
	t := g.probe.ticket
	switch {
	case t == nil:
	case g.probe.drained != nil && g.running > 0 && now.Before(g.probe.stalledAt):
		g.wakeBy(g.probe.stalledAt)
	case g.probe.drained != nil:
		close(g.probe.drained)
		g.probe.drained = nil
	case !t.alone:
	case now.Sub(t.began) >= maxSolo:
		g.endProbe(now)
	default:
		g.wakeBy(t.began.Add(maxSolo))
	}
}

// endProbe opens the gate. The wait for running requests delays the next probe less, because work was done in it.
func (g *Gate) endProbe(now time.Time) {
	p := g.probe
	g.probe = probe{}
	g.nextProbe = now.Add(probeShare*now.Sub(p.movedAt) + p.movedAt.Sub(p.ticket.arrived))
	g.admitAll(now)
}

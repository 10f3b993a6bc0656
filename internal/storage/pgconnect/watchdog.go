package pgconnect

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"waggle/internal/lib/chans"
)

// The watchdog counts ticks instead of reading the clock, so that a pause of this process is not blamed on the server.
const (
	watchdogTick = 250 * time.Millisecond
	// pingTicks is when an idle connection is pinged.
	pingTicks = 4
	// handshakeTicks is when a new connection is tried. The idle one may be dead, or there may be none.
	handshakeTicks = 6
	// silentTicks is when the server counts as silent. It leaves a push one of its five seconds to reach the spool.
	silentTicks = 16
	// pauseTicks is how long all addresses are refused after the current one has fallen silent. The next address may
	// lead to the same server, and a request that has already waited must get its error before it waits again.
	pauseTicks = 2
)

// probes are the ways to ask a server for a sign of life.
type probes interface {
	// ping sends an empty statement on an idle connection to the endpoint, if there is one.
	ping(context.Context, *endpoint)
	// handshake returns when a new connection has had any response or error, or when the context ends.
	handshake(context.Context, address)
	// hangs reports whether a login and a statement time out.
	hangs(context.Context, address) bool
}

// watchdog detects a server that is frozen, or behind a network that drops everything. TCP cannot: the kernel of a
// frozen server still acknowledges data. Nor can a statement timeout, because a statement may be slow or wait for a
// lock.
//
// An address is silent when sockets have waited for four seconds, none has received a byte, and no probe was answered.
// The watchdog then aborts those sockets, and refuses new ones until a trial connection no longer hangs. Other hosts of
// the URL are tried half a second later. It sends nothing unless a socket has waited for a second.
type watchdog struct {
	probes  probes
	running sync.WaitGroup
	// silentSince is when the current endpoint fell silent, in Unix nanoseconds, or zero.
	silentSince atomic.Int64

	mu        sync.Mutex // guards what follows, and the state of the endpoints
	endpoints map[address]*endpoint
	// current is where the newest pooled connection leads.
	current *endpoint
	// pause is the number of ticks for which all addresses are still refused.
	pause int
}

func newWatchdog(probes probes) *watchdog {
	return &watchdog{probes: probes, endpoints: map[address]*endpoint{}}
}

// run returns when the context and all probes have ended.
func (w *watchdog) run(ctx context.Context) {
	defer w.running.Wait()
	for range chans.Ticks(ctx.Done(), watchdogTick) {
		w.tick(ctx)
	}
}

// established records that the socket has become a pooled connection.
func (w *watchdog) established(s *socket) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if !s.aborted.Load() {
		s.pooled.Store(true)
		s.endpoint.heard.Store(true)
		w.current = s.endpoint
		w.silentSince.Store(0)
	}
}

func (w *watchdog) tick(ctx context.Context) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.pause = max(w.pause-1, 0)
	for _, e := range w.endpoints {
		if e.silent {
			continue
		}
		w.examine(ctx, e)
		if !e.silent && len(e.sockets) == 0 && e != w.current {
			e.resetQuiet()
			delete(w.endpoints, e.address)
		}
	}
}

// examine takes the next step for an endpoint. The caller holds w.mu.
func (w *watchdog) examine(ctx context.Context, e *endpoint) {
	if e.heard.Swap(false) || e.waiting.Load() == 0 {
		e.resetQuiet()
		return
	}

	e.quietTicks++
	switch e.quietTicks {
	case pingTicks:
		w.startPing(ctx, e)
	case handshakeTicks:
		w.startHandshake(ctx, e)
	case silentTicks:
		w.declareSilent(ctx, e)
	}
}

func (e *endpoint) resetQuiet() {
	e.quietTicks = 0
	if e.endHandshake != nil {
		e.endHandshake()
		e.endHandshake = nil
	}
}

// startPing needs no result: the socket reports the response. The caller holds w.mu.
func (w *watchdog) startPing(ctx context.Context, e *endpoint) {
	if e.pinging {
		return
	}

	e.pinging = true
	w.running.Go(func() {
		w.probes.ping(ctx, e)

		w.mu.Lock()
		defer w.mu.Unlock()
		e.pinging = false
	})
}

// startHandshake counts an error as a response: requests get such errors too, and do not hang. The caller holds w.mu.
func (w *watchdog) startHandshake(ctx context.Context, e *endpoint) {
	ctx, cancel := context.WithCancel(ctx)
	e.endHandshake = cancel
	w.running.Go(func() {
		w.probes.handshake(ctx, e.address)
		if ctx.Err() == nil {
			e.heard.Store(true)
		}
	})
}

// declareSilent publishes the state first, so that the aborted requests see it. The caller holds w.mu.
func (w *watchdog) declareSilent(ctx context.Context, e *endpoint) {
	e.resetQuiet()
	e.silent = true
	if w.current == e {
		w.pause = pauseTicks
	}
	if w.current == nil || w.current == e {
		w.current = e
		w.silentSince.Store(time.Now().Add(-silentTicks * watchdogTick).UnixNano())
	}

	for s := range e.sockets {
		s.abort()
	}
	w.running.Go(func() { w.awaitRecovery(ctx, e) })
}

// awaitRecovery tries the address until it no longer hangs, or until the pools have no use for it.
func (w *watchdog) awaitRecovery(ctx context.Context, e *endpoint) {
	for ctx.Err() == nil && w.probes.hangs(ctx, e.address) {
		if !w.takeDemand(e) {
			break
		}
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	e.silent = false
	if w.current == e {
		w.silentSince.Store(0)
	}
}

// takeDemand reports whether the pools use the endpoint, or have dialed it since the last call.
func (w *watchdog) takeDemand(e *endpoint) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	wanted := e.wanted
	e.wanted = false
	return wanted || w.current == e
}

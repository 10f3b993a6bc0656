package pgconnect

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"waggle/internal/lib/chans"
)

// Opening a connection and planning its statements takes as long as dozens of short transactions. A pool with
// PoolConfig.Short therefore does both in the background, while its requests share the connections that it has.

const (
	// maxSharing is how long a request waits for an open connection before it opens another, as all may be blocked.
	maxSharing = 100 * time.Millisecond
	// slowSharing bounds that wait where opening a connection takes longer than maxSharing.
	slowSharing = time.Second
	// sharingRetry covers a release that a waiting request has missed.
	sharingRetry = 10 * time.Millisecond
	// growAfter is how long requests must keep waiting before a pool grows. A short burst is over sooner without the
	// work of connecting, for the server too. fullGrowth is the least time in which a pool then reaches its size.
	growAfter  = time.Second
	fullGrowth = 2 * time.Second
	// backgroundTimeout bounds opening or warming one connection.
	backgroundTimeout = 10 * time.Second
	// maxHidden bounds how long idle connections are taken out of a pool to make it open another.
	maxHidden = 5 * time.Millisecond
	// pingAfter is how long a connection must have been idle to be checked, as by default in pgx.
	pingAfter = time.Second
	// warmedKey locates the *Readiness that a connection was warmed for.
	warmedKey = "warmed"
)

// errInUse keeps a request from opening a connection. It does not leave shareOpen.
var errInUse = errors.New("all open connections are in use")

// Readiness is what a pool keeps ready for requests.
type Readiness struct {
	// Connections stay open, except near a connection limit.
	Connections int32
	// Warm is called once for each connection, while no request has it.
	Warm func(context.Context, *pgx.Conn)
}

// keeper is the state of a pool's background work.
type keeper struct {
	readiness atomic.Pointer[Readiness]
	// grow asks for another connection, and review for what readiness describes.
	grow, review chan struct{}
	// maxSharing is the constant, except in tests.
	maxSharing time.Duration
	// setUpTime is how long the last connection took to prepare.
	setUpTime atomic.Int64
	// hasCold says that a connection may need warming.
	hasCold atomic.Bool

	mu sync.Mutex // guards the rest
	// waitedAt is when a request last had to wait, and growAt is from when another wait makes the pool grow.
	waitedAt, growAt time.Time
}

type (
	// mayWaitKey marks the context of a request that is repeated after errInUse.
	mayWaitKey struct{}
	// connectingKey is the context key of a function to call when a request begins to open a connection.
	connectingKey struct{}
)

// KeepReady replaces what a pool with PoolConfig.Short keeps ready. It does not wait.
func (p *Pool) KeepReady(readiness Readiness) {
	p.keeper.readiness.Store(&readiness)
	p.keeper.hasCold.Store(true)
	chans.Signal(p.keeper.review)
}

// readyConnections returns how many connections the pool should keep open for its Readiness.
func (p *Pool) readyConnections() int32 {
	readiness := p.keeper.readiness.Load()
	if readiness == nil || p.group.nearLimit() {
		return 0
	}
	if p.group.Scarce() {
		return 1
	}
	return min(readiness.Connections, p.config.Size)
}

// shareOpen runs a request. In a short pool it first waits for one of the open connections, if there are any.
func (p *Pool) shareOpen(ctx context.Context, request func(context.Context) error) error {
	if !p.config.Short {
		return p.repeat(ctx, request)
	}

	sharing := context.WithValue(ctx, mayWaitKey{}, true)
	delay := sharingRetry
	for began := time.Now(); time.Since(began) < p.keeper.sharingTime(); {
		if err := p.repeat(sharing, request); !errors.Is(err, errInUse) {
			return err
		}
		p.keeper.noteWait(time.Now(), p.config.Size)

		select {
		case <-p.released:
			delay = releaseRetry.Initial
		case <-time.After(delay):
			delay = sharingRetry
		}
	}
	return p.repeat(ctx, request)
}

// sharingTime is longer on a slow server, where a request is served sooner by a busy connection than by a new one.
func (k *keeper) sharingTime() time.Duration {
	return max(k.maxSharing, min(time.Duration(k.setUpTime.Load()), slowSharing))
}

// noteWait asks for another connection if requests keep waiting.
func (k *keeper) noteWait(now time.Time, size int32) {
	k.mu.Lock()
	defer k.mu.Unlock()

	if now.Sub(k.waitedAt) > growAfter {
		k.growAt = now.Add(growAfter)
	}
	k.waitedAt = now
	if now.After(k.growAt) {
		k.growAt = now.Add(fullGrowth / time.Duration(size))
		chans.Signal(k.grow)
	}
}

// keep does the pool's background work until ctx ends.
func (p *Pool) keep(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.keeper.grow:
			p.connect(ctx, func() {})
		case <-p.keeper.review:
			for range p.readyConnections() - p.Stat().TotalConns() {
				p.connectBesideIdle(ctx)
			}
			if p.keeper.hasCold.Swap(false) {
				p.warmIdle(ctx)
			}
		}
	}
}

// connect opens and warms a connection, unless one is idle by now.
func (p *Pool) connect(ctx context.Context, connecting func()) {
	ctx, cancel := context.WithTimeout(ctx, backgroundTimeout)
	defer cancel()

	conn, err := p.Pool.Acquire(context.WithValue(ctx, connectingKey{}, connecting))
	if err != nil {
		return // a request that needs the connection reports the cause
	}
	p.warm(ctx, conn)
}

// connectBesideIdle hides the idle connections for a moment, because pgx opens one only if it has none.
func (p *Pool) connectBesideIdle(ctx context.Context) {
	idle := p.AcquireAllIdle(ctx)
	release := sync.OnceFunc(func() {
		for _, conn := range idle {
			conn.Release()
		}
	})
	defer release()
	defer time.AfterFunc(maxHidden, release).Stop()

	p.connect(ctx, release)
}

// warmIdle warms one connection at a time. Those that are in use are left to the next review.
func (p *Pool) warmIdle(ctx context.Context) {
	for range p.config.Size + 1 {
		var cold *pgxpool.Conn
		idle := p.AcquireAllIdle(ctx)
		if len(idle) < int(p.Stat().TotalConns()) {
			p.keeper.hasCold.Store(true)
		}
		for _, conn := range idle {
			if cold == nil && p.coldFor(conn.Conn()) != nil {
				cold = conn
			} else {
				conn.Release()
			}
		}

		if cold == nil {
			return
		}
		p.warm(ctx, cold)
	}
}

// coldFor returns the Readiness that a connection lacks, or nil.
func (p *Pool) coldFor(conn *pgx.Conn) *Readiness {
	readiness := p.keeper.readiness.Load()
	if readiness == nil || readiness.Warm == nil || conn.PgConn().CustomData()[warmedKey] == readiness {
		return nil
	}
	return readiness
}

// warm releases the connection afterwards.
func (p *Pool) warm(ctx context.Context, conn *pgxpool.Conn) {
	defer conn.Release()
	readiness := p.coldFor(conn.Conn())
	if readiness == nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, backgroundTimeout)
	defer cancel()
	conn.Conn().PgConn().CustomData()[warmedKey] = readiness
	readiness.Warm(ctx, conn.Conn())
}

// needsPing spares an idle connection the round trip if its socket shows nothing. A server that ends a session says so,
// and TCP keepalives find one that has gone.
func needsPing(_ context.Context, idle pgxpool.ShouldPingParams) bool {
	return idle.IdleDuration > pingAfter && !isOpenAndQuiet(socketOf(idle.Conn).Conn)
}

package pgconnect

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"waggle/internal/lib/chans"
)

// Opening a connection and planning its statements takes as long as dozens of short transactions. A pool with
// PoolConfig.Short therefore does both in the background, while its requests share the connections that it has.

const (
	// backgroundTimeout bounds opening or warming one connection.
	backgroundTimeout = 10 * time.Second
	// maxHidden bounds how long idle connections are taken out of a pool to make it open another.
	maxHidden = 5 * time.Millisecond
	// pingAfter is how long a connection must have been idle to be checked, as by default in pgx.
	pingAfter = time.Second
	// warmedKey locates the *Readiness that a connection was warmed for.
	warmedKey = "warmed"
)

// errGrowing makes a request wait as at a connection limit.
var errGrowing = &pgconn.PgError{Severity: "ERROR", Code: tooManyConnections, Message: "all open connections are in use"}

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
	// failedAt is when a connection could last not be opened.
	failedAt atomic.Pointer[time.Time]
	// hasCold says that a connection may need warming.
	hasCold atomic.Bool
}

type (
	// mayWaitKey marks the context of a request that is repeated after errGrowing.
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
	if p.group.isCapped() {
		return 1
	}
	return min(readiness.Connections, p.config.Size)
}

// growsInBackground reports whether a request should wait instead of connecting. After a failure, requests connect by
// themselves for a while, and so learn its cause.
func (p *Pool) growsInBackground(ctx context.Context) bool {
	failedAt := p.keeper.failedAt.Load()
	failed := failedAt != nil && time.Since(*failedAt) < refusalPause
	if failed || ctx.Value(mayWaitKey{}) == nil || p.starving.Load() || p.open() == 0 {
		return false
	}
	chans.Signal(p.keeper.grow)
	return true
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
		p.keeper.failedAt.Store(new(time.Now()))
		return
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

package pgconnect

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/lib/chans"
	"waggle/internal/lib/retry"
)

const (
	tooManyConnections = "53300"
	// refusalPause is how long pools stop growing after the server refused a connection.
	refusalPause = time.Second
	// trimInterval is how long a connection must be unneeded before it is closed. Another broker may be waiting for its slot.
	trimInterval = 4 * time.Second
	// A pool that serves busyRequests in each interval is trimmed in every busyTrims-th. Its demand varies by chance,
	// and a request that must open a connection waits for many round trips.
	busyRequests = 100
	busyTrims    = 15
	// busyShortRequests replaces busyRequests for short requests, whose connections cost more to open.
	busyShortRequests = 20
	// outsideTimeout bounds the retries of a connection outside the pools.
	outsideTimeout = 2 * time.Second
)

// takeoverRetry gives the server time to free the slot of a closed connection.
var takeoverRetry = retry.Policy{Initial: 20 * time.Millisecond, Max: 500 * time.Millisecond}

func isLimit(err error) bool {
	refused, ok := errors.AsType[*pgconn.PgError](err)
	return ok && refused.Code == tooManyConnections
}

// Group is a set of pools that share a connection limit: a cap or a share of their own, and the server's.
//
// Their own limit reserves one slot for each pool, so a request that holds a connection of one pool can get one of
// another. The server reserves nothing, so there a pool without connections may take over the last one of another pool.
type Group struct {
	cap   int
	share share
	pools []*Pool

	connected atomic.Bool // a connection has succeeded at least once
	borrowed  atomic.Int32
	starving  atomic.Int32 // requests that are taking over a slot; other pools must not grow into it
	refusal   atomic.Pointer[refusal]

	rebalancedAt atomic.Pointer[time.Time]

	watchdog *watchdog
	stop     context.CancelFunc
	running  sync.WaitGroup

	stopKeepers context.CancelFunc
	keepers     sync.WaitGroup
}

type refusal struct {
	at  time.Time
	err error
}

// NewGroup creates the pools without connecting. The limit is zero for none, or else at least the number of pools.
func NewGroup(ctx context.Context, limit int, configs ...PoolConfig) (*Group, error) {
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	keeping, stopKeepers := context.WithCancel(context.WithoutCancel(ctx))
	g := &Group{cap: limit, stop: stop, stopKeepers: stopKeepers}
	g.share.reduced = make(chan struct{}, 1)
	g.watchdog = newWatchdog(poolProbes{g})
	for _, config := range configs {
		pool, err := newPool(ctx, g, config)
		if err != nil {
			g.Close()
			return nil, err
		}
		g.pools = append(g.pools, pool)
	}
	for _, p := range g.pools {
		if p.config.Short {
			g.keepers.Go(func() { p.keep(keeping) })
		}
	}
	g.keepers.Go(func() { g.shed(keeping) })
	g.running.Go(func() { g.watchdog.run(ctx) })
	g.running.Go(func() {
		for retry.Sleep(ctx, trimInterval) == nil {
			g.trim()
		}
	})
	return g, nil
}

// Pools returns the pools in the order of their configurations.
func (g *Group) Pools() []*Pool { return g.pools }

// Close waits until every connection has been released.
func (g *Group) Close() {
	g.stopKeepers()
	g.keepers.Wait()

	// The watchdog stops last: a pool may be waiting for a connection to a silent server.
	for _, p := range slices.Backward(g.pools) {
		p.Close()
	}
	g.stop()
	g.running.Wait()
}

// SilentSince returns when the pools' server stopped responding, or the zero time if it responds. Silence is detected
// after four seconds. While it lasts, requests fail immediately with ErrSilent, unless the URL has another host.
func (g *Group) SilentSince() time.Time {
	since := g.watchdog.silentSince.Load()
	if since == 0 {
		return time.Time{}
	}
	return time.Unix(0, since)
}

// trim closes the connections that no request has needed since their pool was last trimmed.
func (g *Group) trim() {
	g.endOverdraft(time.Now())
	for _, p := range g.pools {
		stat := p.Stat()
		requests := stat.AcquireCount() - p.requests
		busy := requests >= busyRequests || p.config.Short && requests >= busyShortRequests
		chans.Signal(p.keeper.review)
		p.requests = stat.AcquireCount()
		p.untrimmed++
		if busy && p.untrimmed < busyTrims && !g.nearLimit() {
			continue
		}

		p.untrimmed = 0
		needed := max(p.peak.Swap(stat.AcquiredConns()), p.config.Keep, p.readyConnections(), 1)
		if surplus := stat.TotalConns() - needed; surplus > 0 {
			p.closeIdle(int(surplus))
		}
	}
}

// nearLimit reports whether the server has recently refused a connection.
func (g *Group) nearLimit() bool {
	last := g.refusal.Load()
	return last != nil && time.Since(last.at) < busyTrims*trimInterval
}

// reclaim frees a slot for taker, which is nil for a connection outside the pools. It leaves each pool keep connections,
// and reports whether any had more. If none is idle, the largest pool closes the next one released.
func (g *Group) reclaim(taker *Pool, keep int32) bool {
	var largest *Pool
	most := keep
	for _, i := range rand.Perm(len(g.pools)) { // among equals, the first may release nothing for a long time
		p := g.pools[i]
		open := p.open()
		if p == taker || open <= keep {
			continue
		}
		if p.closeIdle(1) {
			return true
		}
		if open > most {
			largest, most = p, open
		}
	}
	if largest != nil {
		largest.owes.Store(true)
	}
	return largest != nil
}

// ConnectOutside runs connect, which opens connections outside the pools. While the server refuses them for its
// connection limit, the pools give up spare connections and connect runs again.
func (g *Group) ConnectOutside(ctx context.Context, connect func() error) error {
	delays, deadline := takeoverRetry.Start(), time.Now().Add(outsideTimeout)
	for {
		err := connect()
		if !isLimit(err) || time.Now().After(deadline) {
			return err
		}
		g.refusal.Store(&refusal{time.Now(), err})
		if !g.reclaim(nil, 1) || delays.Wait(ctx) != nil {
			return err
		}
	}
}

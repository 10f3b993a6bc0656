package pgconnect

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/lib/chans"
)

// A group can limit itself in two ways. A cap is fixed, and is never exceeded. A share changes with the size of the
// cluster, and a blocked pool may exceed it a little: its only connection may be busy for minutes.

const (
	// blockedAfter is how long a pool must release no connection, while a request waits, to count as blocked.
	blockedAfter = 500 * time.Millisecond
	// overdraftTime is how long a share stays enlarged after a pool was blocked.
	overdraftTime = 8 * time.Second
	// rebalanceInterval bounds the reconnects of pools that are busy in turn.
	rebalanceInterval = time.Second
)

// errCapped carries the server's SQLSTATE, so that callers treat all kinds of limit alike.
var errCapped = &pgconn.PgError{
	Severity: "ERROR", Code: tooManyConnections,
	Message: "all of this broker's connections are in use: raise --max-connections if it is set, " +
		"or else the server's max_connections",
}

// share is a group's part of the server's connections.
type share struct {
	size      atomic.Int32              // zero for none
	blockedAt atomic.Pointer[time.Time] // nil without an overdraft
	reduced   chan struct{}
}

// SetShare limits a group without a cap to a number of connections: zero for no limit, or else at least the number of
// pools. Surplus connections are closed in the background, once their requests have ended.
func (g *Group) SetShare(connections int) {
	g.share.size.Store(int32(connections))
	chans.Signal(g.share.reduced)
}

// Limited reports whether the cap or the share keeps the pools from opening all their connections.
func (g *Group) Limited() bool {
	size := 0
	for _, p := range g.pools {
		size += int(p.config.Size)
	}
	limit := g.limit()
	return limit > 0 && limit < size
}

// limit returns how many connections the pools and the borrowers may have now, or zero for any number.
func (g *Group) limit() int {
	size := int(g.share.size.Load())
	if g.cap > 0 || size == 0 {
		return g.cap
	}
	if g.share.blockedAt.Load() != nil {
		size += overdraft(size)
	}
	return size
}

// Scarce reports whether the pools should open no connection that they can do without.
func (g *Group) Scarce() bool {
	return g.Limited() && (g.cap > 0 || g.limit() < 2*len(g.pools))
}

// Tight reports whether a pool can have at most three connections, even when it is blocked.
func (g *Group) Tight() bool {
	const spare = 2
	if g.cap > 0 {
		return g.cap <= len(g.pools)+spare
	}
	size := int(g.share.size.Load())
	return size > 0 && size+overdraft(size) <= len(g.pools)+spare
}

func overdraft(share int) int { return max(share/5, 1) }

// overLimit counts a reserved slot for each empty pool. Like overCap, it includes connections that are being opened, so
// concurrent attempts cannot share the last slot.
func (g *Group) overLimit() bool {
	limit := g.limit()
	return limit > 0 && g.slotsInUse(1) > limit
}

// overCap ignores reservations.
func (g *Group) overCap() bool { return g.cap > 0 && g.slotsInUse(0) > g.cap }

func (g *Group) slotsInUse(reserved int32) int {
	used := g.borrowed.Load()
	for _, p := range g.pools {
		used += max(p.Stat().TotalConns(), reserved)
	}
	return int(used)
}

// onlyReservedSlots reports whether the cap leaves no slot for the pools to share. A blocked pool and a borrower then
// take the last connection of another pool.
func (g *Group) onlyReservedSlots() bool {
	return g.cap > 0 && g.cap-int(g.borrowed.Load()) <= len(g.pools)
}

// admit decides whether p may open the connection it has just counted.
func (g *Group) admit(p *Pool) error {
	if g.overCap() {
		return errCapped
	}
	if g.onlyReservedSlots() && g.starving.Load() > 0 && !p.starving.Load() {
		return errCapped // the free slot has just been taken from this pool
	}
	if p.Stat().TotalConns() <= 1 {
		return nil
	}
	if g.overLimit() && !p.mayTakeReserved() {
		return errCapped
	}
	if p.starving.Load() {
		return nil
	}
	if last := g.refusal.Load(); last != nil && time.Since(last.at) < refusalPause {
		return last.err
	}
	if g.starving.Load() > 0 && (g.cap > 0 || g.Limited()) {
		return errCapped
	}
	return nil
}

// mayTakeReserved allows one blocked pool at a time a second connection.
func (p *Pool) mayTakeReserved() bool {
	if !p.blocked.Load() || !p.group.onlyReservedSlots() {
		return false
	}
	for _, pool := range p.group.pools {
		if pool.open() > 1 {
			return false
		}
	}
	return true
}

// rebalance closes an idle spare connection for a pool that makes progress, but has a backlog.
func (g *Group) rebalance(taker *Pool) {
	last := g.rebalancedAt.Load()
	if last != nil && time.Since(*last) < rebalanceInterval || !g.rebalancedAt.CompareAndSwap(last, new(time.Now())) {
		return
	}
	for _, p := range g.pools {
		if p != taker && p.open() > 1 && p.closeIdle(1) {
			return
		}
	}
}

// endOverdraft returns to the share once no pool has been blocked for a while.
func (g *Group) endOverdraft(now time.Time) {
	blockedAt := g.share.blockedAt.Load()
	if blockedAt != nil && now.Sub(*blockedAt) > overdraftTime {
		g.share.blockedAt.CompareAndSwap(blockedAt, nil)
	}
	chans.Signal(g.share.reduced)
}

// shed closes the connections beyond the share until ctx ends.
func (g *Group) shed(ctx context.Context) {
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-g.share.reduced:
		case <-again:
		}

		open := 0
		for _, p := range g.pools {
			open += int(max(p.open(), 1))
		}
		limit := g.limit()
		if g.cap == 0 && limit > 0 && open > limit && g.reclaim(nil, 1) {
			again = time.After(takeoverRetry.Initial)
		}
	}
}

// Borrow takes one slot of the cap away from the pools until release is called. Without a cap it does nothing.
func (g *Group) Borrow(ctx context.Context) (release func(), err error) {
	if g.cap == 0 {
		return func() {}, nil
	}

	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	g.borrowed.Add(1)
	release = func() { g.borrowed.Add(-1) }

	delays := takeoverRetry.Start()
	for g.overCap() || g.overLimit() && !g.onlyReservedSlots() {
		if !g.reclaim(nil, 1) {
			g.reclaim(nil, 0)
		}
		if delays.Wait(ctx) != nil {
			release()
			return nil, fmt.Errorf("%w: %w", ErrExhausted, errCapped)
		}
	}
	return release, nil
}

type lenderKey struct{}

// Lend returns a context in which BorrowIn borrows from this group.
func (g *Group) Lend(ctx context.Context) context.Context {
	return context.WithValue(ctx, lenderKey{}, g)
}

// BorrowIn is Borrow for code that does not know the group. It does nothing unless ctx comes from Lend.
func BorrowIn(ctx context.Context) (release func(), err error) {
	if g, ok := ctx.Value(lenderKey{}).(*Group); ok {
		return g.Borrow(ctx)
	}
	return func() {}, nil
}

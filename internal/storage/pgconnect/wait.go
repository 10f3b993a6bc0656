package pgconnect

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"waggle/internal/lib/retry"
)

const (
	// waitTimeout bounds a request's wait at a connection limit.
	waitTimeout = 10 * time.Second
	// takeoverDelay is how long a request waits for its own pool before it takes a slot from another, which costs a reconnect.
	takeoverDelay = 100 * time.Millisecond
)

// ErrExhausted means that a request waited at a connection limit in vain. Nothing was sent to the server.
var ErrExhausted = errors.New("no database connection became available")

// releaseRetry covers the moment between pgx reporting a release and the connection becoming idle.
var releaseRetry = retry.Policy{Initial: 100 * time.Microsecond, Max: 20 * time.Millisecond}

// do runs a request that starts by acquiring a connection.
func (p *Pool) do(ctx context.Context, request func(context.Context) error) error {
	if err := p.shareOpen(ctx, request); err != nil {
		return maskConnectError(err, p.config.URL)
	}
	return nil
}

// repeat runs the request, and repeats it while a connection limit keeps it from a connection.
func (p *Pool) repeat(ctx context.Context, request func(context.Context) error) error {
	if len(p.head) == 0 {
		if err := request(ctx); !isLimit(err) || !p.group.connected.Load() {
			return err
		}
	}
	queued := time.Now()
	waiting, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	select {
	case p.head <- struct{}{}:
	case <-waiting.Done():
		p.waited.Add(int64(time.Since(queued)))
		return p.exhausted(ctx)
	}
	leave := sync.OnceFunc(func() {
		if p.starving.Swap(false) {
			p.group.starving.Add(-1)
		}
		p.blocked.Store(false)
		p.waited.Add(int64(time.Since(queued)))
		<-p.head
	})
	defer leave()
	ctx = context.WithValue(ctx, acquiredKey{}, leave)
	w := waiter{pool: p, since: time.Now(), polls: releaseRetry.Start(), takeovers: takeoverRetry.Start()}
	for waiting.Err() == nil {
		err := request(ctx)
		if !isLimit(err) {
			return err
		}
		capped := errors.Is(err, errCapped)
		if capped && time.Since(queued) > takeoverDelay && time.Since(w.since) < takeoverDelay {
			p.group.rebalance(p)
		}
		w.wait(waiting, capped)
	}
	return p.exhausted(ctx)
}

// LimitWaits returns how long requests have waited at a connection limit, and how many in vain. Stat has neither.
func (p *Pool) LimitWaits() (total time.Duration, gaveUp int64) {
	return time.Duration(p.waited.Load()), p.gaveUp.Load()
}

func (p *Pool) exhausted(ctx context.Context) error {
	p.gaveUp.Add(1)
	var cause error = errCapped
	if last := p.group.refusal.Load(); last != nil && (p.group.limit() == 0 || time.Since(last.at) < waitTimeout) {
		cause = last.err
	}
	if ctx.Err() != nil {
		cause = fmt.Errorf("%w: %w", ctx.Err(), cause)
	}
	return fmt.Errorf("%w: %w", ErrExhausted, cause)
}

// waiter is the first request in a pool's queue.
type waiter struct {
	pool             *Pool
	since            time.Time
	polls, takeovers retry.Backoff
}

// wait returns when another attempt may succeed.
func (w *waiter) wait(ctx context.Context, capped bool) {
	p := w.pool
	delay := w.polls.Next()
	waited := time.Since(w.since)
	overdue := waited > takeoverDelay
	empty := p.open() == 0 && (!capped || overdue && p.group.onlyReservedSlots())
	blocked := capped && waited > blockedAfter
	if blocked {
		p.group.share.blockedAt.Store(new(time.Now()))
	}
	p.blocked.Store(blocked)

	if empty || overdue {
		if !p.starving.Swap(true) {
			p.group.starving.Add(1)
		}
		// Spare connections go first, but they may all be busy for a long time.
		spare := p.group.reclaim(p, 1)
		if empty && (!spare || overdue) || p.mayTakeReserved() {
			p.group.reclaim(p, 0)
		}
		delay = w.takeovers.Next()
		if capped { // the server is not asked, so an attempt costs little
			delay = min(delay, takeoverDelay/2)
		}
	}
	select {
	case <-p.released:
		w.since = time.Now()
		w.polls.Reset()
	case <-time.After(delay):
	case <-ctx.Done():
	}
}

// Acquire takes a connection.
func (p *Pool) Acquire(ctx context.Context) (conn *pgxpool.Conn, err error) {
	err = p.do(ctx, func(ctx context.Context) error { conn, err = p.Pool.Acquire(ctx); return err })
	return conn, err
}

// Begin starts a transaction.
func (p *Pool) Begin(ctx context.Context) (pgx.Tx, error) { return p.BeginTx(ctx, pgx.TxOptions{}) }

// BeginTx starts a transaction with options.
func (p *Pool) BeginTx(ctx context.Context, options pgx.TxOptions) (tx pgx.Tx, err error) {
	err = p.do(ctx, func(ctx context.Context) error { tx, err = p.Pool.BeginTx(ctx, options); return err })
	return tx, err
}

// Ping checks that the server responds.
func (p *Pool) Ping(ctx context.Context) error { return p.do(ctx, p.Pool.Ping) }

// Exec runs a statement.
func (p *Pool) Exec(ctx context.Context, sql string, args ...any) (tag pgconn.CommandTag, err error) {
	err = p.do(ctx, func(ctx context.Context) error { tag, err = p.Pool.Exec(ctx, sql, args...); return err })
	return tag, err
}

// Query runs a query. Unlike pgx, it may return nil rows with an error.
func (p *Pool) Query(ctx context.Context, sql string, args ...any) (rows pgx.Rows, err error) {
	err = p.do(ctx, func(ctx context.Context) error { rows, err = p.Pool.Query(ctx, sql, args...); return err })
	return rows, err
}

// QueryRow returns a row whose Scan runs the query.
func (p *Pool) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	return scanFunc(func(dest ...any) error {
		return p.do(ctx, func(ctx context.Context) error { return p.Pool.QueryRow(ctx, sql, args...).Scan(dest...) })
	})
}

type scanFunc func(dest ...any) error

// Scan implements pgx.Row.
func (f scanFunc) Scan(dest ...any) error { return f(dest...) }

package pgconnect

import (
	"context"
	"time"

	"waggle/internal/lib/chans"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// hooks follows a pool's connections through pgx's tracing interfaces, which also see those held by rows and transactions.
type hooks struct {
	Tracer
	pool *Pool
}

// acquiredKey is the context key of a function to call as soon as a waiting request has its connection.
type acquiredKey struct{}

// TraceConnectStart implements pgx.ConnectTracer.
func (hooks) TraceConnectStart(ctx context.Context, _ pgx.TraceConnectStartData) context.Context {
	return ctx
}

// TraceConnectEnd implements pgx.ConnectTracer.
func (h hooks) TraceConnectEnd(_ context.Context, data pgx.TraceConnectEndData) {
	if data.Err == nil {
		h.pool.group.connected.Store(true)
	} else if isLimit(data.Err) {
		h.pool.group.refusal.Store(&refusal{time.Now(), data.Err})
	}
}

// TraceAcquireStart implements pgxpool.AcquireTracer.
func (hooks) TraceAcquireStart(ctx context.Context, _ *pgxpool.Pool, _ pgxpool.TraceAcquireStartData) context.Context {
	return ctx
}

// TraceAcquireEnd implements pgxpool.AcquireTracer.
func (h hooks) TraceAcquireEnd(ctx context.Context, pool *pgxpool.Pool, data pgxpool.TraceAcquireEndData) {
	if data.Err != nil {
		return
	}
	if used := pool.Stat().AcquiredConns(); used > h.pool.peak.Load() {
		h.pool.peak.Store(used) // a lost update costs one reconnect at most
	}
	if acquired, ok := ctx.Value(acquiredKey{}).(func()); ok {
		acquired()
	}
}

// TraceRelease implements pgxpool.ReleaseTracer.
func (h hooks) TraceRelease(_ *pgxpool.Pool, data pgxpool.TraceReleaseData) {
	if h.pool.owes.CompareAndSwap(true, false) {
		Close(data.Conn)
		return
	}
	chans.Signal(h.pool.released)
}

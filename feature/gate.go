package feature

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"waggle/pg"

	"github.com/google/uuid"
	"golang.org/x/time/rate"
)

const (
	maxTenants = 10_000
	// minBurst lets the largest request through at any rate.
	minBurst = 256
	// A count is reused for recountEvery, or for recountFull if it would refuse. Slow counts are reused for longer.
	recountEvery = time.Minute
	recountFull  = time.Second
	// ampleRoom is far more than a broker adds before it counts again.
	ampleRoom = 500_000
)

// Gate enforces one feature's grant, rate limit and row quota. The quota is soft: a broker sees the rows of its peers at its next count.
type Gate struct {
	// MostRows, if set, returns a cheap upper bound for the rows of all tenants. It replaces the count of a tenant
	// while it is far below the quota.
	MostRows func(context.Context, *pg.DB) (int64, error)

	env   Env
	quota int64
	count func(context.Context, uuid.UUID) (int64, error)

	mu      sync.Mutex // guards tenants
	tenants map[uuid.UUID]*usage
}

type usage struct {
	limiter   *rate.Limiter
	rows      atomic.Int64
	countedAt atomic.Int64 // Unix nanoseconds

	counting sync.Mutex // guards took
	took     time.Duration
}

// NewGate returns a gate that allows each tenant quota rows, as counted by count.
func NewGate(env Env, quota int64, count func(context.Context, uuid.UUID) (int64, error)) *Gate {
	return &Gate{env: env, quota: quota, count: count, tenants: map[uuid.UUID]*usage{}}
}

func (g *Gate) usage(tenant uuid.UUID) *usage {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.tenants[tenant] == nil {
		if len(g.tenants) >= maxTenants {
			clear(g.tenants)
		}
		g.tenants[tenant] = &usage{limiter: rate.NewLimiter(rate.Limit(g.env.Rate), max(g.env.Rate, minBurst))}
	}
	return g.tenants[tenant]
}

// Allow checks the grant and the rate limit.
func (g *Gate) Allow(tenant uuid.UUID, operations int) error {
	if len(g.env.Tenants) > 0 && !slices.Contains(g.env.Tenants, tenant) {
		return Refuse(http.StatusForbidden, "feature_gated", "this tenant is not listed in --feature-tenants")
	}
	if !g.usage(tenant).limiter.AllowN(time.Now(), operations) {
		return Refuse(http.StatusTooManyRequests, "rate_limited", "more than %d operations per second; retry later or raise --feature-rate", g.env.Rate)
	}
	return nil
}

// Room returns how many rows the tenant may add, when it wants to add up to wanted.
func (g *Gate) Room(ctx context.Context, tenant uuid.UUID, wanted int) (int64, error) {
	u := g.usage(tenant)
	if wanted > 0 && u.counting.TryLock() { // concurrent requests use the previous count
		defer u.counting.Unlock()
		valid := max(recountEvery, 200*u.took)
		if u.rows.Load()+int64(wanted) > g.quota {
			valid = max(recountFull, 10*u.took)
		}
		if began := time.Now(); began.Sub(time.Unix(0, u.countedAt.Load())) > valid {
			rows, err := g.measure(ctx, tenant)
			if err != nil {
				return 0, err
			}
			u.took = time.Since(began)
			u.rows.Store(rows)
			u.countedAt.Store(began.UnixNano())
		}
	}
	return max(g.quota-u.rows.Load(), 0), nil
}

// measure returns the tenant's rows, or an upper bound that leaves ample room.
func (g *Gate) measure(ctx context.Context, tenant uuid.UUID) (int64, error) {
	farBelow := min(g.quota/4*3, g.quota-ampleRoom)
	if g.MostRows != nil && farBelow > 0 {
		most, err := g.MostRows(ctx, g.env.DB)
		if err != nil || most <= farBelow {
			return most, err
		}
	}
	return g.count(ctx, tenant)
}

// Add records a committed change in the tenant's number of rows.
func (g *Gate) Add(tenant uuid.UUID, rows int64) { g.usage(tenant).rows.Add(rows) }

// Usage summarizes the counts that gates hold.
type Usage struct {
	// Tenants is the number of tenants with a count, and Hot the number at 90% of a quota or more.
	Tenants, Hot int
	// Age is that of the oldest count.
	Age time.Duration
}

// UsageOf summarizes the gates.
func UsageOf(gates ...*Gate) Usage {
	var age time.Duration
	counted, hot := map[uuid.UUID]bool{}, map[uuid.UUID]bool{}
	for _, g := range gates {
		g.mu.Lock()
		for tenant, u := range g.tenants {
			if at := u.countedAt.Load(); at != 0 {
				counted[tenant], age = true, max(age, time.Since(time.Unix(0, at)))
			}
			if u.rows.Load() >= g.quota-g.quota/10 {
				hot[tenant] = true
			}
		}
		g.mu.Unlock()
	}
	return Usage{Tenants: len(counted), Hot: len(hot), Age: age}
}

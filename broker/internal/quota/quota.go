// Package quota limits the queues, partitions and groups of each tenant. Every broker counts for itself and caches the
// result, so a tenant may end up slightly above a limit.
package quota

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/singleflight"

	"waggle/pg"
)

// ErrExceeded means that the tenant has as many queues, partitions or groups as it may.
var ErrExceeded = errors.New("tenant limit reached")

// countFor is how long a count is believed; refusalFor, when it would refuse.
const (
	countFor     = time.Minute
	refusalFor   = time.Second
	maxCountings = 10_000
)

// ampleRoom is more partitions than a broker creates at a time without Admit.
const ampleRoom = 4096

// Limiter caches what tenants have. It is safe for concurrent use.
type Limiter struct {
	read    Count
	timeout time.Duration
	max     pg.TenantCounts

	counts  singleflight.Group // by tenant
	mu      sync.Mutex         // guards tenants
	tenants map[uuid.UUID]*counting
}

type counting struct {
	at  time.Time
	has pg.TenantCounts
	// isRenewing says that a new count is being read in the background.
	isRenewing bool
}

// Count reads what a tenant has from the database.
type Count func(context.Context, uuid.UUID) (pg.TenantCounts, error)

// New returns a limiter that allows each call of count the given time.
func New(limits pg.TenantCounts, count Count, timeout time.Duration) *Limiter {
	return &Limiter{read: count, timeout: timeout, max: limits, tenants: map[uuid.UUID]*counting{}}
}

// Admit lets the tenant have so much more, or refuses with ErrExceeded. It decides on one count, because another call
// may replace the remembered one at any time.
func (l *Limiter) Admit(ctx context.Context, tenant uuid.UUID, more pg.TenantCounts) error {
	if known := l.remembered(tenant); known != nil {
		age := time.Since(known.at)
		if age <= countFor && l.take(known, more) {
			return nil
		}
		if age <= refusalFor {
			return ErrExceeded
		}
	}

	fresh, err := l.count(ctx, tenant)
	if err != nil {
		return err
	}
	if !l.take(fresh, more) {
		return ErrExceeded
	}
	return nil
}

// HasRoom reports whether the tenant's last count, however old, was far below its limit of partitions. The caller may
// then create a few without Admit, and must report them with Created.
func (l *Limiter) HasRoom(tenant uuid.UUID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	known := l.tenants[tenant]
	return known != nil && known.has.Partitions+ampleRoom <= l.max.Partitions
}

// SafeTotal returns a number of partitions, of all tenants together, below which each has room as with HasRoom. It is
// not positive if the limit is low.
func (l *Limiter) SafeTotal() int64 { return l.max.Partitions - ampleRoom }

// Created counts partitions that were made without Admit. It renews an old count in the background.
func (l *Limiter) Created(tenant uuid.UUID, partitions int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	known := l.tenants[tenant]
	if known == nil || partitions == 0 {
		return
	}

	known.has.Partitions += int64(partitions)
	if time.Since(known.at) > countFor && !known.isRenewing {
		known.isRenewing = true
		go l.renew(tenant)
	}
}

// renew forgets the count if it cannot be read, so that Admit decides.
func (l *Limiter) renew(tenant uuid.UUID) {
	if _, err := l.count(context.Background(), tenant); err != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.tenants, tenant)
	}
}

// remembered returns the tenant's last count, or nil.
func (l *Limiter) remembered(tenant uuid.UUID) *counting {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tenants[tenant]
}

// count reads and remembers what a tenant has. Concurrent calls share the query, which is slow with many partitions.
func (l *Limiter) count(ctx context.Context, tenant uuid.UUID) (*counting, error) {
	fresh, err, _ := l.counts.Do(tenant.String(), func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), l.timeout)
		defer cancel()
		has, err := l.read(ctx, tenant)
		if err != nil {
			return nil, err
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if len(l.tenants) >= maxCountings {
			clear(l.tenants)
		}
		l.tenants[tenant] = &counting{at: time.Now(), has: has}
		return l.tenants[tenant], nil
	})
	if err != nil {
		return nil, err
	}
	return fresh.(*counting), nil
}

// take adds to a count if the sum is within the limits.
func (l *Limiter) take(c *counting, more pg.TenantCounts) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	sum := pg.TenantCounts{
		Queues: c.has.Queues + more.Queues, Partitions: c.has.Partitions + more.Partitions,
		Groups: c.has.Groups + more.Groups,
	}
	if more.Queues > 0 && sum.Queues > l.max.Queues || more.Partitions > 0 && sum.Partitions > l.max.Partitions ||
		more.Groups > 0 && sum.Groups > l.max.Groups {
		return false
	}
	c.has = sum
	return true
}

// Fits is Admit without counting the additions.
func (l *Limiter) Fits(ctx context.Context, tenant uuid.UUID, more pg.TenantCounts) error {
	known := l.remembered(tenant)
	if known == nil || time.Since(known.at) > refusalFor {
		var err error
		if known, err = l.count(ctx, tenant); err != nil {
			return err
		}
	}

	l.mu.Lock()
	trial := *known
	l.mu.Unlock()
	if !l.take(&trial, more) {
		return ErrExceeded
	}
	return nil
}

// Package clocklimit tells a job's transactions the latest time that the database's clock may show when they commit.
// That keeps a job from deleting by age when the clock steps forward while the job runs.
package clocklimit

import (
	"context"
	"errors"
	"time"
)

// ErrPassed means that a transaction was rolled back, because the database's clock was past the limit.
var ErrPassed = errors.New("the database's clock stepped forward during the transaction")

type key struct{}

type limit struct {
	latest time.Time // by the database's clock
	set    time.Time // by this process's monotonic clock
}

// With returns a context whose limit is latest now. The limit advances with this process's monotonic clock.
func With(ctx context.Context, latest time.Time) context.Context {
	return context.WithValue(ctx, key{}, limit{latest: latest, set: time.Now()})
}

// From returns the present limit of a context, if it has one.
func From(ctx context.Context) (latest time.Time, found bool) {
	l, found := ctx.Value(key{}).(limit)
	if !found {
		return time.Time{}, false
	}
	return l.latest.Add(time.Since(l.set)), true
}

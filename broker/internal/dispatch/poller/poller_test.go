package poller

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/broker/internal/fixture"
	"waggle/internal/testkit"
	"waggle/pg"
	"waggle/pg/changefeed"
	"waggle/pg/pgtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

func TestSchedule(t *testing.T) {
	t.Parallel()
	timing := DefaultTiming()
	timing.UrgentPollInterval = 150 * time.Millisecond
	const age = 10 * time.Millisecond
	waiters, requested := demand{hasWaiters: true}, demand{isRequested: true}

	for _, row := range []struct {
		name     string
		schedule schedule
		demand   demand
		want     time.Duration
	}{
		{"idle", schedule{}, demand{}, timing.IdlePollInterval - age},
		{"a waiting pop", schedule{}, waiters, timing.PollInterval - age},
		{"a hint", schedule{isHinted: true}, waiters, timing.HintPollInterval - age},
		{"a request", schedule{}, requested, 0},
		{"a failure", schedule{isFailing: true, isHinted: true}, waiters, timing.FailedPollInterval - age},
		{"a request after a failure", schedule{isFailing: true}, requested, timing.UrgentPollInterval - age},
		{"on demand", schedule{isOnDemand: true}, waiters, timing.IdlePollInterval},
		{"a hint on demand", schedule{isOnDemand: true, isHinted: true}, demand{}, timing.HintPollInterval - age},
		{"a request on demand", schedule{isOnDemand: true}, requested, 0},
	} {
		now := time.Now()
		row.schedule.lastFull = now.Add(-age)
		assert.Equal(t, row.want, row.schedule.untilNext(row.demand, &timing, now), row.name)
	}
}

// steppedTarget holds each poll at its end, until the test gives it a result.
type steppedTarget struct {
	scopes   chan Scope
	results  chan error
	failures chan error
}

func (steppedTarget) HasWaiters() bool { return false }

func (steppedTarget) Select(changefeed.Changes) []*Watch { return nil }

func (steppedTarget) Appended(context.Context, []pg.Written) error { return nil }

func (steppedTarget) Checked(context.Context, Scope, *pg.Look, bool) error { return nil }

func (s steppedTarget) Failed(err error, _ time.Time) { s.failures <- err }

func (s steppedTarget) Complete(ctx context.Context, scope Scope) error {
	s.scopes <- scope
	select {
	case err := <-s.results:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// start returns a poller with two groups and a fresh safe point.
func start(t *testing.T) (p *Poller, target steppedTarget, a, b *Watch) {
	t.Parallel()
	base := fixture.New(t, pgtest.New(t).URL)
	timing := DefaultTiming()
	timing.PollTimeout, timing.SafePointInterval = time.Hour, time.Hour
	target = steppedTarget{scopes: make(chan Scope, 10), results: make(chan error), failures: make(chan error, 10)}
	p = New(Config{DB: base.DB, Logger: zap.NewNop(), Target: target, Timing: &timing})
	p.StopPeriodicPolls()
	a, b = p.Watch(1, 1), p.Watch(1, 2)
	base.Tasks.Go(func() { p.Run(base.Tasks.Context()) })

	done := p.PollNow()
	target.finish(done, nil)
	return p, target, a, b
}

func (s steppedTarget) finish(done <-chan struct{}, err error) Scope {
	scope := <-s.scopes
	s.results <- err
	<-done
	return scope
}

func TestOnlyAPollThatBeganLaterSatisfiesARequest(t *testing.T) {
	p, target, a, _ := start(t)
	early := time.Now()
	running := p.Await(early, a)
	<-target.scopes

	late := time.Now()
	next := p.Await(late, a)
	require.Equal(t, running, p.Await(early, a), "requests share a poll")
	require.NotEqual(t, running, next)

	target.results <- nil
	<-running
	require.Nil(t, p.Await(early, a))
	require.NotNil(t, p.Await(late, a))
	target.finish(next, nil)
	require.Nil(t, p.Await(late, a))
}

func TestAPartialPollCoversOnlyItsGroups(t *testing.T) {
	p, target, a, b := start(t)
	arrived := time.Now()
	require.Equal(t, Scope{Reads: map[*Watch]bool{a: true}}, target.finish(p.Await(arrived, a), nil))
	require.Nil(t, p.Await(arrived, a))
	require.True(t, p.Status().PolledAt.Before(arrived))

	require.True(t, target.finish(p.AwaitFull(arrived, a, b), nil).IsFull)
	require.Nil(t, p.Await(arrived, a, b))
	require.Nil(t, p.Await(arrived))
}

func TestAFailedPollSatisfiesNoRequest(t *testing.T) {
	p, target, a, _ := start(t)
	arrived, failure := time.Now(), errors.New("failed")
	target.finish(p.Await(arrived, a), failure)
	require.Equal(t, failure, <-target.failures)
	require.True(t, p.Status().IsFailing)

	require.True(t, target.finish(p.Await(arrived, a), nil).IsFull)
	require.False(t, p.Status().IsFailing)
}

func TestTheSafePointEndsWithTheLastGroup(t *testing.T) {
	p, _, a, b := start(t)
	p.Unwatch(a)
	require.NotZero(t, p.Status().SafePoint)
	p.Unwatch(b)
	require.NoError(t, p.Begin(t.Context()))
	require.Zero(t, p.Status().SafePoint)

	p.Watch(2, 3)
	require.NoError(t, p.Begin(t.Context()))
	require.NotZero(t, p.Status().SafePoint)
}

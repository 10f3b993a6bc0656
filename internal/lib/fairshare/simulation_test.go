package fairshare

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const ms = time.Millisecond

var (
	busy        = Caller{Tenant: [16]byte{1}, Credential: "a"}
	sibling     = Caller{Tenant: [16]byte{1}, Credential: "b"}
	otherTenant = Caller{Tenant: [16]byte{2}, Credential: "a"}
)

// simulation is a gate before a server that works on two requests at a time. Its clock is virtual.
type simulation struct {
	*Gate
	ctx     context.Context
	workers chan struct{}
	clients sync.WaitGroup
}

func simulate(t *testing.T, run func(*testing.T, *simulation)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		s := &simulation{Gate: NewGate(), ctx: ctx, workers: make(chan struct{}, 2)}
		defer func() {
			cancel()
			s.clients.Wait()
			require.Zero(t, s.Stats().Open)
			require.Zero(t, s.running)
		}()
		run(t, s)
	})
}

func (s *simulation) work(cost time.Duration) func() {
	return func() {
		s.workers <- struct{}{}
		time.Sleep(cost)
		<-s.workers
	}
}

func (s *simulation) request(caller Caller, serve func()) time.Duration {
	began := time.Now()
	if ticket, err := s.Enter(s.ctx, caller, Kind{}); err == nil {
		serve()
		ticket.Done()
	}
	return time.Since(began)
}

// flood returns the count of its served requests.
func (s *simulation) flood(caller Caller, connections int, cost time.Duration) *atomic.Int64 {
	served := new(atomic.Int64)
	for range connections {
		s.clients.Go(func() {
			for ; s.ctx.Err() == nil; served.Add(1) {
				s.request(caller, s.work(cost))
			}
		})
	}
	time.Sleep(time.Second)
	return served
}

// median makes a hundred requests.
func (s *simulation) median(caller Caller, serve func()) time.Duration {
	var samples []time.Duration
	for range 100 {
		time.Sleep(17 * ms)
		samples = append(samples, s.request(caller, serve))
	}
	slices.Sort(samples)
	return samples[len(samples)/2]
}

// hardToPlease is fast only in a probe.
func (s *simulation) hardToPlease() {
	s.mu.Lock()
	probing := s.probe.ticket != nil
	s.mu.Unlock()
	if !probing {
		time.Sleep(50 * ms)
	}
}

func rateOf(served *atomic.Int64, during func()) float64 {
	before, began := served.Load(), time.Now()
	during()
	return float64(served.Load()-before) / time.Since(began).Seconds()
}

func TestAQuietCallerPassesAFlood(t *testing.T) {
	for name, quiet := range map[string]Caller{"tenant": otherTenant, "credential": sibling} {
		for _, connections := range []int{8, 80, 800} {
			for _, cost := range []time.Duration{ms, 5 * ms} {
				t.Run(fmt.Sprint(name, "/", connections, "/", cost), func(t *testing.T) {
					simulate(t, func(t *testing.T, s *simulation) {
						s.flood(busy, connections, cost)
						require.LessOrEqual(t, s.median(quiet, s.work(ms)), 3*ms)
					})
				})
			}
		}
	}
}

func TestEqualCallersNeverWait(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		s.flood(busy, 80, ms)
		require.Zero(t, s.Stats().Waited)
		s.flood(otherTenant, 60, ms)
		require.Zero(t, s.Stats().Waited)
	})
}

func TestACallerThatTheFloodDoesNotSlowSetsNoLimit(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		served := s.flood(busy, 80, ms)
		rate := rateOf(served, func() { s.median(otherTenant, func() { time.Sleep(20 * ms) }) })
		require.Zero(t, s.Stats().Limit)
		require.Greater(t, rate, 1900.0)
	})
}

func TestARareCallerToleratesMore(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		s.flood(busy, 8, 5*ms)
		for range 10 {
			s.request(otherTenant, s.work(ms))
			require.Zero(t, s.Stats().Limit)
			time.Sleep(15 * time.Second)
		}
	})
}

func TestTheLimitEndsWithTheQuietCaller(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		s.flood(busy, 80, ms)
		s.median(otherTenant, s.work(ms))
		require.NotZero(t, s.Stats().Limit)
		time.Sleep(time.Second)
		require.Zero(t, s.Stats().Limit)
	})
}

func TestAnUnaffectedCallerCannotRaiseTheLimit(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		s.flood(busy, 80, ms)
		s.clients.Go(func() {
			for s.ctx.Err() == nil {
				s.request(sibling, func() { time.Sleep(ms / 2) })
			}
		})
		require.LessOrEqual(t, s.median(otherTenant, s.work(ms)), 3*ms)
	})
}

func TestManyCredentialsGiveATenantNoLargerShare(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		s.flood(busy, 8, ms)
		for i := range 200 {
			s.clients.Go(func() { s.flood(Caller{Tenant: busy.Tenant, Credential: fmt.Sprint(i)}, 1, ms) })
		}
		s.median(otherTenant, s.work(ms))
		require.LessOrEqual(t, s.median(otherTenant, s.work(ms)), 2*maxPassing*ms)
	})
}

func TestASmallerFloodGetsItsShare(t *testing.T) {
	for _, smaller := range []Caller{otherTenant, sibling} {
		simulate(t, func(t *testing.T, s *simulation) {
			s.flood(busy, 400, ms)
			served := s.flood(smaller, 16, ms)
			require.Greater(t, rateOf(served, func() { time.Sleep(2 * time.Second) }), 600.0)
		})
	}
}

func TestAThirdTenantKeepsItsConcurrency(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		s.request(busy, func() {})
		s.limit = limit{requests: 1, protected: &latency{endedAt: time.Now(), gap: time.Minute}}
		s.callers.busiest.current = 800

		var requests sync.WaitGroup
		for range maxPassing {
			requests.Go(func() { s.request(otherTenant, func() { time.Sleep(ms) }) })
		}
		requests.Wait()
		require.Zero(t, s.Stats().Waited)
	})
}

func TestProbesBesideASlowRequestKeepToTheirShare(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		served := s.flood(busy, 8, ms)
		s.clients.Go(func() { s.request(busy, func() { time.Sleep(time.Minute) }) })
		rate := rateOf(served, func() {
			for i := range 2000 {
				s.request(Caller{Credential: fmt.Sprint(i / 2)}, func() { time.Sleep(ms) })
			}
		})
		require.Greater(t, rate, 1800.0)
	})
}

func TestAQuietCallerCannotStarveOthers(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		s.workers = make(chan struct{}, 100)
		served := s.flood(busy, 100, 10*ms)
		s.median(otherTenant, s.hardToPlease)
		require.Greater(t, rateOf(served, func() { s.median(otherTenant, s.hardToPlease) }), 10_000.0/maxLoss/1.5)
	})
}

func TestALongWaitRaisesTheLimit(t *testing.T) {
	now := time.Now()
	l := limit{requests: 2, protected: &latency{endedAt: now}}
	l.review(intervalStats{began: now.Add(-interval), longestWait: maxWait + ms}, 800, now)
	l.lower(&Ticket{latency: l.protected}, stepDown, 800)
	require.Greater(t, l.requests, 2.0)
}

func TestBlockedRequestsStopCounting(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		s.request(busy, func() {
			s.limit = limit{requests: 1, protected: &latency{endedAt: time.Now(), gap: time.Minute}}
			s.callers.busiest.current = 2
			require.Equal(t, interval, s.request(busy, func() {}))
		})
	})
}

func TestASlowProbeOrRequestHoldsOthersUpOnlyBriefly(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		served := s.flood(busy, 8, ms)
		s.clients.Go(func() { s.request(busy, func() { time.Sleep(time.Minute) }) })
		s.request(otherTenant, s.work(ms))
		rate := rateOf(served, func() { s.request(otherTenant, func() { time.Sleep(time.Second) }) })
		require.InDelta(t, 1750, rate, 50)
	})
}

func TestCallersAreBoundedAndEvicted(t *testing.T) {
	simulate(t, func(t *testing.T, s *simulation) {
		for i := range 2 * maxCredentials {
			s.IsQuiet(Caller{Credential: fmt.Sprint(i)})
		}
		require.Equal(t, maxCredentials+1, s.Stats().Callers)
		for i := range maxCallers {
			s.IsQuiet(Caller{Tenant: [16]byte{1, byte(i), byte(i >> 8)}})
		}
		require.Equal(t, maxCallers+1, s.Stats().Callers)

		time.Sleep(2 * evictAfter)
		s.IsQuiet(busy)
		require.Equal(t, 1, s.Stats().Callers)
	})
}

func TestASemaphoreServesTenantsAndCredentialsInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSemaphore(0)
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		require.Error(t, s.Acquire(gone, sibling))

		served := make(chan Caller)
		for _, caller := range []Caller{busy, busy, busy, sibling, otherTenant, otherTenant} {
			go func() {
				_ = s.Acquire(t.Context(), caller)
				served <- caller
			}()
			synctest.Wait()
		}
		for _, next := range []Caller{busy, otherTenant, sibling, otherTenant, busy, busy} {
			s.Release()
			require.Equal(t, next, <-served)
		}
	})
}

func BenchmarkUncontended(b *testing.B) {
	g := NewGate()
	b.ReportAllocs()
	for b.Loop() {
		ticket, _ := g.Enter(b.Context(), busy, Kind{})
		ticket.Done()
	}
}

package delivery

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/delivery/store"
	"waggle/internal/domain/taskinfo"
)

// sharingModel checks each delivery of an app against limits that it computes from the jobs alone.
type sharingModel struct {
	*simApp
	t      *testing.T
	random *rand.Rand
	limits map[string]taskinfo.Limits
	// running has the leases that have not been completed, and left counts the jobs that have not.
	running []modelStart
	left    int
	// starts has the times at which each gate was passed since its rate last changed.
	starts map[gate][]time.Time
}

type modelStart struct {
	group   *sim
	lease   uuid.UUID
	message Delivered
	ends    time.Time
}

func TestRandomClaimsKeepSharedLimitsAndFinishEveryJob(t *testing.T) {
	t.Parallel()
	for seed := range uint64(100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newSharingModel(t, seed)
			for range 400 {
				m.step()
			}

			for turn := 0; m.left > 0; turn++ {
				require.Less(t, turn, 3000, "%d jobs are stuck", m.left)
				m.claimSome(m.groups()[turn%3], nil)
				for len(m.running) > 0 {
					m.endLease()
				}
				m.pass(200 * time.Millisecond)
			}
		})
	}
}

func newSharingModel(t *testing.T, seed uint64) *sharingModel {
	m := &sharingModel{t: t, random: rand.New(rand.NewPCG(seed, 2)), starts: map[gate][]time.Time{}}
	draw := func(name string) taskinfo.Limit {
		limit := pick(m.random, taskinfo.Limit{Concurrency: 1}, taskinfo.Limit{Concurrency: 3, Rate: 2},
			taskinfo.Limit{Rate: 120, Per: 60, Burst: 5})
		limit.Name, limit.By = name, pick(m.random, "", "customer", "region")
		return limit
	}

	x, y := draw("x"), draw("y")
	m.limits = map[string]taskinfo.Limits{}
	var rules []store.TaskRule
	for _, task := range modelTasks {
		limits := pick(m.random, taskinfo.Limits{}, taskinfo.Limits{x}, taskinfo.Limits{x, y},
			taskinfo.Limits{y, draw(""), x, draw("")})
		m.limits[task] = limits.Named(task)
		rules = append(rules, ruleWith(task, limits...))
	}

	m.simApp = newSimApp(t, 2, rules...)
	for _, s := range m.groups() {
		s.jobs.Fair = seed%3 == 0
		for i, task := range modelTasks {
			s.dedicate(int64(10+i), task)
		}
	}
	return m
}

func (m *sharingModel) step() {
	s := pick(m.random, m.groups()...)
	switch n := m.random.IntN(100); {
	case n < 20:
		index := m.random.IntN(len(modelTasks))
		job := simJob{task: modelTasks[index], customer: pick(m.random, "p", "q"), region: pick(m.random, "n", "s")}
		s.submit(pick(m.random, 1, int64(10+index)), 1, job)
		m.left++
	case n < 60:
		m.claimSome(s, pick(m.random, nil, modelTasks[:1], modelTasks[1:]))
	case n < 80:
		m.endLease()
	case n < 93:
		m.pass(pick(m.random, 50*time.Millisecond, time.Second, 31*time.Second))
	case n < 98:
		g := m.gateOf(pick(m.random, "x", "y", "a"), pick(m.random, "", "p", "n"))
		m.set(g, taskinfo.Override{Concurrency: pick(m.random, 0, 1, 4)}, pick(m.random, 0, 0, 2*time.Second))
	default:
		pick(m.random, s.brokers...).state = nil
	}
}

func (m *sharingModel) gateFor(limit taskinfo.Limit, job simJob) gate {
	return m.gateOf(limit.Name, map[string]string{"customer": job.customer, "region": job.region}[limit.By])
}

func (m *sharingModel) claimSome(s *sim, known []string) {
	broker, batch := m.random.IntN(len(s.brokers)), pick(m.random, 1, 3, 100)
	if m.random.IntN(5) == 0 {
		s.round(broker, func(r *rules) bool {
			_, err := r.claim(s.newClaim(broker, batch))
			require.NoError(m.t, err)
			return false
		})
	}

	lease, taken := s.claimTasks(broker, batch, known...)
	for _, message := range taken {
		m.running = append(m.running, modelStart{s, lease, message, s.now.Add(s.policy.LeaseTime)})
		job := s.jobOf(message)
		for _, limit := range m.limits[job.task] {
			m.checkStart(limit, m.gateFor(limit, job))
		}
	}
}

func (m *sharingModel) checkStart(limit taskinfo.Limit, g gate) {
	now := m.high.now
	whole, own := m.overrides[gate{Limit: g.Limit}], m.overrides[g]
	require.LessOrEqual(m.t, max(whole.HeldUntil, own.HeldUntil), now.UnixMicro(), "held")

	leased := 0
	for _, start := range m.running {
		job := start.group.jobOf(start.message)
		isAt := func(other taskinfo.Limit) bool { return m.gateFor(other, job) == g }
		if start.ends.After(now) && slices.ContainsFunc(m.limits[job.task], isAt) {
			leased++
		}
	}
	require.LessOrEqual(m.t, leased, cmp.Or(own.Concurrency, whole.Concurrency, limit.Concurrency, leased))

	m.starts[g] = append(m.starts[g], now)
	for i, since := range m.starts[g] {
		allowed := limit.Capacity() + now.Sub(since).Seconds()*limit.PerSecond() + 1e-9
		require.True(m.t, limit.Rate == 0 || float64(len(m.starts[g])-i) <= allowed, "rate of %+v", limit)
	}
}

func (m *sharingModel) endLease() {
	if len(m.running) == 0 {
		return
	}

	i := m.random.IntN(len(m.running))
	start := m.running[i]
	m.running = slices.Delete(m.running, i, i+1)
	if start.ends.After(start.group.now) {
		start.group.ack(start.lease, Completed, start.message)
		m.left--
	}
}

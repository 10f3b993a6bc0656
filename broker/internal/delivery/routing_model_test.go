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

var modelTasks = []string{"a", "b", "c", "d"}

// routingModel checks each claim against rules that it computes from the jobs alone.
type routingModel struct {
	*sim
	random *rand.Rand
	// unfinished has the jobs that have not been completed, with their lease or nil.
	unfinished map[store.Place]*modelLease
	// deliveries has the times at which each gate was passed since the rules last changed.
	deliveries map[simJob][]time.Time
}

type modelLease struct {
	id   uuid.UUID
	ends time.Time
}

func TestRandomClaimsKeepLimitsAndOrderAndLeaveNothingBehind(t *testing.T) {
	t.Parallel()
	for seed := range uint64(150) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &routingModel{sim: newRoutedSim(t, 3), random: rand.New(rand.NewPCG(seed, 1))}
			m.unfinished = map[store.Place]*modelLease{}
			m.jobs.Fair = seed%3 == 0
			for i, task := range modelTasks {
				m.dedicate(int64(10+i), task)
			}

			m.changeRules()
			for range 300 {
				m.step()
			}
		})
	}
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func (m *routingModel) step() {
	switch n := m.random.IntN(100); {
	case n < 25:
		m.submitOne()
	case n < 60:
		m.claimSome()
	case n < 85:
		m.endLease()
	case n < 98:
		m.now = m.now.Add(pick(m.random, 100*time.Millisecond, time.Second, 31*time.Second))
	default:
		m.changeRules()
	}
}

func (m *routingModel) changeRules() {
	var rules []store.TaskRule
	for _, task := range modelTasks {
		limit := taskinfo.Limit{
			Concurrency: pick(m.random, 0, 0, 1, 3), Rate: pick(m.random, 0, 0, 0.5, 2),
			By: pick(m.random, "", "customer", "region"),
		}
		rule := limited(task, limit)
		rule.Paused = m.random.IntN(6) == 0
		rules = append(rules, rule)
	}
	m.route(rules...)
	m.balances, m.deliveries = nil, map[simJob][]time.Time{}
}

func (m *routingModel) submitOne() {
	index := m.random.IntN(len(modelTasks))
	job := simJob{task: modelTasks[index], customer: pick(m.random, "x", "y", "z"), region: pick(m.random, "n", "s")}
	partition := pick(m.random, 1, 2, int64(10+index))
	if partition < 10 {
		job.key = pick(m.random, "", "k", "l")
	}

	m.unfinished[store.Place{Partition: partition, Offset: int64(len(m.keys[partition]))}] = nil
	m.submit(partition, 1, job)
}

func (m *routingModel) ruleFor(job simJob) store.TaskRule {
	return m.tasks[slices.Index(modelTasks, job.task)]
}

func (m *routingModel) limitFor(job simJob) taskinfo.Limit { return m.ruleFor(job).Limits.Plain() }

func (m *routingModel) gateFor(job simJob) simJob {
	values := map[string]string{"customer": job.customer, "region": job.region}
	return simJob{task: job.task, customer: values[m.limitFor(job).By]}
}

func (m *routingModel) isLeased(at store.Place) bool {
	lease := m.unfinished[at]
	return lease != nil && lease.ends.After(m.now)
}

// obstacle returns why the job must not go to a worker with these tasks now, or nothing.
func (m *routingModel) obstacle(at store.Place, known []string) string {
	job := m.contents[at]
	rule, gate := m.limitFor(job), m.gateFor(job)
	leased := 0
	for other := range m.unfinished {
		sameKey := job.key != "" && other.Partition == at.Partition && m.contents[other].key == job.key
		if sameKey && other.Offset < at.Offset {
			return "key"
		}
		if m.isLeased(other) && m.gateFor(m.contents[other]) == gate {
			leased++
		}
	}

	switch {
	case m.isLeased(at):
		return "leased"
	case len(known) > 0 && !slices.Contains(known, job.task):
		return "unknown"
	case m.ruleFor(job).Paused:
		return "paused"
	case rule.Concurrency > 0 && leased >= rule.Concurrency:
		return "concurrency"
	case rule.Rate > 0 && m.exceedsRate(gate, rule.Rate):
		return "rate"
	}
	return ""
}

// exceedsRate reports whether another delivery would be too many for a period that ends now.
func (m *routingModel) exceedsRate(gate simJob, rate float64) bool {
	times := m.deliveries[gate]
	for i, since := range times {
		if float64(len(times)-i+1) > max(rate, 1)+m.now.Sub(since).Seconds()*rate+1e-9 {
			return true
		}
	}
	return false
}

func (m *routingModel) claimSome() {
	known := pick(m.random, nil, modelTasks[:1], modelTasks[1:3], modelTasks[2:])
	broker, batch := m.random.IntN(len(m.brokers)), pick(m.random, 1, 3, 100)
	if m.random.IntN(5) == 0 {
		m.round(broker, func(r *rules) bool {
			_, err := r.claim(m.newClaim(broker, batch))
			require.NoError(m.t, err)
			return false
		})
	}

	lease, taken := m.claimTasks(broker, batch, known...)
	for _, message := range taken {
		at := store.Place{Partition: message.Partition, Offset: message.Offset}
		require.Contains(m.t, m.unfinished, at)
		require.Empty(m.t, m.obstacle(at, known), "delivered %v", at)

		gate := m.gateFor(m.contents[at])
		m.unfinished[at] = &modelLease{id: lease, ends: m.now.Add(m.policy.LeaseTime)}
		m.deliveries[gate] = append(m.deliveries[gate], m.now)
	}
	if len(taken) == batch {
		return
	}

	for at := range m.unfinished {
		if m.obstacle(at, known) == "" {
			require.True(m.t, m.isAtRate(at), "left behind %v", at)
		}
	}
}

// isAtRate allows for rounding, if a token is due at this very moment.
func (m *routingModel) isAtRate(at store.Place) bool {
	job := m.contents[at]
	m.now = m.now.Add(-time.Microsecond)
	defer func() { m.now = m.now.Add(time.Microsecond) }()
	return m.limitFor(job).Rate > 0 && m.exceedsRate(m.gateFor(job), m.limitFor(job).Rate)
}

func (m *routingModel) endLease() {
	var leased []store.Place
	for at := range m.unfinished {
		if m.isLeased(at) {
			leased = append(leased, at)
		}
	}
	if len(leased) == 0 {
		return
	}
	slices.SortFunc(leased, func(a, b store.Place) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	})

	at, verdict := pick(m.random, leased...), pick(m.random, Completed, Completed, Retry)
	m.ack(m.unfinished[at].id, verdict, Delivered{Record: &Record{Partition: at.Partition, Offset: at.Offset}})
	m.unfinished[at] = nil
	if verdict == Completed {
		delete(m.unfinished, at)
	}
}

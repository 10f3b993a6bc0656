package delivery

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/delivery/store"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
)

// simJob is a job of a task. customer and region are its arguments.
type simJob struct{ task, key, customer, region string }

func (j simJob) fill(content *Content) {
	content.Metadata = content.Metadata.WithHeader([]byte(taskinfo.TaskHeader), []byte(j.task))
	content.Payload = fmt.Appendf(nil, `{"customer":%q,"region":%q}`, j.customer, j.region)
}

func newRoutedSim(t *testing.T, brokers int, rules ...store.TaskRule) *sim {
	s := newSim(t, true, brokers)
	s.contents = map[store.Place]simJob{}
	s.route(rules...)
	return s
}

func limited(task string, limit taskinfo.Limit) store.TaskRule {
	return store.TaskRule{Name: task, Limits: taskinfo.StoredLimits(limit, nil)}
}

// route changes the rules, which makes every broker load the group again.
func (s *sim) route(rules ...store.TaskRule) {
	s.jobs.Routed, s.tasks = true, rules
	for _, b := range s.brokers {
		b.state = nil
	}
}

func (s *sim) catchUpBalances(b *simBroker) {
	for _, row := range s.balances {
		if row.Version > b.state.balancesVersion {
			b.state.addBalances([]store.Usage{row})
		}
	}
	b.state.balancesVersion = int64(len(s.changes))
}

func (s *sim) submit(partition int64, count int, job simJob) {
	for range count {
		s.contents[store.Place{Partition: partition, Offset: int64(len(s.keys[partition]))}] = job
		s.push(partition, job.key)
	}
}

func (s *sim) dedicate(partition int64, task string) {
	for _, b := range s.brokers {
		b.feed.SetOwner(partition, task, false)
	}
}

func (s *sim) claimTasks(broker, batch int, tasks ...string) (uuid.UUID, []Delivered) {
	claim := s.newClaim(broker, batch)
	claim.Tasks = taskinfo.SetOf(tasks...)
	return s.claimOn(broker, claim)
}

func (s *sim) jobOf(m Delivered) simJob {
	return s.contents[store.Place{Partition: m.Partition, Offset: m.Offset}]
}

func (s *sim) customersOf(messages []Delivered) (customers []string) {
	for _, m := range messages {
		customers = append(customers, s.jobOf(m).customer)
	}
	return customers
}

// eventOf runs a round, and returns what its broker would be told.
func (s *sim) eventOf(work func(*rules)) (event *Event) {
	s.round(0, func(r *rules) bool {
		work(r)
		g := &Group{engine: &Engine{}}
		g.view.Store(uncachedView(false))
		event = (&Tx{group: g, rules: r}).event([]int64{1})
		return true
	})
	return event
}

func completes(t *testing.T, lease uuid.UUID, m Delivered) func(*rules) {
	return func(r *rules) {
		_, err := r.ack([]Ack{{Partition: m.Partition, Offset: m.Offset, Lease: lease}})
		require.NoError(t, err)
	}
}

func TestAClaimTakesOnlyItsTasksAndMessagesWithoutOne(t *testing.T) {
	t.Parallel()
	s := newRoutedSim(t, 2)
	s.submit(1, 1, simJob{task: "python"})
	s.submit(1, 1, simJob{task: "node"})
	s.push(1, "")
	s.submit(1, 1, simJob{task: "no name"})
	s.submit(1, 1, simJob{task: "python"})

	_, node := s.claimTasks(0, 10, "node")
	require.Equal(t, []int64{1, 2, 3}, offsetsOf(node))
	_, python := s.claimTasks(1, 10, "python")
	require.Equal(t, []int64{0, 4}, offsetsOf(python))
	require.Equal(t, 1, python[0].Attempt)
}

func TestOpenJobsOfSeveralTasksGoInTheOrderOfTheirPartition(t *testing.T) {
	t.Parallel()
	s := newRoutedSim(t, 1)
	for _, task := range []string{"b", "a", "a", "c", "b", "a"} {
		s.submit(1, 1, simJob{task: task})
	}
	s.claimTasks(0, 10, "other")

	for offset := range int64(6) {
		_, next := s.claim(1)
		require.Equal(t, []int64{offset}, offsetsOf(next))
	}
}

func TestAHeldJobBlocksOnlyItsKey(t *testing.T) {
	t.Parallel()
	s := newRoutedSim(t, 1)
	s.submit(1, 1, simJob{task: "python", key: "a"})
	s.submit(1, 1, simJob{task: "node", key: "a"})
	s.submit(1, 1, simJob{task: "node", key: "b"})

	_, node := s.claimTasks(0, 10, "node")
	require.Equal(t, []int64{2}, offsetsOf(node))

	claim := s.newClaim(0, 10)
	claim.Tasks, claim.PerKey = taskinfo.SetOf("python"), 10
	lease, python := s.claimOn(0, claim)
	require.Equal(t, []int64{0}, offsetsOf(python), "the next job of the key is of another task")

	s.ack(lease, Completed, python...)
	_, node = s.claimTasks(0, 10, "node")
	require.Equal(t, []int64{1}, offsetsOf(node))
}

func TestThePartitionOfAHeldTaskIsNotRead(t *testing.T) {
	t.Parallel()
	for name, rule := range map[string]store.TaskRule{
		"without a worker": {Name: "unknown"},
		"paused":           {Name: "paused", Paused: true},
		"concurrency":      limited("known", taskinfo.Limit{Concurrency: 1}),
		"rate":             limited("known", taskinfo.Limit{Rate: 1}),
	} {
		for _, fair := range []bool{false, true} {
			s := newRoutedSim(t, 1, rule)
			s.jobs.Fair = fair
			s.dedicate(1, rule.Name)
			s.submit(1, 100, simJob{task: rule.Name})
			s.submit(2, 3, simJob{task: "free"})

			_, taken := s.claimTasks(0, 10, "paused", "known", "free")
			held := s.cursors[1]
			require.Len(t, taken, 3+held.Leased, name)
			require.LessOrEqual(t, held.Open, 1, name)
			require.Equal(t, held.Leased, held.Open, name)
		}
	}
}

func TestAnOrphanedTaskGoesToAnyWorkerUnlessItIsPaused(t *testing.T) {
	t.Parallel()
	s := newRoutedSim(t, 1, store.TaskRule{Name: "gone", Orphaned: true, Paused: true})
	s.submit(1, 1, simJob{task: "gone"})
	_, none := s.claim(10)
	require.Empty(t, none)

	s.route(store.TaskRule{Name: "gone", Orphaned: true})
	_, taken := s.claimTasks(0, 10, "other")
	require.Len(t, taken, 1)
}

func TestALimitCountsJobsThatWereLeasedBeforeItWasKnown(t *testing.T) {
	t.Parallel()
	s := newRoutedSim(t, 1)
	s.jobs.Routed = false
	s.submit(1, 4, simJob{task: "sync", customer: "a", region: "north"})
	s.submit(1, 1, simJob{task: "sync", customer: "b", region: "north"})
	s.submit(1, 1, simJob{task: "sync", customer: "c", region: "south"})
	s.claim(2)

	s.route(limited("sync", taskinfo.Limit{Concurrency: 3, By: "region"}))
	_, byRegion := s.claim(10)
	require.Equal(t, []string{"a", "c"}, s.customersOf(byRegion))

	s.route(limited("sync", taskinfo.Limit{Concurrency: 3, By: "customer"}))
	_, byCustomer := s.claim(10)
	require.Equal(t, []string{"b"}, s.customersOf(byCustomer))
}

func TestValuesWithABacklogTakeTurns(t *testing.T) {
	t.Parallel()
	s := newRoutedSim(t, 1, limited("sync", taskinfo.Limit{Concurrency: 100, By: "customer"}))
	s.submit(1, 5000, simJob{task: "sync", customer: "large"})
	s.submit(1, 5, simJob{task: "sync", customer: "small"})

	small := 0
	for range 14 {
		lease, taken := s.claim(1)
		if s.jobOf(taken[0]).customer == "small" {
			small++
		}
		s.ack(lease, Completed, taken...)
	}
	require.Equal(t, 5, small)
}

func TestTakingTurnsUsesAboutHalfOfMaxOpen(t *testing.T) {
	t.Parallel()
	s := newRoutedSim(t, 1, limited("sync", taskinfo.Limit{Concurrency: 100, By: "customer"}))
	s.jobs.MaxOpen = 20_000
	s.submit(1, 20_000, simJob{task: "sync", customer: "large"})

	for range 20 {
		s.claim(1)
	}
	require.InDelta(t, 10_000, s.cursors[1].Open, 2*fillWindow)
}

func TestARateAllowsOneSecondsBurstAndCountsRetries(t *testing.T) {
	t.Parallel()
	s := newRoutedSim(t, 2, limited("sync", taskinfo.Limit{Rate: 2, By: "customer"}))
	s.submit(1, 10, simJob{task: "sync", customer: "a"})
	s.submit(1, 1, simJob{task: "sync", customer: "b"})

	s.round(0, func(r *rules) bool {
		_, err := r.claim(s.newClaim(0, 10))
		require.NoError(t, err)
		return false // its tokens are not lost
	})
	lease, burst := s.claim(10)
	require.Equal(t, []string{"a", "a", "b"}, s.customersOf(burst))

	s.ack(lease, Retry, burst[0])
	_, none := s.claimTasks(1, 10, "sync")
	require.Empty(t, none)

	event := s.eventOf(func(r *rules) { _, _ = r.claim(s.newClaim(0, 10)) })
	require.Equal(t, 500*time.Millisecond, event.Wake)
	s.now = s.now.Add(event.Wake)
	_, retried := s.claimTasks(1, 10, "sync")
	require.Equal(t, []int64{0}, offsetsOf(retried))
}

func TestARateRefillsAfterTheClockIsSetBack(t *testing.T) {
	t.Parallel()
	s := newRoutedSim(t, 1, limited("sync", taskinfo.Limit{Rate: 1}))
	s.submit(1, 3, simJob{task: "sync"})
	s.claim(10)

	s.now = s.now.Add(-time.Hour)
	_, none := s.claim(10)
	require.Empty(t, none)
	s.now = s.now.Add(time.Second)
	_, next := s.claim(10)
	require.Len(t, next, 1)
}

func TestTheBalancesOfAGroupAreLimited(t *testing.T) {
	t.Parallel()
	s := newRoutedSim(t, 1, limited("sync", taskinfo.Limit{Rate: 0.1, By: "customer"}))
	s.jobs.MaxOpen = 100
	delivered := 0
	drain := func() {
		for lease, taken := s.claim(10); len(taken) > 0; lease, taken = s.claim(10) {
			delivered += len(taken)
			s.ack(lease, Completed, taken...)
		}
	}
	for customer := range 130 {
		s.submit(1, 1, simJob{task: "sync", customer: fmt.Sprint(customer)})
	}

	drain()
	require.Equal(t, 100, delivered)
	s.now = s.now.Add(10 * time.Second)
	drain()
	require.Equal(t, 130, delivered)
	require.Len(t, s.brokers[0].state.balances, 30)
}

func TestTheEndOfALeaseWakesPopsOnlyIfAJobMayWaitForIt(t *testing.T) {
	t.Parallel()
	s := newRoutedSim(t, 1,
		limited("render", taskinfo.Limit{Concurrency: 1}),
		limited("sync", taskinfo.Limit{Concurrency: 1, By: "customer"}))
	s.submit(1, 1, simJob{task: "render"})
	s.submit(1, 2, simJob{task: "sync", customer: "busy"})
	s.submit(1, 1, simJob{task: "sync", customer: "quiet"})
	s.submit(1, 1, simJob{task: "free"})
	s.submit(1, 1, simJob{task: "unknown"})
	lease, taken := s.claimTasks(0, 10, "render", "sync", "free")
	require.Equal(t, []int64{0, 1, 3, 4}, offsetsOf(taken))

	first := s.eventOf(func(*rules) {})
	require.Equal(t, []int64{1}, first.Ready, "a worker that knows the last job may wait")
	require.NotZero(t, first.Announce)

	for i, wakes := range []bool{true, true, false, false} {
		event := s.eventOf(completes(t, lease, taken[i]))
		require.Equal(t, wakes, event.Available, i)
		require.Equal(t, wakes, event.Announce != 0, i)
		require.Empty(t, event.Ready, i)
	}
}

func TestARoundReportsTheAttemptsOfTasks(t *testing.T) {
	t.Parallel()
	s := newRoutedSim(t, 1)
	s.submit(1, 1, simJob{task: "render"})
	lease, taken := s.claim(1)

	s.now = s.now.Add(3 * time.Second)
	failure := s.eventOf(func(r *rules) { _, _ = r.ack([]Ack{{Partition: 1, Lease: lease, Verdict: Failed}}) })
	want := taskinfo.Attempt{Task: "render", Outcome: jobinfo.AttemptFailed, Duration: 3 * time.Second}
	require.Equal(t, []taskinfo.Attempt{want}, failure.Attempts)

	lease, _ = s.claim(1)
	s.now = s.now.Add(time.Second)
	want.Outcome, want.State, want.Duration = jobinfo.AttemptCompleted, jobinfo.Completed, time.Second
	require.Equal(t, []taskinfo.Attempt{want}, s.eventOf(completes(t, lease, taken[0])).Attempts)
}

func TestAFeedForgetsTheOwnersOfEmptyPartitions(t *testing.T) {
	t.Parallel()
	feed := NewFeed()
	for id := range int64(2 * spareOwners) {
		feed.SetOwner(id, "task", true)
	}
	feed.Offer(7)
	feed.collect()
	require.Equal(t, map[int64]string{7: "task"}, feed.owners)
	require.Len(t, feed.bulk, 1)
}

func TestASuspectJobWithoutAWorkerWakesPopsOnlyOnce(t *testing.T) {
	t.Parallel()
	s := newRoutedSim(t, 1)
	s.policy.DeliveryLimit = 5
	s.submit(1, 2, simJob{task: "python"})
	for range suspectAfter {
		s.claim(2)
		s.now = s.now.Add(time.Hour)
	}
	require.Equal(t, []int64{1}, s.eventOf(func(*rules) {}).Ready)
	require.Empty(t, s.eventOf(func(*rules) {}).Ready)

	lease, alone := s.claim(2)
	require.Equal(t, []int64{1}, s.eventOf(completes(t, lease, alone[0])).Ready, "the other has waited for that lease")
}

func TestAFairClaimDoesNotVisitThePartitionsOfAHeldTask(t *testing.T) {
	t.Parallel()
	s := newRoutedSim(t, 1, store.TaskRule{Name: "paused", Paused: true})
	s.jobs.Fair = true
	s.dedicate(1, "paused")
	s.submit(1, 1, simJob{task: "paused"})

	s.round(0, func(r *rules) bool {
		_, err := r.claim(s.newClaim(0, 10))
		require.NoError(t, err)
		require.Empty(t, r.log.(*simLog).positions)
		return true
	})
}

func TestTheValuesOfOneTaskDoNotStopTheRatesOfOthers(t *testing.T) {
	t.Parallel()
	s := newRoutedSim(t, 1,
		limited("digest", taskinfo.Limit{Rate: taskinfo.MinRate, By: "customer"}),
		limited("sms", taskinfo.Limit{Rate: 10}), limited("sync", taskinfo.Limit{Rate: 10, By: "customer"}))
	s.jobs.MaxOpen = 100
	for customer := range 100 {
		s.submit(1, 1, simJob{task: "digest", customer: fmt.Sprint(customer)})
	}
	for lease, taken := s.claim(10); len(taken) > 0; lease, taken = s.claim(10) {
		s.ack(lease, Completed, taken...)
	}

	for _, task := range []string{"digest", "sms", "sync"} {
		s.submit(1, 1, simJob{task: task, customer: "new"})
	}
	_, taken := s.claim(10)
	require.Equal(t, []int64{101, 102}, offsetsOf(taken))
}

func TestOpenAndUnreadJobsTakeTurnsAtTheirLimit(t *testing.T) {
	t.Parallel()
	for _, limit := range []taskinfo.Limit{{Concurrency: 1}, {Rate: 1}} {
		for _, fair := range []bool{false, true} {
			s := newRoutedSim(t, 1, limited("render", limit))
			s.jobs.Fair = fair
			s.dedicate(2, "render")
			s.submit(2, 30, simJob{task: "render"})
			for key := range 30 {
				s.submit(1, 1, simJob{task: "render", key: fmt.Sprint(key)})
			}

			byPartition := map[int64]int{}
			for range 20 {
				lease, taken := s.claim(10)
				require.Len(t, taken, 1)
				s.claim(10)
				byPartition[taken[0].Partition]++
				s.ack(lease, Completed, taken...)
				s.now = s.now.Add(time.Second)
			}
			require.InDelta(t, 10, byPartition[2], 1, "%+v, fair: %t", limit, fair)
		}
	}
}

func TestValuesAtTheirLimitAreNotPassedAgain(t *testing.T) {
	t.Parallel()
	s := newRoutedSim(t, 1, limited("sync", taskinfo.Limit{Rate: 0.1, By: "customer"}))
	for customer := range 100 {
		s.submit(1, 3, simJob{task: "sync", customer: fmt.Sprint(customer)})
	}
	requireBatch := func() {
		lease, taken := s.claim(1000)
		require.Len(t, taken, 100)
		s.ack(lease, Completed, taken...)
	}

	requireBatch()
	s.claim(1000)
	line := s.brokers[0].state.partitions[1].lines[ordinary]["sync"]
	require.Zero(t, line.turns.Len())
	require.Equal(t, 10*time.Second, s.eventOf(func(r *rules) { r.hasReady(nil) }).Wake)

	s.now = s.now.Add(-time.Hour)
	s.claim(1000)
	s.now = s.now.Add(10 * time.Second)
	requireBatch()
}

func TestARoutedGroupHasALimitOfItsOwnForReplays(t *testing.T) {
	t.Parallel()
	r := &rules{state: newState(true), jobs: store.JobSettings{MaxOpen: MaxOpen}}
	r.open, r.replays = MaxOpen, maxOpenReplays
	require.Zero(t, r.roomForReplays())

	r.routeBy(nil, nil)
	require.Equal(t, replaysPerRound, r.roomForReplays())

	r.jobs.Suspends = true
	require.Equal(t, MaxReadAhead-maxOpenReplays, r.roomForReplays())

	r.jobs.MaxOpen = 500
	require.Zero(t, r.roomForReplays())
}

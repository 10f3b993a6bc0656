package delivery

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/taskinfo"
)

var oneAtATime = taskinfo.Limit{Name: "api", Concurrency: 1}

func (s *sim) tasksOf(messages []Delivered) (tasks []string) {
	for _, m := range messages {
		tasks = append(tasks, s.jobOf(m).task)
	}
	return tasks
}

func (s *sim) requireClaim(broker, count int, tasks ...string) {
	s.t.Helper()
	_, taken := s.claimTasks(broker, 100, tasks...)
	require.Len(s.t, taken, count)
}

func TestAJobTakesFromAllItsLimitsOrNone(t *testing.T) {
	t.Parallel()
	rate := taskinfo.Limit{Name: "api", Rate: 3, Per: 60, Burst: 3}
	a := newSimApp(t, 1, ruleWith("table", rate, taskinfo.Limit{Concurrency: 1}), ruleWith("page", rate))
	a.normal.submit(1, 5, simJob{task: "table"})
	a.normal.requireClaim(0, 1)

	a.low.submit(1, 5, simJob{task: "page"})
	a.low.requireClaim(0, 2)
	a.pass(19 * time.Second)
	a.low.requireClaim(0, 0)
	a.pass(time.Second)
	a.normal.requireClaim(0, 0)
	a.low.requireClaim(0, 1)
}

func TestTasksWithTheirOwnWorkersTakeTurns(t *testing.T) {
	t.Parallel()
	tasks := []string{"a", "b", "c"}
	for _, by := range []string{"", "customer"} {
		limit := taskinfo.Limit{Name: "api", Concurrency: 1, By: by}
		a := newSimApp(t, 3, ruleWith("a", limit), ruleWith("b", limit), ruleWith("c", limit))
		s := a.normal
		for i, task := range tasks {
			s.dedicate(int64(i+1), task)
			s.submit(int64(i+1), 10, simJob{task: task})
		}

		var order []string
		lease, running := s.claimTasks(0, 10, "a")
		for turn := range 9 {
			for i, task := range tasks {
				s.requireClaim(i, 0, task)
			}
			s.ack(lease, Completed, running...)
			a.pass(time.Second)

			// The worker that has just finished asks first.
			last := int(running[0].Partition - 1)
			for i := last; len(order) == turn; i = (i + 1) % len(tasks) {
				lease, running = s.claimTasks(i, 10, tasks[i])
				order = append(order, s.tasksOf(running)...)
			}
		}
		require.Equal(t, []string{"a", "b", "c", "a", "b", "c", "a", "b", "c"}, order, by)
	}
}

func TestTasksGetEqualSharesOfARate(t *testing.T) {
	t.Parallel()
	tasks := []string{"a", "b", "c", "d"}
	for name, workers := range map[string][][]string{"one": {tasks}, "each": {{"a"}, {"b"}, {"c"}, {"d"}}} {
		limit := taskinfo.Limit{Name: "api", Rate: 2000, Burst: 100}
		a := newSimApp(t, 4, ruleWith("a", limit), ruleWith("b", limit), ruleWith("c", limit), ruleWith("d", limit))
		s := a.normal
		for i, task := range tasks {
			s.dedicate(int64(i+1), task)
			s.submit(int64(i+1), 2000, simJob{task: task})
		}

		started := map[string]int{}
		for range 100 {
			a.pass(10 * time.Millisecond)
			for i, known := range workers {
				_, taken := s.claimTasks(i, 100, known...)
				for _, task := range s.tasksOf(taken) {
					started[task]++
				}
			}
		}
		for _, task := range tasks {
			require.InDelta(t, 520, started[task], 110, "%s: %v", name, started)
		}
	}
}

func TestAWaiterThatTakesNothingIsPassedOver(t *testing.T) {
	t.Parallel()
	a := newSimApp(t, 1, ruleWith("page", oneAtATime))
	a.low.submit(1, 2, simJob{task: "page"})
	a.high.submit(7, 1, simJob{task: "page"})
	lease, running := a.low.claim(1)
	a.high.requireClaim(0, 0)
	a.low.requireClaim(0, 0)

	require.Equal(t, []int64{7}, a.low.eventOf(completes(t, lease, running[0])).Siblings)
	a.pass(time.Hour)
	yielded := a.low.eventOf(func(r *rules) { _, _ = r.claim(a.low.newClaim(0, 10)) })
	require.Equal(t, yieldWait, yielded.Wake)
	require.Equal(t, []int64{7}, yielded.Siblings)

	a.pass(yieldLimit - time.Millisecond)
	a.low.requireClaim(0, 0)
	a.pass(time.Millisecond)
	a.low.requireClaim(0, 1)
}

func TestOnlyAJobThatAWorkerCouldTakeHoldsALowerPriority(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(*sim){
		"the worker is full": func(high *sim) {
			high.submit(1, 2, simJob{task: "page"})
			lease, running := high.claim(1)
			high.ack(lease, Completed, running...)
		},
		"another broker has taken it": func(high *sim) {
			high.submit(1, 1, simJob{task: "page"})
			lease, running := high.claim(10)
			high.requireClaim(1, 0)
			high.ack(lease, Completed, running...)
			high.requireClaim(1, 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newSimApp(t, 2, ruleWith("page", oneAtATime))
			a.high.dedicate(1, "page")
			leave(a.high)
			a.low.submit(1, 1, simJob{task: "page"})
			a.low.requireClaim(0, 1)
		})
	}
}

func TestAHigherPriorityHoldsOnlyItsOwnValue(t *testing.T) {
	t.Parallel()
	a := newSimApp(t, 1, ruleWith("sync", taskinfo.Limit{Rate: 1, By: "customer"}))
	a.high.submit(1, 5, simJob{task: "sync", customer: "acme"})
	a.high.requireClaim(0, 1)

	a.pass(time.Second)
	a.low.submit(1, 1, simJob{task: "sync", customer: "acme"})
	a.low.submit(1, 1, simJob{task: "sync", customer: "globex"})
	_, taken := a.low.claim(10)
	require.Equal(t, []string{"globex"}, a.low.customersOf(taken))
}

func TestAnUnclassifiedLeaseOfASiblingCountsForEveryValue(t *testing.T) {
	t.Parallel()
	a := newSimApp(t, 1)
	a.low.submit(1, 1, simJob{task: "sync", customer: "acme"})
	lease, running := a.low.claim(1)

	a.high.route(ruleWith("sync", taskinfo.Limit{Concurrency: 1, By: "customer"}))
	a.high.submit(1, 1, simJob{task: "sync", customer: "acme"})
	a.high.requireClaim(0, 0)
	a.low.ack(lease, Completed, running...)
	a.high.requireClaim(0, 1)
}

func TestTheBacklogInTheOwnPartitionOfAValueIsNotRead(t *testing.T) {
	t.Parallel()
	for _, fair := range []bool{false, true} {
		s := newSimApp(t, 1, ruleWith("sync", taskinfo.Limit{Concurrency: 2, By: "customer"})).normal
		s.jobs.Fair = fair
		s.brokers[0].feed.SetOwner(1, "sync", true)
		s.submit(1, 5000, simJob{task: "sync", customer: "large"})

		for range 5 {
			s.submit(2, 1, simJob{task: "sync", customer: "small"})
			lease, taken := s.claim(10)
			require.Equal(t, []string{"large", "large", "small"}, s.customersOf(taken))
			require.Equal(t, 3, s.cursors[1].Open)
			s.ack(lease, Completed, taken...)
		}
	}
}

func TestOnlyAClaimOfALimitedJobSharesAndOverridesAreReadTogether(t *testing.T) {
	t.Parallel()
	a := newSimApp(t, 1, ruleWith("sync", taskinfo.Limit{Concurrency: 1, By: "customer"}))
	s := a.normal
	s.submit(1, 3, simJob{task: "free"})
	s.requireClaim(0, 3)
	require.Zero(t, a.shares)

	for customer := range 50 {
		s.submit(1, 1, simJob{task: "sync", customer: fmt.Sprint(customer)})
		a.set(a.gateOf("sync", fmt.Sprint(customer)), taskinfo.Override{Rate: 1}, time.Duration(customer%2)*time.Hour)
	}
	s.requireClaim(0, 25)
	require.Equal(t, 1, a.shares)
	require.LessOrEqual(t, a.lookups, 2)

	require.Equal(t, recheckInterval, s.eventOf(func(r *rules) { _, _ = r.claim(s.newClaim(0, 10)) }).Wake)
	a.pass(-24 * time.Hour) // the holds do not last a day longer
	s.requireClaim(0, 0)
	a.pass(time.Hour)
	s.requireClaim(0, 25)
}

func TestABrokerWithoutTheKeyLeavesTheValuesOfJobsAlone(t *testing.T) {
	t.Parallel()
	a := newSimApp(t, 2, ruleWith("sync", taskinfo.Limit{Concurrency: 2, By: "customer"}))
	s := a.normal
	s.submit(1, 1, simJob{task: "sync", customer: "acme"})
	s.requireClaim(0, 1)

	secret := a.secret
	a.secret = nil
	s.submit(1, 2, simJob{task: "sync", customer: "acme"})
	s.submit(1, 1, simJob{task: "free"})
	s.round(1, func(r *rules) bool {
		claimed, err := r.claim(s.newClaim(1, 10))
		require.NoError(t, err)
		require.Equal(t, []string{"free"}, s.tasksOf(claimed.Messages))
		require.ErrorContains(t, claimed.Unreadable, "the limits of app")
		return true
	})

	a.secret = secret
	s.requireClaim(0, 1)
}

func TestATaskThatOneLimitHoldsDoesNotSlowTheOthersOfAnother(t *testing.T) {
	t.Parallel()
	db, api := taskinfo.Limit{Name: "db", Concurrency: 1}, taskinfo.Limit{Name: "api", Concurrency: 1}
	for name, block := range map[string]func(*simApp){
		"hold": func(a *simApp) { a.set(a.gateOf("api", ""), taskinfo.Override{}, time.Hour) },
		"long job": func(a *simApp) {
			a.normal.submit(1, 1, simJob{task: "slow"})
			a.normal.requireClaim(0, 1)
			a.high.requireClaim(0, 0)
			a.pass(time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newSimApp(t, 1, ruleWith("both", db, api), ruleWith("query", db), ruleWith("slow", api))
			a.high.submit(1, 1, simJob{task: "both"})
			a.low.submit(1, 5, simJob{task: "query"})
			block(a)

			for range 5 {
				lease, running := a.low.claim(10)
				require.Len(t, running, 1)
				a.high.requireClaim(0, 0)
				a.low.ack(lease, Completed, running...)
			}
		})
	}
}

func TestAValuesOwnPartitionIsReadWhileNoBrokerTriesItAgain(t *testing.T) {
	t.Parallel()
	s := newRoutedSim(t, 1, limited("sync", taskinfo.Limit{Concurrency: 1, By: "customer"}))
	s.brokers[0].feed.SetOwner(1, "sync", true)
	s.submit(1, 5, simJob{task: "sync", customer: "large"})
	s.requireClaim(0, 1)
	require.Empty(t, s.brokers[0].feed.stalled)
}

func TestTheLogOfALargeQuotaKeepsFewRows(t *testing.T) {
	t.Parallel()
	quota := taskinfo.Limit{Rate: 301, Per: taskinfo.MaxPer, Burst: 301, By: "customer"}
	a := newSimApp(t, 2, ruleWith("sync", quota))
	s := a.normal
	start := func(broker int, customer string) int {
		s.submit(1, 1, simJob{task: "sync", customer: customer})
		lease, taken := s.claimTasks(broker, 1)
		s.ack(lease, Completed, taken...)
		a.pass(10 * time.Second)
		return len(taken)
	}

	start(0, "quiet")
	for i := range 301 {
		require.Equal(t, 1, start(i%2, "busy"))
	}
	require.Less(t, len(a.usage), 12)
	require.Equal(t, int64(1), a.usage[0].Version, "the only row of a value stays")

	s.brokers[0].state = nil
	require.Zero(t, start(0, "busy"))
}

package explorer

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"waggle/client"
	"waggle/client/task"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit/ledger"
)

// In a sequence with any row of this file, both tasks share a limit by customer, and "run" also has its own. All other
// work of the sequence, such as flows and steps, then runs under those limits.
var (
	sharedLimit = taskinfo.Limit{Name: "budget", Concurrency: 2, Rate: 240, Per: 60, Burst: 2, By: "customer"}
	ownLimit    = taskinfo.Limit{Concurrency: 3}
)

// customers take turns among the jobs. The last omits the argument, and so has its default.
var customers = list("a", "b", "")

// limitTargets are what a step can set, reset or hold. Each has its value as JSON.
var limitTargets = map[string][]byte{"a": []byte(`"a"`), "omitted": []byte(`""`), "all": nil}

var (
	limitTargetNames = slices.Sorted(maps.Keys(limitTargets))
	limitRoutes      = list(post("/tasks/limits/set"), post("/tasks/limits/reset"), post("/tasks/limits/hold"))
)

// The overrides. Only the customer "a" gets the higher one.
var (
	lowerOverride  = client.LimitOverride{Concurrency: 1, Rate: 120}
	higherOverride = client.LimitOverride{Concurrency: 3, Rate: 600}
)

const (
	holdTime = 3 * time.Second
	// holdLag is how long a hold may take to apply.
	holdLag = time.Second
)

// limitHistory is what the steps have done to the shared limit.
type limitHistory struct {
	// isDeclared says that the tasks have had these limits all the time.
	isDeclared bool
	// isRaised says that a step has tried to set higherOverride.
	isRaised bool
	// holds has the ends of those that no step has tried to reset, by their target.
	holds map[string][]time.Time
}

// sharesLimit reports whether the sequence's workers declare the limits, which the previous release would refuse.
func (q *sequence) sharesLimit() bool {
	rows := list("limit-burst", "limit-set", "limit-reset", "limit-hold")
	return slices.ContainsFunc(rows, q.script.uses) && !q.site.setup.needsPrevious
}

func (q *sequence) newLimitHistory() limitHistory {
	isReplaced := q.script.uses("task-limit") || q.script.uses("task-unlimit")
	return limitHistory{isDeclared: q.sharesLimit() && !isReplaced, holds: map[string][]time.Time{}}
}

// limitOptions returns those that give a task its limits, if the sequence has any.
func (q *sequence) limitOptions(app *task.App, name string) []task.Option {
	if !q.sharesLimit() {
		return nil
	}

	shared := app.Limit(sharedLimit.Name, task.Limit{
		Concurrency: sharedLimit.Concurrency, Rate: sharedLimit.Rate, Burst: sharedLimit.Burst, By: sharedLimit.By,
		Per: time.Duration(sharedLimit.Per) * time.Second,
	})
	if name == otherTask {
		return []task.Option{task.Limited(shared)}
	}
	return []task.Option{task.Limited(shared, task.Limit{Concurrency: ownLimit.Concurrency})}
}

// submitBurst sends more jobs than the limit admits at once: two for each customer, of both tasks and two priorities.
func submitBurst(t *turn) error {
	if !t.sharesLimit() {
		return errNothingToDo
	}

	for i := range 2 * len(customers) {
		j, priority := t.newJob(""), task.Normal
		j.sent.begin = t.site.now()
		if i >= len(customers) {
			j.elsewhere, priority = true, task.High
		}

		if _, err := t.submitAs(list("run", otherTask)[i%2], j, task.WithPriority(priority)); err != nil {
			return err
		}
		t.locked(func() { t.settle(t.sending, accepted) })
	}
	return nil
}

func (t *turn) limitRef(target string) client.LimitRef {
	return client.LimitRef{App: t.name, Name: sharedLimit.Name, Value: limitTargets[target]}
}

func setLimit(t *turn) error {
	target, override := t.variant, lowerOverride
	if t.variant == "raise" {
		target, override = "a", higherOverride
		t.locked(func() { t.limits.isRaised = true })
	}

	if err := t.client.SetLimit(t.ctx, t.limitRef(target), override); err != nil {
		return err
	}
	return partly(t.access.request(t.ctx, t.broker, http.MethodGet, "/api/v1/tasks/limits?app="+t.name, "", nil))
}

func resetLimit(t *turn) error {
	t.locked(func() { delete(t.limits.holds, t.variant) })
	_, err := t.client.ResetLimit(t.ctx, t.limitRef(t.variant))
	return err
}

func holdLimit(t *turn) error {
	until, err := t.client.HoldLimit(t.ctx, t.limitRef(t.variant), holdTime)
	if err != nil {
		return err
	}

	t.note("%s is held until %s", t.variant, until)
	t.locked(func() {
		if !t.hasUnknownStep { // which could be a reset
			t.limits.holds[t.variant] = append(t.limits.holds[t.variant], until)
		}
	})
	return nil
}

// checkLimits judges the leases that the statuses list. Their times are the database's.
func (g *judge) checkLimits() {
	if !g.limits.isDeclared || g.ever(shifts|rewinds) {
		return
	}

	for _, customer := range customers {
		limit := sharedLimit
		if customer == "a" && g.limits.isRaised {
			limit = limit.With(taskinfo.Override(higherOverride))
		}

		attempts := g.attemptsOf(func(j *job) bool { return j.customer == customer })
		if err := ledger.CheckLimit(limit, attempts); err != nil {
			g.report(exceededLimit, "the customer %q: %v", customer, err)
		}
		g.checkHolds(customer, attempts)
	}

	if err := ledger.CheckLimit(ownLimit, g.attemptsOf(func(j *job) bool { return !j.isOfOtherTask })); err != nil {
		g.report(exceededLimit, "the task's own: %v", err)
	}
}

func (g *judge) attemptsOf(matches func(*job) bool) (attempts []client.JobAttempt) {
	for _, j := range filter(g.jobs, matches) {
		if j.status != nil {
			attempts = append(attempts, j.status.Attempts...)
		}
	}
	return attempts
}

func (g *judge) checkHolds(customer string, attempts []client.JobAttempt) {
	target := customer
	if customer == "" {
		target = "omitted"
	}

	for _, until := range slices.Concat(g.limits.holds["all"], g.limits.holds[target]) {
		for i := range attempts {
			// The times are rounded to milliseconds.
			early := until.Sub(attempts[i].StartedAt)
			if early > time.Millisecond && early < holdTime-holdLag {
				g.report(exceededLimit, "a job of the customer %q started %s before the end of a hold", customer, early)
			}
		}
	}
}

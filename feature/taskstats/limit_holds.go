package taskstats

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"waggle/client"
	"waggle/feature/taskstats/store"
	"waggle/internal/domain/taskinfo"
)

// addLimitHolds finds the limit that holds the queued jobs of each task. The queues must belong to one tenant.
func (s *Service) addLimitHolds(ctx context.Context, found survey) error {
	if err := s.addRoutes(ctx, found); err != nil {
		return err
	}

	var limited []*queueState
	for _, queue := range found {
		if queue.hasLimit(func(taskinfo.Limit) bool { return true }) {
			limited = append(limited, queue)
		}
	}
	apps, err := s.findLimitApps(ctx, limited)
	if err != nil {
		return err
	}

	// Until an app is stored, each of its queues counts alone.
	sharing := map[[2]string][]*queueState{}
	for _, queue := range limited {
		scope := [2]string{queue.app()}
		if apps[queue.app()] == nil {
			scope[1] = queue.Name
		}
		sharing[scope] = append(sharing[scope], queue)
	}
	for scope, queues := range sharing {
		if err := s.addAppHolds(ctx, apps[scope[0]], queues); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) addAppHolds(ctx context.Context, stored *store.App, queues []*queueState) error {
	var waiting []*taskState
	for _, queue := range queues {
		for _, task := range queue.tasks {
			if task.queued > 0 && len(task.rule.Limits) > 0 {
				waiting = append(waiting, task)
			}
		}
	}
	if len(waiting) == 0 {
		return nil
	}

	a := s.newAppLimits(stored, queues[0])
	a.count(queues)
	if err := s.readOverrides(ctx, a, slices.Collect(maps.Keys(a.counts))); err != nil {
		return err
	}
	for _, task := range waiting {
		task.heldBy = a.holderOf(task)
	}
	return nil
}

// holder is a gate at which jobs of a task wait.
type holder struct {
	use  client.LimitUse
	gate store.Gate
	// jobs counts those of the task.
	jobs int64
	// perSecond estimates how many of the task's jobs its limit's rate allows, over all values.
	perSecond float64
}

// holderOf returns the closed gate at which most of the task's jobs wait, or else the slowest rate, or nil.
func (a *appLimits) holderOf(task *taskState) *client.LimitUse {
	var holders []holder
	for _, limit := range task.limits() {
		holders = append(holders, a.holdersOf(task, limit)...)
	}

	holders = slices.DeleteFunc(holders, func(h holder) bool { return h.use.Reason == "" })
	if len(holders) == 0 {
		return nil
	}
	return new(slices.MinFunc(holders, compareHolders).use)
}

// holdersOf returns the gates of one limit at which the task's jobs may wait.
func (a *appLimits) holdersOf(task *taskState, limit taskinfo.Limit) (holders []holder) {
	byValue := task.countByValue(limit)
	withoutValue, waitingValues := task.queued, 0
	for _, counts := range byValue {
		withoutValue -= counts.queued
		waitingValues += int(min(counts.queued, 1))
	}

	add := func(value, jobs int64) {
		h := holder{gate: store.Gate{Limit: limit.Name, Value: value}, jobs: jobs}
		h.use = a.use(h.gate)
		h.perSecond = h.use.Rate / cmp.Or(h.use.Per, 1) * float64(max(waitingValues, 1))
		holders = append(holders, h)
	}

	whole := a.use(store.Gate{Limit: limit.Name})
	if whole.Reason == client.TaskOnHold {
		add(0, task.queued)
		return holders
	}
	if waitingValues == 0 {
		add(0, task.queued)
	}
	for value, counts := range byValue {
		if counts.queued > 0 || withoutValue > 0 { // unread jobs are likely to have the values of the running ones
			add(value, counts.queued)
		}
	}
	return holders
}

func compareHolders(a, b holder) int {
	// A closed gate lets no job pass.
	speed := func(h holder) float64 {
		if h.use.Reason != client.TaskAtRate {
			return math.Inf(-1)
		}
		return h.perSecond
	}
	order := []client.TaskHold{client.TaskOnHold, client.TaskAtConcurrency}

	return cmp.Or(
		cmp.Compare(speed(a), speed(b)),
		cmp.Compare(b.jobs, a.jobs),
		cmp.Compare(slices.Index(order, a.use.Reason), slices.Index(order, b.use.Reason)),
		cmp.Compare(a.gate.Limit, b.gate.Limit),
		cmp.Compare(a.gate.Value, b.gate.Value),
	)
}

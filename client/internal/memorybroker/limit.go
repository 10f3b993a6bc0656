package memorybroker

import (
	"maps"
	"slices"
	"time"

	"waggle/internal/domain/argument"
	"waggle/internal/domain/taskinfo"
)

// gateID names a limit, or one value of its argument.
type gateID struct {
	app, limit string
	hasValue   bool
	value      uint64
}

// gate is the state of a limit, or of one value of its argument.
type gate struct {
	override  taskinfo.Override
	heldUntil time.Duration
	// isChanged is set from an override or a hold until the reset.
	isChanged bool

	running int
	// tokens is what the rate's bucket had after the last start, at spentAt. Until isSpent is set, it is full.
	tokens  float64
	spentAt time.Duration
	isSpent bool
	// starts counts the deliveries, and lastStart has that count after the last one of each task.
	starts    int
	lastStart map[string]int
}

// budget is a limit as it applies to one job.
type budget struct {
	declared taskinfo.Limit
	// whole is the gate of the limit, and own that of the job's value. They are the same if the limit has no argument.
	whole, own *gate
}

func (b *Broker) gate(id gateID) *gate {
	if b.gates[id] == nil {
		b.gates[id] = &gate{lastStart: map[string]int{}}
	}
	return b.gates[id]
}

// declaredLimits returns the limits of an app by task, and by their name. The first declaration wins, as with handlers.
func (b *Broker) declaredLimits(app string) (byTask map[string]taskinfo.Limits, byName map[string]taskinfo.Limit) {
	byTask, byName = map[string]taskinfo.Limits{}, map[string]taskinfo.Limit{}
	for _, attached := range slices.Backward(b.apps) {
		declared := attached.Limits(app)
		maps.Copy(byTask, declared)
		for _, limits := range declared {
			for _, limit := range limits {
				byName[limit.Name] = limit
			}
		}
	}
	return byTask, byName
}

func (b *Broker) budgetsOf(j *job) (budgets []budget) {
	app, _ := taskinfo.AppOf(j.item.Queue)
	byTask, byName := b.declaredLimits(app)
	for _, limit := range byTask[j.task()] {
		declared := byName[limit.Name]
		whole := gateID{app: app, limit: limit.Name}
		own := whole
		if declared.By != "" {
			own.hasValue = true
			own.value = argument.Hash(j.item.Payload, declared.By, limit.Default)
		}
		budgets = append(budgets, budget{declared: declared, whole: b.gate(whole), own: b.gate(own)})
	}
	return budgets
}

// startOf returns when a job is due and all its limits have room. That is forever while it needs a running job's place.
func (b *Broker) startOf(j *job) time.Duration {
	start := max(j.due, b.now)
	for _, budget := range j.budgets {
		start = max(start, budget.opensAt())
	}
	return start
}

// lacksPlace reports whether a job waits for a running one to leave a limit.
func (b *Broker) lacksPlace(j *job) bool { return j.interrupt == nil && b.startOf(j) == forever }

// hasTurnBefore reports whether the jobs share a gate, which the other's task has passed more recently.
func (j *job) hasTurnBefore(other *job) bool {
	for _, mine := range j.budgets {
		isShared := slices.ContainsFunc(other.budgets, func(theirs budget) bool { return theirs.own == mine.own })
		if isShared {
			return mine.own.lastStart[j.task()] < mine.own.lastStart[other.task()]
		}
	}
	return false
}

// enterLimits takes a place and a token from each limit of a job. The result gives the places back.
func (b *Broker) enterLimits(j *job) (leave func()) {
	budgets := j.budgets
	for _, budget := range budgets {
		budget.spend(b.now)
		budget.own.running++
		budget.own.starts++
		budget.own.lastStart[j.task()] = budget.own.starts
	}

	return func() {
		for _, budget := range budgets {
			budget.own.running--
		}
	}
}

func (b budget) numbers() taskinfo.Limit {
	return b.declared.With(b.whole.override).With(b.own.override)
}

// opensAt returns the earliest time at which the limit has room.
func (b budget) opensAt() time.Duration {
	limit := b.numbers()
	if limit.Concurrency > 0 && b.own.running >= limit.Concurrency {
		return forever
	}

	heldUntil := max(b.whole.heldUntil, b.own.heldUntil)
	if limit.Rate == 0 || !b.own.isSpent || b.own.tokens >= 1 {
		return heldUntil
	}

	// The wait is rounded down, and the bucket carries the rest as a debt, so that many waits add up exactly.
	const floatError = 0.01
	wait := (1-b.own.tokens)/limit.PerSecond()*float64(time.Second) + floatError
	if wait >= float64(forever-b.own.spentAt) {
		return forever
	}
	return max(heldUntil, b.own.spentAt+time.Duration(wait))
}

func (b budget) spend(now time.Duration) {
	limit := b.numbers()
	if limit.Rate == 0 {
		return
	}

	tokens := limit.Capacity()
	if b.own.isSpent {
		tokens = min(tokens, b.own.tokens+(now-b.own.spentAt).Seconds()*limit.PerSecond())
	}
	b.own.tokens = tokens - 1
	b.own.spentAt = now
	b.own.isSpent = true
}

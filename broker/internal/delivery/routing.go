package delivery

import (
	"fmt"
	"slices"

	"waggle/broker/internal/delivery/store"
	"waggle/internal/domain/argument"
	"waggle/internal/domain/taskinfo"
)

// In a routed group, each open message has a route: its task, and the values of the arguments by which that is limited.
// The route leads through one gate for each limit of the task. A message is held while one of its gates is closed, or
// no claim names its task.
//
// A message is unclassified if it was opened before the group was routed, or before its task's arguments changed. So is
// a replayed dead letter, and a woken job whose task is limited by an argument. Every claim may choose such a message,
// and classifies it once it has read it.

// maxDigests bounds the cache of digests, because any sender can invent task names.
const maxDigests = 4 * taskinfo.MaxTasks

// route is a message's route. The zero value stands for unclassified messages and those without a task.
type route = store.Route

// taskRule is the rule of one task.
type taskRule struct {
	store.TaskRule
	// budgets are its limits, its own first.
	budgets []*budget
	// arguments has one of them for each argument of its routes.
	arguments []*budget
	// waitsForLeases says that the end of a lease may let another job start.
	waitsForLeases bool
}

// budget is a limit of one task. It has a name.
type budget struct {
	taskinfo.Limit
	// by is 0 for a limit without an argument. Otherwise it changes whenever the hashes of the values do, and argument
	// is their index in a route.
	by       uint64
	argument int
}

func (t *taskRule) isLimited() bool { return len(t.budgets) > 0 }

func (t *taskRule) hasValues() bool { return len(t.arguments) > 0 }

// noRule applies to the tasks without one.
var noRule = &taskRule{}

// routing is the part of a state that concerns tasks. Its rules last as long as the state.
type routing struct {
	// routed is false for any group but that of an app's queue. The rest is then unused.
	routed    bool
	taskRules map[string]*taskRule
	// budgets has each limit by its name, as one of its tasks has it.
	budgets map[string]*budget
	// hasRates says that a limit is declared with a rate.
	hasRates bool
	digests  map[string]string
	// app is nil unless the group shares its limits with the other priorities.
	app *sharedApp

	// lanesAt has the lanes of the gates with a value, and limitedLanes counts those of each limited task.
	lanesAt      map[gate][]*lane
	limitedLanes map[string]int
	// unreadGoesFirst has the tasks without a value that a claim has brought to their limit. It is true if the last job
	// was an open one.
	unreadGoesFirst map[string]bool
	leaseCounts
	taskRates

	// What has changed since the last event: the partitions in which a message became ready, and whether the lease of
	// a suspect has ended.
	readied      map[int64]struct{}
	suspectEnded bool
}

// routeBy makes an empty state that of a routed group. The app may be nil.
func (s *state) routeBy(stored []store.TaskRule, app *sharedApp) {
	s.routing = routing{
		routed: true, taskRules: map[string]*taskRule{}, budgets: map[string]*budget{}, digests: map[string]string{},
		app: app, lanesAt: map[gate][]*lane{}, limitedLanes: map[string]int{}, unreadGoesFirst: map[string]bool{},
		readied: map[int64]struct{}{},
	}
	s.leaseCounts = leaseCounts{
		leasedAt: map[gate]int{}, leasedBlindly: map[string]int{}, reopened: map[gate]struct{}{},
	}
	s.taskRates = taskRates{balances: map[gate]store.Balance{}, balancesOf: map[string]int{}}

	for _, row := range stored {
		rule := &taskRule{TaskRule: row}
		for _, limit := range row.Limits.Named(row.Name) {
			s.addBudget(rule, &budget{Limit: limit})
		}
		s.taskRules[rule.Name] = rule
	}
}

func (s *routing) addBudget(rule *taskRule, b *budget) {
	rule.budgets = append(rule.budgets, b)
	rule.waitsForLeases = rule.waitsForLeases || b.Concurrency > 0 || s.app != nil // an override can add one
	s.budgets[b.Name] = b
	s.hasRates = s.hasRates || b.Rate > 0
	if b.By == "" {
		return
	}
	if s.app != nil && s.app.keyErr != nil { // this broker cannot tell the task's values apart
		rule.Paused = true
		return
	}

	b.by = hashKey([]byte(b.By))
	if s.app != nil || b.Default != "" {
		b.by = s.valueKey().Hide(hashKey(fmt.Appendf(nil, "%s\n%s", b.By, b.Default)))
	}
	b.argument = slices.IndexFunc(rule.arguments, func(other *budget) bool { return other.by == b.by })
	if b.argument < 0 {
		b.argument = len(rule.arguments)
		rule.arguments = append(rule.arguments, b)
	}
}

// valueKey is nil unless the limits are shared.
func (s *routing) valueKey() *argument.Key {
	if s.app == nil {
		return nil
	}
	return s.app.key
}

func (s *routing) hasLimits() bool { return len(s.budgets) > 0 }

func (s *routing) ruleOf(task string) *taskRule {
	if rule := s.taskRules[task]; rule != nil {
		return rule
	}
	return noRule
}

// routeOf classifies a record that has its content.
func (s *routing) routeOf(record *Record) route {
	if !s.routed || record.route.Known {
		return record.route
	}

	record.route = route{Known: true}
	task := taskinfo.TaskOf(record.Metadata.Headers())
	if task == "" || taskinfo.CheckName("task", task) != nil {
		return record.route
	}

	record.route.Task = task
	for _, b := range s.ruleOf(task).arguments {
		value := argument.Hash(record.Payload, b.By, b.Default)
		record.route = record.route.WithArgument(b.by, s.valueKey().Hide(value))
	}
	return record.route
}

// reduce returns what the task's current rule needs of a route. It reports false, with the zero route, for a message
// that is unclassified.
func (s *routing) reduce(r route) (_ route, isClassified bool) {
	arguments := s.ruleOf(r.Task).arguments
	switch {
	case r.Task == "":
		return route{}, r.Known
	case len(arguments) == 0:
		return route{Known: true, Task: r.Task}, true
	case len(arguments) != r.Arguments():
		return route{}, false
	}

	for i, b := range arguments {
		if by, _ := r.Argument(i); by != b.by {
			return route{}, false
		}
	}
	return r, true
}

// offers reports whether the task's jobs may go to the claim, within their limit. A nil claim stands for any.
func (s *routing) offers(claim *Claim, task string) bool {
	if claim != nil && claim.only != nil && !claim.only(task) {
		return false
	}
	if task == "" || !s.routed {
		return true
	}

	rule := s.ruleOf(task)
	if rule.Paused {
		return false
	}
	return claim == nil || claim.Tasks == "" || rule.Orphaned || claim.Tasks.Has(s.digestOf(task))
}

func (s *routing) digestOf(task string) string {
	digest, isCached := s.digests[task]
	if isCached {
		return digest
	}

	if len(s.digests) == maxDigests {
		clear(s.digests)
	}
	digest = taskinfo.Digest(task)
	s.digests[task] = digest
	return digest
}

// admits reports whether the claim may lease a classified message now, as far as the round knows; see mayLease.
func (r *rules) admits(claim *Claim, classified route) bool {
	if !r.routed {
		return true
	}
	reduced, _ := r.reduce(classified)
	return r.offers(claim, reduced.Task) && r.isOpen(reduced)
}

// readsFor reports whether the claim reads a partition that belongs to the task, which is empty for a shared one. The
// values of an argument are known only after reading.
func (r *rules) readsFor(claim *Claim, owner string) bool {
	if owner == "" || !r.routed {
		return true
	}
	return r.offers(claim, owner) && r.isOpenFor(owner)
}

// readsForAny is readsFor for the claims of a round.
func (r *rules) readsForAny(claims []*request) selection {
	return func(owner string) bool {
		for _, request := range claims {
			if r.readsFor(request.claim, owner) {
				return true
			}
		}
		return false
	}
}

// describeRest tells a claim's caller what the round has left.
func (r *rules) describeRest(request *request) {
	claim, feed := request.claim, request.claim.Feed
	hasUnread := len(feed.stalled) > 0 || feed.has(func(owner string) bool { return r.readsFor(claim, owner) })
	request.claimed.Drained = !hasUnread && !r.hasReady(claim) && len(r.needCursors) == 0
	request.claimed.LeavesLimited = r.leavesLimited(feed)
}

func (r *rules) leavesLimited(feed *Feed) bool {
	if !r.hasLimits() {
		return false
	}

	waitsForLimit := func(m *message) bool { return m.lane != nil && r.ruleOf(m.route.Task).isLimited() }
	isOfLimited := func(owner string) bool { return r.ruleOf(owner).isLimited() }
	return slices.ContainsFunc(r.edits.opened, waitsForLimit) || feed.has(isOfLimited)
}

// takeReadied returns up to limit partitions in which a message has become ready since the last call, and can be
// delivered. Jobs without a worker therefore wake the waiting pops only once.
func (r *rules) takeReadied(limit int) (ids []int64) {
	for turn := r.ready[suspect].Front(); turn != nil && r.suspectEnded && r.leasedSuspects == 0; turn = turn.Next() {
		r.readied[turn.Value.(*partition).id] = struct{}{} // it may have waited for the lease of another
	}
	r.suspectEnded = false

	for id := range r.readied {
		for class := range classes {
			if len(ids) < limit && r.hasReadyIn(nil, id, class) {
				ids = append(ids, id)
				break
			}
		}
	}
	r.readied = map[int64]struct{}{} // a cleared map would stay as slow to range over as it was at its largest
	return ids
}

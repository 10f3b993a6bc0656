package explorer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"waggle/client"
	"waggle/internal/testkit"
)

// stepTimeout bounds a step. One that takes longer has an unknown outcome.
const stepTimeout = 5 * time.Second

// sequence plays one script on a queue of its own, with one consumer group.
type sequence struct {
	site   *site
	script script
	// index is unique in the round. Each name is used once in each tenant.
	index                      int
	name, queue, group, tenant string
	access                     *access

	// Only steps use these two, and they do not overlap. stopConsumer is nil while the consumer is stopped.
	stopConsumer func()
	isCopying    bool

	mu sync.Mutex // guards what follows, and the jobs' runs
	history
	// mode is the delivery mode that the group was last known to have.
	mode client.DeliveryMode
	// tickJobs has the message IDs of the ticks whose handlers have submitted their flow.
	tickJobs map[string]bool
	// hasUnknownStep says that a step may still take effect.
	hasUnknownStep bool
	// countedFrom is the moment from which no fault can have lost the figures of a task.
	countedFrom moment
	// used has the names of the rows that have succeeded.
	used     map[string]bool
	events   []event
	findings []finding
}

// event is a line of a report.
type event struct {
	at   moment
	text string
}

func newSequences(s *site, scripts []script) []*sequence {
	var sequences []*sequence
	counts := map[string]int{}
	for index, planned := range scripts {
		tenant := otherTenant
		if planned.uses("outbox") || planned.uses("task-outbox") || counts[defaultTenant] <= counts[otherTenant] {
			tenant = defaultTenant // the only one with a built-in outbox
		}
		counts[tenant]++

		q := &sequence{
			site: s, script: planned, index: index, name: fmt.Sprintf("s%03d", counts[tenant]), tenant: tenant,
			tickJobs: map[string]bool{}, used: map[string]bool{},
		}
		q.queue, q.group, q.mode = placeOf(planned.consumer, q.name)
		q.keepsOrder = planned.consumer.has.include(ordered)
		q.keepsIdentity = !s.setup.needsPrevious && slices.Contains(s.builds.offers, post("/tasks/register"))
		q.removesCompleted = planned.uses("completedRetentionSeconds") || planned.uses("maxBytes")
		q.hasShortHistory = planned.uses("group-historySeconds")
		q.limits = q.newLimitHistory()
		q.access = newAccess(q)
		sequences = append(sequences, q)
	}
	return sequences
}

func (q *sequence) has(t trait) bool { return q.script.consumer.has.include(t) }

func (q *sequence) locked(change func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	change()
}

func (q *sequence) note(format string, args ...any) {
	q.locked(func() { q.events = append(q.events, event{q.site.now(), fmt.Sprintf(format, args...)}) })
}

func (q *sequence) report(broken rule, format string, args ...any) {
	q.locked(func() { q.findings = append(q.findings, finding{broken, fmt.Sprintf(format, args...), q.index}) })
}

func (q *sequence) currentMode() (mode client.DeliveryMode) {
	q.locked(func() { mode = q.mode })
	return mode
}

// sideQueue has the same group as the sequence's own queue, with key delivery. No step administers it.
func (q *sequence) sideQueue() string { return q.name + ".high" }

// queues returns those that the sequence's group consumes.
func (q *sequence) queues() []string {
	if q.has(tasks) || q.script.uses("flow-two-queues") {
		return []string{q.queue, q.sideQueue()}
	}
	return []string{q.queue}
}

// create makes the queues and their groups, unless they exist.
func (q *sequence) create(ctx context.Context, c *client.Client) error {
	for _, queue := range q.queues()[1:] {
		group := client.ConfigureGroupRequest{Queue: queue, Group: q.group, Mode: "all", Delivery: client.PerKey}
		if _, err := c.ConfigureGroup(ctx, group); err != nil {
			return err
		}
	}
	return q.createGroup(ctx, c, "all")
}

// createGroup takes where a new group starts: at "all" or "new" messages.
func (q *sequence) createGroup(ctx context.Context, c *client.Client, start string) error {
	if !q.has(leases) {
		_, err := c.Configure(ctx, client.Configuration{Queue: q.queue})
		return err
	}

	group := client.ConfigureGroupRequest{Queue: q.queue, Group: q.group, Mode: start, Delivery: q.currentMode()}
	_, err := c.ConfigureGroup(ctx, group)
	if errors.Is(err, client.ErrConflict) && q.has(anyMode) {
		return nil // the group has another mode, which the consumer follows
	}
	return err
}

// start runs the consumer, and restarts it whenever it returns.
func (q *sequence) start() {
	if q.stopConsumer != nil {
		return
	}

	ctx, cancel := context.WithCancel(q.site.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			q.script.consumer.consume(ctx, q)
			backOff(ctx)
		}
	})
	q.stopConsumer = func() {
		cancel()
		running.Wait()
	}
}

func (q *sequence) stop() {
	if q.stopConsumer != nil {
		q.stopConsumer()
		q.stopConsumer = nil
	}
}

// turn is a step in progress.
type turn struct {
	*sequence
	step
	ctx context.Context
	// client sends each request once, to the step's broker.
	client *client.Client
	began  moment
	// sending has the jobs that share the step's outcome.
	sending []*job
	granted []*permit
}

// errNothingToDo ends a step that has no object, such as a replay without dead letters.
var errNothingToDo = errors.New("nothing to do")

// takeSteps runs each step at a random moment of its tick, or later if the one before was slow.
func (q *sequence) takeSteps(begun []chan struct{}) {
	for _, next := range q.script.steps {
		select {
		case <-begun[next.tick]:
			testkit.Pause(0, tickLength/2)
		case <-q.site.t.Context().Done():
			return
		}
		q.take(next)
	}
}

func (q *sequence) take(next step) {
	var suspended []*job
	if slices.Contains(adminRows, next.row) {
		suspended = q.suspendedJobs()
	}

	ctx, cancel := context.WithTimeout(q.site.t.Context(), stepTimeout)
	defer cancel()
	t := &turn{sequence: q, step: next, ctx: ctx, client: q.access.clients[next.broker], began: q.site.now()}
	t.granted = permitsOf(next, t.began)

	err := next.row.do(t)
	if err == nil && next.row.buriesSuspended {
		t.noteEscapes(suspended)
	}

	var markers []string
	q.locked(func() {
		t.conclude(err)
		for _, j := range t.sending {
			markers = append(markers, j.marker)
		}
	})
	result := "ok"
	if err != nil {
		result = err.Error()
	}
	q.note("step %s, begun at %.3f: %s %s", next, t.began.Seconds(), result, strings.Join(markers, " "))
}

// conclude records the outcome of the step's jobs, and keeps its permits unless it was refused.
func (t *turn) conclude(err error) {
	result := outcomeOf(err)
	t.settle(t.sending, result)
	t.hasUnknownStep = t.hasUnknownStep || result == unknown
	if result != refused {
		t.permits = append(t.permits, t.granted...)
	}
	if result == accepted {
		expire(t.granted, t.site.now())
		t.used[t.row.name] = true
	}
}

// settle records what the sender of the jobs was told. The caller holds the lock.
func (q *sequence) settle(jobs []*job, result outcome) {
	for _, j := range jobs {
		if j.outcome == unknown && result != unknown {
			j.outcome = result
			j.sent.end = q.site.now()
		}
	}
}

// outcomeOf takes an error for a refusal only if the manual promises that nothing was changed.
func outcomeOf(err error) outcome {
	response, isResponse := errors.AsType[*client.Error](err)
	_, isNotStored := errors.AsType[*client.NotStoredError](err)
	_, isRollback := errors.AsType[*client.RollbackError](err)

	switch {
	case err == nil:
		return accepted
	case errors.Is(err, client.ErrOutcomeUnknown), errors.Is(err, client.ErrUnavailable) && !isNotStored:
		return unknown
	case isResponse && response.Status < http.StatusInternalServerError:
		return refused
	case isNotStored, isRollback, errors.Is(err, errNothingToDo):
		return refused
	}
	return unknown
}

// partly marks the error of a step that may have changed something before it failed.
func partly(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", client.ErrOutcomeUnknown, err)
}

// grant adds a permit for single jobs to the step.
func (t *turn) grant(effects effect, jobs ...*job) {
	only := func(_ *history, _ *permit, j *job) bool { return slices.Contains(jobs, j) }
	t.granted = append(t.granted, &permit{effects: effects, lasting: true, only: only, span: span{t.began, never}})
}

// backOff keeps a client from hammering brokers that cannot serve it.
func backOff(ctx context.Context) { wait(ctx, 250*time.Millisecond) }

func wait(ctx context.Context, duration time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(duration):
	}
}

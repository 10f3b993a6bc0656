package poller

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"waggle/broker/internal/process"
	"waggle/broker/internal/safepoint"
	"waggle/internal/lib/chans"
	"waggle/pg"
	"waggle/pg/changefeed"
)

// Target takes what the polls find. Only the polling goroutine calls it.
type Target interface {
	// HasWaiters reports whether any pop is waiting. Call Poller.Reschedule when one begins to.
	HasWaiters() bool
	// Select returns the groups that a full poll must read.
	Select(changes changefeed.Changes) []*Watch
	// Appended takes some of the partitions that have been written since the safe point.
	Appended(ctx context.Context, written []pg.Written) error
	// Checked follows with the generations of the groups and the versions of the queues. mustReload says that an
	// append may have landed behind the safe point.
	Checked(ctx context.Context, scope Scope, found *pg.Look, mustReload bool) error
	// Complete ends a poll with the target's own reads.
	Complete(ctx context.Context, scope Scope) error
	// Failed takes the error of the poll that began at that time.
	Failed(err error, began time.Time)
}

// Config has the dependencies of a Poller. All are required.
type Config struct {
	// DB is the broker's database.
	DB *pg.DB
	// Logger hears when polls begin and cease to fail.
	Logger *zap.Logger
	// Target takes the results.
	Target Target
	// Timing is usually DefaultTiming().
	Timing *Timing
	// Metrics registers the package's metrics.
	Metrics process.Metrics
}

// Watch is a consumer group that the polls cover.
type Watch struct {
	// Queue and Group are row IDs.
	Queue, Group int64

	// polledAt is when the last successful poll began that read the group. Poller.mu guards it.
	polledAt time.Time
}

// Scope is what one poll covers.
type Scope struct {
	// IsFull says that the groups which are not read are known to be unchanged.
	IsFull bool
	// Reads has the groups that are read.
	Reads map[*Watch]bool
}

// poll is guarded by Poller.mu. Once it has begun, only the polling goroutine changes it.
type poll struct {
	Scope
	began time.Time
	done  chan struct{}
}

// Poller polls the database for the groups that are watched. It is safe for concurrent use.
type Poller struct {
	db     *pg.DB
	log    *zap.Logger
	target Target
	timing *Timing
	polls  prometheus.Counter
	// signal makes Run work out again when the next poll is due.
	signal chan struct{}
	// beginnings lets groups that are watched together share the read of the first safe point.
	beginnings *process.Batcher[struct{}, struct{}]

	mu sync.Mutex // guards everything below
	// watches counts the watched groups, and queues those of each queue.
	watches int
	queues  map[int64]int
	// requested begins next. Each is nil if there is none.
	requested, running *poll
	schedule           schedule
	// polledAt is when the last successful full poll began.
	polledAt time.Time
	// safePoint is zero until Begin, and lateWriters are the transactions that it leaves out.
	safePoint   time.Time
	lateWriters safepoint.LateWriters
}

// New returns a poller that does nothing until Run.
func New(config Config) *Poller {
	p := &Poller{
		db: config.DB, log: config.Logger, target: config.Target, timing: config.Timing,
		polls:  config.Metrics.Counter("rechecks_total", "Database polls for waiting and empty pops."),
		signal: make(chan struct{}, 1), queues: map[int64]int{},
	}
	p.beginnings = process.NewBatcher(func(ctx context.Context, callers []struct{}) ([]struct{}, error) {
		return callers, p.readFirstSafePoint(ctx)
	})
	return p
}

// Watch adds a group to the polls. Call Begin before reading its partitions.
func (p *Poller) Watch(queue, group int64) *Watch {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.watches++
	p.queues[queue]++
	return &Watch{Queue: queue, Group: group}
}

// Unwatch undoes Watch. Polls that have been requested may still report the group.
func (p *Poller) Unwatch(w *Watch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queues[w.Queue]--
	if p.queues[w.Queue] == 0 {
		delete(p.queues, w.Queue)
	}

	p.watches--
	if p.watches == 0 {
		p.safePoint = time.Time{}
	}
}

// Begin makes sure that the polls find everything that is appended from now on.
func (p *Poller) Begin(ctx context.Context) error {
	if !p.Status().SafePoint.IsZero() {
		return nil
	}
	_, err := p.beginnings.Get(ctx, struct{}{})
	return err
}

func (p *Poller) readFirstSafePoint(ctx context.Context) error {
	point, err := p.db.PollPoint(ctx, p.timing.LateWriterAge)
	if err != nil {
		return err
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.safePoint.IsZero() && p.watches > 0 {
		p.safePoint, p.lateWriters = point.Since, point.Late
	}
	return nil
}

// Await returns nil if successful polls that began after the time have covered the groups. Otherwise it requests one,
// and returns a channel that closes when it is time to ask again. Without groups, only a full poll counts.
func (p *Poller) Await(after time.Time, watches ...*Watch) <-chan struct{} {
	return p.await(after, watches, len(watches) == 0)
}

// AwaitFull is Await, except that the poll which it requests is full.
func (p *Poller) AwaitFull(after time.Time, watches ...*Watch) <-chan struct{} {
	return p.await(after, watches, true)
}

func (p *Poller) await(after time.Time, watches []*Watch, isFull bool) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()

	needsPoll := func(w *Watch) bool { return !w.polledAt.After(after) }
	if p.polledAt.After(after) || len(watches) > 0 && !slices.ContainsFunc(watches, needsPoll) {
		return nil
	}
	if r := p.running; r != nil && r.began.After(after) && (r.IsFull || len(watches) == 1 && r.Reads[watches[0]]) {
		return r.done
	}

	next := p.nextPoll()
	if isFull {
		next.IsFull = true
	} else {
		for _, w := range watches {
			next.Reads[w] = true
		}
	}
	p.Reschedule()
	return next.done
}

// PollNow requests a full poll, and returns a channel that closes when it has succeeded or failed.
func (p *Poller) PollNow() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	next := p.nextPoll()
	next.IsFull = true
	p.Reschedule()
	return next.done
}

// PollSoon requests a full poll, no sooner than Timing.HintPollInterval after the last.
func (p *Poller) PollSoon() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.schedule.isHinted = true
	p.Reschedule()
}

// Reschedule applies a change of Target.HasWaiters.
func (p *Poller) Reschedule() { chans.Signal(p.signal) }

// StopPeriodicPolls leaves only those that are requested, so that a test need not race a timer.
func (p *Poller) StopPeriodicPolls() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.schedule.isOnDemand = true
}

// Status is a snapshot of a poller.
type Status struct {
	// SafePoint is the time from which the next poll scans, or zero.
	SafePoint time.Time
	// PolledAt is when the last successful full poll began.
	PolledAt time.Time
	// IsFailing says that the last poll has failed.
	IsFailing bool
	// IsRequested says that a poll is to begin at once, and IsHinted that PollSoon has asked for one.
	IsRequested, IsHinted bool
}

// Status returns the current state.
func (p *Poller) Status() Status {
	p.mu.Lock()
	defer p.mu.Unlock()
	return Status{
		SafePoint: p.safePoint, PolledAt: p.polledAt, IsFailing: p.schedule.isFailing,
		IsRequested: p.requested != nil, IsHinted: p.schedule.isHinted,
	}
}

// nextPoll is called with mu held.
func (p *Poller) nextPoll() *poll {
	if p.requested == nil {
		p.requested = &poll{Scope: Scope{Reads: map[*Watch]bool{}}, done: make(chan struct{})}
	}
	return p.requested
}

package delivery

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"waggle/broker/internal/delivery/store"
	"waggle/broker/seal"
	"waggle/internal/domain/argument"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
)

// The three groups of an app share its limits. They are each other's siblings. A round that may lease a limited job
// also locks the app's row, and then reads what its siblings have leased and spent. It is then sharing. No other round
// needs that lock, because acks, expiries and removals only make room.

// recheckInterval is how often a broker tries a held job again. It covers the hints of siblings and overrides.
const recheckInterval = 250 * time.Millisecond

// errAppGone says that the app's row has been deleted since the state was loaded.
var errAppGone = errors.New("the app's limits have been deleted")

// sharedApp is what a group caches of its app.
type sharedApp struct {
	*store.App
	// priority is the group's index in taskinfo.Priorities.
	priority uint8
	// key is nil if keyErr says why this broker cannot open it. The tasks with an argument then count as paused.
	key    *argument.Key
	keyErr error

	siblings []*sibling
	// checkedAt is when their leases were last searched for overdue ones.
	checkedAt time.Time
	// usageVersion is that of the last row of limit_log that has been read.
	usageVersion int64
	// unparksAll says that any gate may have opened during a catch-up.
	unparksAll bool
	overrides
	waitingLists
	lastingRows
}

// sibling has the rows of another group of the app that hold leases of limited tasks.
type sibling struct {
	queue  string
	head   store.SiblingHead
	leases map[int64]store.Leases
}

// newSharedApp returns nil for nil.
func newSharedApp(stored *store.App, keys *seal.Keyring) *sharedApp {
	if stored == nil {
		return nil
	}

	a := &sharedApp{App: stored}
	a.overrides = overrides{AppState: store.AppState{Version: math.MaxInt64}, found: map[gate]*store.Override{}}
	a.waitingLists = newWaitingLists()
	a.rowOf = map[gate]*lastingRow{}
	a.key, a.keyErr = keys.LimitKey(stored.Tenant, stored.Name, stored.LimitSecret)

	for priority, queue := range taskinfo.Queues(stored.Name) {
		if queue == stored.Queue {
			a.priority = uint8(priority)
		} else {
			a.siblings = append(a.siblings, &sibling{queue: queue, leases: map[int64]store.Leases{}})
		}
	}
	return a
}

// newShare asks for what the cache lacks.
func (a *sharedApp) newShare() *store.Share {
	share := &store.Share{App: a.App, UsageSince: a.usageVersion, OverridesSince: a.Version}
	for _, s := range a.siblings {
		share.Queues = append(share.Queues, s.queue)
		share.Heads = append(share.Heads, s.head)
	}
	return share
}

// appLog is the rules' access to the tables of their app, during an ordinary round.
type appLog interface {
	// share locks the app. The time is the server's afterwards, or zero if the lock came with the group's.
	share(app *sharedApp) (*store.Share, time.Time, error)
	findOverrides(app *sharedApp, gates []gate) ([]store.Override, error)
	// expire starts a round of a sibling.
	expire(head store.SiblingHead)
}

func (t *Tx) share(app *sharedApp) (*store.Share, time.Time, error) {
	if early := t.lock.Share; early != nil && early.App == app.App {
		return early, time.Time{}, nil
	}

	t.reader.queries++
	share := app.newShare()
	now, err := share.Send(t.reader.ctx, t.reader.tx)
	return share, now, err
}

func (t *Tx) findOverrides(app *sharedApp, gates []gate) ([]store.Override, error) {
	t.reader.queries++
	return store.FindOverrides(t.reader.ctx, t.reader.tx, app.ID, gates)
}

func (t *Tx) expire(head store.SiblingHead) {
	ref := GroupRef{ID: head.Group, Queue: head.Queue, Name: taskinfo.Group, History: t.group.History}
	t.group.engine.Group(ref).submit(&request{items: 1, apply: func(*rules) error { return nil }, done: func(error) {}})
}

// expectShare returns what a round should read with its lock, or nil if its claims are unlikely to meet a limited job.
func (g *Group) expectShare(requests []*request) *store.Share {
	g.stateMu.Lock()
	defer g.stateMu.Unlock()

	s := g.state
	if s == nil || s.app == nil || !g.engine.config.DB.HasStep(migration.SharedLimits) {
		return nil
	}

	isLikely := func(r *request) bool { return r.claim != nil && (g.leasedLimited || s.hasLimitedJobs(r.claim)) }
	if !slices.ContainsFunc(requests, isLikely) {
		return nil
	}
	return s.app.newShare()
}

// hasLimitedJobs reports whether the claim is known to have jobs of a limited task, whether or not they are held.
func (s *routing) hasLimitedJobs(claim *Claim) bool {
	for task := range s.limitedLanes {
		if s.offers(claim, task) {
			return true
		}
	}
	return claim.Feed.has(func(owner string) bool { return s.ruleOf(owner).isLimited() && s.offers(claim, owner) })
}

// beginSharing is the first step of a claim.
func (c *claimer) beginSharing() error {
	if c.app == nil {
		return nil
	}
	if err := c.app.keyErr; err != nil {
		c.result.Unreadable = &UnreadableError{Cause: fmt.Errorf("the limits of app %s: %w", c.app.Name, err)}
	}

	if !c.hasLimitedJobs(c.claim) {
		return nil
	}
	return c.share()
}

// share makes the round a sharing one, unless it is.
func (r *rules) share() error {
	if r.isSharing {
		return nil
	}

	read, now, err := r.appLog.share(r.app)
	if err != nil {
		return err
	}
	if read.Locked == nil {
		return errAppGone
	}
	if now.After(r.now) { // a sibling may have spent tokens while this round waited
		r.now = now
	}

	r.isSharing = true
	for i, changes := range read.Siblings {
		r.catchUpSibling(r.app.siblings[i], changes)
	}
	r.catchUpUsage(read.Usage)
	r.catchUpOverrides(*read.Locked, read.Overrides)
	if r.app.unparksAll {
		r.app.unparksAll = false
		r.unparkAll()
	}

	r.expireSiblings()
	return r.learnOverrides(route{})
}

func (s *routing) catchUpSibling(of *sibling, changes store.Sibling) {
	remove := func(id int64) {
		if leases, isKnown := of.leases[id]; isKnown {
			s.countSibling(leases, -1)
			delete(of.leases, id)
		}
	}
	for _, id := range changes.Deleted {
		remove(id)
	}
	if !changes.Continues {
		for id := range of.leases {
			remove(id)
		}
	}

	for _, leases := range changes.Inserted {
		if !leases.Route.Known || s.ruleOf(leases.Route.Task).isLimited() {
			of.leases[leases.ID] = leases
			s.countSibling(leases, +1)
		}
	}
	of.head = changes.SiblingHead
}

func (s *routing) catchUpUsage(rows []store.Usage) {
	for _, row := range rows {
		for g, balance := range row.Balances {
			s.setBalance(g, balance)
		}
		for g, waiters := range row.Waiters {
			if !slices.Equal(waiters, s.app.waiters[g]) {
				s.setWaiters(g, waiters)
				s.unparkGate(g)
			}
		}
		s.app.noteRow(row)
		s.app.usageVersion = row.Version
	}
}

// expireSiblings frees the places of crashed workers at a priority that nobody pops. An overdue lease counts until a
// round of its own group has ended it, because that may be extending it.
func (r *rules) expireSiblings() {
	if r.now.Sub(r.app.checkedAt).Abs() < recheckInterval {
		return
	}
	r.app.checkedAt = r.now

	for _, s := range r.app.siblings {
		for _, leases := range s.leases {
			if leases.Due <= r.now.UnixMicro() {
				r.appLog.expire(s.head)
				break
			}
		}
	}
}

package delivery

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/jackc/pgx/v5"

	"waggle/broker/internal/delivery/store"
	"waggle/broker/internal/download"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// Tx is one group's part in a database transaction. Call Lock, Begin, any number of Ack and then Write, in that order.
// End must always follow, once the outcome of the transaction is known.
type Tx struct {
	replays replaySearch
	group   *Group
	lock    store.Lock

	// The rest is set by Begin.
	rules  *rules
	reader *reader
	// caughtUp says that other brokers had changed the state.
	caughtUp bool
	// wasLimited says that the group was at a limit before the transaction changed anything.
	wasLimited bool
	change     *change
	// holdsState says that the Tx holds group.stateMu.
	holdsState bool
}

// NewTx prepares a transaction. It must be called before the transaction takes a connection.
func (g *Group) NewTx() *Tx {
	g.stateMu.Lock()
	defer g.stateMu.Unlock()
	return g.newTx()
}

// newTx is called with stateMu held.
func (g *Group) newTx() *Tx {
	t := &Tx{group: g, lock: store.Lock{Group: g.ID, QueueVersion: g.queueVersion}}
	t.lock.Form = g.safeForm()
	t.replays = g.replaySearch()
	t.lock.Replays = t.replays.from
	if g.state != nil && !g.policy.Tiered { // a claim plans its downloads from the segments that it has to read
		t.lock.InlineSize = inlineSize
	}
	if g.state != nil {
		t.lock.Since = &store.Since{Version: g.head.Version, LastID: g.state.lastID}
	}
	if g.state != nil && g.state.usesTaskRate() && t.lock.Routed {
		t.lock.BalancesSince = &store.BalancesSince{Generation: g.generation, Version: g.state.balancesVersion}
	}
	return t
}

// form is called with stateMu held.
func (g *Group) form() store.Form {
	return store.Form{Tracked: g.jobs.Tracked(), Routed: g.jobs.Routed}
}

// safeForm is for reads that precede those of the settings, because `migrate down` may have dropped the columns.
func (g *Group) safeForm() store.Form {
	form := g.form()
	form.Routed = form.Routed && g.engine.config.DB.HasStep(migration.TaskRouting)
	return form
}

// Lock queues the statements that lock the group and read what has changed.
func (t *Tx) Lock(batch *pgx.Batch) { t.lock.Queue(batch) }

// Begin brings the cached state up to date. It returns pg.ErrNoGroup if the group no longer exists.
func (t *Tx) Begin(ctx context.Context, tx *pg.BundleTx) error {
	g := t.group
	locked := t.lock.Locked
	if locked == nil {
		return pg.ErrNoGroup
	}

	g.engine.config.Tick(tx.Clock)

	g.stateMu.Lock()
	t.holdsState = true
	if locked.Options != nil {
		g.policy = g.engine.config.Policy(g.GroupRef, locked.Options)
		g.queueVersion = locked.QueueVersion
	}
	if g.queueVersion != locked.QueueVersion {
		return ErrRetry // another transaction replaced the cached options meanwhile
	}

	if g.lacksRouting() || !t.catchUp() || !t.catchUpBalances() {
		g.engine.expectJobs(g.GroupRef)
		if err := t.load(ctx, tx); err != nil {
			return err
		}
	}

	t.reader = newReader(ctx, tx.Tx(), &g.engine.config, g)
	if !t.lacksColumns() {
		t.reader.keep(t.lock.Positions)
	}

	g.settings = *locked
	t.rules = t.newRules(t.reader)
	t.rules.tx, t.rules.appLog = tx, t
	t.rules.undos = newUndoLog(g, t.reader, tx)
	t.wasLimited = t.rules.reachesLimit(0)
	t.rules.pruneBalances()
	if err := t.openReplays(); err != nil {
		return err
	}
	return t.rules.expire()
}

func (t *Tx) newRules(log messageLog) *rules {
	g, locked := t.group, t.lock.Locked
	return &rules{
		state: g.state, log: log, policy: &g.policy, now: locked.Now, holdback: g.engine.config.Holdback,
		paused: locked.Paused, maxInFlight: locked.MaxInFlight, rate: newBucket(locked), filter: g.filter,
		jobs: g.jobs,
	}
}

// ErrRetry says that the transaction must be rolled back and run again.
var ErrRetry = errors.New("the group or its queue's options are still being loaded")

// lacksColumns reports whether the first round trip was made before the group got history, cancellations or routing.
func (t *Tx) lacksColumns() bool { return !t.lock.Covers(t.group.jobs) }

// catchUp applies the changes of other brokers. It reports false if they do not continue the cached state.
func (t *Tx) catchUp() bool {
	g := t.group
	if g.state == nil || t.lock.Since == nil || g.generation != t.lock.Locked.Generation || t.lacksColumns() {
		return false
	}

	if t.lock.Since.Version > g.head.Version || t.lock.Since.LastID > g.state.lastID {
		return false // the state was loaded again after the group had been reset
	}

	later, continues := changesAfter(g.head, t.lock.Changes)
	if !continues || len(later) == 0 {
		return continues
	}

	var deleted []int64
	for i := range later {
		deleted = append(deleted, later[i].Deleted...)
	}
	var inserted []store.Row
	for _, row := range t.lock.Rows {
		if row.ID > g.state.lastID {
			inserted = append(inserted, row)
		}
	}
	if g.state.apply(deleted, inserted) != nil {
		return false
	}

	g.setHead(later[len(later)-1].Head)
	t.caughtUp = true
	return true
}

// isOvertaken reports whether a later transaction has already brought the state past what this one has read. That can
// happen only to one that does not hold both the group's lock and stateMu.
func (t *Tx) isOvertaken(began *state) bool {
	g, changes := t.group, t.lock.Changes
	if len(changes) == 0 {
		return g.state == began && t.lock.Since.Version == 0 && g.head.Version > 0
	}
	return g.state == began && g.head.Version > changes[len(changes)-1].Version
}

// changesAfter returns the changes that follow head, and whether head is in their history.
func changesAfter(head store.Head, changes []store.Logged) ([]store.Logged, bool) {
	if head.Version == 0 {
		return changes, len(changes) == 0 || changes[0].Version == 1
	}

	for i := range changes {
		if changes[i].Head == head {
			return changes[i+1:], true
		}
	}
	return nil, false
}

// Ack applies the acks of one request. It asks wait for the tiered bodies that they lack.
func (t *Tx) Ack(acks []Ack, wait *download.Wait) ([]Acked, error) {
	t.reader.wait = wait
	return t.rules.ack(acks)
}

// Write queues the changes for the commit. It reports false if there are none.
func (t *Tx) Write(tx *pg.BundleTx) (bool, error) {
	g := t.group
	t.change = g.state.flush()
	if t.change.empty() {
		return false, nil
	}

	if len(t.reader.cancelled) > 0 {
		store.QueueCancelled(tx, g.ID, slices.Collect(maps.Keys(t.reader.cancelled)))
	}
	if len(t.rules.dropped) > 0 {
		store.QueueDropped(tx, g.ID, t.rules.dropped)
	}
	for _, letter := range t.reader.letters {
		tx.Bury(letter)
	}
	if len(t.change.settledReplays) > 0 {
		store.QueueSettledReplays(tx, g.Name, t.change.settledReplays)
	}
	if len(t.rules.flowMarks) > 0 && g.jobs.Flows {
		store.QueueFlowMarks(tx, g.ID, t.rules.flowMarks)
	}

	t.change.Version = g.head.Version + 1
	t.change.Token = rand.Int64()
	t.change.Queue(tx, g.form(), g.ID)
	if t.rules.rate.taken {
		store.QueueRate(tx, g.ID, t.rules.rate.tokens, t.rules.now)
	}
	return true, t.writeHistory(tx)
}

// End keeps the changes to the cached state if the transaction committed, and undoes them otherwise.
func (t *Tx) End(committed bool) {
	if event := t.end(committed); event != nil {
		t.group.engine.config.Notify(event)
	}
}

// end is End without the notification.
func (t *Tx) end(committed bool) *Event {
	if !t.holdsState {
		return nil
	}
	g := t.group
	t.holdsState = false
	defer g.stateMu.Unlock()

	if t.rules == nil {
		return nil
	}
	if t.change == nil {
		t.change = g.state.flush()
	}

	if !committed {
		t.rules.undoUsage()
	}

	var written []int64
	switch {
	case t.change.empty():
	case committed:
		g.setHead(t.change.Head)
		for i := range t.change.Cursors {
			written = append(written, t.change.Cursors[i].Partition)
		}
	case g.state.undo(t.change) != nil:
		g.dropState()
		return nil
	}
	return t.event(written)
}

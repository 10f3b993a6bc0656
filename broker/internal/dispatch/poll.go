package dispatch

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/delivery/store"
	"waggle/pg"
)

// look is a look at the database that begins after whoever holds it asked.
type look struct{ done chan struct{} }

const (
	// seenAtOnce is how many written partitions are marked before others get their turn.
	seenAtOnce = 10_000
	// maxCursorsPolled bounds the cursors that are read for those partitions. Claims find out about the others.
	maxCursorsPolled = 4096
	// clockTolerance is what the server's clock may be corrected by without being called set back.
	clockTolerance = 100 * time.Millisecond
)

// safeRead is when the safe point was last read, and what the server's clock showed.
type safeRead struct {
	at     time.Time
	server time.Time
	// setBack says that this clock went back, and that no look has made up for that: what was stamped shortly after may
	// lie before every other one.
	setBack bool
	// due says that a look found so much that it should not be read again by the next ones.
	due bool
}

// read returns the safe point when it is due, else the zero value.
func (r *safeRead) read(ctx context.Context, db *pg.DB, timing *Timing) (safe pg.PollPoint, err error) {
	began := time.Now()
	if began.Sub(r.at) < timing.SafePointInterval && !r.due {
		return safe, nil
	}
	safe, err = db.PollPoint(ctx, timing.LateWriterAge)
	if err != nil {
		return safe, err
	}
	server := safe.Now
	r.setBack = r.setBack || !r.at.IsZero() && server.Sub(r.server) < began.Sub(r.at)-clockTolerance
	r.at, r.server, r.due = time.Now(), server, false
	return safe, nil
}

// look returns a channel that closes after a look at the database which began after the call; called with mu held.
func (w *Dispatcher) look() <-chan struct{} {
	if w.pending == nil {
		w.pending = &look{done: make(chan struct{})}
	}
	w.wake()
	return w.pending.done
}

// lookAfter is look for a call that is content with one that is under way, if that began after the given time.
func (w *Dispatcher) lookAfter(at time.Time) <-chan struct{} {
	if w.running != nil && w.began.After(at) {
		return w.running.done
	}
	return w.look()
}

// lookSoon asks for a look without waiting for it; called with mu held. Without anybody parked none is needed: every
// pop brings its own.
func (w *Dispatcher) lookSoon() {
	if w.waiting > 0 || !w.missing.IsEmpty() {
		w.soon = true
		w.wake()
	}
}

// run makes the looks: at once when a pop cannot be answered without one, in a steady rhythm while pops are parked.
// One statement serves everything that is due, however many pops and queues that is.
func (w *Dispatcher) run() {
	timer := time.NewTimer(w.timing.IdlePollInterval)
	defer timer.Stop()
	var safe safeRead
	for {
		select {
		case <-w.crew.Context().Done():
			w.endLooks()
			return
		case <-w.signal:
		case <-timer.C:
		}
		wait := w.untilDue()
		if wait <= 0 {
			w.recheck(&safe)
			wait = w.untilDue()
		}
		timer.Reset(max(wait, w.timing.MinPollGap))
	}
}

// untilDue is how long the next look may wait.
func (w *Dispatcher) untilDue() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	rhythm := w.timing.IdlePollInterval
	switch {
	case w.failing && w.pending != nil:
		rhythm = w.timing.UrgentPollInterval
	case w.failing:
		rhythm = w.timing.FailedPollInterval
	case w.pending != nil:
		return 0
	case w.soon:
		rhythm = w.timing.HintPollInterval
	case w.onDemand:
		return w.timing.IdlePollInterval
	case w.waiting > 0 || !w.missing.IsEmpty():
		rhythm = w.timing.PollInterval
	}
	return rhythm - time.Since(w.began)
}

// recheck is one look.
func (w *Dispatcher) recheck(safe *safeRead) {
	w.mu.Lock()
	began := time.Now()
	waiting := cmp.Or(w.pending, &look{done: make(chan struct{})})
	w.running = waiting
	w.pending, w.soon, w.began = nil, false, began
	w.mu.Unlock()
	ctx, cancel := context.WithTimeout(w.crew.Context(), w.timing.Poll)
	defer cancel()
	err := w.db.Reloading(ctx, func(ctx context.Context) error { return w.lookAt(ctx, safe) })
	if err == nil {
		err = w.pollOpenMessages(ctx)
	}
	if err == nil {
		err = w.findMissing(ctx)
	}
	if err == nil {
		err = w.discoverAgain(ctx)
	}
	w.looksEnded(began, err)
	close(waiting.done)
	w.metrics.rechecks.Inc()
}

func (w *Dispatcher) looksEnded(began time.Time, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.running = nil
	failed := w.failing
	w.failing = err != nil
	switch {
	case err == nil:
		w.looked = began
		if failed {
			w.log.Info("looks at the database succeed again")
		}
	case w.crew.Context().Err() == nil:
		if !failed {
			w.log.Warn("look at the database failed; parked pops keep waiting", zap.String("code", "WG0415"), zap.Error(err))
		}
		// Whoever needs this look fails with it instead of waiting for ever.
		w.failLookers(err, began)
	}
}

// lookAt finds what was written since the last look, groups whose cursors were moved, and what was deleted.
func (w *Dispatcher) lookAt(ctx context.Context, safe *safeRead) error {
	if len(w.setList()) == 0 {
		return nil
	}
	if err := w.StartPolling(ctx); err != nil {
		return err
	}
	w.mu.Lock()
	late := slices.Clone(w.late)
	w.mu.Unlock()
	safe.due = safe.due || len(late) > 0
	// The safe point is read before, and outside the snapshot of, the scan; and before the sets are listed: a set that
	// is made after it is read by build after it, and one that was made before is in the list.
	next, err := safe.read(ctx, w.db, w.timing)
	if err != nil {
		return err
	}
	w.mu.Lock()
	since := w.since
	queues, groups := make([]int64, 0, len(w.byQueue)), make([]int64, 0, len(w.sets))
	for id := range w.byQueue {
		queues = append(queues, id)
	}
	for key := range w.sets {
		groups = append(groups, key.group)
	}
	w.mu.Unlock()
	if since.IsZero() {
		return nil // every set has gone meanwhile
	}
	found, err := w.db.Recheck(ctx, queues, groups, since)
	if err != nil {
		return err
	}
	safe.due = len(found.Written) > seenAtOnce
	for some := range slices.Chunk(found.Written, seenAtOnce) {
		if err := w.mark(ctx, some); err != nil {
			return err
		}
	}
	asked := make(map[int64]bool, len(groups))
	for _, id := range groups {
		asked[id] = true
	}
	w.mu.Lock()
	if !next.Since.IsZero() && w.since.Equal(since) {
		w.since = next.Since
	}
	ended := w.late.update(late, next.Late)
	jobs, rebuild := w.seen(found.Generations, asked, safe.setBack || ended)
	safe.setBack = false
	w.mu.Unlock()
	w.send(jobs)
	for _, s := range rebuild {
		w.crew.Go(func() { w.build(s) })
	}
	return w.reconfigure(ctx, found.Versions)
}

// reconfigure reads queues again whose options have changed and nobody has told, and tries what they held back.
func (w *Dispatcher) reconfigure(ctx context.Context, versions map[int64]int64) error {
	var stale []int64
	w.mu.Lock()
	for id, sets := range w.byQueue {
		if slices.ContainsFunc(sets, func(s *ReadySet) bool { return s.queue.Version < versions[id] }) {
			stale = append(stale, id)
		}
	}
	w.mu.Unlock()
	for _, id := range stale {
		q, err := w.catalog.Reload(ctx, id)
		if err != nil {
			return err
		}
		if q == nil {
			continue
		}
		var jobs []*Claim
		w.mu.Lock()
		for _, s := range w.setsOf(q.History, id) {
			if q.Version > s.queue.Version {
				s.configured(q)
				jobs = append(jobs, w.dispatch(s)...)
			}
		}
		w.mu.Unlock()
		w.send(jobs)
	}
	return nil
}

// mark notes partitions that a look found written.
func (w *Dispatcher) mark(ctx context.Context, written []pg.Written) error {
	ids := make([]int64, len(written))
	for i, p := range written {
		ids[i] = p.Partition
	}
	partitions, err := w.catalog.PartitionsByID(ctx, ids)
	if err != nil {
		return err
	}

	var unsure []*readyEntry
	var groups []int64
	var places []store.Place
	w.mu.Lock()
	for _, p := range written {
		at := partitions[p.Partition]
		if at == nil {
			continue
		}
		for _, s := range w.setsOf(at.History, p.Queue) {
			e := s.entry(at)
			if e.state != idle || p.Newest <= max(e.newest, e.next-1) || len(unsure) == maxCursorsPolled {
				e.mark(p.Newest)
				continue
			}
			unsure = append(unsure, e)
			groups = append(groups, s.key.group)
			places = append(places, store.Place{Partition: p.Partition, Offset: p.Newest})
		}
	}
	w.mu.Unlock()

	return w.markUnread(ctx, unsure, groups, places)
}

// markUnread marks the entries whose groups have not reached the places. Most have, through other brokers.
func (w *Dispatcher) markUnread(ctx context.Context, entries []*readyEntry, groups []int64, places []store.Place) error {
	if len(entries) == 0 {
		return nil
	}
	read, err := store.HaveRead(ctx, w.db, groups, places)
	if err != nil {
		return err
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	for i, e := range entries {
		newest := places[i].Offset
		if read[i] && e.state == idle && newest > e.newest {
			e.passed(newest)
		} else {
			e.mark(newest)
		}
	}
	return nil
}

// seen applies what a look found of the groups it asked for, or makes all sets doubt what they know; called with mu
// held.
func (w *Dispatcher) seen(generations map[int64]int64, asked map[int64]bool, doubt bool) (jobs []*Claim, rebuild []*ReadySet) {
	now := time.Now()
	for _, s := range slices.Collect(maps.Values(w.sets)) {
		generation, there := generations[s.key.group]
		waiters := s.waiters()
		switch {
		case !asked[s.key.group]:
			continue // made meanwhile
		case !there:
			w.remove(s, contract.ErrGone)
			continue
		case generation != s.group.Generation || doubt:
			s.group.Generation = generation
			if w.rebuild(s) {
				rebuild = append(rebuild, s)
			}
		case waiters == 0 && now.Sub(s.used) > w.timing.IdleSetAge:
			w.remove(s, contract.ErrGone)
			continue
		}
		s.reviveExpired(now)
		s.prune(now)
		if waiters > 0 {
			s.used = now
			s.reviveLeased(now)
			s.replays.news = s.limit().Replays
			jobs = append(jobs, w.dispatch(s)...)
		}
	}
	return jobs, rebuild
}

func (w *Dispatcher) setList() []*ReadySet {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Collect(maps.Values(w.sets))
}

// failLookers ends the calls that a failed look leaves without an answer; called with mu held.
func (w *Dispatcher) failLookers(err error, began time.Time) {
	fail := func(c *Call) {
		if c.concluding && !c.claiming && c.arrived.Before(began) {
			w.finish(c, Outcome{err: contract.Unavailable(err)})
		}
	}
	for _, s := range w.sets {
		for _, l := range append(slices.Collect(maps.Values(s.pinned)), s.parked) {
			for el := l.Front(); el != nil; {
				next := el.Next()
				fail(el.Value.(*Call))
				el = next
			}
		}
	}
	for c := range w.discoveries {
		fail(c)
	}
}

func (w *Dispatcher) endLooks() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range slices.Collect(maps.Values(w.sets)) {
		w.remove(s, contract.ErrClosed)
	}
	for c := range w.discoveries {
		w.finish(c, Outcome{err: contract.ErrClosed})
	}
	if w.pending != nil {
		close(w.pending.done)
		w.pending = nil
	}
}

// AwaitQueue waits until the queue may exist. It reports false after the deadline, a cancellation or Drain.
func (w *Dispatcher) AwaitQueue(ctx context.Context, key catalog.QueueKey, deadline time.Time) bool {
	arrived := make(chan struct{})
	w.interested(key)
	w.mu.Lock()
	w.missing.Set(key, append(w.missing.Get(key), arrived))
	w.waiting++
	drained := w.drained
	if w.draining {
		deadline, drained = w.shorten(deadline), nil
	}
	w.mu.Unlock()
	w.wake()
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	defer w.forgetMissing(key, arrived)
	select {
	case <-arrived:
		return true
	case <-ctx.Done():
	case <-w.crew.Context().Done():
	case <-drained:
	case <-timer.C:
	}
	return false
}

func (w *Dispatcher) forgetMissing(key catalog.QueueKey, arrived chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waiting--
	waiting := w.missing.Get(key)
	kept := waiting[:0]
	for _, other := range waiting {
		if other != arrived {
			kept = append(kept, other)
		}
	}
	if len(kept) == 0 {
		w.missing.Delete(key)
	} else {
		w.missing.Set(key, kept)
	}
}

// findMissing looks for all queues that pinned pops wait for.
func (w *Dispatcher) findMissing(ctx context.Context) error {
	w.mu.Lock()
	var names []pg.QueueName
	for key := range w.missing.Keys() {
		names = append(names, pg.QueueName{Tenant: key.Tenant, Name: key.Name})
	}
	w.mu.Unlock()
	if len(names) == 0 {
		return nil
	}
	rows, err := w.db.FindQueues(ctx, names)
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, row := range rows {
		w.appeared(catalog.QueueKey{Tenant: row.Tenant, Name: row.Name})
	}
	return nil
}

// appeared is called with mu held.
func (w *Dispatcher) appeared(key catalog.QueueKey) {
	for _, arrived := range w.missing.Get(key) {
		close(arrived)
	}
	w.missing.Delete(key)
}

// requestPoll is lookSoon for callers that do not hold mu.
func (w *Dispatcher) requestPoll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lookSoon()
}

// discoverAgain lets pops that take any queue of a namespace or task begin anew when there are others.
func (w *Dispatcher) discoverAgain(ctx context.Context) error {
	w.mu.Lock()
	var asked []pg.Discovery
	calls := map[discovery][]*Call{}
	var order []discovery
	for c := range w.discoveries {
		key := c.req.discovery()
		if calls[key] == nil {
			asked = append(asked, pg.Discovery{Tenant: c.req.Tenant, Namespace: c.req.Namespace, Task: c.req.Task})
			order = append(order, key)
		}
		calls[key] = append(calls[key], c)
	}
	w.mu.Unlock()
	if len(asked) == 0 {
		return nil
	}
	fingerprints, err := w.db.DiscoverFingerprints(ctx, asked)
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, key := range order {
		for _, c := range calls[key] {
			registered := slices.ContainsFunc(c.leftOut, func(l leftOut) bool {
				return l.activity.Registrations() > l.registrations
			})
			if (registered || fingerprints[i] != c.discovered) && !c.claiming {
				w.finish(c, Outcome{err: ErrQueueAppeared})
			}
		}
	}
	return nil
}

// pollOpenMessages finds what other brokers have made deliverable. It covers lost hints, and the leases of brokers that
// have died. Sets without waiting pops are included, because their next long poll may make no claim.
func (w *Dispatcher) pollOpenMessages(ctx context.Context) error {
	var groups []delivery.GroupRef
	sets := map[int64]*ReadySet{}
	for _, s := range w.setList() {
		if s.messages != nil {
			groups = append(groups, s.GroupRef())
			sets[s.key.group] = s
		}
	}
	if len(groups) == 0 {
		return nil
	}

	due, err := w.delivery.Poll(ctx, groups)
	for id, wait := range due {
		s := sets[id]
		w.mu.Lock()
		if wait <= 0 {
			s.messages.stale = true
		} else if wait < w.timing.PeerHorizon {
			w.serveIn(s, &s.messages.peerDue, wait, func() { s.messages.stale = true })
		}
		w.serveAndUnlock(s)
	}
	return err
}

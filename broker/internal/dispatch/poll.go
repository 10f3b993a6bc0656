package dispatch

import (
	"context"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/delivery/store"
	"waggle/broker/internal/pollscope"
	"waggle/broker/internal/safepoint"
	"waggle/internal/domain/longpoll"
	"waggle/internal/lib/fairshare"
	"waggle/pg"
)

const (
	// seenAtOnce is how many written partitions are marked before others get their turn.
	seenAtOnce = 10_000
	// maxCursorsPolled bounds the cursors that are read for those partitions. Claims find out about the others.
	maxCursorsPolled = 4096
)

// look returns a channel that closes after a look at the database which began after the call; called with mu held.
func (d *Dispatcher) look() <-chan struct{} {
	d.nextLook().all = true
	d.wake()
	return d.pending.done
}

// lookSoon asks for a look without waiting for it; called with mu held. Without anybody parked none is needed: every
// pop brings its own.
func (d *Dispatcher) lookSoon() {
	if d.waiting > 0 || !d.missing.IsEmpty() {
		d.soon = true
		d.wake()
	}
}

// run makes the looks: at once when a pop cannot be answered without one, in a steady rhythm while pops are parked.
func (d *Dispatcher) run() {
	timer := time.NewTimer(d.timing.IdlePollInterval)
	defer timer.Stop()
	safe := safepoint.NewReader(d.db, d.timing.SafePointInterval, d.timing.LateWriterAge)
	selector := &pollscope.Selector{DB: d.db, Sweep: d.timing.PollSweep}
	for {
		select {
		case <-d.tasks.Context().Done():
			d.endLooks()
			return
		case <-d.signal:
		case <-timer.C:
		}
		wait := d.untilDue()
		if wait <= 0 {
			d.recheck(safe, selector)
			wait = d.untilDue()
		}
		timer.Reset(max(wait, d.timing.MinPollGap))
	}
}

// untilDue is how long the next look may wait.
func (d *Dispatcher) untilDue() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.pending != nil && !d.failing {
		return 0
	}
	return d.untilAllDue()
}

// untilAllDue is how long the next poll for all sets may wait. It is called with mu held.
func (d *Dispatcher) untilAllDue() time.Duration {
	rhythm := d.timing.IdlePollInterval
	switch {
	case d.failing && d.pending != nil:
		rhythm = d.timing.UrgentPollInterval
	case d.failing:
		rhythm = d.timing.FailedPollInterval
	case d.soon:
		rhythm = d.timing.HintPollInterval
	case d.onDemand:
		return d.timing.IdlePollInterval
	case d.waiting > 0 || !d.missing.IsEmpty():
		rhythm = d.timing.PollInterval
	}
	return rhythm - time.Since(d.began)
}

// recheck is one look.
func (d *Dispatcher) recheck(safe *safepoint.Reader, selector *pollscope.Selector) {
	d.mu.Lock()
	l := d.nextLook()
	l.began = time.Now()
	l.all = l.all || d.untilAllDue() <= 0 || len(l.sets) >= len(d.sets)
	if l.all {
		d.soon, d.began = false, l.began
	}
	d.running, d.pending = l, nil
	d.mu.Unlock()
	ctx, cancel := context.WithTimeout(d.tasks.Context(), d.timing.Poll)
	defer cancel()
	err := d.db.Reloading(ctx, func(ctx context.Context) error { return d.lookAt(ctx, l, safe, selector) })
	if err == nil {
		err = d.pollOpenMessages(ctx, l)
	}
	if err == nil && l.all {
		err = d.findMissing(ctx)
	}
	if err == nil && l.all {
		err = d.discoverAgain(ctx)
	}
	if err != nil {
		selector.Reset()
	}
	d.looksEnded(l, err)
	close(l.done)
	d.metrics.rechecks.Inc()
}

func (d *Dispatcher) looksEnded(l *look, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.running = nil
	failed := d.failing
	d.failing = err != nil
	switch {
	case err == nil:
		if l.all {
			d.looked = l.began
		}
		for s := range l.sets {
			s.polled = l.began
		}
		if failed {
			d.log.Info("looks at the database succeed again")
		}
	case d.tasks.Context().Err() == nil:
		if !failed {
			d.log.Warn("look at the database failed; parked pops keep waiting",
				zap.String("code", "WG0415"), zap.Error(err))
		}
		// Whoever needs this look fails with it instead of waiting for ever.
		d.failLookers(err, l.began)
	}
}

// lookAt finds what was written since the last look, groups whose cursors were moved, and what was deleted.
func (d *Dispatcher) lookAt(ctx context.Context, l *look, safe *safepoint.Reader, selector *pollscope.Selector) error {
	if l.all && len(d.setList()) == 0 {
		return nil
	}
	if err := d.StartPolling(ctx); err != nil {
		return err
	}
	d.mu.Lock()
	late := slices.Clone(d.late)
	d.mu.Unlock()
	if len(late) > 0 {
		safe.Expire()
	}
	// The safe point is read before, and outside the snapshot of, the scan; and before the sets are listed: a set that
	// is made after it is read by build after it, and one that was made before is in the list.
	next, err := safe.Read(ctx)
	if err != nil {
		return err
	}
	d.mu.Lock()
	since := d.since
	d.mu.Unlock()
	if since.IsZero() {
		return nil // every set has gone meanwhile
	}
	if l.all || !next.Since.IsZero() { // the safe point moves for all sets at once
		if err := d.widen(ctx, l, selector, since); err != nil {
			return err
		}
	}
	var queues, groups []int64
	for s := range l.sets {
		queues, groups = append(queues, s.key.queue), append(groups, s.key.group)
	}
	found, err := d.db.Recheck(ctx, queues, groups, since)
	if err != nil {
		return err
	}
	if len(found.Written) > seenAtOnce {
		safe.Expire() // so that the next polls do not read all of it again
	}
	for some := range slices.Chunk(found.Written, seenAtOnce) {
		if err := d.mark(ctx, some); err != nil {
			return err
		}
	}
	d.mu.Lock()
	if !next.Since.IsZero() && d.since.Equal(since) {
		d.since = next.Since
	}
	ended := d.late.Update(late, next.Late)
	jobs, rebuild := d.seen(l, found.Generations, l.all && safe.TakeSetBack() || ended)
	d.mu.Unlock()
	d.send(jobs)
	for _, s := range rebuild {
		d.tasks.Go(func() { d.build(s) })
	}
	return d.reconfigure(ctx, found.Versions)
}

// reconfigure reads queues again whose options have changed and nobody has told, and tries what they held back.
func (d *Dispatcher) reconfigure(ctx context.Context, versions map[int64]int64) error {
	var stale []int64
	d.mu.Lock()
	for id, version := range versions {
		if slices.ContainsFunc(d.byQueue[id], func(s *ReadySet) bool { return s.queue.Version < version }) {
			stale = append(stale, id)
		}
	}
	d.mu.Unlock()
	for _, id := range stale {
		q, err := d.catalog.Reload(ctx, id)
		if err != nil {
			return err
		}
		if q == nil {
			continue
		}
		var jobs []*Claim
		d.mu.Lock()
		for _, s := range d.setsOf(q.History, id) {
			if q.Version > s.queue.Version {
				s.configured(q)
				jobs = append(jobs, d.dispatch(s)...)
			}
		}
		d.mu.Unlock()
		d.send(jobs)
	}
	return nil
}

// mark notes partitions that a look found written.
func (d *Dispatcher) mark(ctx context.Context, written []pg.Written) error {
	ids := make([]int64, len(written))
	for i, p := range written {
		ids[i] = p.Partition
	}
	partitions, err := d.catalog.PartitionsByID(ctx, ids)
	if err != nil {
		return err
	}

	var unsure []*readyEntry
	var groups []int64
	var places []store.Place
	d.mu.Lock()
	for _, p := range written {
		at := partitions[p.Partition]
		if at == nil {
			continue
		}
		for _, s := range d.setsOf(at.History, p.Queue) {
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
	d.mu.Unlock()

	return d.markUnread(ctx, unsure, groups, places)
}

// markUnread marks the entries whose groups have not reached the places. Most have, through other brokers.
func (d *Dispatcher) markUnread(
	ctx context.Context, entries []*readyEntry, groups []int64, places []store.Place,
) error {
	if len(entries) == 0 {
		return nil
	}
	read, err := store.HaveRead(ctx, d.db, groups, places)
	if err != nil {
		return err
	}

	d.mu.Lock()
	defer d.mu.Unlock()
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
func (d *Dispatcher) seen(l *look, generations map[int64]int64, doubt bool) (jobs []*Claim, rebuild []*ReadySet) {
	now := time.Now()
	covered := maps.Keys(l.sets)
	if l.all {
		covered = maps.Values(d.sets)
	}
	for _, s := range slices.Collect(covered) {
		generation, there := generations[s.key.group]
		if !l.sets[s] {
			generation, there = s.group.Generation, true
		}
		waiters := s.waiters()
		switch {
		case s.gone:
			continue
		case !there:
			d.remove(s, contract.ErrGone)
			continue
		case generation != s.group.Generation || doubt:
			s.group.Generation = generation
			if d.rebuild(s) {
				rebuild = append(rebuild, s)
			}
		case waiters == 0 && now.Sub(s.used) > d.timing.IdleSetAge:
			d.remove(s, contract.ErrGone)
			continue
		}
		s.reviveExpired(now)
		s.prune(now)
		if waiters > 0 {
			s.used = now
			s.reviveLeased(now)
			s.replays.news = s.limit().Replays
			jobs = append(jobs, d.dispatch(s)...)
		}
	}
	return jobs, rebuild
}

func (d *Dispatcher) setList() []*ReadySet {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Collect(maps.Values(d.sets))
}

// failLookers ends the calls that a failed look leaves without an answer; called with mu held.
func (d *Dispatcher) failLookers(err error, began time.Time) {
	fail := func(c *Call) {
		if c.concluding && !c.claiming && c.arrived.Before(began) {
			d.finish(c, Outcome{err: contract.Unavailable(err)})
		}
	}
	for _, s := range d.sets {
		for _, l := range append(slices.Collect(maps.Values(s.pinned)), s.parked) {
			for el := l.Front(); el != nil; {
				next := el.Next()
				fail(el.Value.(*Call))
				el = next
			}
		}
	}
	for c := range d.discoveries {
		fail(c)
	}
}

func (d *Dispatcher) endLooks() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range slices.Collect(maps.Values(d.sets)) {
		d.remove(s, contract.ErrClosed)
	}
	for c := range d.discoveries {
		d.finish(c, Outcome{err: contract.ErrClosed})
	}
	if d.pending != nil {
		close(d.pending.done)
		d.pending = nil
	}
}

// AwaitQueue waits until the queue may exist. It reports false after the deadline, a cancellation or Drain.
func (d *Dispatcher) AwaitQueue(ctx context.Context, key catalog.QueueKey, deadline time.Time) bool {
	fairshare.Leave(ctx)
	d.Interested(key)
	d.mu.Lock()
	arrived := d.missing.Add(key)
	d.waiting++
	drained := d.drained
	if d.draining {
		deadline, drained = d.shorten(deadline), nil
	}
	d.mu.Unlock()
	d.wake()
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	defer d.forgetMissing(key, arrived)
	select {
	case <-arrived:
		return true
	case <-ctx.Done():
	case <-d.tasks.Context().Done():
	case <-longpoll.Ended(ctx):
	case <-drained:
	case <-timer.C:
	}
	return false
}

func (d *Dispatcher) forgetMissing(key catalog.QueueKey, arrived chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.waiting--
	d.missing.Remove(key, arrived)
}

// findMissing looks for all queues that pinned pops wait for.
func (d *Dispatcher) findMissing(ctx context.Context) error {
	d.mu.Lock()
	names := d.missing.Names()
	d.mu.Unlock()
	if len(names) == 0 {
		return nil
	}
	rows, err := d.db.FindQueues(ctx, names)
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, row := range rows {
		d.missing.Appeared(catalog.QueueKey{Tenant: row.Tenant, Name: row.Name})
	}
	return nil
}

// requestPoll is lookSoon for callers that do not hold mu.
func (d *Dispatcher) requestPoll() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lookSoon()
}

// discoverAgain lets pops that take any queue of a namespace or task begin anew when there are others.
func (d *Dispatcher) discoverAgain(ctx context.Context) error {
	d.mu.Lock()
	var asked []pg.Discovery
	calls := map[discovery][]*Call{}
	var order []discovery
	for c := range d.discoveries {
		if c.confirmed {
			continue
		}
		key := c.req.discovery()
		if calls[key] == nil {
			asked = append(asked, pg.Discovery{Tenant: c.req.Tenant, Namespace: c.req.Namespace, Task: c.req.Task})
			order = append(order, key)
		}
		calls[key] = append(calls[key], c)
	}
	d.mu.Unlock()
	if len(asked) == 0 {
		return nil
	}
	fingerprints, err := d.db.DiscoverFingerprints(ctx, asked)
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, key := range order {
		for _, c := range calls[key] {
			registered := slices.ContainsFunc(c.leftOut, func(l leftOut) bool {
				return l.activity.Registrations() > l.registrations
			})
			c.confirmed = fingerprints[i] == c.discovered && len(c.places) > 0 && !c.HasLeftOut()
			if (registered || fingerprints[i] != c.discovered) && !c.claiming {
				d.finish(c, Outcome{err: ErrQueueAppeared})
			}
		}
	}
	return nil
}

// pollOpenMessages finds what other brokers have made deliverable. It covers lost hints, and the leases of brokers that
// have died. Sets without waiting pops are included, because their next long poll may make no claim.
func (d *Dispatcher) pollOpenMessages(ctx context.Context, l *look) error {
	var groups []delivery.GroupRef
	sets := map[int64]*ReadySet{}
	d.mu.Lock()
	for s := range l.sets {
		if s.messages != nil && !s.messages.deferred && d.db.IsCurrent(s.history) {
			groups = append(groups, s.GroupRef())
			sets[s.key.group] = s
		}
	}
	d.mu.Unlock()
	if len(groups) == 0 {
		return nil
	}

	due, err := d.delivery.Poll(ctx, groups)
	for id, wait := range due {
		s := sets[id]
		d.mu.Lock()
		s.resting = false
		if wait <= 0 {
			s.messages.stale = true
		} else if wait < d.timing.PeerHorizon {
			d.serveIn(s, &s.messages.peerDue, wait, func() { s.messages.stale = true })
		}
		d.serveAndUnlock(s)
	}
	return err
}

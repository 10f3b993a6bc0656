package dispatch

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker/internal/contract"
	"waggle/pg"
)

// restOfPage leaves PostgreSQL most of a processor while a queue of a million partitions is read beside its traffic.
const restOfPage = 3

// build fills a new set from the database, in pages, outside the lanes. Marks that come meanwhile count as well.
func (d *Dispatcher) build(s *ReadySet) {
	started := time.Now()
	ctx, cancel := context.WithTimeout(d.tasks.Context(), d.timing.Database)
	err := d.StartPolling(ctx)
	cancel()
	if err != nil {
		d.buildFailed(s, err)
		return
	}
	for after, done := "", false; !done; {
		asked := time.Now()
		page, next, err := d.readPage(s, after)
		if err != nil {
			d.buildFailed(s, err)
			return
		}
		after = next
		var again bool
		if done, again = d.built(s, page, next == ""); again {
			after = ""
		}
		if !done {
			d.rest(s, time.Since(asked))
		}
	}
	d.metrics.buildSeconds.Observe(time.Since(started).Seconds())
}

// readPage first tries to share a statement if other sets are being read.
func (d *Dispatcher) readPage(s *ReadySet, after string) ([]pg.Readiness, string, error) {
	if after == "" && len(d.building) == cap(d.building) {
		ctx, cancel := d.contextOf(s, d.timing.PageLoad)
		set, err := d.smallSets.Get(ctx, s.key)
		timedOut := ctx.Err() != nil // perhaps only in the wait for a slot, which has no limit below
		cancel()
		if !timedOut && (err != nil || !set.Incomplete) {
			return set.Partitions, "", err
		}
	}

	select {
	case d.building <- struct{}{}:
		defer func() { <-d.building }()
	case <-d.tasks.Context().Done():
		return nil, "", context.Cause(d.tasks.Context())
	}
	ctx, cancel := d.contextOf(s, d.timing.PageLoad)
	defer cancel()
	return d.db.ReadyPage(ctx, s.key.queue, s.key.group, after, pg.ReadyPageSize)
}

func (d *Dispatcher) readSmallSets(ctx context.Context, keys []setKey) ([]pg.ReadySet, error) {
	select {
	case d.building <- struct{}{}:
		defer func() { <-d.building }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}

	queues, groups := make([]int64, len(keys)), make([]int64, len(keys))
	for i, key := range keys {
		queues[i], groups[i] = key.queue, key.group
	}
	return d.db.ReadySets(ctx, queues, groups, pg.ReadyPageSize/len(keys))
}

// rest lets those who have something to do go first: while the set serves somebody, and nobody has to wait for all of
// it, its next page is left for restOfPage times as long as the last one took.
func (d *Dispatcher) rest(s *ReadySet, took time.Duration) {
	d.mu.Lock()
	serving, hurry := s.serving(), s.hurry
	d.mu.Unlock()
	if !serving {
		return
	}
	select {
	case <-d.tasks.Context().Done():
	case <-hurry:
	case <-time.After(min(restOfPage*took, time.Second)):
	}
}

// serving tells whether pops take, or will, from what is known. Where all of that is leased and pops wait, they need
// the rest.
func (s *ReadySet) serving() bool {
	return s.ready.Len()+len(s.claiming) > 0 || len(s.leased) > 0 && s.waiters() == 0
}

// built takes in a page. It reports whether the set is complete, or must be read again from the beginning because
// cursors were moved meanwhile.
func (d *Dispatcher) built(s *ReadySet, page []pg.Readiness, last bool) (done, again bool) {
	d.mu.Lock()
	for _, r := range page {
		if s.gone {
			break
		}
		row := pg.Partition{ID: r.Partition, Queue: s.key.queue, Name: r.Name}
		e := s.entry(d.catalog.StorePartition(s.history, row))
		switch {
		case e.state != idle:
		case r.LeaseRemaining > 0 && s.messages == nil:
			e.until = time.Now().Add(r.LeaseRemaining)
			e.become(leased)
		default:
			e.mark(-1)
		}
	}
	s.paged = true
	done = s.gone || last
	if again = done && s.outdated && !s.gone; again {
		done, s.outdated = false, false
	}
	if done {
		s.closeBuilt()
		if s.doubtful {
			s.doubtLeases()
		}
	}
	d.serveAndUnlock(s)
	return done, again
}

func (d *Dispatcher) buildFailed(s *ReadySet, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.tasks.Context().Err() != nil {
		err = contract.ErrClosed
	} else if !errors.Is(err, pg.ErrHistoryChanged) {
		d.log.Warn("ready set not built",
			zap.String("code", "WG0418"), zap.String("queue", s.queue.Name), zap.Error(err))
	}
	d.remove(s, contract.ReadFailure(err))
	s.closeBuilt()
}

// StartPolling makes sure that polls find everything that is written from now on. It must precede the first read for a
// new set.
func (d *Dispatcher) StartPolling(ctx context.Context) error {
	d.mu.Lock()
	begun := !d.since.IsZero()
	d.mu.Unlock()
	if begun {
		return nil
	}
	_, err := d.pollStarts.Get(ctx, struct{}{})
	return err
}

func (d *Dispatcher) readPollPoint(ctx context.Context) error {
	at, err := d.db.PollPoint(ctx, d.timing.LateWriterAge)
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.since.IsZero() && len(d.sets) > 0 {
		d.since, d.late = at.Since, at.Late
	}
	return nil
}

// rebuild makes the set doubt all it knows, because cursors were moved or because it missed too much. It reports
// whether the set must be read again by build. Called with mu held.
func (d *Dispatcher) rebuild(s *ReadySet) (read bool) {
	if s.messages != nil {
		s.messages.stale = true
	}
	for _, e := range s.entries {
		e.doubt()
	}
	switch {
	case s.gone || !s.group.Registered:
		return false
	case !s.isBuilt():
		s.outdated = true
		return false
	}
	s.buildAnew()
	return true
}

// announced is the part of InterestAnnounced that concerns pops.
func (d *Dispatcher) announced() {
	var jobs []*Claim
	d.mu.Lock()
	needed := d.waiting > 0 || !d.missing.IsEmpty()
	for _, s := range d.sets {
		if time.Since(s.made) > d.timing.YoungSetAge {
			continue
		}
		needed = true
		s.doubtLeases()
		jobs = append(jobs, d.dispatch(s)...)
	}
	if needed {
		d.look()
	}
	d.mu.Unlock()
	d.send(jobs)
}

// doubtLeases lets the set try what it believes to be leased, or is about to believe: what a flush or a reading that
// has begun will say of leases may be older than their release.
func (s *ReadySet) doubtLeases() {
	s.doubtful = !s.isBuilt()
	for _, held := range []map[*readyEntry]struct{}{s.leased, s.claiming} {
		for e := range held {
			e.mark(-1)
		}
	}
}

// reconfigured retries delayed messages, whose delay may be shorter now, and checks whether cursors were moved.
func (d *Dispatcher) reconfigured(tenant *uuid.UUID, queue string) {
	var jobs []*Claim
	d.mu.Lock()
	for _, q := range d.hinted(tenant, queue) {
		d.lookSoon()
		for _, s := range d.byQueue[q.ID] {
			if s.messages != nil {
				s.messages.stale = true
			}
			for e := range s.delayed {
				e.become(suspect)
			}
			jobs = append(jobs, d.dispatch(s)...)
		}
	}
	d.mu.Unlock()
	d.send(jobs)
}

// cursorsHinted asks for a poll if the group, or with an empty name any group of the queue, has a set.
func (d *Dispatcher) cursorsHinted(tenant *uuid.UUID, queue, group string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, q := range d.hinted(tenant, queue) {
		for _, s := range d.byQueue[q.ID] {
			if group == "" || s.name == group {
				d.lookSoon()
				return
			}
		}
	}
}

// reloadSet lets the set be read again, or ends its calls when the group is gone: they begin anew.
func (d *Dispatcher) reloadSet(name namedSet, generation int64, gone bool) {
	d.mu.Lock()
	s := d.named[name]
	if s == nil {
		d.mu.Unlock()
		return
	}
	if gone {
		d.remove(s, contract.ErrGone)
		d.mu.Unlock()
		return
	}
	s.group.Generation = max(s.group.Generation, generation)
	read := d.rebuild(s)
	d.serveAndUnlock(s)
	if read {
		d.tasks.Go(func() { d.build(s) })
	}
}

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
func (w *Dispatcher) build(s *ReadySet) {
	started := time.Now()
	ctx, cancel := context.WithTimeout(w.crew.Context(), w.timing.Database)
	err := w.StartPolling(ctx)
	cancel()
	if err != nil {
		w.buildFailed(s, err)
		return
	}
	for after, done := "", false; !done; {
		asked := time.Now()
		page, next, err := w.readPage(s, after)
		if err != nil {
			w.buildFailed(s, err)
			return
		}
		after = next
		var again bool
		if done, again = w.built(s, page, next == ""); again {
			after = ""
		}
		if !done {
			w.rest(s, time.Since(asked))
		}
	}
	w.metrics.buildSeconds.Observe(time.Since(started).Seconds())
}

func (w *Dispatcher) readPage(s *ReadySet, after string) ([]pg.Readiness, string, error) {
	select {
	case w.building <- struct{}{}:
		defer func() { <-w.building }()
	case <-w.crew.Context().Done():
		return nil, "", context.Cause(w.crew.Context())
	}
	ctx, cancel := w.contextOf(s, w.timing.PageLoad)
	defer cancel()
	return w.db.ReadyPage(ctx, s.key.queue, s.key.group, after, pg.ReadyPageSize)
}

// rest lets those who have something to do go first: while the set serves somebody, and nobody has to wait for all of
// it, its next page is left for restOfPage times as long as the last one took.
func (w *Dispatcher) rest(s *ReadySet, took time.Duration) {
	w.mu.Lock()
	serving, hurry := s.serving(), s.hurry
	w.mu.Unlock()
	if !serving {
		return
	}
	select {
	case <-w.crew.Context().Done():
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
func (w *Dispatcher) built(s *ReadySet, page []pg.Readiness, last bool) (done, again bool) {
	w.mu.Lock()
	for _, r := range page {
		if s.gone {
			break
		}
		row := pg.Partition{ID: r.Partition, Queue: s.key.queue, Name: r.Name}
		e := s.entry(w.catalog.StorePartition(s.history, row))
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
	w.serveAndUnlock(s)
	return done, again
}

func (w *Dispatcher) buildFailed(s *ReadySet, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.crew.Context().Err() != nil {
		err = contract.ErrClosed
	} else if !errors.Is(err, pg.ErrHistoryChanged) {
		w.log.Warn("ready set not built",
			zap.String("code", "WG0418"), zap.String("queue", s.queue.Name), zap.Error(err))
	}
	w.remove(s, contract.ReadFailure(err))
	s.closeBuilt()
}

// StartPolling makes sure that polls find everything that is written from now on. It must precede the first read for a
// new set.
func (w *Dispatcher) StartPolling(ctx context.Context) error {
	w.mu.Lock()
	begun := !w.since.IsZero()
	w.mu.Unlock()
	if begun {
		return nil
	}
	at, err := w.db.PollPoint(ctx, w.timing.LateWriterAge)
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.since.IsZero() && len(w.sets) > 0 {
		w.since, w.late = at.Since, at.Late
	}
	return nil
}

// rebuild makes the set doubt all it knows, because cursors were moved or because it missed too much. It reports
// whether the set must be read again by build. Called with mu held.
func (w *Dispatcher) rebuild(s *ReadySet) (read bool) {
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
func (w *Dispatcher) announced() {
	var jobs []*Claim
	w.mu.Lock()
	needed := w.waiting > 0 || !w.missing.IsEmpty()
	for _, s := range w.sets {
		if time.Since(s.made) > w.timing.YoungSetAge {
			continue
		}
		needed = true
		s.doubtLeases()
		jobs = append(jobs, w.dispatch(s)...)
	}
	if needed {
		w.look()
	}
	w.mu.Unlock()
	w.send(jobs)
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
func (w *Dispatcher) reconfigured(tenant *uuid.UUID, queue string) {
	var jobs []*Claim
	w.mu.Lock()
	for _, q := range w.hinted(tenant, queue) {
		w.lookSoon()
		for _, s := range w.byQueue[q.ID] {
			if s.messages != nil {
				s.messages.stale = true
			}
			for e := range s.delayed {
				e.become(suspect)
			}
			jobs = append(jobs, w.dispatch(s)...)
		}
	}
	w.mu.Unlock()
	w.send(jobs)
}

// cursorsHinted asks for a poll if the group, or with an empty name any group of the queue, has a set.
func (w *Dispatcher) cursorsHinted(tenant *uuid.UUID, queue, group string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, q := range w.hinted(tenant, queue) {
		for _, s := range w.byQueue[q.ID] {
			if group == "" || s.name == group {
				w.lookSoon()
				return
			}
		}
	}
}

// reloadSet lets the set be read again, or ends its calls when the group is gone: they begin anew.
func (w *Dispatcher) reloadSet(name namedSet, generation int64, gone bool) {
	w.mu.Lock()
	s := w.named[name]
	if s == nil {
		w.mu.Unlock()
		return
	}
	if gone {
		w.remove(s, contract.ErrGone)
		w.mu.Unlock()
		return
	}
	s.group.Generation = max(s.group.Generation, generation)
	read := w.rebuild(s)
	w.serveAndUnlock(s)
	if read {
		w.crew.Go(func() { w.build(s) })
	}
}

package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"go.uber.org/zap"

	"waggle/broker/internal/dedup"
	"waggle/broker/internal/download"
	"waggle/broker/segment"
	"waggle/broker/wireid"
	"waggle/fault"
	"waggle/internal/domain/grant"
	"waggle/internal/lib/budget"
	"waggle/internal/lib/retry"
	"waggle/internal/storage/objectread"
	"waggle/pg"
)

// bundle is pushes, acks and further writes that happen together or not at all. It is a transaction of its own: in
// another's flush it would wait for its locks with everybody else's work in hand. What it pushes is compared with the
// windows of the lanes first, so that its cost does not grow with what these cover.
type bundle struct {
	b      *Broker
	tenant uuid.UUID
	pushes []*namedGroup
	acks   []AckItem
	sets   []*bundleSet
	// required are the leases that the transaction names; holding are those of them that this broker gave out, by what they hold.
	required requiredLeases
	holding  map[leasedPlace][]uuid.UUID
	// dropDuplicates leaves out what is stored already, instead of giving the bundle up.
	dropDuplicates bool
	// keepDuplicates, noWait and ignoreSizeLimit are those of AppendRequest.
	keepDuplicates, noWait, ignoreSizeLimit bool
	// delayed has the pushes that riders turn into timers.
	delayed []*IDLookup
	// alwaysSealed encrypts the pushes whatever the options of their queues are.
	alwaysSealed bool
	// resolve returns the groups to append, before each attempt. The default is resolvePushes.
	resolve func(context.Context) ([]*pushGroup, error)
	// prepare is that of AppendRequest.
	prepare func(*pgx.Batch)
	// also runs under all locks, before the commit.
	also func(ctx context.Context, tx *pg.BundleTx) error
	// room, if not nil, is the admission capacity that the pushes hold.
	room *budget.Hold

	// downloads brings the tiered bodies that acks with key or message delivery need.
	downloads *download.Wait

	parts []*part
	// learned holds, by partition, what an attempt found stored at or after the head that it knew, in this history of the database.
	learned map[int64]*learned
	history pg.History
	// what the last attempt read and decided; it counts once that has committed.
	appendings []pg.Appending
	// lastError is what ended the previous attempt.
	lastError error
}

type learned struct {
	head       int64
	duplicates map[segment.Hash][16]byte
}

// Rollback says why nothing of a bundle happened. Reason is one of the contract's.
type Rollback struct {
	Reason string
	Text   string
	// Cause classifies a ReasonDatabase. With fault.OutcomeUnknown, the bundle may have been applied.
	Cause fault.Cause
}

func (r *Rollback) Error() string { return r.Text }

// Rollback reasons, as reported to HTTP clients.
const (
	ReasonDuplicate   = "duplicate"
	ReasonAckRejected = "ack_rejected"
	ReasonDatabase    = "db_error"
)

const bundleTries = 12

const overloadedText = "too many bytes are waiting to be written to the database; nothing was applied, retry later"

// bundleRetry spaces the attempts of a bundle under contention. The delays add up to about 370 ms.
var bundleRetry = retry.Policy{Initial: 7 * time.Millisecond, Max: 40 * time.Millisecond, Jitter: 0.3}

// run tries until the bundle is committed or given up, and publishes it. The context must be bound to a history. After
// pg.ErrHistoryChanged, it may be called again in the new one.
func (u *bundle) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*dbTimeout)
	defer cancel()
	u.downloads = u.b.delivery.Downloads().NewGatheringWait()
	defer u.downloads.Close()
	var held error // what others had locked, if that is why the time is over
	backoff := bundleRetry.Start()
	for try := 1; ; try++ {
		err := u.once(ctx, held != nil)
		u.lastError = err
		if absent, ok := errors.AsType[bodyFetcher](err); ok && try < bundleTries {
			if err := u.fetch(ctx, absent); err != nil {
				return err
			}
			continue
		}
		if pg.LockTimedOut(err) {
			if u.noWait {
				return err
			}
			held = err
			u.noteLocks()
		} else if err != nil && !errors.Is(err, pg.ErrUnknownOutcome) && ctx.Err() != nil && held != nil {
			return held
		}
		switch {
		case err == nil:
			u.publish()
			return nil
		case errors.Is(err, pg.ErrFloor) && u.b.config.FloorRaised != nil:
			u.b.config.FloorRaised()
			return err
		case errors.Is(err, errUnchecked) && u.b.failingFast() && retry.Sleep(ctx, outageRetry) == nil:
			try--
			continue
		case download.IsPending(err):
			if err := u.fetch(ctx, pendingBodies{err, u.downloads}); err != nil {
				return err
			}
			try--
			continue
		case try == bundleTries || !errors.Is(err, errAgain) && pg.Classify(err) != pg.Contended:
			return err
		}
		if errors.Is(err, errAgain) {
			continue
		}
		if cause := backoff.Wait(ctx); cause != nil {
			return errors.Join(err, cause)
		}
	}
}

// activities are those of the queues of the bundle, as far as they are known.
func (u *bundle) activities() []*activity {
	var all []*activity
	for _, s := range u.sets {
		all = append(all, s.queue.activity)
	}
	for _, g := range u.pushes {
		if q := u.b.catalog.cached(queueKey{u.tenant, g.queue}); q != nil {
			all = append(all, q.activity)
		}
	}
	return all
}

// lockedFor is for how long others expect locks that a bundle has waited for in vain.
const lockedFor = 2 * time.Second

// noteLocks warns others, unless the lock may be in any of several queues.
func (u *bundle) noteLocks() {
	all := u.activities()
	if slices.ContainsFunc(all, func(a *activity) bool { return a != all[0] }) {
		return
	}
	for _, a := range all {
		a.lockedUntil.Store(time.Now().Add(lockedFor).UnixNano())
	}
}

func (u *bundle) meetsLocks() bool {
	now := time.Now().UnixNano()
	return slices.ContainsFunc(u.activities(), func(a *activity) bool { return a.lockedUntil.Load() > now })
}

// send runs the transaction. One that meets a lock which is held for long leaves connections to those that do not.
func (u *bundle) send(ctx context.Context, work *pg.Bundle, held bool) error {
	run := func() error { return u.b.db.Bundle(ctx, work) }
	if !held {
		work.Hasty = true
		err := inTurns(ctx, func() error {
			if held = u.meetsLocks(); held {
				return nil
			}
			return run()
		}, u.b.bundling)
		if !held {
			return err
		}
	}
	work.Hasty = false
	return inTurns(ctx, run, u.b.joint, u.b.bundling)
}

func (u *bundle) once(ctx context.Context, held bool) error {
	if now := pg.HistoryOf(ctx); u.learned == nil || u.history != now {
		u.learned, u.history = map[int64]*learned{}, now
	}
	if err := u.refresh(ctx); err != nil {
		return err
	}
	if err := u.build(ctx); err != nil {
		return err
	}
	if err := u.keepSealed(ctx); err != nil {
		return err
	}
	if err := u.confirm(ctx); err != nil {
		return err
	}
	if err := u.refuseIfFull(); err != nil {
		return err
	}
	if err := u.peek(ctx); err != nil {
		return err
	}
	groups := u.messageGroups()
	work := &pg.Bundle{History: u.history}
	work.Locks = func(batch *pgx.Batch) {
		groups.lock(batch)
		if u.prepare != nil {
			u.prepare(batch)
		}
	}
	work.Decide = func(tx *pg.BundleTx) error { return u.decide(ctx, tx, groups) }
	for _, p := range u.parts {
		for _, s := range p.builders {
			body, err := u.bodyOf(p, s)
			if err != nil {
				return err
			}
			work.Appends = append(work.Appends, pg.Append{
				Partition: p.partition.id, Queue: p.queue.id, Version: p.queue.version, Format: p.queue.format,
				Known: p.known, Count: s.Len(), Size: s.Size(), IDs: s.IDs(), Body: body,
				MaxTimestamp: s.MaxTimestamp(p.queue.format),
			})
		}
	}
	for _, s := range u.sets {
		work.Cursors = append(work.Cursors, pg.CursorName{Queue: s.queue.id, Partition: s.partition.id, Group: s.group})
	}
	span := u.b.spans.bundle(ctx, u)
	err := u.send(ctx, work, held)
	groups.end(err == nil)
	u.b.spans.bundled(span, err)
	return err
}

// bodyOf is the stored form of a segment.
func (u *bundle) bodyOf(p *part, s *segment.Builder) ([]byte, error) {
	packer := &p.partition.packer
	if p.queue.options.EncryptionEnabled || p.keptSealed {
		return packer.Sealed(s, u.b.config.Keys.Segment(p.queue.id, p.partition.id))
	}
	return packer.Body(s, p.queue.format), nil
}

// resolvePushes finds or creates the queues and partitions of pushes.
func (u *bundle) resolvePushes(ctx context.Context) ([]*pushGroup, error) {
	for _, g := range u.pushes {
		g.cause = fault.Cause{} // of an earlier attempt
	}

	ready := u.b.resolveGroups(ctx, u.tenant, slices.Clone(u.pushes))
	if len(ready) != len(u.pushes) {
		cause := firstCause(u.pushes)
		if cause == errReroute {
			return nil, errAgain
		}
		if cause == pg.ErrHistoryChanged {
			return nil, cause
		}
		return nil, &Rollback{Reason: ReasonDatabase, Text: "cannot push to a queue or partition: " + cause.Error(), Cause: cause}
	}
	return ready, nil
}

// build has the lanes check for duplicates, and fills segments with the new records.
func (u *bundle) build(ctx context.Context) error {
	u.parts = nil
	if u.resolve == nil {
		u.resolve = u.resolvePushes
	}
	ready, err := u.resolve(ctx)
	if len(ready) == 0 {
		return err
	}
	span := u.b.spans.of(ctx)
	for _, g := range ready {
		g.span = span
		g.forgetLooks()
	}
	if u.keepDuplicates {
		for _, g := range ready {
			g.check = &windowCheck{known: -1}
		}
	} else if err := u.b.checkWindows(ctx, ready); err != nil {
		return err
	}
	for _, g := range ready {
		if !g.requires.metBy(g.queue) {
			return errAgain
		}
		p := &part{queue: g.queue, partition: g.partition, groups: []*pushGroup{g}, known: g.check.known, epoch: g.check.epoch}
		known := u.learned[p.partition.id]
		if known != nil && p.known >= 0 {
			p.known = max(p.known, known.head)
		}
		for _, r := range g.records {
			id, found := g.check.duplicates[r]
			if !found && known != nil && r.hash != (segment.Hash{}) {
				id, found = known.duplicates[r.hash]
			}
			if found {
				p.duplicates = append(p.duplicates, duplicate{r, id})
			} else {
				p.records = append(p.records, r)
			}
		}
		if g.independent && p.dedups() && !u.keepDuplicates {
			p.dropRepeats()
		}
		if g.kept = len(p.records); g.kept > 0 {
			p.pack(g.bytes)
		}
		u.parts = append(u.parts, p)
	}
	return nil
}

// confirm makes sure that what memory calls stored still is: the queue may have been deleted or configured elsewhere.
func (u *bundle) confirm(ctx context.Context) error {
	var ids []int64
	for _, p := range u.parts {
		if len(p.duplicates) > 0 {
			ids = append(ids, p.queue.id)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	versions, err := u.b.catalog.storedVersions(ctx, ids)
	if err != nil {
		return err
	}
	for _, p := range u.parts {
		if len(p.duplicates) == 0 {
			continue
		}
		if versions[p.queue.id] != p.queue.version {
			u.outdated(p, versions[p.queue.id] == 0)
			return errAgain
		}
		if !u.dropDuplicates {
			return duplicateRollback(p, p.duplicates[0].record)
		}
	}
	return nil
}

func duplicateRollback(p *part, r *pushRecord) error {
	return &Rollback{Reason: ReasonDuplicate, Text: fmt.Sprintf("QDUP transactionId %q is already stored in partition %q of queue %q; transaction rolled back",
		r.result.TransactionID, p.partition.name, p.queue.name)}
}

// outdated forgets what this broker remembered of the part's queue, and of its partition if that is gone.
func (u *bundle) outdated(p *part, gone bool) {
	if gone {
		u.b.catalog.dropPartition(p.partition)
		delete(u.learned, p.partition.id)
	}
	u.b.catalog.outdated(p.queue)
}

// decide looks at what the first trip found, under all locks, and says what the second one writes.
func (u *bundle) decide(ctx context.Context, tx *pg.BundleTx, groups bundleGroups) error {
	u.appendings = tx.Appendings
	u.b.tick(tx.Clock)
	at := 0
	for _, p := range u.parts {
		if len(p.builders) == 0 {
			continue
		}
		a := &tx.Appendings[at]
		at++
		if a.Outcome == pg.Appended {
			continue
		}
		return u.refusedAppend(p, a)
	}
	if err := u.decideSets(ctx, tx); err != nil {
		return err
	}
	if err := groups.decide(ctx, u, tx); err != nil {
		return err
	}
	if u.also != nil {
		return u.also(ctx, tx)
	}
	return nil
}

// refusedAppend learns why an append was not made.
func (u *bundle) refusedAppend(p *part, a *pg.Appending) error {
	switch a.Outcome {
	case pg.Gone:
		u.outdated(p, true)
		return errAgain
	case pg.Stale:
		u.outdated(p, false)
		return errAgain
	case pg.Clash:
	default:
		return errAgain
	}
	u.tell(p, a)
	know := &learned{head: a.Base, duplicates: map[segment.Hash][16]byte{}}
	oldest := max(p.oldest(p.partition.lane), p.groups[0].dedupSince)
	for _, m := range a.Missed {
		if m.CreatedAt.UnixMicro() < oldest {
			continue
		}
		for i := range len(m.IDs) / segment.HashSize {
			if h := segment.Hash(m.IDs[i*segment.HashSize:]); h != (segment.Hash{}) {
				know.duplicates[h], _ = wireid.Message(m.CreatedAt, m.Base+int64(i), p.partition.id)
			}
		}
	}
	for _, r := range p.records {
		if _, stored := know.duplicates[r.hash]; stored && !u.dropDuplicates {
			return duplicateRollback(p, r)
		}
	}
	if before := u.learned[p.partition.id]; before != nil {
		for h, id := range before.duplicates {
			know.duplicates[h] = id
		}
	}
	u.learned[p.partition.id] = know
	return errAgain
}

// publish tells of a committed bundle: the results of its pushes, who waits for them, and what its acks released.
func (u *bundle) publish() {
	at := 0
	for _, p := range u.parts {
		for _, d := range p.duplicates {
			d.record.duplicate(d.id)
		}
		if len(p.builders) > 0 {
			u.tell(p, &u.appendings[at])
			p.publish(u.b, &u.appendings[at], u.history)
			at++
		}
	}
	for _, s := range u.sets {
		s.publish(u.b)
	}
}

// countPushes notes with the queues what a committed bundle stored in them.
func (u *bundle) countPushes() {
	for _, p := range u.parts {
		p.queue.activity.pushed(len(p.records))
	}
}

// tell lets the lane know what the append showed of the partition's log, like what its own appends show.
func (u *bundle) tell(p *part, a *pg.Appending) {
	if p.known < 0 {
		return
	}
	var segments []dedup.Segment
	for _, m := range a.Missed {
		segments = append(segments, dedup.SegmentOf(&m))
	}
	if a.Outcome == pg.Appended {
		base := a.Base
		for _, s := range p.builders {
			segments = append(segments, dedup.Segment{Base: base, Micros: a.CreatedAt.UnixMicro(), IDs: s.IDs()})
			base += int64(s.Len())
		}
	}
	p.partition.lane.tell(news{p.partition, p.epoch, segments})
}

// failure sorts what ended a bundle: an unreachable database is an error of the call, everything else a rollback.
func (u *bundle) failure(err error) error {
	var rollback *Rollback
	var closed *SealedError
	switch {
	case errors.As(err, &rollback):
		return rollback
	case errors.As(err, new(*grant.MissingError)), objectread.IsReason(CauseOf(err).Reason):
		return err
	case errors.As(err, &closed):
		return &Rollback{Reason: ReasonDatabase, Text: closed.ClientText(), Cause: CauseOf(err)}
	case CauseOf(err).Reason == fault.MigrationRequired, CauseOf(err).Reason == fault.QueueFull:
		return &Rollback{Reason: ReasonDatabase, Text: err.Error(), Cause: CauseOf(err)}
	case errors.Is(err, pg.ErrHistoryChanged) && !errors.Is(err, pg.ErrUnknownOutcome):
		return Unavailable(err)
	case pg.Unreachable(err), errors.Is(err, errUnchecked), errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, pg.ErrUnknownOutcome):
		return Unavailable(err)
	}
	u.b.log.Error("bundle failed", zap.String("code", "WG0425"), zap.Error(err))
	text := "the database rejected the transaction; it was rolled back"
	switch {
	case errors.Is(err, pg.ErrUnknownOutcome):
		text = "connection lost during commit: outcome unknown; check whether the transaction was applied before retrying"
	case errors.Is(err, errAgain):
		text = "queues or cursors changed concurrently on every attempt; the transaction was rolled back and can be retried"
	case pg.Classify(err) == pg.Contended:
		text = "timed out waiting for locks; the transaction was rolled back and can be retried"
	}
	return &Rollback{Reason: ReasonDatabase, Text: text, Cause: CauseOf(err)}
}

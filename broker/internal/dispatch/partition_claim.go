package dispatch

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch/readyset"
	"waggle/broker/internal/leasecache"
	"waggle/broker/wireid"
	"waggle/pg"
)

// partitionClaim asks a flush for some partitions. It implements commit.Claim.
type partitionClaim struct {
	Claim
	mode *partitionMode
	// entries and rows have an element for each partition to try, and so has cached unless it is nil.
	entries []*readyset.Entry
	rows    []pg.Claim
	cached  []cachedRun
	// generation is the group's, as far as it was known when the claim was made.
	generation int64
}

// outcomes translates the database's results for the ready set.
var outcomes = [...]readyset.Outcome{
	pg.Claimed: readyset.Claimed, pg.Empty: readyset.Empty, pg.Leased: readyset.Held, pg.Locked: readyset.Locked,
	pg.NoCursor: readyset.NoCursor, pg.ClaimStale: readyset.OutdatedOptions, pg.NotVisible: readyset.NotVisible,
	pg.Beyond: readyset.NotReached, pg.Changed: readyset.CacheMismatch, pg.Longer: readyset.LogGrew,
}

// newClaim reserves the entries for the call. cached is nil, or has what the claim takes from each.
func (m *partitionMode) newClaim(c *Call, entries []*readyset.Entry, cached []cachedRun) *partitionClaim {
	claim := &partitionClaim{
		Claim: c.beginClaim(m.set), mode: m, entries: entries, cached: cached, generation: m.set.group.Generation,
	}
	claim.whole = claim
	claim.NewestOnly = m.set.group.Conflation
	claim.Piloted = c.partition.piloted
	claim.Batch = c.batch()
	claim.Skips = m.skipsRecords()
	claim.Leased = !c.req.AutoAck || m.mayFailToDeliver()

	now := time.Now()
	if fill := &c.partition.fill; !fill.uncountedSince.IsZero() {
		m.d.metrics.fillNanos.Add(int64(now.Sub(fill.uncountedSince)))
		fill.uncountedSince = time.Time{}
	}

	template := claim.rowTemplate(now)
	claim.lease = template.Lease
	claim.rows = make([]pg.Claim, len(entries))
	for i, e := range entries {
		e.BeginClaim(now, c.req.Pinned)
		claim.rows[i] = claim.row(template, i)
	}
	return claim
}

// mayFailToDeliver reports whether claimed messages may have to be given back, so that autoAck needs a lease too.
func (m *partitionMode) mayFailToDeliver() bool {
	o, limit := &m.set.queue.Options, m.limit()
	mayBeUnreadable := o.EncryptionEnabled || o.EverEncrypted || o.EverTiered()
	return mayBeUnreadable || limit.RatePerSecond > 0 || limit.Replays || m.skipsRecords()
}

// rowTemplate returns what all rows of the claim have in common.
func (claim *partitionClaim) rowTemplate(now time.Time) pg.Claim {
	req, options := &claim.Call.req, &claim.Queue.Options
	seconds := req.LeaseSeconds
	if seconds <= 0 {
		seconds = options.LeaseTime
	}

	// The ID of a lease on one partition names its cursor. Any other lease needs a row.
	var cursor int64
	if len(claim.entries) == 1 {
		cursor = claim.entries[0].Cursor()
	}
	lease, err := wireid.Lease(now, cursor)
	if err != nil {
		cursor = 0
		lease, _ = wireid.Lease(now, cursor) // only a cursor can be too large
	}

	row := pg.Claim{
		Group: claim.Set.key.group, Queue: claim.Queue.ID, Version: claim.Queue.Version,
		Lease: lease, LeaseRow: cursor == 0, LeaseSeconds: min(max(seconds, 1), math.MaxInt32), AutoAck: !claim.Leased,
		Batch: claim.Batch, Partitions: claim.mode.partitionLimit(claim.Call), MaxBytes: max(req.MaxBytes, 0),
		Delay: options.DelayedProcessing, Quiet: options.WindowBuffer, NewestOnly: claim.NewestOnly,
	}
	claim.mode.stride.Widen(&row)
	return row
}

// row also tells the database which segments it need not send.
func (claim *partitionClaim) row(row pg.Claim, index int) pg.Claim {
	shared, e := &claim.mode.d.partitions, claim.entries[index]
	row.Partition = e.Partition().ID
	shared.clock.ReleaseDelayed(&row)

	switch {
	case claim.cached != nil:
		row.Recalled = claim.cached[index].Recalled
	case claim.NewestOnly:
		row.CachedFrom, row.CachedTo = shared.segments.Run(row.Partition, -1, claim.Batch)
	default:
		row.CachedFrom, row.CachedTo = shared.segments.Run(row.Partition, e.Next(), row.Batch)
	}
	return row
}

func (claim *partitionClaim) Rows() []pg.Claim { return claim.rows }

func (claim *partitionClaim) Span() trace.Span { return claim.Call.span }

func (claim *partitionClaim) Abandoned() bool { return claim.Call.withdrawn.Load() }

func (claim *partitionClaim) submit() { claim.mode.d.partitions.submit(claim) }

func (claim *partitionClaim) giveBack(results []pg.Claiming) {
	var parts []leasecache.Part
	for i := range results {
		if results[i].Outcome == pg.Claimed {
			parts = append(parts, claim.Held(i, &results[i]))
		}
	}
	if len(parts) > 0 {
		claim.mode.d.giveBack.Parts(claim.lease, parts)
	}
}

// answered takes the committed results. Like the methods after it, it takes the lock itself.
func (claim *partitionClaim) answered(results []pg.Claiming) {
	d, c := claim.mode.d, claim.Call
	if claim.namesDeletedCursor(results) && d.tasks.Go(func() { claim.undoAndRepeat(results[0].Cursor) }) {
		return
	}

	d.mu.Lock()
	defer d.unlock()
	claim.mode.applyResults(claim, results)
	c.countClaim(results)
	if slices.ContainsFunc(results, isClaimed) {
		if c.phase == finished {
			claim.GiveBack(results)
		}
		c.finish(Outcome{Claim: &claim.Claim, Results: results})
	}
	c.apply(claimEnded)

	claim.Set.dispatch()
	for _, s := range c.sets { // another queue of a discovery may have messages
		if s != claim.Set && c.phase.isInLine() && !c.phase.hasClaim() {
			s.dispatch()
		}
	}
}

// namesDeletedCursor reports whether the group's cursor was deleted and created again since the last claim. The lease
// then names the old one, and could not be extended.
func (claim *partitionClaim) namesDeletedCursor(results []pg.Claiming) bool {
	named, _ := wireid.ParseLease(claim.lease)
	return claim.Leased && named != 0 && isClaimed(results[0]) && results[0].Cursor != named
}

func (claim *partitionClaim) undoAndRepeat(cursor int64) {
	d := claim.mode.d
	ctx, cancel := context.WithTimeout(d.tasks.Context(), d.timing.Database)
	defer cancel()

	if err := d.db.GiveBack(ctx, claim.lease, []int64{cursor}); err != nil {
		claim.failed(err)
		return
	}
	claim.answered([]pg.Claiming{{Outcome: pg.Beyond, Cursor: cursor, Newest: -1}})
}

// failed tries the partitions again after a delay. Only a call that cannot wait for that gets the error.
func (claim *partitionClaim) failed(err error) {
	d, c := claim.mode.d, claim.Call
	isConflict := pg.Classify(err) == pg.Contended
	delay := d.timing.FailureRetry
	if isConflict || errors.Is(err, contract.ErrTimeout) { // other calls may have them at once
		delay = d.timing.LockedRetry
	}

	d.mu.Lock()
	defer d.unlock()
	retryAt := time.Now().Add(delay)
	for _, e := range claim.entries {
		e.FailClaim(retryAt)
	}
	claim.Set.scheduleRetries()

	mayHaveConsumed := !claim.Leased && mayHaveCommitted(err)
	if errors.Is(err, contract.ErrClosed) || mayHaveConsumed || !c.canWaitOutFailure() && !isConflict {
		c.failClaim(err)
	}
	c.apply(claimEnded)
}

// createCursors gives the group cursors in partitions that are newer than its registration, or that it pins.
func (claim *partitionClaim) createCursors(entries []*readyset.Entry) {
	d, s, req := claim.mode.d, claim.Set, &claim.Call.req
	ctx, cancel := s.background(d.timing.Database)
	defer cancel()

	ids := make([]int64, len(entries))
	for i, e := range entries {
		ids[i] = e.Partition().ID
	}
	start := claim.Call.partition.start
	if start.Mode == pg.StartNew && d.Expected(claim.Queue, req.Group, req.Partition) {
		start.Mode = pg.StartAll
	}

	existing, err := d.db.SeedCursors(ctx, s.key.group, ids, start)
	if err != nil && !errors.Is(err, pg.ErrNoGroup) && d.tasks.Context().Err() == nil {
		d.log.Warn("could not create a group's cursors; retrying", zap.String("code", "WG0419"), zap.Error(err))
	}

	s.update(func() {
		if errors.Is(err, pg.ErrNoGroup) {
			s.drop(contract.ErrGone)
		}
		for _, e := range entries {
			if err == nil && !slices.Contains(existing, e.Partition().ID) {
				claim.mode.removePartition(e)
			} else {
				claim.mode.unblock(e, err)
			}
		}
	})
}

func isClaimed(result pg.Claiming) bool { return result.Outcome == pg.Claimed }

func (c *Call) countClaim(results []pg.Claiming) {
	hasFoundMore := func(r pg.Claiming) bool { return r.Outcome != pg.Empty && r.Outcome != pg.Leased }
	if slices.ContainsFunc(results, hasFoundMore) {
		c.partition.emptyClaims = 0
	} else {
		c.partition.emptyClaims++
	}
	if c.phase.isOverdue() {
		c.partition.lostClaims++ // a claim with messages ends the call
	}
}

// applyResults moves the claim's entries on, and starts to remove what blocks them.
func (m *partitionMode) applyResults(claim *partitionClaim, results []pg.Claiming) {
	var lease *readyset.Lease
	if claim.Leased {
		lease = &readyset.Lease{ID: claim.lease}
	}

	var withoutCursor []*readyset.Entry
	claimed, backlog := 0, int64(0)
	now := time.Now()
	for i := range results {
		result, e := &results[i], claim.entries[i]
		e.EndClaim(readyset.Result{
			Outcome: outcomes[result.Outcome], Cursor: result.Cursor, Last: result.Last, Newest: result.Newest,
			Lease: lease, Until: now.Add(m.waitAfter(claim, e, result)),
		})

		switch result.Outcome {
		case pg.Claimed:
			claimed++
			backlog += e.Newest() - result.First + 1
		case pg.NoCursor:
			withoutCursor = append(withoutCursor, e)
		case pg.ClaimStale:
			m.startReloadingQueue()
		case pg.Changed:
			m.uncachedClaims = uncachedAfterMismatch
		}
	}

	if claimed > 0 {
		m.pace.Learn(backlog, claimed)
	}
	m.rate.refund(claim.Call.partition.allowance, results)
	if len(withoutCursor) > 0 {
		m.d.tasks.Go(func() { claim.createCursors(withoutCursor) })
	}
}

// waitAfter returns how long the result keeps the partition from other claims.
func (m *partitionMode) waitAfter(claim *partitionClaim, e *readyset.Entry, result *pg.Claiming) time.Duration {
	switch result.Outcome {
	case pg.Claimed:
		return claim.LeaseTime()
	case pg.NotVisible:
		return max(m.d.partitions.clock.UntilVisible(e.Partition().ID, &m.set.queue.Options, result), time.Millisecond)
	case pg.Locked:
		return m.d.timing.LockedRetry
	default:
		return result.Remaining
	}
}

// removePartition drops a partition that was deleted while it was idle. Its pinned pops start again, because there may
// be a new one of that name. One with a claim has found the new one already.
func (m *partitionMode) removePartition(e *readyset.Entry) {
	e.Remove()
	m.d.catalog.EvictPartition(e.Partition())
	for c := range m.set.waiters.in(e.Partition().Name) {
		if !c.phase.hasClaim() {
			c.finish(Outcome{err: contract.ErrGone})
		}
	}
}

// unblock takes the result of the work that a Blocked entry has waited for.
func (m *partitionMode) unblock(e *readyset.Entry, err error) {
	if err != nil {
		e.UnblockAt(time.Now().Add(m.d.timing.FailureRetry))
	} else {
		e.Unblock()
	}
}

func (m *partitionMode) startReloadingQueue() {
	if !m.isReloadingQueue && !m.set.isDropped {
		m.isReloadingQueue = m.d.tasks.Go(m.reloadQueue)
	}
}

// reloadQueue takes the lock itself.
func (m *partitionMode) reloadQueue() {
	s := m.set
	ctx, cancel := s.background(m.d.timing.Database)
	defer cancel()
	q, err := m.d.catalog.Reload(ctx, s.key.queue)

	s.update(func() {
		m.isReloadingQueue = false
		if q != nil {
			s.reconfigure(q)
		} else if err == nil {
			s.drop(contract.ErrGone)
		}
		for _, e := range slices.Collect(s.partitions.In(readyset.Blocked)) {
			m.unblock(e, err)
		}
	})
}

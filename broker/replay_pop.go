package broker

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker/internal/ackrule"
	"waggle/broker/internal/delivery"
	"waggle/broker/wireid"
	"waggle/pg"
)

// A group with partition delivery receives a replay under an empty lease on the partition's cursor, which keeps other
// pops away. A flag in the queue's options says that the group has replays; groups without any pay nothing. A pop looks
// for a replay before it claims. It looks again after a claim, because a busy partition may never be seen free.

// errReplayDue restarts a waiting pop so that it looks for a replay.
var errReplayDue = errors.New("a replay may be due")

// replayState is what a ready set knows of its group's replays. It is guarded by watch.mu.
type replayState struct {
	// news asks the next dispatch to look for replays on behalf of waiting pops. probing says that this is under way.
	news, probing bool
	// yield lets the next pop claim first, so that a replay which keeps failing does not starve other partitions.
	yield bool
	// clearing says that the flag is being removed from the queue's options.
	clearing atomic.Bool
}

// offerReplays looks for due replays in the background, and restarts long polls that can take them. It is called with
// mu held.
func (w *watch) offerReplays(s *readySet) {
	if s.replays.probing {
		return
	}
	s.replays.news = false
	if s.waiters() == 0 || s.paused() {
		return
	}

	attempt := &replayClaim{set: s, queue: s.queue}
	if s.parked.Len() == 0 {
		attempt.partitions = []int64{}
		for name := range s.pinned {
			if p := w.b.catalog.cachedPartition(partitionKey{s.key.queue, name}); p != nil {
				attempt.partitions = append(attempt.partitions, p.id)
			}
		}
	}
	s.replays.probing = w.b.spawn(func() { w.probeReplays(attempt) })
}

// restartForReplay restarts the oldest long poll of the list. It is called with mu held.
func (w *watch) restartForReplay(calls *list.List) {
	for at := calls.Front(); at != nil; at = at.Next() {
		if c := at.Value.(*popCall); c.req.Wait && !c.claiming && !c.concluding && !c.leaving {
			w.finish(c, popOutcome{err: errReplayDue})
			return
		}
	}
}

// missedReplays reports whether the call has yet to look for the replays of a set. It is called with mu held.
func (c *popCall) missedReplays(sets []*readySet) bool {
	return slices.ContainsFunc(sets, func(s *readySet) bool {
		return !s.gone && s.limit().Replays && !s.paused() && !slices.Contains(c.triedReplays, s)
	})
}

// replayClaim is one attempt to lease a replay.
type replayClaim struct {
	call  *popCall
	set   *readySet
	queue *queue
	// partitions is nil for all of the queue's.
	partitions []int64
	// lease and claims are those of a claim that the replay may replace.
	lease  uuid.UUID
	claims []pg.Claiming
}

// popReplay returns a replay of one of the sets, or nil.
func (b *Broker) popReplay(ctx context.Context, call *popCall, sets []*readySet) (*PopAnswer, error) {
	for _, attempt := range b.watch.replayClaims(call, sets) {
		if call.req.Pinned {
			p := b.catalog.cachedPartition(partitionKey{attempt.queue.id, call.pinnedName})
			if p == nil {
				continue
			}
			attempt.partitions = []int64{p.id}
		}

		if answer, err := b.leaseReplay(ctx, &attempt); answer != nil || err != nil {
			return answer, err
		}
	}
	return nil, nil
}

// replayInstead returns a replay that is due in one of the claimed partitions, or nil. It then gives up the claims.
func (b *Broker) replayInstead(ctx context.Context, j *claimJob, claims []pg.Claiming) (*PopAnswer, error) {
	if !j.queue.groupLimits[j.set.key.group].Replays {
		return nil, nil
	}

	attempt := replayClaim{call: j.call, set: j.set, queue: j.queue, lease: j.claims[0].Lease, claims: claims}
	for i := range claims {
		if claims[i].Outcome == pg.Claimed {
			attempt.partitions = append(attempt.partitions, j.entries[i].partition.id)
		}
	}
	answer, err := b.leaseReplay(ctx, &attempt)
	if answer == nil {
		return nil, err
	}

	// The cursor of the replay no longer has the claim's lease, so this leaves it alone.
	if err := b.keepOnly(ctx, j, claims, -1); err != nil {
		b.giveBackClaims(j, claims)
	}
	return answer, nil
}

func (b *Broker) leaseReplay(ctx context.Context, attempt *replayClaim) (*PopAnswer, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dbTimeout)
	defer cancel()

	due, err := b.dueReplays(ctx, attempt)
	if len(due) == 0 {
		return nil, err
	}
	if allowed, err := b.chargeReplay(ctx, attempt); err != nil || !allowed {
		return nil, err
	}

	for _, p := range due {
		if answer, err := b.leaseReplayIn(ctx, attempt, p); answer != nil || err != nil {
			return answer, err
		}
	}
	return nil, nil
}

// dueReplays returns some partitions whose first replay can be leased.
func (b *Broker) dueReplays(ctx context.Context, attempt *replayClaim) ([]*partition, error) {
	s := attempt.set
	ids, pending, err := b.db.DueReplays(ctx, pg.ReplayQuery{
		Queue: s.key.queue, Group: s.key.group, GroupName: s.name, Partitions: attempt.partitions, Lease: attempt.lease,
	})
	if err != nil {
		return nil, unavailable(err)
	}
	if !pending {
		b.clearReplayFlag(s, attempt.queue)
	}

	partitions, err := b.catalog.partitionsByID(ctx, ids)
	if err != nil {
		return nil, unavailable(err)
	}
	var due []*partition
	for _, id := range ids {
		if p := partitions[id]; p != nil {
			due = append(due, p)
		}
	}
	return due, nil
}

// chargeReplay takes one message from the group's rate limit, if it has one.
func (b *Broker) chargeReplay(ctx context.Context, attempt *replayClaim) (allowed bool, err error) {
	group := attempt.set.key.group
	if attempt.queue.groupLimits[group].RatePerSecond == 0 {
		return true, nil
	}

	err = b.inTurn(ctx, attempt.queue.activity, func() (err error) {
		allowed, err = delivery.TakeRate(ctx, b.db, group, 1)
		return err
	})
	if errors.Is(err, pg.ErrNoGroup) {
		return false, nil
	}
	return allowed, unreachable(err)
}

// takenReplay is what a transaction did with a partition's first replay.
type takenReplay struct {
	cursor pg.Cursor
	// replay is nil if nothing is delivered.
	replay  *pg.Replay
	message Message
	// poisoned says that the replay was dead-lettered at the delivery limit.
	poisoned bool
}

func (b *Broker) leaseReplayIn(ctx context.Context, attempt *replayClaim, p *partition) (*PopAnswer, error) {
	q := attempt.queue
	var taken takenReplay
	err := b.lockCursor(ctx, q, p, attempt.set.name, func(tx *pg.AckTx) error {
		taken = takenReplay{cursor: tx.Cursor}
		return b.takeReplay(tx, attempt, p, &taken)
	})

	_, sealed := errors.AsType[*SealedError](err)
	switch {
	case errors.Is(err, errOptions):
		if _, err := b.catalog.reload(ctx, q.id); err != nil {
			return nil, unavailable(err)
		}
		return nil, errAgain
	case errors.Is(err, pg.ErrNoCursor), sealed: // a broker that has the key delivers it
		return nil, nil
	case err != nil:
		return nil, unreachable(err)
	case taken.poisoned:
		b.metrics.poisoned.Inc()
		b.countDecision(q, &ackrule.Decision{Bury: -1, ReplayBuried: true})
		return nil, errOnlyPoison
	case taken.replay == nil:
		return nil, nil
	}
	return b.replayAnswer(attempt, p, &taken), nil
}

// takeReplay runs under the cursor's lock.
func (b *Broker) takeReplay(tx *pg.AckTx, attempt *replayClaim, p *partition, taken *takenReplay) error {
	q := attempt.queue
	if tx.Cursor.Group != attempt.set.key.group {
		return pg.ErrNoCursor
	}
	if tx.Cursor.QueueVersion != q.version {
		return errOptions
	}
	replay, err := tx.DeliverableReplay(p.id, attempt.set.name, attempt.lease)
	if replay == nil {
		return err
	}

	// A replay is leased alone, so every expiry is its own.
	if limit := q.options.DeliveryLimit; limit > 0 && replay.Lease != uuid.Nil {
		replay.Expiries++
		if taken.poisoned = replay.Expiries >= limit; taken.poisoned {
			cause := fmt.Sprintf("Delivery limit reached: lease expired on delivery %d", replay.Attempts)
			return tx.SettleReplay(replay, cause)
		}
	}

	if taken.message, err = b.replayMessage(q, p, attempt.set.name, replay); err != nil {
		return err
	}
	taken.replay = replay
	if err := attempt.undoClaim(tx); err != nil {
		return err
	}
	if attempt.call.req.AutoAck {
		return tx.SettleReplay(replay, "")
	}

	replay.Lease, err = wireid.Lease(time.Now(), tx.Cursor.ID)
	leaseRow := err != nil
	if leaseRow {
		replay.Lease, _ = wireid.Lease(time.Now(), 0)
	}
	seconds := cmp.Or(max(attempt.call.req.LeaseSeconds, 0), q.options.LeaseTime)
	return tx.LeaseReplay(replay, min(max(seconds, 1), math.MaxInt32), leaseRow)
}

// undoClaim gives up the claim on the locked cursor, if there is one.
func (a *replayClaim) undoClaim(tx *pg.AckTx) error {
	for i := range a.claims {
		if c := &a.claims[i]; c.Outcome == pg.Claimed && c.Cursor == tx.Cursor.ID {
			return tx.UndoClaim(a.lease, c.Repeated)
		}
	}
	return nil
}

func (b *Broker) replayMessage(q *queue, p *partition, group string, replay *pg.Replay) (Message, error) {
	place := letterPlace{queue: q.id, partition: p.id, offset: replay.Offset, group: group}
	metadata, payload, err := b.openLetter(place, replay.Payload, replay.Sealed)
	if err != nil {
		return Message{}, b.unreadable(q, err)
	}

	return Message{
		ID: replay.MessageID, TransactionID: replay.TransactionID, ProducerSub: replay.ProducerSub,
		CreatedAt: replay.PushedAt.UTC(), Payload: payload, Metadata: metadata,
	}, nil
}

func (b *Broker) replayAnswer(attempt *replayClaim, p *partition, taken *takenReplay) *PopAnswer {
	q := attempt.queue
	s := attempt.set
	req := &attempt.call.req
	part := PopPart{
		Queue: q.name, Partition: p.name, PartitionID: p.wire,
		Attempt: taken.replay.Attempts + 1, Repeated: 1, Messages: []Message{taken.message},
	}
	out := &PopAnswer{
		Group: req.Group, Parts: []PopPart{part},
		Conflation: taken.cursor.Conflation, ConflationConflict: req.conflicts(taken.cursor.Conflation),
	}
	if !req.AutoAck {
		out.Lease = taken.replay.Lease
	}

	held := heldPart{
		partition: p, queue: q, group: s.key.group, groupName: s.name, generation: taken.cursor.Generation,
		cursor: taken.cursor.ID, low: taken.cursor.Committed,
	}
	out.handed = &handedOut{b: b, bytes: part.size(), parts: []heldPart{held}, replay: true}
	q.activity.popped(out.Parts, b.clock.micros())
	b.tallyPop(q, req, out.Parts)
	b.watch.took(part.size())

	b.watch.replayDelivered(s, part.Attempt)
	return out
}

// giveBackReplay ends, in the background, the lease of a replay that did not reach its consumer.
func (b *Broker) giveBackReplay(lease uuid.UUID, held heldPart) {
	undo := func(tx *pg.AckTx) error {
		replay, err := tx.LeasedReplay(held.partition.id, held.groupName)
		if replay == nil || replay.Lease != lease {
			return err
		}
		replay.Attempts--
		return tx.RetryReplay(replay, 0)
	}

	b.metrics.givenBack.Inc()
	b.spawn(func() {
		err := b.insist(held.queue.activity, func(ctx context.Context) error {
			err := b.db.AckSet(ctx, held.queue.id, held.partition.id, held.groupName, undo)
			if errors.Is(err, pg.ErrNoCursor) {
				return nil
			}
			return err
		})
		if err != nil {
			b.log.Warn("lease not given back, it will expire", zap.String("code", "WG0409"), zap.Error(err))
			return
		}
		b.returned(lease, held)
	})
}

// clearReplayFlag removes the flag of a group without replays in the background. After a failure, the next pop does.
func (b *Broker) clearReplayFlag(s *readySet, q *queue) {
	if s.replays.clearing.Swap(true) {
		return
	}

	b.spawn(func() {
		defer s.replays.clearing.Store(false)

		ctx, cancel := b.watch.contextOf(s, dbTimeout)
		defer cancel()
		if err := b.inTurn(ctx, q.activity, func() error { return b.db.PublishGroupLimits(ctx, q.id) }); err == nil {
			b.groupLimitsChanged(ctx, q.queueKey, q.id)
		}
	})
}

package pop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/codec"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/dispatch"
	"waggle/broker/internal/leasecache"
	"waggle/broker/wireid"
	"waggle/pg"
)

// A group with partition delivery receives a replay under an empty lease on the partition's cursor, which keeps other
// pops away. A flag in the queue's options says that the group has replays; groups without any pay nothing. A pop looks
// for a replay before it claims. It looks again after a claim, because a busy partition may never be seen free.

// popReplay returns a replay of one of the sets, or nil.
func (svc *Service) popReplay(ctx context.Context, call *dispatch.Call, sets []*dispatch.ReadySet) (*PopAnswer, error) {
	for _, attempt := range svc.dispatcher.ReplayClaims(call, sets) {
		if call.Request().Pinned {
			p := svc.catalog.CachedPartition(catalog.PartitionKey{
				QueueID: attempt.Queue.ID, Name: call.Request().Partition,
			})
			if p == nil {
				continue
			}
			attempt.Partitions = []int64{p.ID}
		}

		if answer, err := svc.leaseReplay(ctx, &attempt); answer != nil || err != nil {
			return answer, err
		}
	}
	return nil, nil
}

// replayInstead returns a replay that is due in one of the claimed partitions, or nil. It then gives up the claims.
func (svc *Service) replayInstead(ctx context.Context, j *dispatch.Claim, claims []pg.Claiming) (*PopAnswer, error) {
	if !j.Queue.GroupLimit(j.Set.GroupID()).Replays {
		return nil, nil
	}

	attempt := dispatch.ReplayClaim{Call: j.Call, Set: j.Set, Queue: j.Queue, Lease: j.Lease(), Results: claims}
	for i := range claims {
		if claims[i].Outcome == pg.Claimed {
			attempt.Partitions = append(attempt.Partitions, j.Partition(i).ID)
		}
	}
	answer, err := svc.leaseReplay(ctx, &attempt)
	if answer == nil {
		return nil, err
	}

	// The cursor of the replay no longer has the claim's lease, so this leaves it alone.
	if err := svc.keepOnly(ctx, j, claims, -1); err != nil {
		j.GiveBack(claims)
	}
	return answer, nil
}

func (svc *Service) leaseReplay(ctx context.Context, attempt *dispatch.ReplayClaim) (*PopAnswer, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), svc.timing.Database)
	defer cancel()

	due, err := attempt.Due(ctx)
	if len(due) == 0 {
		return nil, err
	}
	if allowed, err := svc.chargeReplay(ctx, attempt); err != nil || !allowed {
		return nil, err
	}

	for _, p := range due {
		if answer, err := svc.leaseReplayIn(ctx, attempt, p); answer != nil || err != nil {
			return answer, err
		}
	}
	return nil, nil
}

// chargeReplay takes one message from the group's rate limit, if it has one.
func (svc *Service) chargeReplay(ctx context.Context, attempt *dispatch.ReplayClaim) (allowed bool, err error) {
	group := attempt.Set.GroupID()
	if attempt.Queue.GroupLimit(group).RatePerSecond == 0 {
		return true, nil
	}

	err = svc.slots.ForQueue(ctx, attempt.Queue.Activity, func() (err error) {
		allowed, err = delivery.TakeRate(ctx, svc.db, group, 1)
		return err
	})
	if errors.Is(err, pg.ErrNoGroup) {
		return false, nil
	}
	return allowed, contract.MarkUnreachable(err)
}

// takenReplay is what a transaction did with a partition's first replay.
type takenReplay struct {
	cursor pg.Cursor
	// replay is nil if nothing is delivered.
	replay  *pg.Replay
	message contract.Message
	// poisoned says that the replay was dead-lettered at the delivery limit.
	poisoned bool
}

func (svc *Service) leaseReplayIn(
	ctx context.Context, attempt *dispatch.ReplayClaim, p *catalog.Partition,
) (*PopAnswer, error) {
	q := attempt.Queue
	var taken takenReplay
	err := svc.acks.LockCursor(ctx, q, p, attempt.Set.Name(), func(tx *pg.AckTx) error {
		taken = takenReplay{cursor: tx.Cursor}
		return svc.takeReplay(tx, attempt, p, &taken)
	})

	_, sealed := errors.AsType[*contract.SealedError](err)
	switch {
	case errors.Is(err, contract.ErrOptionsChanged):
		if _, err := svc.catalog.Reload(ctx, q.ID); err != nil {
			return nil, contract.ReadFailure(err)
		}
		return nil, contract.ErrRetry
	case errors.Is(err, pg.ErrNoCursor), sealed: // a broker that has the key delivers it
		return nil, nil
	case err != nil:
		return nil, contract.MarkUnreachable(err)
	case taken.poisoned:
		svc.outcomes.Add(q.Activity, delivery.Counts{Poisoned: 1, DeadLetters: 1})
		return nil, errOnlyPoison
	case taken.replay == nil:
		return nil, nil
	}
	return svc.replayAnswer(attempt, p, &taken), nil
}

// takeReplay runs under the cursor's lock.
func (svc *Service) takeReplay(
	tx *pg.AckTx, attempt *dispatch.ReplayClaim, p *catalog.Partition, taken *takenReplay,
) error {
	q := attempt.Queue
	if tx.Cursor.Group != attempt.Set.GroupID() {
		return pg.ErrNoCursor
	}
	if tx.Cursor.QueueVersion != q.Version {
		return contract.ErrOptionsChanged
	}
	replay, err := tx.DeliverableReplay(p.ID, attempt.Set.Name(), attempt.Lease)
	if replay == nil {
		return err
	}

	// A replay is leased alone, so every expiry is its own.
	if limit := q.Options.DeliveryLimit; limit > 0 && replay.Lease != uuid.Nil {
		replay.Expiries++
		if taken.poisoned = replay.Expiries >= limit; taken.poisoned {
			cause := fmt.Sprintf("Delivery limit reached: lease expired on delivery %d", replay.Attempts)
			return tx.SettleReplay(replay, cause)
		}
	}

	if taken.message, err = svc.replayMessage(q, p, attempt.Set.Name(), replay); err != nil {
		return err
	}
	taken.replay = replay
	if err := undoClaim(tx, attempt); err != nil {
		return err
	}
	if attempt.Call.Request().AutoAck {
		return tx.SettleReplay(replay, "")
	}

	replay.Lease, err = wireid.Lease(time.Now(), tx.Cursor.ID)
	leaseRow := err != nil
	if leaseRow {
		replay.Lease, _ = wireid.Lease(time.Now(), 0)
	}
	seconds := cmp.Or(max(attempt.Call.Request().LeaseSeconds, 0), q.Options.LeaseTime)
	return tx.LeaseReplay(replay, min(max(seconds, 1), math.MaxInt32), leaseRow)
}

// undoClaim gives up the claim on the locked cursor, if there is one.
func undoClaim(tx *pg.AckTx, a *dispatch.ReplayClaim) error {
	for i := range a.Results {
		if c := &a.Results[i]; c.Outcome == pg.Claimed && c.Cursor == tx.Cursor.ID {
			return tx.UndoClaim(a.Lease, c.Repeated)
		}
	}
	return nil
}

func (svc *Service) replayMessage(
	q *catalog.Queue, p *catalog.Partition, group string, replay *pg.Replay,
) (contract.Message, error) {
	place := codec.LetterPlace{Queue: q.ID, Partition: p.ID, Offset: replay.Offset, Group: group}
	metadata, payload, err := svc.codec.DecodeLetter(place, replay.Payload, replay.Sealed)
	if err != nil {
		return contract.Message{}, svc.codec.Report(q, err)
	}

	return contract.Message{
		ID: replay.MessageID, TransactionID: replay.TransactionID, ProducerSub: replay.ProducerSub,
		CreatedAt: replay.PushedAt.UTC(), Payload: payload, Metadata: metadata,
	}, nil
}

func (svc *Service) replayAnswer(attempt *dispatch.ReplayClaim, p *catalog.Partition, taken *takenReplay) *PopAnswer {
	q := attempt.Queue
	s := attempt.Set
	req := attempt.Call.Request()
	part := PopPart{
		Queue: q.Name, Partition: p.Name, PartitionID: p.WireID,
		Attempt: taken.replay.Attempts + 1, Repeated: 1, Messages: []contract.Message{taken.message},
	}
	out := &PopAnswer{
		Group: req.Group, Parts: []PopPart{part},
		Conflation: taken.cursor.Conflation, ConflationConflict: req.Conflicts(taken.cursor.Conflation),
	}
	if !req.AutoAck {
		out.Lease = taken.replay.Lease
	}

	held := leasecache.Part{
		Partition: p, Queue: q, GroupID: s.GroupID(), GroupName: s.Name(), Generation: taken.cursor.Generation,
		Cursor: taken.cursor.ID, Acked: taken.cursor.Committed,
	}
	out.handed = &handedOut{
		service: svc, bytes: part.size(), parts: []leasecache.Part{held}, replay: true,
	}
	svc.countDelivered(q, req, out.Parts)
	svc.dispatcher.ReserveResponse(part.size())

	attempt.Delivered(part.Attempt)
	return out
}

package ack

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/google/uuid"

	"waggle/broker/internal/ackrule"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/download"
	"waggle/pg"
)

// bundleGroup is a bundle's acks for one group with key or message delivery.
type bundleGroup struct {
	id   int64
	tx   *delivery.Tx
	sets []*bundleSet
}

// bundleGroups are sorted by ID, which is the order in which they are locked.
type bundleGroups []*bundleGroup

// messageGroups prepares one attempt of the bundle.
func (u *Tx) messageGroups() bundleGroups {
	var groups bundleGroups
	for _, s := range u.sets {
		if s.messages == nil {
			continue
		}

		at, found := slices.BinarySearchFunc(groups, s.messages.ID, func(g *bundleGroup, id int64) int {
			return cmp.Compare(g.id, id)
		})
		if !found {
			tx := u.svc.delivery.Group(*s.messages).NewTx()
			groups = slices.Insert(groups, at, &bundleGroup{id: s.messages.ID, tx: tx})
		}
		groups[at].sets = append(groups[at].sets, s)
	}
	return groups
}

func (groups bundleGroups) decide(ctx context.Context, u *Tx, tx *pg.BundleTx) error {
	for _, g := range groups {
		err := g.decide(ctx, u, tx)
		if errors.Is(err, pg.ErrNoGroup) || errors.Is(err, delivery.ErrRetry) {
			return contract.ErrRetry
		}
		if download.IsPending(err) {
			return err
		}
		if err != nil {
			return u.svc.codec.Report(g.sets[0].queue, err)
		}
	}
	return nil
}

// decide applies the acks. Unlike a plain ack, one for a settled message is rejected: the transaction's other effects
// would happen twice.
func (g *bundleGroup) decide(ctx context.Context, u *Tx, tx *pg.BundleTx) error {
	if err := g.tx.Begin(ctx, tx); err != nil {
		return err
	}

	var acks []delivery.Ack
	for _, s := range g.sets {
		for _, i := range s.indexes {
			ack := s.deliveryAck(&u.acks[i])
			if u.burial != "" {
				ack.Buried, ack.Error = true, u.burial
			}
			acks = append(acks, ack)
		}
	}
	outcomes, err := g.tx.Ack(acks, u.downloads)
	if err != nil {
		return err
	}

	for _, acked := range outcomes {
		if acked.Outcome == delivery.Unreadable && download.IsPending(acked.Err) {
			return acked.Err
		}
	}

	next := 0
	for _, s := range g.sets {
		s.decision = ackrule.Decision{Bury: -1, Results: make([]ackrule.Result, len(s.indexes))}
		for k := range s.indexes {
			result := u.svc.messageAckResult(s.queue, &acks[next], outcomes[next])
			s.decision.Results[k] = ackrule.Result(result)
			if err := rejection(outcomes[next], result); err != nil {
				return err
			}
			next++
		}
	}

	_, err = g.tx.Write(tx)
	return err
}

func rejection(acked delivery.Acked, result AckResult) error {
	switch acked.Outcome {
	case delivery.Applied:
		return nil
	case delivery.Unreadable:
		return acked.Err
	case delivery.Settled:
		return rejected(errSettled)
	case delivery.NotFound:
		return rejected("ack references unknown transactionId")
	default:
		return rejected(result.Error)
	}
}

// deliveryAck checks an ack against its own lease, or else against the transaction's required leases.
func (s *bundleSet) deliveryAck(item *AckItem) delivery.Ack {
	ack := deliveryAck(&s.ackSet, item, uuid.Nil)
	text := cmp.Or(item.Lease, s.required.only)
	switch {
	case text != "":
		lease, err := uuid.Parse(text)
		if err != nil || lease == uuid.Nil {
			lease = uuid.Max // no lease has this ID
		}
		ack.Lease = lease
	case len(s.required.byID) > 0:
		ack.OneOf = func(lease uuid.UUID) bool { return s.required.byID[lease] != "" }
	}
	return ack
}

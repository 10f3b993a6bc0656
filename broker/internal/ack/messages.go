package ack

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/google/uuid"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"waggle/broker/internal/ackrule"
	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/wireid"
	"waggle/internal/storage/objectread"
	"waggle/pg"
)

const (
	errAmbiguous   = "ambiguous transactionId: several open messages have it; add the message's offset to the ack"
	errSettled     = "already committed: the message was settled before this ack"
	errTooFarAhead = "the message is too far ahead of the consumer group: acknowledge earlier messages first"
	errAckBytes    = "the acks need too many bytes of messages at once: send fewer"
)

// errTracksMessages rolls back a partition ack on a group with key or message delivery.
var errTracksMessages = errors.New("the group uses key or message delivery")

// messageAck is an item of a request on its way to a round.
type messageAck struct {
	set   *ackSet
	index int
	ack   delivery.Ack
}

// partitionSets returns the sets whose lease does not hold single messages, and gives the others their messageGroup.
func partitionSets(sets []*ackSet) []*ackSet {
	for _, s := range sets {
		if id, ok := wireid.ParseGroupLease(s.lease); ok {
			s.messageGroup = id
			s.tracksMessages = true
		}
	}

	tracksMessages := func(s *ackSet) bool { return s.tracksMessages }
	if !slices.ContainsFunc(sets, tracksMessages) {
		return sets
	}
	return slices.DeleteFunc(slices.Clone(sets), tracksMessages)
}

// ackMessageSets applies the sets that track messages. Those of a tiered queue may wait for the object store, so they
// run beside the request's other acks. Their results must not be read until wait has returned.
func (svc *Service) ackMessageSets(ctx context.Context, group string, sets []*ackSet, items []AckItem,
	results []AckResult,
) (wait func()) {
	byGroup := map[int64][]*ackSet{}
	for _, s := range sets {
		if s.tracksMessages {
			byGroup[s.messageGroup] = append(byGroup[s.messageGroup], s)
		}
	}
	if len(byGroup) == 0 {
		return func() {}
	}

	limited, cancel := context.WithTimeout(ctx, svc.timing.Database)
	var groups []*groupAcks
	for id, ofGroup := range byGroup {
		groups = append(groups, svc.findAcks(limited, id, group, ofGroup, items, results))
	}
	svc.ackShared(limited, groups, results)

	var tiered sync.WaitGroup
	var others errgroup.Group
	others.SetLimit(parallelGroups)
	for _, g := range groups {
		apply := func() { svc.ackMessages(limited, g, items, results) }
		switch {
		case len(g.sets) < len(sets) && g.sets[0].queue.Options.EverTiered():
			tiered.Go(apply)
		case len(groups) == 1 || len(g.pending) == 0:
			apply()
		default:
			others.Go(func() error { apply(); return nil })
		}
	}
	_ = others.Wait() // failures are in the results
	return func() {
		tiered.Wait()
		cancel()
	}
}

// parallelGroups bounds the rounds that one request waits for at a time, so that a locked group delays few others.
const parallelGroups = 4

// groupAcks are a request's sets for one group.
type groupAcks struct {
	// group may be nil if nothing is pending.
	group *delivery.Group
	sets  []*ackSet
	// pending are the acks that have no result yet.
	pending []messageAck
}

// findAcks matches sets of the tenant's partitions with the group that has the ID, and refuses those of another.
func (svc *Service) findAcks(ctx context.Context, id int64, name string, sets []*ackSet, items []AckItem,
	results []AckResult,
) *groupAcks {
	group, err := svc.delivery.Find(ctx, id)
	count := 0
	for _, s := range sets {
		count += len(s.indexes)
	}

	pending := make([]messageAck, 0, count)
	for _, s := range sets {
		switch {
		case err != nil:
			s.fail(results, errAckFlush, err)
		case group == nil || group.Queue != s.queue.ID || group.Name != name:
			s.refuse(results, errLease)
		default:
			for _, i := range s.indexes {
				pending = append(pending, messageAck{set: s, index: i, ack: deliveryAck(s, &items[i], s.lease)})
			}
		}
	}
	return &groupAcks{group: group, sets: sets, pending: pending}
}

// ackShared applies the simple acks of several groups in shared commits. The others stay pending.
func (svc *Service) ackShared(ctx context.Context, groups []*groupAcks, results []AckResult) {
	if len(groups) < 2 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database/4) // leaves time for the rounds
	defer cancel()

	open := slices.DeleteFunc(slices.Clone(groups), func(g *groupAcks) bool { return len(g.pending) == 0 })
	for some := range slices.Chunk(open, delivery.MaxSharedGroups) {
		shared := make([]*delivery.GroupAcks, len(some))
		for i, g := range some {
			shared[i] = &delivery.GroupAcks{Group: g.group, Acks: deliveryAcks(g.pending)}
		}
		if svc.delivery.AckShared(ctx, shared) != nil {
			return // each group's round reports its own failure
		}

		for i, g := range some {
			for k, acked := range shared[i].Results {
				m := &g.pending[k]
				results[m.index] = svc.messageAckResult(m.set.queue, &m.ack, acked)
			}
			g.pending = g.pending[len(shared[i].Results):]
		}
	}
}

func deliveryAcks(pending []messageAck) []delivery.Ack {
	acks := make([]delivery.Ack, len(pending))
	for i := range pending {
		acks[i] = pending[i].ack
	}
	return acks
}

// ackMessages applies the pending acks in the group's rounds, and counts all.
func (svc *Service) ackMessages(ctx context.Context, g *groupAcks, items []AckItem, results []AckResult) {
	for pending := g.pending; len(pending) > 0; {
		again, err := svc.ackRound(ctx, g.group, pending, items, results)
		if err == nil && len(again) > 0 {
			pending = again
			err = context.Cause(ctx)
		}
		if err != nil {
			svc.failMessageAcks(pending, results, err)
			break
		}
		pending = again
	}

	for _, s := range g.sets {
		svc.tallyMessages(s, items, results)
	}
}

// ackRound sends the acks to one round, and returns those that need another.
func (svc *Service) ackRound(ctx context.Context, group *delivery.Group, pending []messageAck, items []AckItem,
	results []AckResult,
) (again []messageAck, err error) {
	outcomes, err := group.AckWith(deliveryAcks(pending), pending[0].set.submit)
	if err != nil {
		return nil, err
	}

	unknown := map[*ackSet][]messageAck{}
	for i, m := range pending {
		results[m.index] = svc.messageAckResult(m.set.queue, &m.ack, outcomes[i])
		switch {
		case outcomes[i].Outcome == delivery.Deferred:
			again = append(again, m)
		case outcomes[i].Outcome == delivery.NotFound && m.ack.Offset < 0:
			unknown[m.set] = append(unknown[m.set], m)
		}
	}

	for s, missing := range unknown {
		found, err := svc.findOffsets(ctx, s, group.Name, missing, items)
		if err != nil {
			svc.failMessageAcks(missing, results, err)
		}
		again = append(again, found...)
	}
	return again, nil
}

// findOffsets searches the log for messages that are not open, to tell a repeated ack from a wrong one.
func (svc *Service) findOffsets(ctx context.Context, s *ackSet, group string, missing []messageAck, items []AckItem,
) (found []messageAck, err error) {
	cursors, err := svc.db.PeekCursors(ctx, []int64{s.queue.ID}, []int64{s.partition.ID}, group)
	if err != nil || cursors[0].ID == 0 {
		return nil, err
	}

	subset := *s
	subset.indexes = nil
	for _, m := range missing {
		subset.indexes = append(subset.indexes, m.index)
	}
	places, err := svc.lookUpOffsets(ctx, &subset, items, ackrule.Cursor{Committed: cursors[0].Committed})
	if err != nil {
		return nil, err
	}

	for i, m := range missing {
		if places[i].Offset >= 0 {
			m.ack.Offset = places[i].Offset
			found = append(found, m)
		}
	}
	return found, nil
}

func (svc *Service) failMessageAcks(acks []messageAck, results []AckResult, err error) {
	result := AckResult{Error: errAckFlush, Cause: contract.CauseOf(err)}
	sealed, isSealed := errors.AsType[*contract.SealedError](svc.codec.Report(acks[0].set.queue, err))
	switch {
	case errors.Is(err, pg.ErrNoGroup):
		result = AckResult{Error: errLease}
	case isSealed:
		result = AckResult{Error: sealed.ClientText(), Cause: contract.CauseOf(sealed)}
	default:
		svc.log.Error(
			"ack failed",
			zap.String("code", "WG0421"),
			zap.Error(err),
			zap.String("queue", acks[0].set.queue.Name),
		)
	}

	for _, m := range acks {
		results[m.index] = result
	}
}

var verdicts = [...]delivery.Verdict{
	AckCompleted: delivery.Completed, AckFailed: delivery.Failed, AckRetry: delivery.Retry, AckDLQ: delivery.DeadLetter,
}

func deliveryAck(s *ackSet, item *AckItem, lease uuid.UUID) delivery.Ack {
	ack := delivery.Ack{
		Partition: s.partition.ID, Offset: -1, TransactionID: item.TransactionID, Lease: lease,
		Verdict: delivery.Failed, Error: item.Error, PreferQueueBackoff: item.PreferQueueBackoff, Result: item.Result,
		RetryLimit: item.RetryLimit,
	}
	if int(item.Status) < len(verdicts) {
		ack.Verdict = verdicts[item.Status]
	}
	if item.Status == AckRetry && item.Sequential {
		ack.Verdict = delivery.NotStarted
	}
	if item.Offset != nil {
		ack.Offset = *item.Offset
	}
	if item.Delay != nil {
		ack.Delay = new(min(*item.Delay, contract.MaxRetryDelay))
	}
	return ack
}

func (svc *Service) messageAckResult(q *catalog.Queue, ack *delivery.Ack, acked delivery.Acked) AckResult {
	switch acked.Outcome {
	case delivery.Applied:
		return AckResult{
			Success: true, DLQ: acked.DeadLettered, LeaseReleased: acked.LeaseReleased,
			ResultStored: acked.ResultStored,
		}
	case delivery.Settled:
		if ack.Verdict == delivery.Completed {
			return AckResult{Success: true, Noop: true}
		}
		return AckResult{Error: errSettled}
	case delivery.NotFound:
		return AckResult{Error: errUnresolvable}
	case delivery.Ambiguous:
		return AckResult{Error: errAmbiguous}
	case delivery.TooFarAhead:
		return AckResult{Error: errTooFarAhead}
	case delivery.Deferred:
		return AckResult{Error: errAckBytes}
	case delivery.RoundFailed:
		return AckResult{Error: errAckFlush, Cause: contract.CauseOf(acked.Err)}
	case delivery.Unreadable:
		err := svc.codec.Report(q, acked.Err)
		if failure, isTiered := errors.AsType[*objectread.Error](err); isTiered {
			err = failure.Cause() // the full text may name the store's host
		}
		return AckResult{Error: err.Error(), Cause: contract.CauseOf(err)}
	default:
		return AckResult{Error: errLease}
	}
}

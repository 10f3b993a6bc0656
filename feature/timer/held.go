package timer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/broker"
	"waggle/fault"
	"waggle/feature"
	"waggle/feature/timer/store"
	"waggle/pg"
)

// A held timer holds a delayed SQS message. Unlike other timers, it belongs to one row of the queue table, whose ID is
// part of its key (see pg.HeldKeyPrefix). Three rules keep a deleted queue deleted:
//
//   - Hold locks the queue's row, so it commits before a deletion or finds the queue gone.
//   - The broker cancels the held timers after it has deleted the queue.
//   - The leader appends the message only to that row, and drops the timer if the row is gone.

const (
	// MaxHeld is the number of messages that one call of Hold takes.
	MaxHeld = 10

	// maxHeldBytes limits the stored form of a held message, so that it fits into a batch of due timers. It leaves
	// room for 1 MiB of text in which every character is escaped.
	maxHeldBytes = fireBytes - 1<<20
	// cancelTimeout bounds CancelHeld.
	cancelTimeout = time.Minute
)

// holdRequest is a list of messages for one queue that commit together.
type holdRequest struct {
	// history is that in which queue was read.
	history pg.History
	queue   store.QueueVersion
	timers  []*Timer
	bytes   int
}

// Hold stores up to MaxHeld messages for the queue as timers, all or none. It returns their message IDs, which the
// fired messages keep. Each item needs a partition and a Delay, and is never deduplicated.
//
// Hold returns broker.ErrQueueChanged unless q is current. broker.CauseOf classifies the other errors.
func (s *Service) Hold(ctx context.Context, q broker.SQSQueue, producerSub string, pushes []Push) ([]uuid.UUID, error) {
	if len(pushes) == 0 {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, pushTimeout)
	defer cancel()

	r, err := s.prepareHold(ctx, q, producerSub, pushes)
	if errors.As(err, new(*feature.Error)) {
		return nil, pushCause(err)
	}
	if err != nil {
		return nil, err
	}

	if err := s.holds.Commit(ctx, r, r.bytes); err != nil {
		return nil, err
	}

	ids := make([]uuid.UUID, len(pushes))
	soonest := time.Hour
	for i, t := range r.timers {
		ids[i] = t.MessageID
		soonest = min(soonest, pushes[i].Delay)
	}

	s.Gate.Add(q.Tenant(), int64(len(ids)))
	s.Loop.Expect(soonest)
	s.events.WithLabelValues(Scheduled).Add(float64(len(ids)))
	return ids, nil
}

// prepareHold admits the messages, encodes their timers and creates their partitions.
func (s *Service) prepareHold(
	ctx context.Context, q broker.SQSQueue, producerSub string, pushes []Push,
) (*holdRequest, error) {
	if len(pushes) > MaxHeld {
		return nil, fault.Cause{Reason: fault.Internal, Detail: fmt.Sprintf("more than %d delayed messages", MaxHeld)}
	}
	if err := s.admitPushes(q.Tenant(), len(pushes)); err != nil {
		return nil, err
	}

	room, err := s.Gate.Room(ctx, q.Tenant(), len(pushes))
	if err != nil {
		return nil, err
	}
	if room < int64(len(pushes)) {
		return nil, errQuota
	}

	r := &holdRequest{queue: store.QueueVersion{ID: q.ID(), Version: q.Version()}, history: q.History()}
	partitions := make([]string, len(pushes))
	for i := range pushes {
		t, err := s.packHeld(q, producerSub, pushes[i].Item)
		if err != nil {
			return nil, err
		}

		t.Schedule(time.Time{}, pushes[i].Delay)
		r.timers = append(r.timers, t)
		r.bytes += 1024 + t.Size
		partitions[i] = pushes[i].Item.Partition
	}
	return r, s.env.Broker.ReservePartitions(ctx, q, partitions)
}

// packHeld returns the held timer of a message, without its time.
func (s *Service) packHeld(q broker.SQSQueue, producerSub string, item broker.PushItem) (*Timer, error) {
	if len(item.Payload)+len(item.Metadata) > maxHeldBytes {
		return nil, feature.TooLarge("message", maxHeldBytes)
	}

	id := uuid.Must(uuid.NewV7())
	item.Queue, item.TransactionID = q.Name(), id.String()
	t, err := s.Pack(q.Tenant(), producerSub, item)
	if err != nil {
		return nil, err
	}

	t.Key, t.MessageID = pg.HeldTimerPrefix(q.ID())+id.String(), id
	return &t, nil
}

// storeHolds stores the timers of the requests. It rolls back with broker.ErrQueueChanged if one of their queues has
// changed.
func (s *Service) storeHolds(requests []*holdRequest) feature.Pipeline {
	var ids []int64
	var timers []*Timer
	for _, r := range requests {
		ids = append(ids, r.queue.ID)
		timers = append(timers, r.timers...)
	}

	return func(batch *pgx.Batch) feature.Finish {
		var current []store.QueueVersion
		var needsKey bool
		store.QueueLockQueues(batch, ids, &current)
		store.QueueInsert(batch, timers, map[uuid.UUID]bool{})
		queueEncryptionCheck(batch, timers, &needsKey)

		return func(ctx context.Context, _ *pg.BundleTx) error {
			for _, r := range requests {
				if r.history != pg.HistoryOf(ctx) || !slices.Contains(current, r.queue) {
					return broker.ErrQueueChanged
				}
			}
			if needsKey {
				return errNoKey
			}
			return nil
		}
	}
}

// CancelHeld removes the queue's held messages. When it returns nil, each message that was held before the call is
// either gone or in the log. It needs no grant.
func (s *Service) CancelHeld(ctx context.Context, q broker.SQSQueue) error {
	ctx, cancel := context.WithTimeout(pg.InHistory(ctx, q.History()), cancelTimeout)
	defer cancel()

	cancelled, err := s.env.DB.CancelHeldTimers(ctx, pg.QueueName{Tenant: q.Tenant(), Name: q.Name()}, q.ID())
	if cancelled > 0 {
		s.NoteCancelled(q.Tenant(), cancelled)
	}
	return err
}

// NoteCancelled counts timers that were deleted without an Operation.
func (s *Service) NoteCancelled(tenant uuid.UUID, timers int64) {
	s.Gate.Add(tenant, -timers)
	s.events.WithLabelValues(Cancelled).Add(float64(timers))
}

// heldQueue returns the ID of the queue row that a held timer belongs to, or 0 for any other timer.
func heldQueue(t *Timer) int64 {
	rest, found := strings.CutPrefix(t.Key, pg.HeldKeyPrefix)
	if !found {
		return 0
	}

	digits, _, _ := strings.Cut(rest, ":")
	queue, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || t.Key != pg.HeldTimerPrefix(queue)+uuid.UUID(t.MessageID).String() {
		return 0
	}
	return queue
}

// drop removes held timers whose queues have been deleted, except those that are locked. It returns their number.
func (s *Service) drop(ctx context.Context, timers []*Timer) (int, error) {
	var taken []int
	err := s.env.DB.Write(ctx, func(tx pg.Tx) (err error) {
		taken, err = store.Take(ctx, tx, timers)
		return err
	})
	if err != nil {
		return 0, err
	}

	s.events.WithLabelValues(Cancelled).Add(float64(len(taken)))
	return len(taken), nil
}

package timer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/broker"
	"waggle/feature"
	"waggle/feature/timer/store"
	"waggle/pg"
)

// pushRequest is a list of delayed pushes that commit together. It is a broker.Rider.
type pushRequest struct {
	service *Service
	tenant  uuid.UUID
	timers  []Timer
	lookup  *broker.IDLookup
	bytes   int
	room    int64

	// The remaining fields describe the last attempt.
	results []PushResult
	// retried is a push that repeats one of an earlier request, or nil.
	retried *Timer
	added   int64
	soonest time.Duration
	// refusal is the error with which Apply rolled back a transaction, unless that was for a duplicate.
	refusal error
}

// preparePushes admits the pushes and encodes their timers.
func (s *Service) preparePushes(
	ctx context.Context, tenant uuid.UUID, producerSub string, pushes []Push,
) (*pushRequest, error) {
	if err := s.admitPushes(tenant, len(pushes)); err != nil {
		return nil, err
	}

	room, err := s.Gate.Room(ctx, tenant, len(pushes))
	if err != nil {
		return nil, err
	}

	r := &pushRequest{service: s, tenant: tenant, timers: make([]Timer, len(pushes)), room: room}
	for i := range pushes {
		item := pushes[i].Item
		ids := newPushResult(&item)
		item.TransactionID = ids.TransactionID

		t, err := s.Pack(tenant, producerSub, item)
		if err != nil {
			return nil, err
		}
		t.Key, t.MessageID = pushKey(&item), ids.MessageID
		t.Schedule(pushes[i].At, pushes[i].Delay)
		r.timers[i] = t
		r.bytes += 1024 + t.Size
	}
	return r, nil
}

// Apply implements broker.Rider.
func (r *pushRequest) Apply(ctx context.Context, tx *pg.BundleTx) error {
	r.refusal = nil
	err := r.service.storePushes([]*pushRequest{r}).Join(ctx, tx)

	if errors.Is(err, broker.ErrLookupOutdated) || errors.Is(err, errNoKey) || errors.As(err, new(*feature.Error)) {
		r.refusal = err
		return &broker.Rollback{Reason: broker.ReasonDatabase, Text: err.Error(), Cause: pushCause(err)}
	}
	if err != nil {
		return err
	}

	if r.retried != nil {
		const format = "QDUP transactionId %q is already scheduled or stored in queue %q; transaction rolled back"
		text := fmt.Sprintf(format, r.retried.TransactionID, r.retried.Queue)
		return &broker.Rollback{Reason: broker.ReasonDuplicate, Text: text}
	}
	return nil
}

// Lookup lets the transaction check the size limits of the queues.
func (r *pushRequest) Lookup() *broker.IDLookup { return r.lookup }

// Results implements PushRider.
func (r *pushRequest) Results() []PushResult { return r.results }

// Committed implements broker.Rider.
func (r *pushRequest) Committed() {
	r.service.Gate.Add(r.tenant, r.added)
	r.service.Loop.Expect(r.soonest)
	for i := range r.results {
		r.service.events.WithLabelValues(string(r.results[i].Status)).Inc()
	}
}

// storePushes stores the timers of the pushes that are not duplicates.
//
// It inserts the timers first and reads the log afterwards. A firing removes a timer and appends its message in one
// transaction, and an insert waits for that. So if the insert finds no timer, the later read sees every message that
// was fired under its key, and the new timer is removed again.
func (s *Service) storePushes(requests []*pushRequest) feature.Pipeline {
	var timers []*Timer
	var lookups []*broker.IDLookup
	for _, r := range requests {
		timers = append(timers, r.candidates()...)
		lookups = append(lookups, r.lookup)
	}

	return func(batch *pgx.Batch) feature.Finish {
		stored := insertion{inserted: map[uuid.UUID]bool{}}
		var needsKey bool
		store.QueueInsert(batch, timers, stored.inserted)
		queueEncryptionCheck(batch, timers, &needsKey)
		finishLookups := s.env.Broker.QueueLookups(batch, lookups)

		return func(ctx context.Context, tx *pg.BundleTx) (err error) {
			switch {
			case needsKey:
				return errNoKey
			case len(stored.inserted) == len(timers):
				err = finishLookups(tx)
			default:
				stored.pending, err = s.findPending(ctx, tx, timers, lookups)
			}
			if err != nil {
				return err
			}
			return finishPushes(ctx, tx, requests, stored)
		}
	}
}

// findPending returns insertion.pending. It then finishes the lookups with a new read of the log, because a timer that
// it does not find may have fired since the last one.
func (s *Service) findPending(
	ctx context.Context, tx *pg.BundleTx, timers []*Timer, lookups []*broker.IDLookup,
) (map[uuid.UUID]uuid.UUID, error) {
	ids, err := store.MessageIDs(ctx, tx.Tx(), timers)
	if err != nil {
		return nil, err
	}

	pending := map[uuid.UUID]uuid.UUID{}
	for i, id := range ids {
		pending[timers[i].MessageID] = id
	}
	return pending, s.env.Broker.FinishLookups(ctx, tx, lookups)
}

// finishPushes fills in the results, and removes the new timers whose messages are in the log.
func finishPushes(ctx context.Context, tx *pg.BundleTx, requests []*pushRequest, stored insertion) error {
	var removals pgx.Batch
	for _, r := range requests {
		for _, t := range r.finish(stored, tx.Clock.Server) {
			store.QueueCancel(&removals, &Timer{ID: t.ID})
		}
		if r.added > r.room {
			return errQuota
		}
	}
	if removals.Len() == 0 {
		return nil
	}
	return tx.Tx().SendBatch(ctx, &removals).Close()
}

// insertion is the outcome of inserting the timers of pushes.
type insertion struct {
	// inserted holds the message IDs of the new timers.
	inserted map[uuid.UUID]bool
	// pending maps the message ID of each other timer to that of the timer which has its key.
	pending map[uuid.UUID]uuid.UUID
}

// candidates returns the timers that are not yet known to be duplicates.
func (r *pushRequest) candidates() []*Timer {
	var timers []*Timer
	for i := range r.timers {
		if !r.lookup.Cached(i) {
			timers = append(timers, &r.timers[i])
		}
	}
	return timers
}

// finish fills in the results. It returns the timers that were inserted although their messages are in the log.
func (r *pushRequest) finish(stored insertion, now time.Time) (surplus []*Timer) {
	r.results = make([]PushResult, len(r.timers))
	r.retried, r.added, r.soonest = nil, 0, time.Hour

	for i := range r.timers {
		t, result := &r.timers[i], &r.results[i]
		result.TimerKey, result.TransactionID, result.Status = t.Key, t.TransactionID, broker.Duplicate

		original := r.lookup.Original(i)
		switch {
		case original.Found:
			result.MessageID = original.MessageID
			if stored.inserted[t.MessageID] {
				surplus = append(surplus, t)
			}
			if !original.Uncommitted {
				r.retried = t
			}
		case stored.inserted[t.MessageID]:
			result.MessageID, result.Status = t.MessageID, PushScheduled
			r.added++
			r.soonest = min(r.soonest, t.DeliverAt.Sub(now))
		default:
			result.MessageID = stored.pending[t.MessageID]
			if !stored.inserted[result.MessageID] {
				r.retried = t
			}
		}
	}
	return surplus
}

package timer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/broker"
	"waggle/feature"
	"waggle/feature/timer/store"
	"waggle/internal/domain/switches"
	"waggle/pg"
)

// The outcomes of an operation.
const (
	Scheduled   = "scheduled"
	Rescheduled = "rescheduled"
	Cancelled   = "cancelled"
	Absent      = "absent"
)

var (
	// ErrDisabled refuses a request that schedules a timer while scheduling is switched off.
	ErrDisabled = feature.Refuse(http.StatusServiceUnavailable, "timers_disabled", "scheduling is switched off; run `waggle timer switch scheduling on`")
	errQuota    = feature.Refuse(http.StatusForbidden, "timers_quota_exceeded", "the tenant has reached --max-timers; cancel timers or raise the limit")
	errNotOwner = feature.Refuse(http.StatusForbidden, "timer_not_owned",
		"another subject has a timer with this queue and timerKey; use another timerKey or a read-write token")
	errNotCancelled = feature.Refuse(http.StatusForbidden, "timer_not_owned",
		"the timer belongs to another subject and is still pending; "+
			"cancel it as that subject, with the manage grant for its queue, or with the read-write role")
)

// Operation is a validated request to schedule or cancel a timer.
type Operation struct {
	Cancel  bool
	Key     string
	Message broker.PushItem
	// At, if set, replaces Delay.
	Delay time.Duration
	At    time.Time
	// Size is that of the payload after decompression.
	Size            int
	Zstd, Encrypted bool
	// OwnOnly protects the timers of other subjects: a cancel does not find them, and replacing one refuses the
	// request.
	OwnOnly bool
	// SeesOthers says that the caller can read those timers. Cancelling one then refuses the request too.
	SeesOthers bool
}

// Result is the outcome of the operation at the same index.
type Result struct {
	Status string
	Timer
}

// StoredID returns the message ID that the timer has if the attempt commits. After that, MessageID is the same.
func (r *Result) StoredID() uuid.UUID {
	if r.Continued {
		return r.Continues
	}
	return r.MessageID
}

// Request is a list of operations that are applied together. It is a broker.Rider.
type Request struct {
	// Results and Refusal are those of the last attempt. Refusal is a *feature.Error.
	Results []Result
	Refusal error

	service     *Service
	tenant      uuid.UUID
	producerSub string
	operations  []Operation
	bytes       int
	room, added int64
	soonest     time.Duration
}

// Prepare admits the operations and encodes their messages.
func (s *Service) Prepare(ctx context.Context, tenant uuid.UUID, producerSub string, operations []Operation) (r *Request, err error) {
	if err := s.Gate.Allow(tenant, len(operations)); err != nil {
		return nil, err
	}
	r = &Request{
		Results: make([]Result, len(operations)),
		service: s, tenant: tenant, producerSub: producerSub, operations: operations,
	}
	checked, schedules := map[string]bool{}, 0
	for i := range operations {
		o, t := &operations[i], &r.Results[i].Timer
		if r.bytes += 1024 + len(o.Message.Payload) + len(o.Message.Metadata); o.Cancel {
			continue
		}
		if schedules++; !checked[o.Message.Queue] || o.Message.Metadata.HasWire() {
			checked[o.Message.Queue] = true
			if err := s.Check(ctx, tenant, &o.Message); err != nil {
				return nil, err
			}
		}
		if *t, err = s.Pack(tenant, producerSub, o.Message); err != nil {
			return nil, err
		}
		t.Key, t.MessageID, t.Zstd, t.Encrypted, t.Size = o.Key, uuid.Must(uuid.NewV7()), o.Zstd, o.Encrypted, max(t.Size, o.Size)
		t.OwnOnly = o.OwnOnly
		t.Continues, err = s.continuedPush(ctx, t.ID, &o.Message)
		if err != nil {
			return nil, err
		}
	}
	r.room, err = s.Gate.Room(ctx, tenant, schedules)
	return r, err
}

// Check returns an error if the message cannot be scheduled.
func (s *Service) Check(ctx context.Context, tenant uuid.UUID, message *broker.PushItem) error {
	if len(message.Metadata) > MaxMetadataBytes {
		return feature.TooLarge("wire", MaxMetadataBytes)
	}
	if s.env.Switches.Current().Has(switches.TimerSchedulingDisabled) {
		return ErrDisabled
	}
	return s.env.Broker.Check(ctx, tenant, message)
}

// Do runs the operations atomically.
func (s *Service) Do(ctx context.Context, tenant uuid.UUID, producerSub string, operations []Operation) ([]Result, error) {
	r, err := s.Prepare(ctx, tenant, producerSub, operations)
	switch {
	case err != nil:
		return nil, err
	case r.room < int64(len(operations)): // a refusal would roll back the whole group
		err = s.group.CommitAlone(ctx, r)
	default:
		err = s.group.Commit(ctx, r, r.bytes)
	}
	if err != nil {
		return nil, err
	}
	r.Committed()
	return r.Results, nil
}

// Join applies the operations in another feature's transaction. Call Committed after its commit.
func (r *Request) Join(ctx context.Context, tx *pg.BundleTx) error {
	return r.service.storeRequests([]*Request{r}).Join(ctx, tx)
}

// Apply implements broker.Rider.
func (r *Request) Apply(ctx context.Context, tx *pg.BundleTx) error {
	err := r.Join(ctx, tx)
	if refusal, refused := errors.AsType[*feature.Error](err); refused {
		return &broker.Rollback{Reason: refusal.Code, Text: refusal.Detail}
	}
	if errors.Is(err, errNoKey) {
		return &broker.Rollback{Reason: broker.ReasonDatabase, Text: errNoKey.Detail, Cause: errNoKey}
	}
	return err
}

// Committed implements broker.Rider.
func (r *Request) Committed() {
	r.service.Gate.Add(r.tenant, r.added)
	r.service.Loop.Expect(r.soonest)
	for i := range r.Results {
		r.service.events.WithLabelValues(r.Results[i].Status).Inc()
		r.Results[i].MessageID = r.Results[i].StoredID()
	}
}

// storeRequests applies the operations of the requests.
func (s *Service) storeRequests(requests []*Request) feature.Pipeline {
	return func(batch *pgx.Batch) feature.Finish {
		var timers []*Timer
		for _, r := range requests {
			timers = r.begin(timers)
		}

		var needsKey bool
		created := s.queueOperations(batch, timers)
		queueEncryptionCheck(batch, timers, &needsKey)

		return func(_ context.Context, tx *pg.BundleTx) error {
			if needsKey {
				return errNoKey
			}
			for _, r := range requests {
				r.Refusal = r.finish(created, tx.Clock.Server)
				if r.Refusal != nil {
					return r.Refusal
				}
			}
			return nil
		}
	}
}

// queueOperations adds all operations in key order, which is the lock order. Operations on one key keep the order of
// their requests. The result is that of store.QueueUpsert.
func (s *Service) queueOperations(batch *pgx.Batch, timers []*Timer) map[uuid.UUID]bool {
	slices.SortStableFunc(timers, func(a, b *Timer) int {
		return cmp.Or(bytes.Compare(a.Tenant[:], b.Tenant[:]), cmp.Compare(a.Queue, b.Queue), cmp.Compare(a.Key, b.Key))
	})
	created, start := map[uuid.UUID]bool{}, 0
	for i, t := range timers {
		cancel := t.Content == nil
		endsPush := strings.HasPrefix(t.Key, pushKeyPrefix)
		if endsPush || cancel || i > 0 && t.ID == timers[i-1].ID {
			store.QueueUpsert(batch, timers[start:i], created)
			start = i
		}
		if endsPush {
			store.QueueEndPush(batch, t, cancel)
		}
		if endsPush && cancel {
			store.QueueKeepCancelled(batch, t)
		}
		if cancel {
			store.QueueCancel(batch, t)
			start++
		}
		if endsPush && t.Continues != uuid.Nil {
			store.QueueUpsert(batch, timers[i:i+1], created)
			store.QueueKeepID(batch, t)
			start++
		}
	}
	store.QueueUpsert(batch, timers[start:], created)
	return created
}

// begin resets the results for an attempt and appends their timers. Those to cancel have no content.
func (r *Request) begin(timers []*Timer) []*Timer {
	r.added, r.soonest, r.Refusal = 0, time.Hour, nil
	for i := range r.operations {
		o, t := &r.operations[i], &r.Results[i].Timer
		if timers = append(timers, t); o.Cancel {
			*t = Timer{
				ID:            ID{Tenant: r.tenant, Queue: o.Message.Queue, Key: o.Key},
				TransactionID: o.Message.TransactionID,
				ProducerSub:   []byte(r.producerSub),
				OwnOnly:       o.OwnOnly,
			}
			continue
		}
		t.Schedule(o.At, o.Delay)
	}
	return timers
}

// finish fills in the statuses. It returns a *feature.Error if the request must be rolled back.
func (r *Request) finish(created map[uuid.UUID]bool, now time.Time) error {
	for i := range r.Results {
		result := &r.Results[i]
		isNew, stored := created[result.MessageID]
		if !r.operations[i].Cancel {
			r.soonest = min(r.soonest, result.DeliverAt.Sub(now))
		}

		switch {
		case result.MessageID == uuid.Nil && result.Foreign && r.operations[i].SeesOthers:
			return errNotCancelled
		case result.MessageID == uuid.Nil:
			result.Status = Absent
		case r.operations[i].Cancel:
			result.Status, r.added = Cancelled, r.added-1
		case !stored:
			return errNotOwner
		case isNew:
			result.Status, r.added = Scheduled, r.added+1
		default:
			result.Status = Rescheduled
		}
	}

	if r.added > r.room {
		return errQuota
	}
	return nil
}

// Insert stores complete timers in another feature's transaction, without admission. Their times count as named.
func Insert(ctx context.Context, tx pg.Tx, timers []*Timer) error {
	var batch pgx.Batch
	store.QueueUpsert(&batch, timers, map[uuid.UUID]bool{})
	return tx.SendBatch(ctx, &batch).Close()
}

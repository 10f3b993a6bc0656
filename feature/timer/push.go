package timer

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/fault"
	"waggle/feature"
	"waggle/feature/timer/store"
	"waggle/internal/domain/switches"
	"waggle/pg"
)

// A delayed push is a timer whose key is derived from its partition and transaction ID. At any time, a retry finds
// either that timer or its message in the log: see storePushes.

const (
	// PushScheduled is the status of a delayed push that has become a timer.
	PushScheduled broker.PushStatus = Scheduled
	// MaxPushes is the number of delayed pushes that one database transaction takes.
	MaxPushes = 256

	pushKeyPrefix = "push:"
	// pushTimeout bounds the reads that precede the transaction.
	pushTimeout = 10 * time.Second
	// pushTries bounds the attempts while the queue's configuration keeps changing.
	pushTries = 4
)

// Push is a validated push item with a delay.
type Push struct {
	Item broker.PushItem
	// At, if set, replaces Delay.
	Delay time.Duration
	At    time.Time
}

// PushResult is the outcome of the Push at the same index.
type PushResult struct {
	broker.PushResult
	// TimerKey is empty if the push failed.
	TimerKey string
}

// pushKey returns the timer key of a delayed push. Stored timers depend on it, so it must never change. It uses the
// message key rather than that key's partition, which depends on the queue's options.
func pushKey(item *broker.PushItem) string {
	target := []byte(item.Partition)
	if item.ByKey {
		target, _ = item.Metadata.RawKey()
	}

	return KeyOfPush(item.ByKey, target, item.TransactionID)
}

// KeyOfPush returns the timer key of a delayed push. The target is its message key if byKey, and else its partition.
func KeyOfPush(byKey bool, target []byte, transactionID string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%t %d %s%s", byKey, len(target), target, transactionID))
	return pushKeyPrefix + hex.EncodeToString(sum[:16])
}

// isPush reports whether a timer with this key and message is a delayed push.
func isPush(key string, item *broker.PushItem) bool {
	return strings.HasPrefix(key, pushKeyPrefix) && key == pushKey(item)
}

// continuedPush returns the message ID of the delayed push that the item only postpones or retries, or zero. An item
// with another payload, transaction ID or destination is another job.
func (s *Service) continuedPush(ctx context.Context, id ID, item *broker.PushItem) (uuid.UUID, error) {
	if !isPush(id.Key, item) {
		return uuid.Nil, nil
	}
	stored, err := store.Get(ctx, s.env.DB, id)
	if stored == nil {
		return uuid.Nil, err
	}

	pending, err := s.Unpack(stored)
	if err == nil && bytes.Equal(pending.Payload, item.Payload) {
		return stored.MessageID, nil
	}
	return uuid.Nil, nil // an unreadable timer can still be replaced
}

// Push schedules the items that are not duplicates. Those of one queue commit in order, in batches: if one fails, so do
// the later ones.
func (s *Service) Push(ctx context.Context, tenant uuid.UUID, producerSub string, pushes []Push) []PushResult {
	ctx = pg.FailFast(ctx) // the response may also carry spooled items, which must not wait for an outage to end

	results := make([]PushResult, len(pushes))
	var cause fault.Cause
	for _, indexes := range indexesByQueue(pushes) {
		if !fault.Retryable(cause.Reason) { // another queue may work, which it would not during an outage
			cause = fault.Cause{}
		}

		for len(indexes) > 0 {
			batch := nextBatch(pushes, indexes)
			var outcomes []PushResult
			if cause.Reason == "" {
				outcomes, cause = s.pushBatch(ctx, tenant, producerSub, batch)
			} else {
				outcomes = FailedPushes(batch, notAttempted(cause))
			}

			for k := range outcomes {
				results[indexes[k]] = outcomes[k]
			}
			indexes = indexes[len(batch):]
		}
	}
	return results
}

// indexesByQueue returns the indexes of each queue's pushes.
func indexesByQueue(pushes []Push) [][]int {
	var groups [][]int
	positions := map[string]int{}
	for i := range pushes {
		position, seen := positions[pushes[i].Item.Queue]
		if !seen {
			position = len(groups)
			positions[pushes[i].Item.Queue] = position
			groups = append(groups, nil)
		}
		groups[position] = append(groups[position], i)
	}
	return groups
}

// nextBatch returns as many of the pushes at the indexes as fit into one transaction.
func nextBatch(pushes []Push, indexes []int) []Push {
	var batch []Push
	size := 0
	for _, i := range indexes {
		if len(batch) == MaxPushes || size >= groupBytes {
			break
		}
		batch = append(batch, pushes[i])
		size += len(pushes[i].Item.Payload) + len(pushes[i].Item.Metadata)
	}
	return batch
}

// pushBatch commits the pushes together. The cause is zero on success.
func (s *Service) pushBatch(
	ctx context.Context, tenant uuid.UUID, producerSub string, pushes []Push,
) ([]PushResult, fault.Cause) {
	r, err := s.attemptPushes(ctx, tenant, producerSub, pushes, func(r *pushRequest) error {
		if err := r.lookup.CheckRoom(); err != nil {
			return err
		}
		if r.room < int64(len(pushes)) { // a refusal would roll back the whole group
			return s.pushes.CommitAlone(ctx, r)
		}
		return s.pushes.Commit(ctx, r, r.bytes)
	})
	if err != nil {
		cause := pushCause(err)
		return FailedPushes(pushes, cause), cause
	}

	r.Committed()
	return r.results, fault.Cause{}
}

// PushRider stores the delayed pushes of a transaction.
type PushRider interface {
	broker.Rider
	// Results returns those of the last call of Apply.
	Results() []PushResult
}

// PushWith schedules up to MaxPushes items as part of a transaction. transact must run the transaction with the given
// rider as its last, and may be called again after a rollback. As with other pushes, a duplicate of an earlier request
// rolls the transaction back. The error is a *feature.Error if a timer limit refused the transaction.
func (s *Service) PushWith(
	ctx context.Context, tenant uuid.UUID, producerSub string, pushes []Push, transact func(PushRider) error,
) ([]PushResult, error) {
	r, err := s.attemptPushes(ctx, tenant, producerSub, pushes, func(r *pushRequest) error {
		err := transact(r)
		if err != nil && r.refusal != nil {
			return r.refusal
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return r.results, nil
}

// attemptPushes admits the pushes and calls commit, again for as long as their queues change meanwhile.
func (s *Service) attemptPushes(
	ctx context.Context, tenant uuid.UUID, producerSub string, pushes []Push, commit func(*pushRequest) error,
) (*pushRequest, error) {
	ctx, cancel := context.WithTimeout(ctx, pushTimeout)
	defer cancel()

	r, err := s.preparePushes(ctx, tenant, producerSub, pushes)
	if err != nil {
		return nil, err
	}

	items := make([]broker.PushItem, len(pushes))
	for i := range pushes {
		items[i] = pushes[i].Item
	}
	for range pushTries {
		r.refusal = nil
		r.lookup, err = s.env.Broker.StartLookup(ctx, tenant, items)
		if err == nil {
			err = commit(r)
		}
		if !errors.Is(err, broker.ErrLookupOutdated) {
			break
		}
	}
	return r, err
}

// admitPushes checks the grant, the rate limit and the scheduling switch.
func (s *Service) admitPushes(tenant uuid.UUID, count int) error {
	if err := s.Gate.Allow(tenant, count); err != nil {
		return err
	}
	if s.env.Switches.Current().Has(switches.TimerSchedulingDisabled) {
		return ErrDisabled
	}
	return nil
}

// pushCause classifies an error for the result of a push.
func pushCause(err error) fault.Cause {
	refusal, refused := errors.AsType[*feature.Error](err)
	if !refused {
		return broker.CauseOf(err)
	}

	cause := fault.Cause{Reason: fault.TenantLimit, Detail: refusal.Code + ": " + refusal.Detail}
	if refusal.Status == http.StatusTooManyRequests {
		cause.Reason = fault.Overloaded
	}
	return cause
}

// notAttempted returns the cause for pushes that were left out because an earlier batch failed.
func notAttempted(earlier fault.Cause) fault.Cause {
	if earlier.Reason == fault.OutcomeUnknown {
		return fault.Cause{Reason: fault.DatabaseUnreachable}
	}
	return earlier
}

// FailedPushes returns the results of pushes that failed together.
func FailedPushes(pushes []Push, cause fault.Cause) []PushResult {
	results := make([]PushResult, len(pushes))
	for i := range pushes {
		result := &results[i].PushResult
		*result = newPushResult(&pushes[i].Item)
		result.Status, result.Cause = broker.Failed, cause
		if !fault.Retryable(cause.Reason) {
			result.Reason = cause.Error()
		}
	}
	return results
}

// newPushResult returns a result with a new message ID, which is also the transaction ID if the item has none.
func newPushResult(item *broker.PushItem) broker.PushResult {
	result := broker.PushResult{MessageID: uuid.Must(uuid.NewV7()), TransactionID: item.TransactionID}
	if !item.HasTransactionID {
		result.TransactionID = result.MessageID.String()
	}
	return result
}

package api

import (
	"fmt"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/feature/receipt"
	"waggle/feature/timer"
)

// transactionRequest is a transaction as it was sent. Operations includes the delayed items.
type transactionRequest struct {
	broker.Transaction
	delayed delayedItems
	// seal turns the results into the receipt. It is nil if none is stored.
	seal func([]operationResult) receipt.Sealed
}

// operationResult has a timer key if its operation is a delayed push.
type operationResult struct {
	broker.OperationResult
	timerKey string
}

// addPush reads one push item into the transaction.
func addPush(x *web.Exchange, fields object, t *transactionRequest) error {
	if err := x.Refusal(ignoredData(fields)); err != nil {
		return err
	}
	item, err := readBundleItem(fields)
	if err != nil {
		return err
	}

	before := len(t.delayed.pushes)
	if err := t.delayed.add(len(t.Operations), item, fields["delayMs"], fields["deliverAt"]); err != nil {
		return err
	}
	if len(t.delayed.pushes) > timer.MaxPushes {
		return fmt.Errorf("delayMs or deliverAt is set on more than %d items; split the transaction", timer.MaxPushes)
	}
	if len(t.delayed.pushes) > before && item.TraceID != uuid.Nil {
		x.Warn("field", "traceId", "is ignored on a delayed item; use a header")
	}

	t.Operations = append(t.Operations, broker.Operation{Push: item})
	return nil
}

// transact commits the transaction. Its delayed items become timers.
func (s *pushHandlers) transact(x *web.Exchange, t *transactionRequest) ([]operationResult, error) {
	ctx := x.Context()
	if len(t.delayed.pushes) == 0 {
		results, err := s.plane.Transact(ctx, t.withoutDelayed(nil))
		return withoutTimers(results), err
	}

	var others []broker.OperationResult
	commit := func(rider timer.PushRider) (err error) {
		others, err = s.plane.Transact(ctx, t.withoutDelayed(rider))
		return err
	}

	pushed, err := s.timers.PushWith(ctx, t.Tenant, t.ProducerSub, t.delayed.pushes, commit)
	if err != nil {
		return nil, err
	}
	return t.merge(others, pushed), nil
}

// withoutDelayed returns what the broker runs. The rider takes the place of the delayed items, and is nil without any.
func (t *transactionRequest) withoutDelayed(rider timer.PushRider) broker.Transaction {
	rest := t.Transaction
	if rider != nil {
		rest.Operations = without(t.Operations, t.delayed.indexes)
		rest.Riders = append(rest.Riders, rider)
	}
	if t.seal == nil {
		return rest
	}

	receipt.Attach(&rest, func(others []broker.OperationResult) receipt.Sealed {
		var pushed []timer.PushResult
		if rider != nil {
			pushed = rider.Results()
		}
		return t.seal(t.merge(others, pushed))
	})
	return rest
}

// merge returns the results in the order of the request.
func (t *transactionRequest) merge(others []broker.OperationResult, pushed []timer.PushResult) []operationResult {
	scheduled := make([]operationResult, len(pushed))
	for i := range pushed {
		scheduled[i].timerKey = pushed[i].TimerKey
		scheduled[i].OperationResult = broker.OperationResult{
			TransactionID: pushed[i].TransactionID,
			MessageID:     pushed[i].MessageID,
			Duplicate:     pushed[i].Status == broker.Duplicate,
		}
	}
	return interleave(withoutTimers(others), scheduled, t.delayed.indexes)
}

func withoutTimers(results []broker.OperationResult) []operationResult {
	converted := make([]operationResult, len(results))
	for i := range results {
		converted[i].OperationResult = results[i]
	}
	return converted
}

// appendTimer adds the fields of a delayed push to its open result object.
func (r *operationResult) appendTimer(dst []byte) []byte {
	if r.timerKey == "" {
		return dst
	}

	status := timer.PushScheduled
	if r.Duplicate {
		status = broker.Duplicate
	}
	dst = appendField(dst, `,"status":`, string(status))
	return appendField(dst, `,"timerKey":`, r.timerKey)
}

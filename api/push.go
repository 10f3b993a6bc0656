package api

import (
	"net/http"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/broker/wireid"
	"waggle/fault"
	"waggle/feature/kv"
	"waggle/feature/receipt"
	"waggle/feature/timer"
	"waggle/internal/domain/compact"
)

// pushHandlers serves pushes and transactions. Its timers are nil on a broker that has started without its database,
// and its spool on a broker without one.
type pushHandlers struct {
	plane    DataPlane
	spool    Spool
	kv       *kv.Service
	timers   *timer.Service
	receipts *receipt.Service
	// instance is the value of compact.BrokerHeader.
	instance []string
}

// push is POST /api/v1/push.
func (s *pushHandlers) push(x *web.Exchange) {
	x.W.Header()[compact.PushHeader] = compactPushOffer
	b := x.ReadBody()
	if b == nil {
		return
	}
	defer b.Release()
	if !s.checkBroker(x) {
		return
	}
	d := takePushDecoder()
	defer d.release()
	decode := d.decode
	if x.IsCompactPush() {
		decode = d.decodeCompact
	}
	items, err := decode(b.Data)
	if d.irregular && !x.CheckBody(b.Data) {
		return
	}
	if err != nil {
		failPushBody(x, err)
		return
	}
	if !mayPush(x, items) {
		return
	}
	if len(items) == 0 {
		s.pushNothing(x)
		return
	}
	if len(d.delayed.pushes) > 0 {
		s.pushDelayed(x, items, &d.delayed)
		return
	}
	results := s.plane.Push(x.Context(), x.Tenant, x.ProducerSub, items)
	if writeCompactPush(x, results) {
		return
	}
	x.Answer(s.pushStatus(results), func(dst []byte) []byte {
		dst = append(dst, '[')
		for i := range results {
			dst = appendSeparator(dst, i)
			dst = appendPushResult(dst, i, items[i].Queue, &results[i], "")
		}
		return append(dst, ']')
	})
}

// pushStatus is 201, except that the contract requires 500 if a spool write fails during push maintenance.
func (s *pushHandlers) pushStatus(results []broker.PushResult) int {
	for i := range results {
		if reason := results[i].Cause.Reason; reason == fault.SpoolFull || reason == fault.SpoolError {
			if spoolStatus(s.spool).Maintenance {
				return http.StatusInternalServerError
			}
			break
		}
	}
	return http.StatusCreated
}

// appendPushResult takes an empty timerKey for an item without a delay.
func appendPushResult(dst []byte, index int, queue string, result *broker.PushResult, timerKey string) []byte {
	dst = appendCount(dst, `{"index":`, int64(index))
	dst = appendID(dst, `,"message_id":`, result.MessageID)
	dst = appendField(dst, `,"transaction_id":`, result.TransactionID)
	dst = appendField(dst, `,"queueName":`, queue)
	dst = appendField(dst, `,"status":`, string(result.Status))
	if result.Status == broker.Failed {
		dst = append(dst, `,"error":"internal"`...)
		dst = appendNonEmpty(dst, `,"cause":`, result.Cause.Reason)
		dst = web.AppendCause(dst, pushCause(result))
	} else if timerKey != "" {
		dst = appendField(dst, `,"timerKey":`, timerKey)
	} else if at, ok := wireid.ParseMessage(result.MessageID); ok && result.Status != broker.Buffered {
		dst = appendCount(dst, `,"offset":`, at.Offset)
	}
	return append(dst, '}')
}

// pushCause returns the reason and detail of a failed push item. A permanent failure has descriptive text as its
// reason.
func pushCause(result *broker.PushResult) fault.Cause {
	if result.Reason != "" {
		return fault.Cause{Reason: result.Reason, Detail: result.Cause.Error()}
	}
	return result.Cause
}

package api

import (
	"errors"
	"fmt"
	"net/http"
	"slices"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/fault"
	"waggle/feature"
	"waggle/feature/timer"
	"waggle/internal/domain/compact"
)

// errDelayOffline fails the delayed items on a broker that has started without its database, and only has a spool.
var errDelayOffline = fault.Cause{
	Reason: fault.DatabaseUnreachable,
	Detail: "database unreachable, and a push with delayMs or deliverAt is never spooled; retry later",
}

const delayHeader = "Waggle-Delayed-Push"

// delayedItems are the items of a push or transaction that have a delay.
type delayedItems struct {
	pushes []timer.Push
	// indexes are their positions in the request, in ascending order.
	indexes []int
}

// add checks an item against the limits of a timer and adds it, unless both of its time fields are absent. An exceeded
// limit is a *feature.Error.
func (d *delayedItems) add(index int, item *broker.PushItem, delayMs, deliverAt []byte) error {
	if isAbsent(delayMs) && isAbsent(deliverAt) {
		return nil
	}

	switch {
	case item.Queue == "":
		return errors.New("queue must not be empty if the item has a delay")
	case len(item.TransactionID) > maxName:
		return fmt.Errorf("transactionId must be at most %d bytes if the item has a delay", maxName)
	case len(item.Payload) > timer.MaxPayloadBytes:
		return feature.TooLarge("payload of a delayed item", timer.MaxPayloadBytes)
	case len(item.Metadata) > timer.MaxMetadataBytes:
		return feature.TooLarge("wire of a delayed item", timer.MaxMetadataBytes)
	}

	delay, at, err := readDeliveryTime(delayMs, deliverAt)
	if err != nil {
		return err
	}
	d.pushes = append(d.pushes, timer.Push{Item: *item, Delay: delay, At: at})
	d.indexes = append(d.indexes, index)
	return nil
}

// without returns the elements of all that are not at the indexes.
func without[T any](all []T, indexes []int) []T {
	rest := make([]T, 0, len(all)-len(indexes))
	for i := range all {
		if len(indexes) > 0 && indexes[0] == i {
			indexes = indexes[1:]
			continue
		}
		rest = append(rest, all[i])
	}
	return rest
}

// interleave reverses without: it puts the elements of picked at the indexes, and those of rest in between.
func interleave[T any](rest, picked []T, indexes []int) []T {
	all := make([]T, 0, len(rest)+len(picked))
	for k, index := range indexes {
		gap := index - len(all)
		all = append(all, rest[:gap]...)
		all = append(all, picked[k])
		rest = rest[gap:]
	}
	return append(all, rest...)
}

// failPushBody responds to an error of the push decoder.
func failPushBody(x *web.Exchange, err error) {
	if refusal, refused := errors.AsType[*feature.Error](err); refused {
		x.Fail(refusal.Status, err.Error(), refusal.Code)
		return
	}
	x.Fail(http.StatusBadRequest, err.Error(), "")
}

// pushNothing serves a push without items. Its header lets a client find out, without any risk, that no broker of the
// cluster would ignore a delay.
func (s *pushHandlers) pushNothing(x *web.Exchange) {
	if s.timers != nil {
		x.W.Header().Set(delayHeader, "true")
	}
	x.JSON(http.StatusCreated, []byte("[]"))
}

// pushDelayed serves a push that has delayed items. They go to the timers and so bypass the spool. The other items are
// stored first, so that they neither wait for the timers nor fail with them.
func (s *pushHandlers) pushDelayed(x *web.Exchange, items []broker.PushItem, delayed *delayedItems) {
	var stored []broker.PushResult
	if immediate := without(items, delayed.indexes); len(immediate) > 0 {
		stored = s.plane.Push(x.Context(), x.Tenant, x.ProducerSub, immediate)
	}
	others := make([]timer.PushResult, len(stored))
	for i := range stored {
		others[i].PushResult = stored[i]
	}

	scheduled := s.schedulePushes(x, delayed.pushes)
	results := interleave(others, scheduled, delayed.indexes)
	if acceptsCompact(x) && !slices.ContainsFunc(results, needsJSON) {
		writeCompactDelayed(x, results)
		return
	}

	x.Answer(s.pushStatus(stored), func(dst []byte) []byte {
		dst = append(dst, '[')
		for i := range results {
			dst = appendSeparator(dst, i)
			dst = appendPushResult(dst, i, items[i].Queue, &results[i].PushResult, results[i].TimerKey)
		}
		return append(dst, ']')
	})
}

func (s *pushHandlers) schedulePushes(x *web.Exchange, pushes []timer.Push) []timer.PushResult {
	if s.timers == nil {
		return timer.FailedPushes(pushes, errDelayOffline)
	}
	return s.timers.Push(x.Context(), x.Tenant, x.ProducerSub, pushes)
}

// needsJSON reports whether the compact encoding cannot hold the result. It has a timer key only after "scheduled".
func needsJSON(result timer.PushResult) bool {
	return result.Status == broker.Failed || result.Status == broker.Duplicate && result.TimerKey != ""
}

func writeCompactDelayed(x *web.Exchange, results []timer.PushResult) {
	b := web.TakeBuffer()
	defer b.Release()

	for i := range results {
		b.Data = compact.AppendField(b.Data, string(results[i].Status))
		b.Data = append(b.Data, results[i].MessageID[:]...)
		if results[i].Status == timer.PushScheduled {
			b.Data = compact.AppendField(b.Data, results[i].TimerKey)
		}
	}
	x.Begin(http.StatusCreated, contentCompact, len(b.Data))
	_ = x.Write(b.Data)
}

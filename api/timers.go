package api

import (
	"cmp"
	"encoding/base64"
	"errors"
	"net/http"
	"slices"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/feature"
	"waggle/feature/timer"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/payload"
)

const maxTimerPrefix, maxTimerQueues = 128, 100

// timerHandlers sets, shows and cancels timers.
type timerHandlers struct {
	timers *timer.Service
}

func (s *timerHandlers) timerRoutes() []*web.Route {
	return []*web.Route{
		timerFamily.route("/api/v1/timers", featureMethods{http.MethodPost: s.runTimers}),
		timerFamily.route("/api/v1/timers/:queue/:timerKey", featureMethods{http.MethodGet: s.showTimer, http.MethodDelete: s.cancelTimer}),
		timerFamily.route("/api/v1/timers/:queue", featureMethods{http.MethodGet: s.listTimers}),
		timerFamily.route("/api/v1/resources/timers", featureMethods{http.MethodGet: s.listTimerQueues}),
	}
}

func (s *timerHandlers) runTimers(x *web.Exchange, body []byte) error {
	operations, err := readTimerOperations(body, maxTimerOperations, x.StrictQueen())
	if err != nil {
		return err
	}

	if err := authorizeTimers(x, operations); err != nil {
		return err
	}

	results, err := s.timers.Do(x.Context(), x.Tenant, x.ProducerSub, operations)
	if errors.Is(err, timer.ErrDisabled) && slices.ContainsFunc(operations, func(o timer.Operation) bool { return o.Cancel }) {
		x.W.Header().Set("X-Queen-Timers-Hint", "send cancels in a request of their own")
	}
	if err != nil {
		return err
	}
	return x.OK(func(dst []byte) []byte {
		return append(appendObjects(dst, `{"results":`, len(results), func(dst []byte, i int) []byte { return appendTimerResult(dst, &results[i]) }), '}')
	})
}

func appendTimerResult(dst []byte, r *timer.Result) []byte {
	dst = appendField(appendFlag(dst, `"ok":`, r.Status != timer.Absent), `,"status":`, r.Status)
	stored := r.Timer
	stored.MessageID = r.StoredID() // a receipt has the result before the commit
	return appendTimerIdentity(append(dst, ','), &stored)
}

func appendTimerIdentity(dst []byte, t *timer.Timer) []byte {
	dst = appendField(appendField(dst, `"queue":`, t.Queue), `,"timerKey":`, t.Key)
	if dst = appendOptional(dst, `,"txn":`, t.TransactionID); t.DeliverAt.IsZero() {
		return dst
	}
	return appendTime(jsonwire.AppendUUID(append(dst, `,"messageId":`...), t.MessageID), `,"deliverAt":`, &t.DeliverAt)
}

// appendTimer reports claimed as false because firing is one transaction: there is no claimed state.
func appendTimer(dst []byte, t *timer.Timer) []byte {
	dst = appendNullable(appendTimerIdentity(dst, t), `,"partition":`, t.Partition)
	dst = appendFlag(appendFlag(dst, `,"payloadZstd":`, t.Zstd), `,"encrypted":`, t.Encrypted)
	dst = appendOptional(dst, `,"producerSub":`, string(t.ProducerSub))
	dst = appendNullable(appendCount(dst, `,"attempts":`, int64(t.Attempts)), `,"lastError":`, t.LastError)
	dst = appendFlag(dst, `,"claimed":false,"dead":`, t.Dead)
	return appendTime(appendTime(dst, `,"createdAt":`, &t.CreatedAt), `,"updatedAt":`, &t.UpdatedAt)
}

func readTimerID(x *web.Exchange, field, key string) (timer.ID, error) {
	err := cmp.Or(checkName("queue", x.Names[0]), checkName(field, key))
	return timer.ID{Tenant: x.Tenant, Queue: x.Names[0], Key: key}, timerFamily.invalid("bad_name", err)
}

func (s *timerHandlers) cancelTimer(x *web.Exchange, _ []byte) error {
	id, err := readTimerID(x, "timerKey", x.Names[1])
	if err != nil {
		return err
	}
	message := broker.PushItem{Queue: id.Queue, TransactionID: parseQuery(x.R.URL.RawQuery).loose("txn")}
	cancel := []timer.Operation{{Cancel: true, Key: id.Key, Message: message}}
	if err := authorizeTimers(x, cancel); err != nil {
		return err
	}
	results, err := s.timers.Do(x.Context(), x.Tenant, x.ProducerSub, cancel)
	if err != nil {
		return err
	}
	return answerTimerResult(x, &results[0])
}

func answerTimerResult(x *web.Exchange, r *timer.Result) error {
	return x.OK(func(dst []byte) []byte { return append(appendTimerResult(append(dst, '{'), r), '}') })
}

func (s *timerHandlers) showTimer(x *web.Exchange, _ []byte) error {
	id, err := readTimerID(x, "timerKey", x.Names[1])
	if err != nil {
		return err
	}
	ownOnly := !x.Access.Allows(grant.ToInspect(id.Queue))
	// Without a subject, the caller would also own the timers that were stored without authentication.
	hasOwn := x.ProducerSub != "" && x.Access.Allows(grant.ToProduce(id.Queue))
	if ownOnly && !hasOwn {
		return x.Access.Check(grant.ToInspect(id.Queue))
	}
	t, err := s.timers.Get(x.Context(), id)
	if err != nil {
		return err
	}
	if t == nil || ownOnly && string(t.ProducerSub) != x.ProducerSub {
		x.JSON(http.StatusOK, []byte(`{"found":false}`))
		return nil
	}
	message, err := s.timers.Unpack(t)
	if err != nil {
		return err
	}
	return x.OK(func(dst []byte) []byte {
		dst = appendMetadata(appendTimer(append(dst, `{"found":true,`...), t), message.Metadata)
		data := payload.JSON(message.Metadata.Encoding(), message.Payload)
		return append(base64.StdEncoding.AppendEncode(append(dst, `,"payload":"`...), data), `"}`...)
	})
}

func (s *timerHandlers) listTimers(x *web.Exchange, _ []byte) error {
	q := parseQuery(x.R.URL.RawQuery)
	switch mode := keyword(q.loose("mode")); {
	case mode == "count":
		return s.countTimers(x, q)
	case mode != "" && mode != "list":
		return feature.Refuse(http.StatusBadRequest, "timers_read_mode_unknown", "mode must be count, or be omitted")
	case q["prefix"] != nil:
		return feature.Refuse(http.StatusBadRequest, "timers_count_mode_required", "prefix needs mode=count; use after to start a list")
	}
	after, err := readTimerID(x, "after", q.loose("after"))
	if err != nil {
		return err
	}
	state := keyword(q.loose("state"))
	if state != "" && state != "dead" {
		return timerFamily.invalidf("bad_state", "state must be dead, or be omitted")
	}
	timers, truncated,
		err := s.timers.List(x.Context(), after, clampPage(q.looseNumber("limit", defaultPage)), state == "dead")
	if err != nil {
		return err
	}
	return x.OK(func(dst []byte) []byte {
		dst = appendObjects(dst, `{"rows":`, len(timers), func(dst []byte, i int) []byte {
			after = timers[i].ID
			return appendTimer(dst, timers[i])
		})
		return append(appendPageEnd(dst, truncated, after.Key), '}')
	})
}

func (s *timerHandlers) listTimerQueues(x *web.Exchange, _ []byte) error {
	q := parseQuery(x.R.URL.RawQuery)
	after := timer.ID{Tenant: x.Tenant, Queue: q.loose("after")}
	if err := checkName("after", after.Queue); err != nil {
		return timerFamily.invalid("bad_name", err)
	}
	summary, err := s.timers.Summarize(x.Context(), after,
		min(clampPage(q.looseNumber("limit", defaultPage)), maxTimerQueues))
	if err != nil {
		return err
	}
	return x.OK(func(dst []byte) []byte {
		dst = appendObjects(dst, `{"rows":`, len(summary.Queues), func(dst []byte, i int) []byte {
			queue := &summary.Queues[i]
			after.Queue = queue.Name
			return appendCount(appendCount(appendField(dst, `"queue":`, queue.Name), `,"timers":`, queue.Timers), `,"dead":`, queue.Dead)
		})
		dst = appendCount(appendCount(dst, `,"dead":`, summary.Dead), `,"maxCount":`, timer.MaxCount)
		return append(appendPageEnd(dst, summary.Truncated, after.Queue), '}')
	})
}

func (s *timerHandlers) countTimers(x *web.Exchange, q query) error {
	prefix, err := readTimerID(x, "prefix", q.loose("prefix"))
	switch {
	case err != nil:
		return err
	case prefix.Key == "" || len(prefix.Key) > maxTimerPrefix:
		return feature.Refuse(http.StatusBadRequest, "timers_count_prefix_required", "mode=count needs a prefix of 1 to %d bytes", maxTimerPrefix)
	case q["state"] != nil:
		return timerFamily.invalidf("bad_state", "remove state: mode=count counts all timers, and /api/v1/resources/timers the dead ones")
	case q["after"] != nil || q["limit"] != nil:
		return feature.Refuse(http.StatusBadRequest, "timers_count_no_paging", "remove after and limit: mode=count has no pages")
	}
	count, err := s.timers.Count(x.Context(), prefix)
	if err != nil {
		return err
	}
	return x.OK(func(dst []byte) []byte { return append(appendCount(dst, `{"count":`, count), '}') })
}

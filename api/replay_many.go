package api

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/feature/admin"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
)

// maxErrorContains bounds the text that a bulk replay searches for, in bytes.
const maxErrorContains = 4096

var bulkReplayFields = []string{
	"queue", "consumerGroup", "errorContains", "from", "to", "limit", "scope", "dryRun", "task", "after", "restart",
}

// bulkReplayResult is the response of a bulk replay.
type bulkReplayResult struct {
	Replayed  int                `json:"replayed"`
	Remaining int                `json:"remaining"`
	Scope     broker.ReplayScope `json:"scope"`
	// To is the bound that was applied. A client repeats it, so that a message that fails again is not selected again.
	To time.Time `json:"to"`
	// Unreadable belongs to a replay by task or by error, and NextAfter to one by task.
	Unreadable int    `json:"unreadable,omitempty"`
	NextAfter  string `json:"nextAfter,omitempty"`
}

// replayMany is POST /api/v1/dlq/replay.
func (s *deadLetterHandlers) replayMany(x *web.Exchange) {
	b := x.ReadBody()
	if b == nil {
		return
	}
	request, err := readReplayMany(x.R.URL.RawQuery, b.Data)
	b.Release()
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	if !x.May(grant.ToManage(request.Queue)) {
		return
	}

	request.Tenant = x.Tenant
	result, err := s.replayBatch(x, request)
	switch {
	case errors.Is(err, broker.ErrNotFound):
		x.Fail(http.StatusNotFound, "Queue not found", "queue_not_found")
	case err != nil:
		s.failReplay(x, err)
	default:
		x.Marshal(result, nil)
	}
}

// replayBatch replays dead letters that had failed when the request began, by the database's clock.
func (s *deadLetterHandlers) replayBatch(x *web.Exchange, request broker.ReplayManyRequest) (bulkReplayResult, error) {
	ctx := x.Context()
	question := admin.DeliveryQuestion{Queue: request.Queue, Group: broker.QueueMode, Brief: true}
	queue, err := s.reader.Delivery(ctx, request.Tenant, question)
	if err != nil {
		return bulkReplayResult{}, err
	}
	if queue == nil {
		return bulkReplayResult{}, broker.ErrNotFound
	}
	if now := time.Time(queue.At); request.To.IsZero() || request.To.After(now) {
		request.To = now
	}

	counts, err := s.broker.ReplayMany(ctx, request)
	if counts.Replayed > 0 {
		x.Logger().Info("dead letters replayed", zap.Stringer("tenant", request.Tenant),
			zap.String("queue", request.Queue), zap.Stringp("group", request.Group),
			zap.String("scope", string(request.Scope)), zap.Int("replayed", counts.Replayed))
	}

	// Report the progress. A later request reaches the dead letter that caused the error, and reports that.
	switch {
	case err == nil || counts.Replayed == 0:
	case request.Task != "":
		err = nil
	default:
		request.DryRun = true
		var rest broker.ReplayCounts
		rest, err = s.broker.ReplayMany(ctx, request)
		counts.Remaining = rest.Remaining
	}
	return bulkReplayResult{
		Replayed: counts.Replayed, Remaining: counts.Remaining, Scope: request.Scope, To: request.To.UTC(),
		Unreadable: counts.Unreadable, NextAfter: counts.NextAfter,
	}, err
}

// readReplayMany refuses what it does not know: an ignored filter or dryRun would replay more than the caller meant.
func readReplayMany(query string, data []byte) (request broker.ReplayManyRequest, err error) {
	if query != "" {
		return request, errors.New("this route takes no query parameters: send them as fields of the JSON body")
	}
	fields, err := bodyObject(data)
	if err != nil {
		return request, err
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if !slices.Contains(bulkReplayFields, name) {
			known := strings.Join(bulkReplayFields, ", ")
			return request, fmt.Errorf("unknown field %+.64q: the fields are %s", name, known)
		}
	}

	r := fieldReader{object: fields}
	request.Queue = r.name("queue")
	request.DryRun = r.flag("dryRun")
	request.Restart = r.flag("restart")
	request.From = r.timeBound("from")
	request.To = r.timeBound("to")
	if !request.To.IsZero() && request.From.After(request.To) {
		r.note(errors.New("from must not be after to"))
	}

	if group := r.text("consumerGroup", ""); group != "" {
		r.note(checkGroup(group))
		request.Group = new(groupName(group))
	}

	request.ErrorContains = r.text("errorContains", "")
	if len(request.ErrorContains) > maxErrorContains {
		r.note(fmt.Errorf("errorContains is longer than %d bytes", maxErrorContains))
	}

	request.Task = r.text("task", "")
	request.After = r.text("after", "")
	if _, given := fields["task"]; given {
		r.note(taskinfo.CheckName("task", request.Task))
	}
	if request.After != "" && (request.Task == "" || request.To.IsZero()) {
		r.note(errors.New("after continues a replay by task: also send task, and the to of the previous response"))
	}

	limit, err := fields.number("limit", broker.MaxReplayBatch, 1, math.MaxInt32)
	r.note(err)
	request.Limit = int(limit)

	request.Scope, err = readScope(fields, broker.ScopeGroup)
	r.note(err)
	return request, r.err
}

// timeBound reads an optional time. It refuses the zero time, which would remove the bound.
func (r *fieldReader) timeBound(name string) time.Time {
	text, err := r.object.text(name, false)
	r.note(err)
	if text == nil {
		return time.Time{}
	}

	at, err := time.Parse(time.RFC3339, *text)
	if err != nil || at.Unix() < 0 {
		r.note(fmt.Errorf("%s must be an RFC 3339 time from 1970 on, such as 2031-04-05T06:07:08Z", name))
	}
	return at
}

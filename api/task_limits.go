package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"waggle/api/internal/web"
	"waggle/feature/job"
	"waggle/feature/taskregistry"
	"waggle/internal/domain/taskinfo"
)

var (
	plainLimitFields = fieldSet{Of: "a limit", Names: []string{"concurrency", "rate", "by"}}
	limitFields      = fieldSet{
		Of: "a limit", Names: []string{"name", "concurrency", "rate", "per", "burst", "by", "default"},
	}
	limitSetFields   = fieldSet{Of: "an override", Names: []string{"app", "name", "value", "concurrency", "rate"}}
	limitResetFields = fieldSet{Of: "a reset", Names: []string{"app", "name", "value"}}
	limitHoldFields  = fieldSet{Of: "a hold", Names: []string{"app", "name", "value", "durationMs"}}
)

// taskLimits reads the optional fields limit and limits of a registered task.
func (r *fieldReader) taskLimits() (limits taskinfo.Limits) {
	read := func(field string, allowed fieldSet, raw json.RawMessage) {
		fields := allowed.readFields(raw)
		limits = append(limits, fields.limit())
		if fields.err != nil {
			r.note(fmt.Errorf("%s: %w", field, fields.err))
		}
	}

	for i, raw := range r.list("limits", taskinfo.MaxLimits, "a task has at most four") {
		read(fmt.Sprintf("limits[%d]", i), limitFields, raw)
	}
	if raw := r.object["limit"]; !isAbsent(raw) {
		if len(limits) > 0 {
			r.note(errors.New("limit and limits are both set; put all in limits"))
		}
		read("limit", plainLimitFields, raw)
	}

	if err := limits.Check(); err != nil {
		r.note(fmt.Errorf("limits: %w", err))
	}
	return limits
}

func (r *fieldReader) limit() taskinfo.Limit {
	limit := taskinfo.Limit{Name: r.text("name", ""), By: r.text("by", "")}.With(r.override())
	if limit.Per = r.positive("per"); limit.Per == 1 && limit.Rate > 0 {
		limit.Per = 0
	}

	burst, err := r.number("burst", 0, 1, taskinfo.MaxRate)
	r.note(err)
	limit.Burst = int(burst)

	if raw := r.object["default"]; !isAbsent(raw) {
		var compact bytes.Buffer
		r.note(json.Compact(&compact, raw))
		limit.Default = string(bytes.ToValidUTF8(compact.Bytes(), []byte("\uFFFD")))
	}
	r.note(limit.Check())
	return limit
}

// override reads the optional fields concurrency and rate.
func (r *fieldReader) override() taskinfo.Override {
	concurrency, err := r.number("concurrency", 0, 1, taskinfo.MaxConcurrency)
	r.note(err)
	return taskinfo.Override{Concurrency: int(concurrency), Rate: r.positive("rate")}
}

// positive reads an optional number, and returns 0 without one.
func (r *fieldReader) positive(field string) float64 {
	raw := r.object[field]
	if isAbsent(raw) {
		return 0
	}

	number, err := strconv.ParseFloat(string(raw), 64)
	if err != nil || number <= 0 {
		r.note(fmt.Errorf("%s must be a positive number", field))
	}
	return number
}

// limitTarget reads the fields app, name and value. A null value is that of the jobs without one.
func (r *fieldReader) limitTarget(x *web.Exchange) taskregistry.Target {
	target := taskregistry.Target{Tenant: x.Tenant, App: r.taskName("app"), Limit: r.name("name")}
	target.Value = r.object["value"]
	if len(target.Value) > taskinfo.MaxValueBytes {
		r.note(fmt.Errorf("value must have at most %d bytes of JSON", taskinfo.MaxValueBytes))
	}
	return target
}

// setLimit is POST /api/v1/tasks/limits/set.
func (s *taskHandlers) setLimit(ctx context.Context, x *web.Exchange, body []byte) (any, error) {
	r := limitSetFields.readBodyFields(body)
	target, numbers := r.limitTarget(x), r.override()
	if numbers == (taskinfo.Override{}) {
		r.note(errors.New("concurrency or rate must be set"))
	}
	if r.err != nil {
		return nil, job.Invalid("%v", r.err)
	}
	return struct{}{}, s.tasks.Registry.SetLimit(ctx, target, numbers)
}

// resetLimit is POST /api/v1/tasks/limits/reset.
func (s *taskHandlers) resetLimit(ctx context.Context, x *web.Exchange, body []byte) (any, error) {
	r := limitResetFields.readBodyFields(body)
	target := r.limitTarget(x)
	if r.err != nil {
		return nil, job.Invalid("%v", r.err)
	}

	removed, err := s.tasks.Registry.ResetLimit(ctx, target)
	return struct {
		Removed bool `json:"removed"`
	}{removed}, err
}

// holdLimit is POST /api/v1/tasks/limits/hold.
func (s *taskHandlers) holdLimit(ctx context.Context, x *web.Exchange, body []byte) (any, error) {
	r := limitHoldFields.readBodyFields(body)
	target := r.limitTarget(x)
	if isAbsent(r.object["durationMs"]) {
		r.note(errors.New("durationMs is required; send for how long no job may start"))
	}
	milliseconds, err := r.number("durationMs", 0, 0, taskinfo.MaxHold.Milliseconds())
	r.note(err)
	if r.err != nil {
		return nil, job.Invalid("%v", r.err)
	}

	until, err := s.tasks.Registry.HoldLimit(ctx, target, time.Duration(milliseconds)*time.Millisecond)
	return struct {
		HeldUntil time.Time `json:"heldUntil"`
	}{until}, err
}

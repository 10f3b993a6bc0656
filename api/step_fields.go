package api

import (
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/feature/step"
	"waggle/internal/domain/stepinfo"
)

// kindFields has the fields that only some kinds of step take.
var kindFields = map[stepinfo.Kind][]string{
	stepinfo.KindStep:    {"value", "durationMs", "undo"},
	stepinfo.KindError:   {"value", "durationMs"},
	stepinfo.KindSleep:   {"timeoutMs"},
	stepinfo.KindSignal:  {"timeoutMs", "signal"},
	stepinfo.KindRun:     {"detach"},
	stepinfo.KindReceive: {"timeoutMs", "topics"},
	stepinfo.KindRetry:   {"timeoutMs", "value"},
	stepinfo.KindPatch:   {"value"},
}

var (
	optionalStepFields = []string{"value", "durationMs", "timeoutMs", "detach", "undo", "signal", "topics"}
	stepFields         = fieldSet{Of: "a step", Names: append(
		[]string{"leaseId", "partitionId", "offset", "idempotencyKey", "name", "kind", "pending"},
		optionalStepFields...,
	)}
)

func (r *fieldReader) holder(tenant uuid.UUID) step.Holder {
	holder := step.Holder{Tenant: tenant}
	var err error
	if holder.Lease, err = uuid.Parse(r.text("leaseId", "")); err != nil {
		r.note(errors.New("leaseId must be that of the pop which delivered the job"))
	}
	if holder.Job.PartitionID = r.text("partitionId", ""); uuid.Validate(holder.Job.PartitionID) != nil {
		r.note(errors.New("partitionId must be that of the delivered job"))
	}
	offset, err := readAckOffset(r.object["offset"])
	if offset == nil || err != nil {
		r.note(errors.New("offset must be that of the delivered job"))
	} else {
		holder.Job.Offset = *offset
	}

	holder.Key, err = parseIdempotencyKey(r.text("idempotencyKey", ""))
	r.note(err)
	return holder
}

func (r *fieldReader) stepName() string {
	name := r.text("name", "")
	r.note(stepinfo.CheckName("name", name))
	return name
}

// stepValue returns nothing for null.
func (r *fieldReader) stepValue() []byte {
	value, err := readJobValue("value", r.object["value"])
	r.note(err)
	return []byte(value)
}

func (r *fieldReader) stepRequest() step.Request {
	request := step.Request{Name: r.stepName(), Kind: stepinfo.Kind(r.text("kind", "")), Value: r.stepValue()}
	request.Duration = r.milliseconds("durationMs", 0)
	request.Timeout = r.milliseconds("timeoutMs", stepinfo.MaxWait)
	request.Detached = r.flag("detach")
	request.Undo = r.flag("undo")
	request.Pending = r.waitNames("pending")
	request.Topics = r.texts("topics", stepinfo.MaxTopics)
	if request.Signal = r.text("signal", ""); !isAbsent(r.object["signal"]) {
		r.note(stepinfo.CheckName("signal", request.Signal))
	}

	r.checkKindFields(request.Kind)
	r.note(checkStepRequest(&request))
	return request
}

func (r *fieldReader) checkKindFields(kind stepinfo.Kind) {
	taken, isKnown := kindFields[kind]
	if !isKnown {
		r.note(errors.New("kind must be step, error, sleep, signal, run, receive, retry or patch"))
	}
	for _, field := range optionalStepFields {
		if !isAbsent(r.object[field]) && !slices.Contains(taken, field) {
			r.note(fmt.Errorf("%s does not apply to the kind %s; leave it out", field, kind))
		}
	}
}

func checkStepRequest(request *step.Request) error {
	value := string(request.Value)
	switch {
	case slices.Contains(request.Pending, request.Name):
		return errors.New("pending must name only other waits")
	case request.Kind == stepinfo.KindReceive:
		return stepinfo.CheckTopics(request.Topics)
	case request.Kind == stepinfo.KindPatch && value != "true" && value != "false":
		return errors.New("value must be true or false for the kind patch")
	case request.Kind == stepinfo.KindRetry && len(value) > stepinfo.MaxRetryBytes:
		return fmt.Errorf("value must have at most %d bytes for a retry; shorten it", stepinfo.MaxRetryBytes)
	default:
		return nil
	}
}

// waitNames reads an optional list of the names of a job's waits.
func (r *fieldReader) waitNames(field string) []string {
	names := r.texts(field, stepinfo.MaxSteps)
	for _, name := range names {
		r.note(stepinfo.CheckName("each of "+field, name))
	}
	return names
}

// texts reads an optional array of up to limit strings.
func (r *fieldReader) texts(field string, limit int) (texts []string) {
	if isAbsent(r.object[field]) {
		return nil
	}
	if jsonv2.Unmarshal(r.object[field], &texts) != nil || len(texts) > limit {
		r.note(fmt.Errorf("%s must be an array of at most %d strings", field, limit))
		return nil
	}
	return texts
}

// milliseconds reads a duration of up to 90 days.
func (r *fieldReader) milliseconds(field string, otherwise time.Duration) time.Duration {
	count, err := r.number(field, otherwise.Milliseconds(), 0, stepinfo.MaxWait.Milliseconds())
	if err != nil {
		r.note(fmt.Errorf("%w (90 days)", err))
	}
	return time.Duration(count) * time.Millisecond
}

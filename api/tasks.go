package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/client"
	"waggle/fault"
	"waggle/feature/job"
	"waggle/feature/task"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
)

const (
	maxTaskSchedules = 1000
	maxTaskDelayMs   = 90 * 24 * 60 * 60 * 1000
	// maxRequestID keeps the rows of unique values small.
	maxRequestID = 256
)

var (
	appFields          = fieldSet{Of: "an app", Names: []string{"app", "schedules"}}
	taskScheduleFields = fieldSet{
		Of:    "a schedule",
		Names: []string{"task", "cron", "timezone", "priority", "catchUp", "noOverlap"},
	}
	taskCancelFields = fieldSet{Of: "a cancellation", Names: []string{"job"}}
	taskFindFields   = fieldSet{Of: "a search for a unique job", Names: []string{"app", "task", "unique"}}
	uniqueJobFields  = fieldSet{
		Of:    "a unique job",
		Names: []string{"queue", "key", "headers", "payload", "unique", "transactionId", "delayMs", "debounceMs"},
	}
)

// taskHandlers serves apps, their tasks and their workers.
type taskHandlers struct {
	tasks *task.Service
	turns web.Turns
}

func (s *taskHandlers) taskRoutes() []*web.Route {
	return []*web.Route{
		taskRoute("/api/v1/tasks/declare", nil, s.declareApp),
		taskRoute("/api/v1/tasks/submit", nil, s.submitUnique),
		taskRoute("/api/v1/tasks/cancel", nil, s.cancelTask),
		taskRoute("/api/v1/tasks/find", nil, s.findUnique),
		taskRoute("/api/v1/tasks/register", nil, s.registerWorker),
		taskRoute("/api/v1/tasks/pause", nil, s.pauseTask),
		taskRoute("/api/v1/tasks/limits/set", nil, s.setLimit),
		taskRoute("/api/v1/tasks/limits/reset", nil, s.resetLimit),
		taskRoute("/api/v1/tasks/limits/hold", nil, s.holdLimit),
		s.taskReportRoute("/api/v1/tasks", s.listAppTasks),
		s.taskReportRoute("/api/v1/tasks/activity", s.showTaskActivity),
		s.taskReportRoute("/api/v1/tasks/limits", s.listLimits),
	}
}

// taskHandler returns the response of a route of tasks or flows. The body is valid until it returns.
type taskHandler func(ctx context.Context, x *web.Exchange, body []byte) (response any, err error)

// taskRoute returns a route with the methods whose handlers are not nil.
func taskRoute(pattern string, get, post taskHandler) *web.Route {
	r := &web.Route{Pattern: pattern, Scoped: true, NoSlash: true, Methods: map[string]web.Handler{}}
	if get != nil {
		r.Methods[http.MethodGet] = func(x *web.Exchange) {
			response, err := get(x.Context(), x, nil)
			answerTask(x, response, err)
		}
		r.Methods[http.MethodHead] = r.Methods[http.MethodGet]
	}
	if post != nil {
		r.Methods[http.MethodPost] = post.serve
	}
	return r
}

// serve makes the write-only role a produce grant, so that it changes no settings and only its own jobs.
func (handle taskHandler) serve(x *web.Exchange) {
	b := x.ReadBody()
	if b == nil {
		return
	}
	defer b.Release()

	ctx := x.Context()
	if x.WriteOnly {
		ctx = grant.With(ctx, x.Identity.Grants.Plus(grant.Produce))
	}
	response, err := handle(ctx, x, b.Data)
	answerTask(x, response, err)
}

// taskRefusals has the statuses of the failures that another broker would repeat.
var taskRefusals = map[string]int{fault.QueueFull: http.StatusConflict, fault.TenantLimit: http.StatusForbidden}

func answerTask(x *web.Exchange, response any, err error) {
	if err == nil {
		x.Marshal(response, nil)
		return
	}

	cause := broker.CauseOf(err)
	status, isRefusal := taskRefusals[cause.Reason]
	switch {
	case x.LacksGrant(err):
	case isRefusal:
		x.AnswerFailure(web.Failure{Status: status, Text: cause.Error(), Code: cause.Reason, Cause: cause})
	default:
		failJob(x, "request failed", err)
	}
}

// readBodyFields returns a reader of a body, which has noted invalid JSON and unknown fields.
func (f *fieldSet) readBodyFields(body []byte) *fieldReader {
	if err := jsonwire.Check(body); err != nil {
		return &fieldReader{err: badBody(err)}
	}
	return f.readFields(body)
}

// readFields is readBodyFields for valid JSON.
func (f *fieldSet) readFields(raw []byte) *fieldReader {
	fields, isObject := objectOf(raw)
	if !isObject {
		return &fieldReader{err: fmt.Errorf("%s must be a JSON object", f.Of)}
	}
	return &fieldReader{object: fields, err: f.check(fields)}
}

// list reads an optional array of up to limit elements. The error for more ends with tooMany.
func (r *fieldReader) list(name string, limit int, tooMany string) []json.RawMessage {
	if isAbsent(r.object[name]) {
		return nil
	}

	elements, isArray := arrayOf(r.object[name], limit)
	switch {
	case !isArray:
		r.note(fmt.Errorf("%s must be an array", name))
	case len(elements) > limit:
		r.note(fmt.Errorf("%s: %s", name, tooMany))
	default:
		return elements
	}
	return nil
}

// message reads a destination and an optional payload.
func (r *fieldReader) message() broker.PushItem {
	message := r.destination()
	payload, err := optionalPayload(message.Metadata, r.object["payload"], nil)
	r.note(err)
	message.Payload = payload
	return message
}

func taskCaller(x *web.Exchange) task.Caller {
	return task.Caller{Tenant: x.Tenant, Subject: x.ProducerSub}
}

// declareApp is POST /api/v1/tasks/declare.
func (s *taskHandlers) declareApp(ctx context.Context, x *web.Exchange, body []byte) (any, error) {
	r := appFields.readBodyFields(body)
	app := r.name("app")
	var schedules []client.TaskSchedule
	for i, raw := range r.list("schedules", maxTaskSchedules, "an app has at most 1,000") {
		fields := taskScheduleFields.readFields(raw)
		schedules = append(schedules, client.TaskSchedule{
			Task: fields.name("task"), Cron: fields.name("cron"),
			Timezone: fields.text("timezone", ""), Priority: fields.text("priority", ""),
			CatchUp: fields.text("catchUp", ""), NoOverlap: fields.flag("noOverlap"),
		})
		if fields.err != nil {
			return nil, job.Invalid("schedules[%d]: %v", i, fields.err)
		}
	}
	if r.err != nil {
		return nil, job.Invalid("%v", r.err)
	}

	warnings, err := s.tasks.Declare(ctx, taskCaller(x), app, schedules)
	return struct {
		Warnings      []string `json:"warnings"`
		PartitionSalt string   `json:"partitionSalt,omitempty"`
	}{warnings, s.tasks.Registry.PartitionSalt(x.Tenant, app)}, err
}

// submitUnique is POST /api/v1/tasks/submit.
func (s *taskHandlers) submitUnique(ctx context.Context, x *web.Exchange, body []byte) (any, error) {
	unique, err := readUnique(body)
	if err != nil {
		return nil, job.Invalid("%v", err)
	}
	submitted, err := s.tasks.Submit(ctx, taskCaller(x), unique)
	if err != nil {
		return nil, err
	}

	handle, err := handleOf(&submitted.Holder)
	return struct {
		Job       string `json:"job"`
		Duplicate bool   `json:"duplicate"`
	}{handle, submitted.Duplicate}, err
}

// findUnique is POST /api/v1/tasks/find. The value may be secret, so it is not in the URL.
func (s *taskHandlers) findUnique(ctx context.Context, x *web.Exchange, body []byte) (any, error) {
	r := taskFindFields.readBodyFields(body)
	app, name, unique := r.taskName("app"), r.taskName("task"), r.text("unique", "")
	if r.err != nil {
		return nil, job.Invalid("%v", r.err)
	}

	var response struct {
		Job *string `json:"job"`
	}
	holder, err := s.tasks.Find(ctx, x.Tenant, app, name, unique)
	if holder == nil {
		return response, err
	}
	handle, err := handleOf(holder)
	response.Job = &handle
	return response, err
}

func handleOf(holder *task.Holder) (string, error) {
	return job.Handle{
		Queue: holder.Queue, Group: taskinfo.Group, Partition: holder.Partition,
		TransactionID: holder.TransactionID, MessageID: holder.MessageID,
	}.Encode()
}

func readUnique(body []byte) (task.Unique, error) {
	r := uniqueJobFields.readBodyFields(body)
	unique := task.Unique{Message: r.message(), Value: r.text("unique", "")}

	id := cmp.Or(r.text("transactionId", ""), uuid.NewString())
	if len(id) > maxRequestID || checkName("transactionId", id) != nil {
		r.note(fmt.Errorf("transactionId must have at most %d bytes, without control characters", maxRequestID))
	}
	unique.Message.TransactionID, unique.Message.HasTransactionID = id, true

	delay, err := r.number("delayMs", 0, 0, maxTaskDelayMs)
	r.note(err)
	debounce, err := r.number("debounceMs", 0, 1, maxTaskDelayMs)
	r.note(err)
	if delay > 0 && debounce > 0 {
		r.note(errors.New("delayMs and debounceMs are both set; send only one of them"))
	}
	unique.Delay = time.Duration(max(delay, debounce)) * time.Millisecond
	unique.Debounce = debounce > 0
	return unique, r.err
}

// cancelTask is POST /api/v1/tasks/cancel.
func (s *taskHandlers) cancelTask(ctx context.Context, x *web.Exchange, body []byte) (any, error) {
	r := taskCancelFields.readBodyFields(body)
	text := r.text("job", "")
	if r.err != nil {
		return nil, job.Invalid("%v", r.err)
	}
	name, err := nameOfHandle(text)
	if err != nil {
		return nil, job.Invalid("job: %v", err)
	}

	name.Tenant = x.Tenant
	state, err := s.tasks.Cancel(ctx, x.ProducerSub, name)
	return struct {
		State jobinfo.State `json:"state"`
	}{state}, err
}

func nameOfHandle(text string) (job.Name, error) {
	handle, err := new(client.Client).Job(text)
	if err != nil {
		return job.Name{}, err
	}

	ref := handle.Ref()
	name := job.Name{
		Queue: ref.Queue, Group: cmp.Or(ref.Group, broker.QueueMode),
		Partition: cmp.Or(ref.Partition, broker.DefaultPartition),
	}
	id, err := uuid.Parse(cmp.Or(ref.ID, ref.MessageID, uuid.Nil.String()))
	if ref.ID != "" {
		name.ID = &id
	} else {
		name.TransactionID, name.MessageID = &ref.TransactionID, id
	}
	if ref.Partition == "" && ref.Key != "" {
		name.Key = &ref.Key
	}
	return name, errors.Join(err, checkName("queue", name.Queue), checkName("group", name.Group),
		checkName("partition", name.Partition))
}

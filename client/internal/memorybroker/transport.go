package memorybroker

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"time"

	"waggle/client"
	"waggle/internal/domain/jobinfo"
)

var errNotFound = errors.New("this test has no such job or flow")

// conflict is a refusal with the status 409 and a code.
type conflict struct{ code, text string }

func (c *conflict) Error() string { return c.text }

// transport serves the routes that package task uses, and those of the key-value store.
type transport struct{ routes *http.ServeMux }

// route returns the body of a response. It is called with the broker's mutex.
type route func(*http.Request) (any, error)

func newTransport(b *Broker) transport {
	routes := http.NewServeMux()
	for pattern, serve := range map[string]route{
		"POST /api/v1/tasks/declare":          func(*http.Request) (any, error) { return struct{}{}, nil },
		"POST /api/v1/push":                   withBody(b.servePush),
		"POST /api/v1/tasks/submit":           withBody(b.serveUnique),
		"POST /api/v1/tasks/cancel":           withBody(b.serveCancel),
		"GET /api/v1/tasks/jobs":              b.serveJobList,
		"GET /api/v1/tasks/steps":             b.serveSteps,
		"POST /api/v1/tasks/steps":            withBody(b.serveStep),
		"POST /api/v1/tasks/suspend":          withBody(b.serveSuspend),
		"POST /api/v1/tasks/signal":           withBody(b.serveSignal),
		"POST /api/v1/tasks/signal/forget":    withBody(b.serveForget),
		"POST /api/v1/tasks/send":             withBody(b.serveSend),
		"POST /api/v1/tasks/find":             withBody(b.serveFind),
		"POST /api/v1/tasks/waits":            b.serveWatch,
		"GET /api/v1/tasks/undo":              b.serveUndoing,
		"POST /api/v1/tasks/undo":             withBody(b.serveUndo),
		"POST /api/v1/tasks/limits/set":       withBody(b.serveSetLimit),
		"POST /api/v1/tasks/limits/reset":     withBody(b.serveResetLimit),
		"POST /api/v1/tasks/limits/hold":      withBody(b.serveHoldLimit),
		"POST /api/v1/kv":                     withBody(b.serveKV),
		"POST /api/v1/resources/kv/list":      withBody(b.serveKVList),
		"GET /api/v1/resources/kv/namespaces": b.serveKVNamespaces,
		"POST /api/v1/flows":                  withBody(b.serveFlowSubmit),
		"GET /api/v1/flows/{id}":              b.withFlow(b.serveFlowStatus),
		"GET /api/v1/flows/{id}/jobs":         b.withFlow(serveFlowJobs),
		"GET /api/v1/flows/{id}/inputs":       b.withFlow(serveFlowInputs),
		"POST /api/v1/flows/{id}/cancel":      b.withFlow(b.serveFlowCancel),
		"GET /":                               b.serveJobStatus,
	} {
		routes.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { b.respond(w, r, serve) })
	}
	return transport{routes}
}

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body != nil {
		defer func() { _ = r.Body.Close() }() // it is in memory
	}
	if err := r.Context().Err(); err != nil {
		return nil, err
	}

	w := httptest.NewRecorder()
	t.routes.ServeHTTP(w, r.Clone(r.Context()))
	return w.Result(), nil
}

func (b *Broker) respond(w http.ResponseWriter, r *http.Request, serve route) {
	b.mu.Lock()
	defer b.mu.Unlock()

	w.Header().Set("Waggle-Delayed-Push", "true")
	body, err := serve(r)
	if err != nil {
		status := http.StatusBadRequest
		refusal := map[string]string{"error": err.Error()}
		if errors.Is(err, errNotFound) {
			status = http.StatusNotFound
		}
		if errors.Is(err, errLimitNotFound) {
			status = http.StatusNotFound
			refusal["code"] = "limit_not_found"
		}
		if refused, ok := errors.AsType[*conflict](err); ok {
			status = http.StatusConflict
			refusal["code"] = refused.code
		}
		w.WriteHeader(status)
		body = refusal
	}

	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false) // a broker returns values as they were sent
	_ = encoder.Encode(body)     // the client reports an empty response
}

func withBody[T any](serve func(T) (any, error)) route {
	return func(r *http.Request) (any, error) {
		var body T
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			return nil, err
		}
		return serve(body)
	}
}

func (b *Broker) withFlow(serve func(*http.Request, *flow) (any, error)) route {
	return func(r *http.Request) (any, error) {
		f := b.flows[r.PathValue("id")]
		if f == nil {
			return nil, errNotFound
		}
		return serve(r, f)
	}
}

type pushRequest struct {
	Items []struct {
		client.Item
		DelayMs int64
	}
}

func (b *Broker) servePush(request pushRequest) (any, error) {
	results := make([]client.PushResult, len(request.Items))
	for i, item := range request.Items {
		item.Delay = time.Duration(item.DelayMs) * time.Millisecond
		id := b.push(item.Item).id

		results[i] = client.PushResult{Index: i, MessageID: id, TransactionID: id, Status: client.Queued}
		if item.Delay > 0 {
			results[i].Status = client.Scheduled
			results[i].TimerKey = id
		}
	}
	return results, nil
}

func (b *Broker) serveUnique(request client.UniqueJob) (any, error) {
	j, duplicate := b.submitUnique(request)
	return map[string]any{"job": j.handle(), "duplicate": duplicate}, nil
}

func (b *Broker) serveFind(request struct{ App, Task, Unique string }) (any, error) {
	j := b.unique[uniqueValue{app: request.App, task: request.Task, value: request.Unique}]
	if j == nil || j.hasEnded() {
		return map[string]any{"job": nil}, nil
	}
	return map[string]any{"job": j.handle()}, nil
}

func (b *Broker) serveCancel(request struct{ Job string }) (any, error) {
	j, err := b.jobOfHandle(request.Job)
	if err != nil {
		return nil, err
	}
	return client.JobStatus{State: b.cancel(j)}, nil
}

func (b *Broker) jobOfHandle(text string) (*job, error) {
	handle, err := b.client.Job(text)
	if err != nil {
		return nil, err
	}

	j := b.byID[cmp.Or(handle.Ref().ID, handle.Ref().TransactionID)]
	if j == nil {
		return nil, errNotFound
	}
	return j, nil
}

func (b *Broker) serveJobStatus(r *http.Request) (any, error) {
	j := b.byID[cmp.Or(r.FormValue("id"), r.FormValue("transactionId"))]
	if j == nil {
		return nil, errNotFound
	}

	waits := r.FormValue("wait") == "true"
	if waits && r.FormValue("timeout") != "0" {
		if err := b.await(r.Context(), j.hasEnded); err != nil {
			return nil, fmt.Errorf("task %q: %w", j.task(), err)
		}
	}

	status := client.JobStatus{State: j.state(b.now), Result: j.result, Progress: j.progress, Attempts: j.attempts}
	status.Undoing = j.isUndoing()
	if status.State == client.JobSuspended {
		status.DueAt = b.began.Add(j.due)
	}
	if status.State == client.JobDeadLettered && j.undoing != nil {
		status.LastError = j.lastError()
	}
	if !waits && len(status.Result) > jobinfo.LargeValueBytes {
		status.Result = nil
		status.ResultOmitted = true
	}
	if r.FormValue("details") == "true" {
		status.Steps = j.shownSteps()
	}
	return status, nil
}

func (b *Broker) serveFlowSubmit(plan client.FlowPlan) (any, error) {
	return map[string]any{"id": plan.ID, "duplicate": b.submitFlow(plan)}, nil
}

func (b *Broker) serveFlowStatus(r *http.Request, f *flow) (any, error) {
	if r.FormValue("wait") == "true" {
		if err := b.await(r.Context(), func() bool { return f.state != client.FlowRunning }); err != nil {
			return nil, err
		}
	}
	return f.status(), nil
}

func (b *Broker) serveFlowCancel(_ *http.Request, f *flow) (any, error) {
	b.cancelFlow(f)
	return f.status(), nil
}

func serveFlowJobs(r *http.Request, f *flow) (any, error) {
	stage, err := strconv.Atoi(r.FormValue("stage"))
	if err != nil || stage < 0 || stage >= len(f.plan.Stages) {
		return nil, fmt.Errorf("stage must be between 0 and %d", len(f.plan.Stages)-1)
	}
	return f.page(stage), nil
}

// serveFlowInputs relies on the fact that only jobs of the latest stage run.
func serveFlowInputs(_ *http.Request, f *flow) (any, error) { return f.page(f.stage - 1), nil }

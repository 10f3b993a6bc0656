package client

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/google/uuid"
)

const flowsPath = "/api/v1/flows"

// FlowPlan is a sequence of stages. Each starts when all jobs of the one before have ended. Most programs use package
// task to build one.
type FlowPlan struct {
	// ID keeps a flow from being submitted twice. The default is random.
	ID string `json:"id"`
	// Name is shown to operators.
	Name string `json:"name,omitempty"`
	// OnFailure is "stop", which is the default, or "continue".
	OnFailure string `json:"onFailure,omitempty"`
	// Stages are at most 100, with 10,000 jobs together.
	Stages []PlannedStage `json:"stages"`
	// Origin is set by package task for the flow of a handler. The default is none.
	Origin FlowOrigin `json:"-"`
	// Awaited is set by package task for a child, whose ID is the Flow of a JobStep. Its end wakes the waiting job.
	Awaited bool `json:"-"`
}

// FlowOrigin lets a broker recognize a flow that an SDK of 0.6.0 has submitted in an earlier attempt of the same job.
// SubmitFlow then returns the ID of that flow. Brokers before 0.7.0 ignore it.
type FlowOrigin struct {
	// Parent is the job's queue and its identity, with a line feed between them.
	Parent string
	// Earlier counts the flows with this name that the attempt has submitted.
	Earlier int
	// Equal counts those of them that have the same content.
	Equal int
	// Headers has the names of the headers that the handler has set, with line feeds between them.
	Headers string
}

func (r FlowOrigin) query() url.Values {
	if r.Parent == "" {
		return url.Values{}
	}

	return url.Values{
		"parent": {r.Parent}, "earlier": {strconv.Itoa(r.Earlier)}, "equal": {strconv.Itoa(r.Equal)},
		"headers": {r.Headers},
	}
}

// PlannedStage is jobs that start together.
type PlannedStage struct {
	// Jobs may be empty.
	Jobs []PlannedJob `json:"jobs"`
	// Single says that the stage's result is that of its one job, and not a list.
	Single bool `json:"single,omitempty"`
}

// PlannedJob is a message, and the group whose outcome counts.
type PlannedJob struct {
	// Queue is required.
	Queue string `json:"queue"`
	// Group has key or message delivery. The default is "tasks".
	Group string `json:"group,omitempty"`
	// Partition is as in an Item.
	Partition string `json:"partition,omitempty"`
	// Key is as in an Item.
	Key string `json:"key,omitempty"`
	// Headers are as in an Item.
	Headers map[string]string `json:"headers,omitempty"`
	// SchemaVersion is as in an Item.
	SchemaVersion uint32 `json:"schemaVersion,omitempty"`
	// Payload defaults to an empty object.
	Payload json.RawMessage `json:"payload,omitempty"`
}

// FlowState is where a flow stands.
type FlowState string

// The states of a flow. A replay of its dead letters makes a failed one run again.
const (
	FlowRunning   FlowState = "running"
	FlowCompleted FlowState = "completed"
	FlowFailed    FlowState = "failed"
	FlowCancelled FlowState = "cancelled"
)

// The states that only a FlowJob has. JobUnknown is a failure: the group has passed the job without an outcome.
const (
	JobWaiting JobState = "waiting"
	JobRunning JobState = "running"
	JobUnknown JobState = "unknown"
)

// Flow is the status of a flow.
type Flow struct {
	// ID names the flow in its tenant.
	ID string `json:"id"`
	// Name may be empty.
	Name string `json:"name"`
	// State is where it stands.
	State FlowState `json:"state"`
	// OnFailure is "stop" or "continue".
	OnFailure string `json:"onFailure"`
	// Queues are those of all its jobs.
	Queues []string `json:"queues"`
	// Stage is the latest that has started, counted from 0.
	Stage int `json:"stage"`
	// StageCount is the number of stages.
	StageCount int `json:"stageCount"`
	// Jobs is the number of jobs in all of them.
	Jobs int `json:"jobs"`
	// CreatedAt is the time of the submission.
	CreatedAt time.Time `json:"createdAt"`
	// EndedAt is zero while a job runs or can start.
	EndedAt time.Time `json:"endedAt,omitzero"`
	// Blocked says why the next stage could not start.
	Blocked string `json:"blocked,omitempty"`
	// Stages and the fields after it are missing in a list of flows.
	Stages []FlowStage `json:"stages,omitempty"`
	// WaitingFor is the first job that has not ended, with the state and last error of its JobStatus.
	WaitingFor *FlowJob `json:"waitingFor,omitempty"`
	// Failure is the first failed job of the current stage.
	Failure *FlowJob `json:"failure,omitempty"`
}

// FlowStage is the progress of a stage.
type FlowStage struct {
	// Jobs counts all its jobs.
	Jobs int `json:"jobs"`
	// Running counts those that are in their queues and have not ended.
	Running int `json:"running"`
	// Completed counts those that have succeeded.
	Completed int `json:"completed"`
	// Failed counts all other endings.
	Failed int `json:"failed"`
	// Cancelled counts those of the failed jobs that were cancelled. Brokers before 0.8.0 omit it.
	Cancelled int `json:"cancelled,omitempty"`
	// Unfinished divides the running jobs, in the order of their first positions. Only DescribeFlow sets it.
	Unfinished []FlowCount `json:"unfinished,omitempty"`
	// Single is that of the PlannedStage.
	Single bool `json:"single"`
	// Tasks has up to five of its tasks' names.
	Tasks []string `json:"tasks"`
}

// FlowCount is the unfinished jobs of a stage that have the same task, group and state.
type FlowCount struct {
	// Task is as in a FlowJob.
	Task string `json:"task"`
	// Queue is the jobs' queue.
	Queue string `json:"queue"`
	// Group is the one whose outcome counts.
	Group string `json:"group"`
	// State is that of their JobStatus, or JobRunning if their group did not report it in time.
	State JobState `json:"state"`
	// Jobs is their number.
	Jobs int `json:"jobs"`
}

// FlowJob is a job of a flow, with its outcome.
type FlowJob struct {
	// Position counts from 0 over all stages.
	Position int `json:"position"`
	// Stage counts from 0.
	Stage int `json:"stage"`
	// Task is empty for a job without the header waggle-task.
	Task string `json:"task"`
	// Queue is the job's queue.
	Queue string `json:"queue"`
	// Group is the one whose outcome counts.
	Group string `json:"group"`
	// Partition is empty before the job has started, and after its partition is deleted.
	Partition string `json:"partition,omitempty"`
	// Offset is nil likewise.
	Offset *int64 `json:"offset,omitempty"`
	// State is JobWaiting, JobRunning, JobCompleted, JobDeadLettered, JobCancelled, JobDropped or JobUnknown.
	State JobState `json:"state"`
	// Result is JSON null unless the job has ended with one.
	Result json.RawMessage `json:"result"`
	// ResultOmitted says that a flow's status, or a list with Details, has left out a result over 64 KiB.
	ResultOmitted bool `json:"resultOmitted,omitempty"`
	// Error is the beginning of the handler's error, or why the job was dropped.
	Error string `json:"error,omitempty"`
	// DueAt is that of the JobStatus, in Flow.WaitingFor and with FlowJobQuery.Details.
	DueAt time.Time `json:"dueAt,omitzero"`
}

// SubmitFlow starts a flow, unless one with its ID exists.
func (c *Client) SubmitFlow(ctx context.Context, plan FlowPlan) (id string, duplicate bool, _ error) {
	mayExist := plan.ID != ""
	plan.ID = cmp.Or(plan.ID, uuid.NewString())
	query := plan.Origin.query()
	query.Set("submit", uuid.NewString())
	if plan.Awaited {
		query.Set("awaited", "true")
	}

	var response struct {
		ID        string `json:"id"`
		Duplicate bool   `json:"duplicate"`
	}
	k := call{method: http.MethodPost, path: flowsPath + "?" + query.Encode(), key: plan.ID}
	err := c.sendTask(ctx, k, plan, &response)
	return response.ID, response.Duplicate && (mayExist || response.ID != plan.ID), err
}

// Flow returns a flow's status now. The error matches ErrNotFound if it does not exist.
func (c *Client) Flow(ctx context.Context, id string) (*Flow, error) {
	return c.AwaitFlow(ctx, id, 0)
}

// DescribeFlow is Flow that also asks the jobs' groups for FlowStage.Unfinished. Brokers before 0.8.0 omit that.
func (c *Client) DescribeFlow(ctx context.Context, id string) (*Flow, error) {
	return c.readFlow(ctx, call{method: http.MethodGet, path: flowPath(id) + "?details=true", key: id})
}

// AwaitFlow is Flow as one long poll of at most 5 minutes. It returns when the flow is not running, at the timeout, or
// when the broker stops.
func (c *Client) AwaitFlow(ctx context.Context, id string, timeout time.Duration) (*Flow, error) {
	k := call{method: http.MethodGet, path: flowPath(id), key: id}
	if timeout > 0 {
		k.path += "?wait=true&timeout=" + strconv.FormatInt(timeout.Milliseconds(), 10)
		k.timeout = timeout + c.config.Timeout
	}
	return c.readFlow(ctx, k)
}

func (c *Client) readFlow(ctx context.Context, k call) (*Flow, error) {
	flow := new(Flow)
	if err := c.sendTask(ctx, k, nil, flow); err != nil {
		return nil, err
	}
	return flow, nil
}

// CancelFlow cancels a flow's running jobs, and keeps its later stages from starting. A completed flow stays completed.
func (c *Client) CancelFlow(ctx context.Context, id string) (FlowState, error) {
	var flow Flow
	err := c.sendTask(ctx, call{method: http.MethodPost, path: flowPath(id) + "/cancel", key: id}, nil, &flow)
	return flow.State, err
}

// FlowQuery selects flows. Every field is optional.
type FlowQuery struct {
	// Queue selects the flows with a job for it.
	Queue string
	// State selects one state.
	State FlowState
	// After is the NextAfter of the previous page.
	After string
	// Limit defaults to 100, and is at most 1,000.
	Limit int
}

// Flows lists flows, newest first. A truncated page can be short or empty.
func (c *Client) Flows(ctx context.Context, q FlowQuery) (Page[Flow], error) {
	query := url.Values{}
	set(query, "queue", q.Queue)
	set(query, "state", string(q.State))
	return flowPage[Flow](ctx, c, flowsPath, query, q.After, q.Limit)
}

// FlowJobQuery selects jobs of one stage.
type FlowJobQuery struct {
	// Stage counts from 0.
	Stage int
	// Failed selects the failures.
	Failed bool
	// Details gives running jobs the state, the due time and the last error of their JobStatus. Brokers before 0.8.0
	// ignore it.
	Details bool
	// After is the NextAfter of the previous page.
	After string
	// Limit defaults to 100, and is at most 1,000.
	Limit int
}

// FlowJobs lists jobs of a flow in the order of submission.
func (c *Client) FlowJobs(ctx context.Context, id string, q FlowJobQuery) (Page[FlowJob], error) {
	query := url.Values{"stage": {strconv.Itoa(q.Stage)}, "failed": {strconv.FormatBool(q.Failed)}}
	if q.Details {
		query.Set("details", "true")
	}
	return flowPage[FlowJob](ctx, c, flowPath(id)+"/jobs", query, q.After, q.Limit)
}

// FlowInputs lists the stage before that of the job at a position, which the lease must hold.
func (c *Client) FlowInputs(ctx context.Context, id string, position int, lease, after string) (Page[FlowJob], error) {
	const limit = 1000
	query := url.Values{"position": {strconv.Itoa(position)}, "leaseId": {lease}}
	return flowPage[FlowJob](ctx, c, flowPath(id)+"/inputs", query, after, limit)
}

func flowPath(id string) string { return flowsPath + "/" + url.PathEscape(id) }

func flowPage[T any](
	ctx context.Context, c *Client, path string, query url.Values, after string, limit int,
) (page Page[T], err error) {
	set(query, "after", after)
	if limit > 0 {
		query.Set("limit", strconv.Itoa(limit))
	}
	err = c.sendTask(ctx, call{method: http.MethodGet, path: path + "?" + query.Encode()}, nil, &page)
	return page, err
}

package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// JobState is where a job stands in one consumer group.
type JobState string

// The states of a job that is not settled. JobCancelling is only a result of a cancellation.
const (
	JobDelayed    JobState = "delayed"
	JobUnread     JobState = "unread"
	JobReady      JobState = "ready"
	JobBehindKey  JobState = "behind_key"
	JobRetryWait  JobState = "retry_wait"
	JobLeased     JobState = "leased"
	JobCancelling JobState = "cancelling"
	// JobSuspended is the state of a task's job that sleeps, or waits for a signal, a message or a child.
	JobSuspended JobState = "suspended"
)

// The final states. JobSettled stands for any of the others if neither history nor a dead letter of the job is left.
const (
	JobCompleted    JobState = "completed"
	JobDeadLettered JobState = "dead_lettered"
	JobDropped      JobState = "dropped"
	JobCancelled    JobState = "cancelled"
	JobSettled      JobState = "settled"
)

// Final reports whether only a seek or a replay can deliver the job again.
func (s JobState) Final() bool {
	return s == JobCompleted || s == JobDeadLettered || s == JobDropped || s == JobCancelled || s == JobSettled
}

// JobRef names a job by ID, by Partition and Offset, or by TransactionID with the Partition or Key of its push.
type JobRef struct {
	// Queue is required.
	Queue string `json:"-"`
	// Group uses key or message delivery. It is empty for queue mode.
	Group string `json:"-"`
	// ID is the message ID.
	ID string `json:"id,omitempty"`
	// Partition is the partition's name.
	Partition string `json:"partition,omitempty"`
	// Offset is the position in the partition.
	Offset *int64 `json:"offset,omitempty"`
	// Key selects the partition if that is empty.
	Key string `json:"key,omitempty"`
	// TransactionID selects the partition's latest message that has it.
	TransactionID string `json:"transactionId,omitempty"`
	// MessageID, if set, narrows TransactionID to the job whose push returned it. Brokers before 0.6.0 ignore it.
	MessageID string `json:"-"`
}

// JobStatus is all that is known of a job. Result, Progress and Attempts need GroupSettings.HistorySeconds.
type JobStatus struct {
	// State is where the job stands.
	State JobState `json:"state"`
	// Reason says what removed a JobDropped job, such as "timer_dead", "size_limit" or "purged". It may be empty.
	Reason string `json:"reason,omitempty"`
	// Result is JSON null unless the job was settled with one.
	Result json.RawMessage `json:"result"`
	// ResultOmitted says that Result is null because it exceeds 64 KiB. AwaitJobStatus and JobHandle.Wait return it.
	ResultOmitted bool `json:"resultOmitted,omitempty"`
	// Progress is the last that a handler reported, or JSON null.
	Progress json.RawMessage `json:"progress"`
	// Attempts are the last 100 that have ended, oldest first.
	Attempts []JobAttempt `json:"attempts"`
	// Partition is empty for a job that has not reached the log.
	Partition string `json:"partition,omitempty"`
	// Offset is nil for such a job.
	Offset *int64 `json:"offset,omitempty"`
	// Attempt counts the deliveries of an open job.
	Attempt int `json:"attempt,omitempty"`
	// Cancelling says that a leased job has been cancelled.
	Cancelling bool `json:"cancelling,omitempty"`
	// Undoing says that a task's job has failed or been cancelled, and ends when its steps have been undone.
	Undoing bool `json:"undoing,omitempty"`
	// DueAt is the end of the delay, the lease or the retry delay, the deadline of a suspended job, or zero.
	DueAt time.Time `json:"dueAt,omitzero"`
	// LastError is from the last negative ack of an open job, the timer of a delayed one, or the dead letter.
	LastError string `json:"lastError,omitempty"`
	// DeadLetterID is set while the dead letter of a failed job is kept. Brokers before 0.8.0 omit it.
	DeadLetterID string `json:"deadLetterId,omitempty"`
	// Job is the string of its handle. It is set only by DescribeJob, for the job of a task.
	Job string `json:"job,omitempty"`
	// Details is set only by DescribeJob, for the job of a task whose message or dead letter is kept.
	Details *JobDetails `json:"details,omitempty"`
	// Steps are set only by DescribeJob, without values over 4 KiB.
	Steps []JobStep `json:"steps,omitempty"`
}

// JobAttempt is one delivery that has ended.
type JobAttempt struct {
	// Attempt counts from 1, and again after a seek or a replay.
	Attempt int `json:"attempt"`
	// StartedAt is zero for a redelivery from before the history was switched on.
	StartedAt time.Time `json:"startedAt,omitzero"`
	// EndedAt is the time of the ack or the expiry.
	EndedAt time.Time `json:"endedAt"`
	// Outcome is the ack's status, "expired" or "cancelled".
	Outcome string `json:"outcome"`
	// Error is the ack's error, cut after 1 KiB.
	Error string `json:"error"`
}

// JobStatus returns a job's status now. The error matches ErrNotFound if the job or its group does not exist.
func (c *Client) JobStatus(ctx context.Context, job JobRef) (*JobStatus, error) {
	return c.readJobStatus(ctx, job, 0, url.Values{})
}

// AwaitJobStatus is JobStatus as one long poll of at most 5 minutes. It returns when the state is final, at the
// timeout, or when the broker stops. JobHandle.Wait repeats it. It includes a large result, also with a timeout of 0.
func (c *Client) AwaitJobStatus(ctx context.Context, job JobRef, timeout time.Duration) (*JobStatus, error) {
	query := url.Values{"wait": {"true"}, "timeout": {strconv.FormatInt(max(timeout, 0).Milliseconds(), 10)}}
	return c.readJobStatus(ctx, job, timeout, query)
}

// DescribeJob is JobStatus that also reads the job's message for JobStatus.Details, and its steps. Brokers before
// 0.7.0 omit both.
func (c *Client) DescribeJob(ctx context.Context, job JobRef) (*JobStatus, error) {
	return c.readJobStatus(ctx, job, 0, url.Values{"details": {"true"}})
}

func (c *Client) readJobStatus(
	ctx context.Context, job JobRef, timeout time.Duration, query url.Values,
) (*JobStatus, error) {
	set(query, "id", job.ID)
	set(query, "partition", job.Partition)
	set(query, "key", job.Key)
	set(query, "transactionId", job.TransactionID)
	set(query, "messageId", job.MessageID)
	if job.Offset != nil {
		query.Set("offset", strconv.FormatInt(*job.Offset, 10))
	}

	k := call{method: http.MethodGet, key: job.Queue}
	if timeout > 0 {
		k.timeout = timeout + c.config.Timeout
	}
	k.path = openMessagesPath(job.Queue, job.Group) + "/status?" + query.Encode()

	status := new(JobStatus)
	_, err := c.doJSON(ctx, k, status)
	if err != nil {
		return nil, err
	}
	if status.State == "" {
		return nil, fmt.Errorf("the status of jobs is %w", errBrokerTooOld)
	}
	return status, nil
}

// CancelJob keeps a job from being delivered again. It returns JobCancelled, JobCancelling while a handler may still
// run, or JobSettled if the job was settled before.
func (c *Client) CancelJob(ctx context.Context, job JobRef) (JobState, error) {
	var status JobStatus
	path := openMessagesPath(job.Queue, job.Group) + "/cancel"
	if job.MessageID != "" {
		path += "?messageId=" + url.QueryEscape(job.MessageID)
	}
	err := c.sendJSON(ctx, call{method: http.MethodPost, path: path, key: job.Queue}, job, &status)
	return status.State, explainMissingRoute("cancelling a job", err)
}

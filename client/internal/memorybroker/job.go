package memorybroker

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/client/internal/jobrules"
	"waggle/client/worker"
	"waggle/internal/domain/taskinfo"
)

// job is a message and its state in the group of tasks.
type job struct {
	// id is both the message ID and the transaction ID.
	id   string
	item client.Item
	// createdAt and endedAt are in real time.
	createdAt, endedAt time.Time
	// rank is the index of the job's priority.
	rank int
	// arrival is the end of its delay, which gives it its place among the jobs of its key. due is its next delivery.
	arrival, due time.Duration
	// flow may be nil.
	flow *flow

	// handler is nil until an app is found that has the task.
	handler *worker.Handler
	rules   jobrules.Rules
	// budgets are found with the handler.
	budgets []budget
	// interrupt is set while the handler runs.
	interrupt   context.CancelCauseFunc
	isCancelled bool
	// lease is set while the handler may store steps.
	lease string

	steps []*step
	// waits are set from a suspension until the next delivery.
	waits []*step
	// mailbox has the unread messages, oldest first. messageIDs has the IDs of all that were sent.
	mailbox    []message
	messageIDs map[string]bool
	// undoing is nil until the job's steps are being undone.
	undoing *undoing

	failures         int
	attempts         []client.JobAttempt
	result, progress json.RawMessage
	// ending is empty for an open job.
	ending client.JobState
}

// Snapshot has the fields of waggletest.TaskJob, which describes them.
type Snapshot struct {
	Task, Queue, Key string
	Args             json.RawMessage
	Headers          map[string]string
	State            client.JobState
	Attempts         int
	Error            string
	Tags             map[string]string
	Steps            []client.JobStep
}

type uniqueValue struct{ app, task, value string }

func (j *job) task() string { return j.item.Headers[taskinfo.TaskHeader] }

func (j *job) hasEnded() bool { return j.ending != "" }

func (j *job) lastError() string {
	if j.undoing != nil && j.hasEnded() {
		return j.undoing.summary()
	}
	if len(j.attempts) == 0 {
		return ""
	}
	return j.attempts[len(j.attempts)-1].Error
}

func (j *job) state(now time.Duration) client.JobState {
	switch {
	case j.hasEnded():
		return j.ending
	case j.interrupt != nil:
		return client.JobLeased
	case j.isSuspended(now):
		return client.JobSuspended
	case j.arrival > now:
		return client.JobDelayed
	case j.due > now:
		return client.JobRetryWait
	}
	return client.JobReady
}

func (j *job) snapshot(now time.Duration) Snapshot {
	return Snapshot{
		Task: j.task(), Queue: j.item.Queue, Key: j.item.Key,
		Args: bytes.Clone(j.item.Payload), Headers: maps.Clone(j.item.Headers),
		State: j.state(now), Attempts: len(j.attempts), Error: j.lastError(), Tags: j.tags(),
		Steps: append(j.copySteps(), j.undoSteps()...),
	}
}

// tags returns nil if the job has none.
func (j *job) tags() map[string]string {
	tags, _ := taskinfo.ParseTags(j.item.Headers[taskinfo.TagsHeader]) // a worker ignores a bad header, too
	if len(tags) == 0 {
		return nil
	}
	return tags
}

// handle returns the string of the job's handle.
func (j *job) handle() string {
	fields := map[string]string{"queue": j.item.Queue, "group": taskinfo.Group, "id": j.id}
	name, _ := json.Marshal(fields) // only strings
	return "wj1." + base64.RawURLEncoding.EncodeToString(name)
}

// push adds a job, unless its transaction ID is known.
func (b *Broker) push(item client.Item) *job {
	if j := b.byID[item.TransactionID]; j != nil {
		return j
	}

	j := &job{id: cmp.Or(item.TransactionID, uuid.NewString()), item: item, arrival: b.now + item.Delay}
	j.due = j.arrival
	j.createdAt = time.Now()
	app, _ := taskinfo.AppOf(item.Queue)
	j.rank = slices.Index(taskinfo.Priorities, strings.TrimPrefix(item.Queue, app+"."))

	b.byID[j.id] = j
	b.sent = append(b.sent, j)
	b.open = append(b.open, j)
	b.notify()
	return j
}

func (b *Broker) submitUnique(request client.UniqueJob) (_ *job, duplicate bool) {
	item := client.Item{
		Queue: request.Queue, Key: request.Key, Headers: request.Headers, Payload: request.Payload,
		TransactionID: request.TransactionID,
		Delay:         time.Duration(request.DelayMs+request.DebounceMs) * time.Millisecond,
	}
	app, _ := taskinfo.AppOf(item.Queue)
	value := uniqueValue{app: app, task: item.Headers[taskinfo.TaskHeader], value: request.Unique}

	holder := b.unique[value]
	switch {
	case holder == nil, holder.hasEnded():
	case request.DebounceMs == 0:
		return holder, true
	case holder.arrival <= b.now, holder.waits != nil, holder.undoing != nil: // the new job is its successor
	case holder.item.Queue != item.Queue, holder.item.Key != item.Key:
		b.cancel(holder)
	default:
		holder.item = item
		holder.handler = nil // its limits depend on the arguments
		holder.arrival = b.now + item.Delay
		holder.due = holder.arrival
		return holder, true
	}

	b.unique[value] = b.push(item)
	return b.unique[value], false
}

func (b *Broker) cancel(j *job) client.JobState {
	if j.hasEnded() {
		return client.JobSettled
	}
	if j.undoing != nil {
		return client.JobCancelling
	}

	j.isCancelled = true
	defer b.cancelChildren(j)
	if j.interrupt != nil {
		j.interrupt(worker.ErrJobCancelled)
		return client.JobCancelling
	}

	b.giveUp(j, client.JobCancelled)
	if j.undoing != nil {
		return client.JobCancelling
	}
	return client.JobCancelled
}

func (b *Broker) end(j *job, ending client.JobState) {
	j.ending = ending
	j.endedAt = time.Now()
	j.mailbox = nil
	at := slices.Index(b.open, j)
	b.open = slices.Delete(b.open, at, at+1)

	if j.flow != nil {
		b.noteEnding(j.flow, ending)
	}
	b.notify()
}

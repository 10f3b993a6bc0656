// Package copyinfo holds the wire forms in which `waggle copy` moves unfinished work from one deployment to another.
//
// Values are the bytes of their JSON text, in base64, so that no encoder changes them. They travel decrypted, because
// the two sides have different keys and row IDs.
package copyinfo

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
)

const (
	// PageRows bounds the rows that an export reads for one page, and each list of an import except its messages.
	PageRows = 500
	// PageBytes ends a page. Its last row may exceed that.
	PageBytes = 2 << 20
	// MaxTimers bounds the timers of an import, each of which comes with a key-value operation.
	MaxTimers = 64
)

// Part selects what an export lists.
type Part string

// The parts. Each fills the field of Page that has its name.
const (
	PartReplays   Part = "replays"
	PartMessages  Part = "messages"
	PartSteps     Part = "steps"
	PartMailboxes Part = "mailboxes"
	PartSignals   Part = "signals"
	PartUnique    Part = "unique"
	PartTimers    Part = "timers"
)

// Page is a piece of one Part. It can be empty although more follow.
type Page struct {
	// Replays are those of the group tasks.
	Replays []Replay `json:"replays,omitempty"`
	// Messages are those of one partition's replays, each as the JSON text of a fetched record.
	Messages [][]byte `json:"messages,omitempty"`
	// Steps has every unfinished job that has any, and some that have ended.
	Steps []JobSteps `json:"steps,omitempty"`
	// Mailboxes has every job that has been sent a message, also some that have ended.
	Mailboxes []Mailbox `json:"mailboxes,omitempty"`
	// Signals are those of the queue's app.
	Signals []Signal `json:"signals,omitempty"`
	// Unique has the values whose jobs are or were in the queue.
	Unique []Unique `json:"unique,omitempty"`
	// Timers leaves out the dead ones.
	Timers []Timer `json:"timers,omitempty"`
	// NextAfter continues the list. It is empty on the last page.
	NextAfter string `json:"nextAfter,omitempty"`
}

// Job is the state of a job that has run and not ended.
type Job struct {
	// Offset is its position in its partition, and ID that of the message there.
	Offset int64     `json:"offset"`
	ID     uuid.UUID `json:"id"`
	// Attempts, Failures and Expiries are the counts that it continues with.
	Attempts int32 `json:"attempts"`
	Failures int32 `json:"failures"`
	Expiries int32 `json:"expiries"`
	// RetryAt is the end of its retry delay, or zero.
	RetryAt time.Time `json:"retryAt,omitzero"`
	// Wait is the name of the wait for which it is suspended, or empty.
	Wait string `json:"wait,omitempty"`
	// Key is what its steps are stored under. It is zero unless the job has been suspended.
	Key uuid.UUID `json:"key,omitzero"`
}

// Replay is a job that its group holds outside the log. With a Key it is suspended or woken, and otherwise it is a
// replayed dead letter.
type Replay struct {
	Job
	// Partition is a name.
	Partition string `json:"partition"`
}

// JobSteps is all steps and waits of one job.
type JobSteps struct {
	// Key is what they are stored under.
	Key uuid.UUID `json:"key"`
	// Partition and Offset are the job's place.
	Partition string `json:"partition"`
	Offset    int64  `json:"offset"`
	// IsUndoing says that the job is being undone. It cannot be imported then.
	IsUndoing bool `json:"undoing,omitempty"`
	// Steps is empty if the job has only messages, or if all its steps have been undone.
	Steps []Step `json:"steps"`
}

// NeedsWorkflows reports whether only a deployment with migration 35 can continue the job.
func (j JobSteps) NeedsWorkflows() bool {
	return j.HasUndos() || slices.ContainsFunc(j.Steps, func(step Step) bool {
		return step.Kind.NeedsWorkflows() || step.Signal != "" || len(step.Text) > jobinfo.LargeValueBytes
	})
}

// HasUndos reports whether one of the steps has an undo.
func (j JobSteps) HasUndos() bool {
	return slices.ContainsFunc(j.Steps, func(step Step) bool { return step.HasUndo })
}

// Value is that of a step or a signal.
type Value struct {
	// Text is JSON, or empty for null.
	Text []byte `json:"value,omitempty"`
	// Encrypted says that it must be stored encrypted.
	Encrypted bool `json:"encrypted,omitempty"`
}

// Step is a step or a wait.
type Step struct {
	Value
	// Name, Kind and State are as in stepinfo.Step.
	Name  string         `json:"name"`
	Kind  stepinfo.Kind  `json:"kind"`
	State stepinfo.State `json:"state"`
	// HasUndo says that the step is undone if the job fails for good or is cancelled.
	HasUndo bool `json:"undo,omitempty"`
	// Ordinal orders the job's steps.
	Ordinal int32 `json:"ordinal"`
	// EndedAt orders the waits with one ordinal. A wait for a message has it also while one may be there.
	EndedAt time.Time `json:"endedAt,omitzero"`
	// StartedAt, DueAt, Flow, Signal and Topics are as in stepinfo.Step.
	StartedAt time.Time `json:"startedAt"`
	DueAt     time.Time `json:"dueAt,omitzero"`
	Flow      string    `json:"flow,omitempty"`
	Signal    string    `json:"signal,omitempty"`
	Topics    []string  `json:"topics,omitempty"`
}

// Signal is a stored signal.
type Signal struct {
	Value
	// Name identifies it in its app.
	Name string `json:"name"`
	// Request identifies the send that has stored it.
	Request string `json:"requestId"`
	// StoredAt decides which waits it reaches.
	StoredAt time.Time `json:"storedAt"`
}

// Unique is a unique value with the jobs that hold it.
type Unique struct {
	// Digest stands for the value, its task and its app.
	Digest []byte `json:"digest"`
	// Owner and Request are the subject and the transaction ID of the last submit.
	Owner   []byte `json:"owner,omitempty"`
	Request string `json:"requestId"`
	// Jobs has the newest first.
	Jobs []Holder `json:"jobs"`
}

// Holder names a job as its submit did.
type Holder struct {
	// Queue and Partition are names.
	Queue     string `json:"queue"`
	Partition string `json:"partition"`
	// TransactionID and MessageID are those of the job.
	TransactionID string    `json:"transactionId"`
	MessageID     uuid.UUID `json:"messageId"`
}

// Timer is a timer or a delayed message.
type Timer struct {
	// Key and DeliverAt repeat those in Operation.
	Key       string    `json:"timerKey"`
	DeliverAt time.Time `json:"deliverAt"`
	// ID is the message ID.
	ID uuid.UUID `json:"id"`
	// ProducerSub is the subject that owns it.
	ProducerSub []byte `json:"producerSub,omitempty"`
	// Digest changes with its payload and metadata. It is that of the ciphertext if they are encrypted.
	Digest []byte `json:"digest,omitempty"`
	// Operation schedules it, as in POST /api/v1/timers.
	Operation json.RawMessage `json:"operation"`
}

// Import is what one request stores in a queue. One without any list only checks that the broker can do that.
type Import struct {
	// Queue is its name.
	Queue string `json:"queue"`
	// IDs has the message ID for each of the request's items. The items, Timers and the request's key-value operations
	// commit together.
	IDs    []uuid.UUID `json:"ids,omitempty"`
	Timers []Timer     `json:"timers,omitempty"`
	// Steps, Mailboxes, Signals and Unique need an app's queue.
	Mailboxes []Mailbox  `json:"mailboxes,omitempty"`
	Steps     []JobSteps `json:"steps,omitempty"`
	Signals   []Signal   `json:"signals,omitempty"`
	Unique    []Unique   `json:"unique,omitempty"`
	// Ended has the offsets in Partition of suspended and woken jobs that have ended at the source. They lose their
	// undos, so that the copy can cancel them.
	Ended []int64 `json:"ended,omitempty"`
	// Jobs belong to Group and Partition.
	Jobs      []Job  `json:"jobs,omitempty"`
	Group     string `json:"group,omitempty"`
	Partition string `json:"partition,omitempty"`
}

// HasJobState reports whether the import has anything besides items and timers.
func (r *Import) HasJobState() bool { return len(r.Jobs) > 0 || r.hasAppState() }

func (r *Import) hasAppState() bool {
	return len(r.Steps)+len(r.Ended)+len(r.Mailboxes)+len(r.Signals)+len(r.Unique) > 0
}

// Imported is the response to an Import.
type Imported struct {
	// Versions has that of each key-value operation's key.
	Versions []int64 `json:"versions,omitempty"`
	// CanEncrypt says that the broker has an encryption key.
	CanEncrypt bool `json:"canEncrypt"`
	// HasWorkflows says that the deployment has migration 35.
	HasWorkflows bool `json:"hasWorkflows"`
	// KeepsSubjects says that the caller may store timers for other subjects. Otherwise they become its own.
	KeepsSubjects bool `json:"keepsSubjects"`
}

// CodePrecondition is that of the refusal of an import whose required key-value operation was not applied.
const CodePrecondition = "kv_precondition"

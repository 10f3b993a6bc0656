package clienttest

import "encoding/json"

// Options configure a program. An absent option keeps the client's default.
type Options struct {
	// URLs are those of the brokers.
	URLs []string `json:"urls"`
	// NoDiscovery keeps the client to URLs.
	NoDiscovery bool `json:"noDiscovery,omitempty"`
	// SendTimeoutMs limits each send, with its retries.
	SendTimeoutMs int `json:"sendTimeoutMs,omitempty"`
	// Queue is the queue that the program sends to or consumes.
	Queue string `json:"queue"`
	// Token is a fixed token.
	Token string `json:"token,omitempty"`
	// TokenFile is read whenever the client asks for a token.
	TokenFile string `json:"tokenFile,omitempty"`
	// Worker is nil for a program that only sends.
	Worker *Worker `json:"worker,omitempty"`
	// Pool runs several workers on shared handlers, in place of Queue and Worker.
	Pool *Pool `json:"pool,omitempty"`
	// DatabaseURL leads to the database of the outbox and the inbox.
	DatabaseURL string `json:"databaseUrl,omitempty"`
	// RelayTo replaces plans: the handler reports Received, and sends the decoded payload to this queue with the job's
	// transaction ID.
	RelayTo string `json:"relayTo,omitempty"`
}

// Worker holds the worker's options, under their TypeScript names.
type Worker struct {
	// Group is the consumer group.
	Group string `json:"group"`
	// Delivery is key, message or partition.
	Delivery string `json:"delivery,omitempty"`
	// Concurrency limits the running handlers.
	Concurrency int `json:"concurrency,omitempty"`
	// MaxBytes limits the jobs that the worker holds.
	MaxBytes int `json:"maxBytes,omitempty"`
	// LeaseMs is the duration of a lease.
	LeaseMs int `json:"leaseMs,omitempty"`
	// HandlerTimeoutMs limits each handler call.
	HandlerTimeoutMs int `json:"handlerTimeoutMs,omitempty"`
	// StopTimeoutMs limits the wait for handlers after a stop.
	StopTimeoutMs int `json:"stopTimeoutMs,omitempty"`
	// BackoffMs, times the attempt, is the delay after a failure.
	BackoffMs int `json:"backoffMs,omitempty"`
	// SkipExisting starts a new group at the end of the queue.
	SkipExisting bool `json:"skipExisting,omitempty"`
	// Topics are the group's topic patterns.
	Topics []string `json:"topics,omitempty"`
	// Filter is the group's filter expression.
	Filter string `json:"filter,omitempty"`
	// ReplaceFilter stores the filter although live workers have another.
	ReplaceFilter bool `json:"replaceFilter,omitempty"`
}

// Pool holds the options of a pool. Its workers follow plans, and report as a single worker does.
type Pool struct {
	// Concurrency limits the running handlers of all queues.
	Concurrency int `json:"concurrency,omitempty"`
	// Queues are the pool's queues.
	Queues []PoolQueue `json:"queues"`
}

// PoolQueue is one queue of a pool.
type PoolQueue struct {
	// Queue is its name.
	Queue string `json:"queue"`
	// Priority orders the queues, the highest first.
	Priority int `json:"priority,omitempty"`
	// Weight is its share among queues of equal priority.
	Weight int `json:"weight,omitempty"`
	// Worker holds its other options.
	Worker Worker `json:"worker"`
}

// Plan is the payload of a job.
type Plan struct {
	// Runs say what the handler does the first, second and later time that one process runs the job. After the last,
	// the handler succeeds at once.
	Runs []Run `json:"runs,omitempty"`
	// Padding makes the payload larger.
	Padding string `json:"padding,omitempty"`
}

// Run is one handler call. Its steps happen in the order of the fields. A cancellation ends Block and SleepMs, and the
// handler then reports Cancelled and fails.
type Run struct {
	// Progress, if set, is reported as the job's progress.
	Progress json.RawMessage `json:"progress,omitempty"`
	// SetResult, if set, becomes the job's result.
	SetResult json.RawMessage `json:"setResult,omitempty"`
	// Block waits for the command Release.
	Block bool `json:"block,omitempty"`
	// IgnoreCancel continues with the next step after Block was cancelled.
	IgnoreCancel bool `json:"ignoreCancel,omitempty"`
	// TransactTo sends the job's transaction ID as a payload to this queue, and acknowledges the job in the same
	// transaction. The handler reports Committed or Failed, and continues.
	TransactTo string `json:"transactTo,omitempty"`
	// SleepMs is the duration of the work.
	SleepMs int `json:"sleepMs,omitempty"`
	// BusyMs yields to the event loop once, for as short a time as possible, and then holds the thread for this long.
	BusyMs int `json:"busyMs,omitempty"`
	// Result is empty for success, or one of fail, retryAfter, snooze and deadLetter. Errors have the text Reason.
	Result string `json:"result,omitempty"`
	// DelayMs is the delay of retryAfter and snooze.
	DelayMs int `json:"delayMs,omitempty"`
}

// Reason is the text of every error that a plan asks for.
const Reason = "planned failure"

// Command has exactly one field set. All but Release and EndLoad run in the background.
type Command struct {
	// Release lets all blocked handlers continue, and later ones pass.
	Release bool `json:"release,omitempty"`
	// Send sends one message, and reports Sent or Failed.
	Send *Message `json:"send,omitempty"`
	// Load sends many messages, and then reports Loaded.
	Load *Load `json:"load,omitempty"`
	// EndLoad ends loads after their current sends.
	EndLoad bool `json:"endLoad,omitempty"`
	// HoldMs blocks the thread or event loop for this long, and at once increments the key "held" in the namespace
	// Options.Queue. It reports Received with the new value as N, or Failed.
	HoldMs int `json:"holdMs,omitempty"`
	// Use takes the fixed steps of a feature, and then reports Used or Failed.
	Use Feature `json:"use,omitempty"`
	// Submit sends one message as a job of the group Group, and reports Sent with its Handle, or Failed.
	Submit *Message `json:"submit,omitempty"`
	// Status restores a job from this handle's string, reads its status, and reports Answered or Failed.
	Status string `json:"status,omitempty"`
	// Cancel does the same with a cancellation. Its Answered has only Handle and State.
	Cancel string `json:"cancel,omitempty"`
	// Wait does the same with a wait of at least a minute, whose progress callback reports Progressed.
	Wait string `json:"wait,omitempty"`
}

// Group is the consumer group of submitted jobs.
const Group = "workers"

// Feature names a fixed sequence of calls. QUEUE stands for Options.Queue, and payloads in quotes are JSON strings.
type Feature string

const (
	// KV works in the namespace QUEUE. It puts 1 under the key a, puts 2 there if the key is absent, and increments it
	// by 10. It then gets the key, and reports Received with the value as N.
	KV Feature = "kv"
	// Timers sets the timer "fires" for 100 ms and the timer "cancelled" for an hour, on QUEUE and with their names as
	// payloads, and cancels the second. It then puts the schedule QUEUE, which sends "nightly" to QUEUE at "0 3 * * *".
	Timers Feature = "timers"
	// Outbox sends "rolled back" to QUEUE in a database transaction that it rolls back, and then "committed" in one
	// that it commits, both with the key k.
	Outbox Feature = "outbox"
	// Inbox works the source QUEUE of the default inbox table until it has completed one row. The handler reports
	// Received with the row's idempotency key as ID.
	Inbox Feature = "inbox"
	// Testing uses no broker. It sends "hello" to QUEUE with the ID one and the key k through a recording client, and
	// reports Sent with the ID, Key and Bytes of each recorded message. It then runs the handler of plans on five jobs
	// with the Results "", fail, retryAfter, snooze and deadLetter, each with a DelayMs of 700 and its own ID. For each
	// it reports Decided.
	Testing Feature = "testing"
)

// Message has one of JSON, Integer and Bytes as its payload.
type Message struct {
	// ID is the transaction ID, or empty for a generated one.
	ID string `json:"id,omitempty"`
	// JSON is a value without large integers.
	JSON json.RawMessage `json:"json,omitempty"`
	// Integer is a decimal number, which the program sends as {"n":NUMBER} from its language's integer type.
	Integer string `json:"integer,omitempty"`
	// Bytes are a binary payload, which can be empty.
	Bytes []byte `json:"bytes,omitzero"`
	// Key is empty for a message without one.
	Key string `json:"key,omitempty"`
	// Headers are the message's headers.
	Headers map[string]string `json:"headers,omitempty"`
	// SchemaVersion is zero for a message without one.
	SchemaVersion uint32 `json:"schemaVersion,omitempty"`
	// DelayMs postpones the delivery.
	DelayMs int `json:"delayMs,omitempty"`
}

// Load runs concurrent senders with the keys k0, k1 and so on. Each sends {"n":NUMBER,"padding":PADDING} under a
// generated transaction ID, waits, and reports Sent. A sender ends after it has reported Failed.
type Load struct {
	// Senders is the number of senders.
	Senders int `json:"senders"`
	// From is the first number.
	From int `json:"from"`
	// To is the number after the last.
	To int `json:"to"`
	// Padding makes the payloads larger.
	Padding string `json:"padding"`
	// IntervalMs is a sender's pause after each step.
	IntervalMs int `json:"intervalMs,omitempty"`
	// Mode replaces the sends.
	Mode Mode `json:"mode,omitempty"`
}

// Mode says what a step of a load does instead of a send.
type Mode string

const (
	// Increment adds 1 to the sender's key in the namespace Options.Queue.
	Increment Mode = "increment"
	// Transaction commits the send and that increment together.
	Transaction Mode = "transaction"
)

// Kind says what an event reports.
type Kind string

// The kinds of events, with the fields that they have besides Kind and At.
const (
	Started   Kind = "started"   // a handler began: ID, Key, Attempt
	Cancelled Kind = "cancelled" // it noticed a cancellation: ID, and Error for a lost lease or a cancelled job
	Committed Kind = "committed" // its transaction committed: ID
	Ended     Kind = "ended"     // it is about to return or fail: ID, Key, Attempt
	Received  Kind = "received"  // ID, Key, Bytes, Binary, Headers, SchemaVersion
	Sent      Kind = "sent"      // a send was confirmed: ID, or in a load Key, N and TookMs
	Failed    Kind = "failed"    // a send or transaction failed: ID or Key, Error
	Loaded    Kind = "loaded"    // all senders of a load have ended
	TokenRead Kind = "tokenRead" // the client asked for a token
	Used      Kind = "used"      // the steps of a feature succeeded
	Decided   Kind = "decided"   // a tested handler ended: the ack's status as ID, and the delay it chose as N, in ms
	Stopped   Kind = "stopped"   // the worker ended: Error if it was refused

	Answered   Kind = "answered"   // a call on a handle returned: Handle, State, Result, Progress, Outcomes
	Progressed Kind = "progressed" // a wait saw new progress: Handle, Progress
)

// Event is something that a program saw.
type Event struct {
	// Kind decides which other fields are set.
	Kind Kind `json:"kind"`
	// At is the time in Unix milliseconds.
	At float64 `json:"at"`
	// ID is the transaction ID.
	ID string `json:"id,omitempty"`
	// Key is the message key.
	Key string `json:"key,omitempty"`
	// Attempt counts the job's deliveries from 1.
	Attempt int `json:"attempt,omitempty"`
	// N is a number of a load, or a count.
	N int `json:"n,omitempty"`
	// TookMs is the duration of a load's step.
	TookMs float64 `json:"tookMs,omitempty"`
	// Error is the name of an error class in TypeScript and Python, such as LeaseLostError. The cause of a
	// cancelled job is reported as JobCancelledError.
	Error string `json:"error,omitempty"`
	// Bytes are the job's exact payload.
	Bytes []byte `json:"bytes,omitempty"`
	// Binary says that the handler got bytes instead of a JSON value.
	Binary bool `json:"binary,omitempty"`
	// Headers are the job's headers.
	Headers map[string]string `json:"headers,omitempty"`
	// SchemaVersion is zero for a job without one.
	SchemaVersion uint32 `json:"schemaVersion,omitempty"`
	// Handle is the string of the submitted or restored handle, as the program's own client writes it.
	Handle string `json:"handle,omitempty"`
	// State is the job's state, as the broker names it.
	State string `json:"state,omitempty"`
	// Result is the job's result. It is null or absent if there is none.
	Result json.RawMessage `json:"result,omitempty"`
	// Progress is the job's progress, likewise.
	Progress json.RawMessage `json:"progress,omitempty"`
	// Outcomes are those of the job's attempts, oldest first.
	Outcomes []string `json:"outcomes,omitempty"`
}

// Package stepinfo holds the names, limits and wire forms of steps, waits and signals that brokers and clients share.
package stepinfo

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

const (
	// MaxNameBytes limits the name of a step, a wait or a signal.
	MaxNameBytes = 256
	// MaxSteps limits the steps and waits of one job.
	MaxSteps = 1000
	// MaxBytes limits their values together.
	MaxBytes = 32 << 20
	// MaxOutcomeBytes limits the results and errors in a FlowOutcome.
	MaxOutcomeBytes = 16 << 20
	// MaxWait is the longest sleep or wait.
	MaxWait = 90 * 24 * time.Hour
	// MaxWatch is how long one request can wait for a wait to be over.
	MaxWatch = 10 * time.Second
	// MaxRetryBytes limits the value of KindRetry.
	MaxRetryBytes = 8 << 10
	// SignalKept is how long a signal reaches new waits.
	SignalKept = 7 * 24 * time.Hour
)

// Kind says what a name stands for in a job.
type Kind string

// The kinds. KindError is a step whose error the handler has caught. It is no state of KindStep, so that a worker of
// release 0.7.0 cannot take the error for a result.
const (
	KindStep   Kind = "step"
	KindError  Kind = "error"
	KindSleep  Kind = "sleep"
	KindSignal Kind = "signal"
	KindRun    Kind = "run"
)

// The kinds that need migration 35.
const (
	// KindReceive is a wait for a Message.
	KindReceive Kind = "receive"
	// KindRetry is the pause before a step is repeated. It is no outcome, and its value is a Retry.
	KindRetry Kind = "retry"
	// KindPatch says whether the job takes a changed path. It is no outcome.
	KindPatch Kind = "patch"
	// KindUndo is the undoing of the step with the same name. Only a status has it.
	KindUndo Kind = "undo"
)

// IsWait reports whether the kind has a deadline, and can suspend its job.
func (k Kind) IsWait() bool {
	return k == KindSleep || k == KindSignal || k == KindRun || k == KindReceive || k == KindRetry
}

// NeedsWorkflows reports whether the kind needs migration 35.
func (k Kind) NeedsWorkflows() bool {
	return k == KindReceive || k == KindRetry || k == KindPatch || k == KindUndo
}

// State is where a step or a wait stands. Only Waiting can change.
type State string

// The states. A sleep that is over is Completed. Only KindError and KindUndo can be Failed.
const (
	Completed State = "completed"
	Failed    State = "failed"
	Waiting   State = "waiting"
	TimedOut  State = "timed_out"
)

// Step is a stored step or wait, in the form of the HTTP API.
type Step struct {
	// Name is unique within its job. For KindSignal it is the signal's, unless Signal is set.
	Name string `json:"name"`
	// Kind says what it is.
	Kind Kind `json:"kind"`
	// State says where it stands.
	State State `json:"state"`
	// Value is the result of a step, a Failure, a Retry, a Message, a FlowOutcome, or the value of a signal or patch.
	// Otherwise it is null.
	Value json.RawMessage `json:"value"`
	// ValueOmitted says that a status has left out a value that is large or cannot be decrypted.
	ValueOmitted bool `json:"valueOmitted,omitempty"`
	// StartedAt is when the step or wait began.
	StartedAt time.Time `json:"startedAt"`
	// EndedAt is zero while it is Waiting.
	EndedAt time.Time `json:"endedAt,omitzero"`
	// DueAt is the deadline of a wait.
	DueAt time.Time `json:"dueAt,omitzero"`
	// Flow is the ID under which the child of KindRun is submitted.
	Flow string `json:"flow,omitempty"`
	// Signal is the one that KindSignal waits for, if that has another name than the wait.
	Signal string `json:"signal,omitempty"`
	// Topics are those of KindReceive.
	Topics []string `json:"topics,omitempty"`
}

// Waits says where some waits of a running job stand.
type Waits struct {
	// Over names those that may have an outcome, oldest first.
	Over []string `json:"over"`
	// Started names those of KindRun whose flow has been submitted.
	Started []string `json:"started"`
}

// Undoing is what a worker needs to undo a job.
type Undoing struct {
	// Steps are the job's steps and waits, in order.
	Steps []Step `json:"steps"`
	// Undos names the steps that are still to be undone, latest first.
	Undos []string `json:"undos"`
	// Cancelled says that the job has been cancelled. Otherwise it has failed.
	Cancelled bool `json:"cancelled"`
}

// Retry is the value of KindRetry.
type Retry struct {
	// Type and Message describe the step's last error, as in a Failure.
	Type    string `json:"type"`
	Message string `json:"message"`
	// Attempt is that of the job, and Count says how often the step has failed in it.
	Attempt int `json:"attempt"`
	Count   int `json:"count"`
}

// Failure is the part of the value of KindError that all SDKs write. Each adds what it needs to rebuild the error.
type Failure struct {
	// Type is the name of the error's class or type.
	Type string `json:"type"`
	// Message is the error's text.
	Message string `json:"message"`
	// After names the outcome that the handler got just before this one. It is empty if this was the first.
	After string `json:"after,omitempty"`
	// Then names the step or wait that the handler went on to.
	Then string `json:"then,omitempty"`
}

// FlowOutcome is the value of KindRun.
type FlowOutcome struct {
	// State is completed, failed or cancelled.
	State string `json:"state"`
	// Single is the flag of the last stage.
	Single bool `json:"single"`
	// Jobs are those of the last stage if the flow has completed, and otherwise at most the first that has failed.
	Jobs []JobOutcome `json:"jobs"`
	// TooLarge says that Jobs is empty because they exceed MaxOutcomeBytes.
	TooLarge bool `json:"tooLarge,omitempty"`
}

// FlowPrefix begins the ID of a flow that a job runs.
const FlowPrefix = "run:"

// DetachedPrefix begins the ID of such a flow if the job's cancellation does not reach it.
const DetachedPrefix = FlowPrefix + "detached:"

// JobOutcome is how one job of a flow has ended.
type JobOutcome struct {
	// Task is the task's name.
	Task string `json:"task"`
	// State is a final state of a flow's job.
	State string `json:"state"`
	// Result is null unless the job has completed with one.
	Result json.RawMessage `json:"result"`
	// Error is empty for a job that has completed.
	Error string `json:"error,omitempty"`
}

// CheckName refuses an invalid name of a step, a wait or a signal. The error begins with the field.
func CheckName(field, name string) error { return checkText(field, name, MaxNameBytes) }

func checkText(field, text string, maxBytes int) error {
	isText := utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl)
	if text == "" || len(text) > maxBytes || !isText {
		return fmt.Errorf("%s must have 1 to %d bytes, without control characters", field, maxBytes)
	}
	return nil
}

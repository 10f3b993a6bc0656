package task

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"waggle/client"
	"waggle/client/internal/steperr"
	"waggle/client/worker"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
)

const (
	// With these limits, a failure without data fits into a step's value even if JSON escapes every byte.
	maxMessageBytes = 8 << 10
	maxTypeBytes    = 256
)

// errStored matches a StepFailedError that later runs get too.
var errStored = errors.New("the error is stored")

// StepFailedError is the error of a step in every run of its job. Examine it with errors.Is and errors.As, which see
// the error that the step has returned, also in later runs. A comparison with == or a type assertion does not.
//
// In later runs, errors.Is knows a sentinel by its type and text. errors.As fills in the fields that hold data,
// exported or not, unless they have the tag json:"-". Of interfaces, it finds only net.Error and its parts. Is methods
// count for the questions that the handler asks before it goes on, and for the sentinels of the packages context, fs
// and client. If a later run cannot repeat a match, and the handler then takes another branch, the job is
// dead-lettered.
type StepFailedError struct {
	// Step is the step's name.
	Step string
	// Type names the error's outermost type outside the packages errors and fmt, or is "error".
	Type string
	// Message is the first 8 KiB of the error's text.
	Message string

	// key is the name under which the error is stored, and failure the value.
	key      string
	failure  failure
	took     time.Duration
	matcher  *steperr.Matcher
	isStored atomic.Bool
	// lacksExpiry says that the caller's context had expired in the error's own run, and has not in this one.
	lacksExpiry bool
}

// failure is the value of a stored error.
type failure struct {
	stepinfo.Failure
	Record steperr.Record `json:"go"`
	// IsPanic says that the handler has recovered from the step's panic.
	IsPanic bool `json:"panic,omitempty"`
	// HadExpired says that the caller's context had passed its deadline when the handler got the error.
	HadExpired bool `json:"expired,omitempty"`
	// WasRunning says that the handler went on while the step or wait was still in progress, after RanMs.
	WasRunning bool  `json:"running,omitempty"`
	RanMs      int64 `json:"ranMs,omitempty"`
}

func (u *stepUse) newError(err error) *StepFailedError {
	e := &StepFailedError{
		Step: u.name, Type: cutText(typeName(err), maxTypeBytes), Message: cutText(err.Error(), maxMessageBytes),
		key: u.errorKey(), took: time.Since(u.began), matcher: steperr.New(err),
	}
	e.failure.Type = e.Type
	e.failure.Message = e.Message
	return e
}

func (u *stepUse) restoreError(stored failure) *StepFailedError {
	e := &StepFailedError{
		Step: u.name, Type: stored.Type, Message: stored.Message,
		failure: stored, matcher: steperr.Restore(stored.Record),
	}
	e.isStored.Store(true)
	return e
}

// Error returns Message.
func (e *StepFailedError) Error() string { return e.Message }

// Is serves errors.Is.
func (e *StepFailedError) Is(target error) bool {
	switch {
	case e.matcher == nil: // the application has built it
		return false
	case target == errStored:
		return e.isStored.Load() || errors.Is(e.matcher.Original(), errStored)
	}
	return e.matcher.Is(target)
}

// As serves errors.As.
func (e *StepFailedError) As(target any) bool { return e.matcher != nil && e.matcher.As(target) }

// freeze returns the value to store. From then on, the error answers as it will in later runs.
func (e *StepFailedError) freeze(then string) (value json.RawMessage) {
	stored := e.failure
	stored.Then = then
	e.matcher.Freeze(func(record steperr.Record) steperr.Record {
		stored.Record = record
		value, _ = json.Marshal(stored) // its raw parts come from json.Marshal
		if checkValue(value, jobinfo.LargeValueBytes) != nil {
			stored.Record = record.WithoutData()
			value, _ = json.Marshal(stored)
		}
		return stored.Record
	})
	return value
}

// storeOldestError stores a pending error, if there still is one, because the handler goes on to the use.
func (r *stepRun) storeOldestError(then *stepUse) error {
	defer then.history.lockStoring()()

	r.mu.Lock()
	pending, refusal := r.pending, r.refusal(then)
	r.mu.Unlock()
	if refusal != nil || len(pending) == 0 {
		return refusal
	}

	e := pending[0]
	value := e.freeze(then.key)
	request := client.StepRequest{Kind: stepinfo.KindError, Value: value, DurationMs: e.took.Milliseconds()}
	stored, err := r.store(e.key, request)
	if err != nil {
		return err
	}

	var first stepinfo.Failure
	if json.Unmarshal(stored.Value, &first) != nil || first.Type != e.Type || first.Message != e.Message {
		return r.interrupt(fmt.Errorf("%w: step %q: another run of the job has stored another error",
			client.ErrConflict, e.Step))
	}

	e.isStored.Store(true)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending = r.pending[1:]
	return nil
}

// otherBranch returns an error that dead-letters the job if the handler may have reacted differently to a stored error
// than in the first run: it has not got the same matches, and has not gone on to the same step.
func (r *stepRun) otherBranch() error {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.replayed = slices.DeleteFunc(r.replayed, func(e *StepFailedError) bool {
		isRebuilt := !e.failure.IsPanic && !e.lacksExpiry && e.matcher.HasRepeatedMatches()
		return isRebuilt || e.failure.Then == "" || r.asked[e.failure.Then] != ""
	})
	if len(r.replayed) == 0 {
		return nil
	}

	e := r.replayed[0]
	if e.lacksExpiry {
		return worker.DeadLetter(fmt.Errorf("the context of step %q had expired when it failed, which it has not in "+
			"this run, and the handler did not go on to %q as it did then; examine the step's error instead of the "+
			"context, with errors.Is(err, context.DeadlineExceeded)", e.Step, e.failure.Then))
	}
	return worker.DeadLetter(fmt.Errorf("the error of step %q has the type %s, which this run could not rebuild as "+
		"the handler examined it, and the handler did not go on to %q as it did then; return a sentinel or an error "+
		"with plain fields from the step, and examine it with errors.Is or errors.As", e.Step, e.Type, e.failure.Then))
}

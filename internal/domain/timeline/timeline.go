// Package timeline puts the steps and waits of a job into words, for the command line and the dashboard.
//
// The texts contain names and values that applications have chosen. The caller must escape them for its medium.
package timeline

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"waggle/internal/domain/stepinfo"
	"waggle/internal/lib/readable"
)

// Abandoned replaces the state of a wait that was still pending when its job ended.
const Abandoned stepinfo.State = "abandoned"

// Ended replaces the state of a child whose outcome is omitted, since that may be a failure.
const Ended stepinfo.State = "ended"

// Kind is that of the step, followed by the topics of a wait for a message, or by a signal that has another name.
func Kind(step *stepinfo.Step) string {
	return strings.TrimSpace(string(step.Kind) + " " + cmp.Or(step.Signal, strings.Join(step.Topics, ", ")))
}

// State is that of the step, or Abandoned. For a child, it says whether the parent got a result or a failure.
func State(step *stepinfo.Step, jobHasEnded bool) stepinfo.State {
	if step.State == stepinfo.Waiting && jobHasEnded {
		return Abandoned
	}
	if step.Kind == stepinfo.KindRun && step.ValueOmitted {
		return Ended
	}
	if outcome := outcomeOf(step); outcome != nil {
		return stepinfo.State(outcome.State)
	}
	return step.State
}

// Duration says how long a step or a wait has taken. It is empty for one that has not ended.
func Duration(step *stepinfo.Step) string {
	if step.EndedAt.IsZero() {
		return ""
	}

	elapsed := max(step.EndedAt.Sub(step.StartedAt), 0)
	switch {
	case elapsed < time.Millisecond:
		return "<1ms"
	case elapsed < time.Minute:
		return readable.Duration(elapsed.Round(time.Millisecond))
	}
	return readable.Seconds(elapsed)
}

// Value returns the result or error of a step, an undo or a child, a signal, a message, the answer of a patch, or the
// error that a retry follows. It is empty for null.
func Value(step *stepinfo.Step) string {
	if step.ValueOmitted {
		return "(too large or unreadable)"
	}

	outcome := outcomeOf(step)
	switch {
	case step.Kind == stepinfo.KindError, step.Kind == stepinfo.KindUndo:
		return errorOf(step)
	case step.Kind == stepinfo.KindRetry:
		return retryOf(step)
	case step.Kind == stepinfo.KindReceive:
		return messageOf(step)
	case outcome == nil:
		return unlessNull(step.Value)
	case outcome.TooLarge:
		return "(too large)"
	case outcome.State != string(stepinfo.Completed):
		return failureOf(outcome)
	case outcome.Single && len(outcome.Jobs) == 1:
		return unlessNull(outcome.Jobs[0].Result)
	}
	return resultsOf(outcome)
}

// errorOf returns the stored value itself if no SDK has written it.
func errorOf(step *stepinfo.Step) string {
	var failure stepinfo.Failure
	if json.Unmarshal(step.Value, &failure) != nil || failure.Type == "" && failure.Message == "" {
		return unlessNull(step.Value)
	}
	if failure.Type == "" {
		return readable.Headline(failure.Message)
	}
	return failure.Type + ": " + readable.Headline(failure.Message)
}

func retryOf(step *stepinfo.Step) string {
	var retry stepinfo.Retry
	if json.Unmarshal(step.Value, &retry) != nil || retry.Count == 0 {
		return errorOf(step)
	}
	return fmt.Sprintf("failure %d: %s", retry.Count, errorOf(step))
}

func messageOf(step *stepinfo.Step) string {
	var message stepinfo.Message
	if json.Unmarshal(step.Value, &message) != nil || message.Topic == "" {
		return unlessNull(step.Value)
	}
	return message.Topic + ": " + cmp.Or(unlessNull(message.Value), "null")
}

// outcomeOf returns nil unless the step has the outcome of a child.
func outcomeOf(step *stepinfo.Step) *stepinfo.FlowOutcome {
	var outcome stepinfo.FlowOutcome
	if step.Kind != stepinfo.KindRun || json.Unmarshal(step.Value, &outcome) != nil || outcome.State == "" {
		return nil
	}

	// A flow that continues after failures completes, but its parent gets the first failure of the last stage.
	first := slices.IndexFunc(outcome.Jobs, hasFailed)
	if outcome.State == string(stepinfo.Completed) && first >= 0 {
		outcome.State = "failed"
		outcome.Jobs = outcome.Jobs[first : first+1]
	}
	return &outcome
}

func hasFailed(job stepinfo.JobOutcome) bool {
	return job.State != "" && job.State != string(stepinfo.Completed)
}

func failureOf(outcome *stepinfo.FlowOutcome) string {
	if len(outcome.Jobs) == 0 {
		return ""
	}

	job := outcome.Jobs[0]
	if job.Error == "" {
		return job.Task + ": " + job.State
	}
	return job.Task + ": " + readable.Headline(job.Error)
}

func resultsOf(outcome *stepinfo.FlowOutcome) string {
	results := make([]string, len(outcome.Jobs))
	for i, job := range outcome.Jobs {
		results[i] = cmp.Or(string(job.Result), "null")
	}
	return readable.JSON("[" + strings.Join(results, ",") + "]")
}

func unlessNull(value json.RawMessage) string {
	if string(value) == "null" {
		return ""
	}
	return readable.JSON(string(value))
}

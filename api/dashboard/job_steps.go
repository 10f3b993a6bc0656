package dashboard

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"waggle/client"
	"waggle/internal/domain/health"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/domain/timeline"
)

// shownStepRunes bounds a name or a value in the time line.
const shownStepRunes = 100

var stepTones = map[stepinfo.State]string{
	stepinfo.Completed: "good", stepinfo.Waiting: "blue", stepinfo.TimedOut: "warn",
	stepinfo.Failed: "bad", "cancelled": "warn",
}

var sendSignalAction = action{
	label: "Send signal", done: "The signal was sent.",
	note: "It reaches every job of the app that waits for this name, now or within seven days. " +
		"The first value wins, until waggle signal --forget removes it.",
	fields: func(*visit) []field { return []field{valueField} },
	run:    (*visit).sendSignal,
}

// valueField takes the value of a signal or a message.
var valueField = field{Name: "value", Label: "Value (JSON)", Type: "textarea", Value: "null"}

// typedValue returns the content of valueField.
func (v *visit) typedValue() (value json.RawMessage, _ error) {
	if err := json.Unmarshal([]byte(cmp.Or(v.param("value"), "null")), &value); err != nil {
		return nil, refuse(http.StatusBadRequest, "The value is not valid JSON: "+err.Error())
	}
	return value, nil
}

func (v *visit) sendSignal() error {
	value, err := v.typedValue()
	if err != nil {
		return err
	}

	stored, err := v.client.Signal(v.ctx, v.param("app"), v.param("name"), value)
	if err == nil && !stored {
		return refuse(http.StatusConflict, "Nothing was changed: the signal has a value, and the first one wins.")
	}
	return err
}

// showWaits says what a job of the queue waits for, if it is suspended.
func (v *visit) showWaits(queue string, status *client.JobStatus) {
	if status.State != client.JobSuspended {
		return
	}

	waits := timeline.Awaited(status.Steps, status.DueAt)
	opening := "The job waits for "
	for _, wait := range waits[:min(len(waits), timeline.MaxShownWaits)] {
		v.explainWait(v.section(opening+visible(timeline.Subject(wait))), queue, status, wait)
		opening = "It also waits for "
	}
	if more := len(waits) - timeline.MaxShownWaits; more > 0 {
		v.section("It has " + health.Counted(more, "more wait")).Empty = "The job's steps and waits list them all."
	}
}

func (v *visit) explainWait(s *section, queue string, status *client.JobStatus, wait *client.JobStep) {
	until := moment(&wait.DueAt).Text
	s.Empty = "It uses no worker meanwhile. The wait times out at " + until + "."

	switch wait.Kind {
	case stepinfo.KindSignal:
		app, _ := taskinfo.AppOf(queue)
		s.Links = []cell{v.button("send-signal", "app", app, "name", timeline.SignalOf(wait))}
	case stepinfo.KindReceive:
		s.Links = v.messageButtons(status, cmp.Or(wait.Topics...))
	case stepinfo.KindRun:
		s.Links = []cell{flowLink(wait.Flow, "Flow of the child")}
	default:
		s.Empty = "It uses no worker meanwhile, and continues at " + until + "."
	}
}

// showUndos says that a job is being undone, and lists the undos that have failed for good.
func (v *visit) showUndos(status *client.JobStatus) {
	if status.Undoing {
		v.section("The job is being undone").Empty = "It has failed or was cancelled, and ends after its last undo: " +
			visible(timeline.Undoing(status.Steps)) + "."
	}

	failed := timeline.FailedUndos(status.Steps)
	if len(failed) == 0 {
		return
	}
	s := v.section("Failed undos, whose steps are still in effect", "Step", "Error")
	for _, undo := range failed {
		s.add(text(visible(shorten(undo.Name, shownStepRunes))), errorTrace(timeline.Value(undo)))
	}
}

// showSteps adds the time line of a job. A long one shows only its end, unless the address has steps=all.
func (v *visit) showSteps(status *client.JobStatus) {
	steps := status.Steps
	if len(steps) == 0 {
		return
	}

	s := v.section("Steps and waits", "Name", "Kind", "State", "Started", "#Duration", "Value")
	switch {
	case len(steps) <= pageSize:
	case v.param("steps") == "all":
		s.Title = fmt.Sprintf("All %s steps and waits", number(len(steps)).Text)
		s.Links = []cell{link("Show the latest", v.here("steps", ""))}
	default:
		s.Title = fmt.Sprintf("The latest %d of %s steps and waits", pageSize, number(len(steps)).Text)
		s.Links = []cell{link("Show all", v.here("steps", "all"))}
		steps = steps[len(steps)-pageSize:]
	}

	for i := range steps {
		s.add(stepCells(&steps[i], status.State.Final())...)
	}
}

func stepCells(step *client.JobStep, jobHasEnded bool) []cell {
	name := cell{Text: visible(shorten(step.Name, shownStepRunes)), Class: "step"}
	if step.Flow != "" {
		name.Href = href("flow", "flow", step.Flow)
	}

	state := timeline.State(step, jobHasEnded)
	shown := visible(shorten(timeline.Value(step), shownStepRunes))
	value := text("")
	if state == stepinfo.Waiting && step.Kind.IsWait() {
		value = cell{Text: strings.TrimSpace("until " + moment(&step.DueAt).Text + " " + shown), Class: "muted"}
	} else if shown != "" {
		value = cell{Text: shown, Class: "mono"}
	}

	return []cell{
		name, text(visible(shorten(timeline.Kind(step), shownStepRunes))),
		badge(strings.ReplaceAll(string(state), "_", " "), stepTones[state]),
		moment(&step.StartedAt),
		{Text: text(timeline.Duration(step)).Text, Class: "number"},
		value,
	}
}

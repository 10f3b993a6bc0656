package dashboard

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"waggle/client"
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
		"The first value wins, and cannot be changed.",
	fields: func(*visit) []field {
		return []field{{Name: "value", Label: "Value (JSON)", Type: "textarea", Value: "null"}}
	},
	run: (*visit).sendSignal,
}

func (v *visit) sendSignal() error {
	var value json.RawMessage
	if err := json.Unmarshal([]byte(cmp.Or(v.param("value"), "null")), &value); err != nil {
		return refuse(http.StatusBadRequest, "The value is not valid JSON: "+err.Error())
	}

	stored, err := v.client.Signal(v.ctx, v.param("app"), v.param("name"), value)
	if err == nil && !stored {
		return refuse(http.StatusConflict, "Nothing was changed: the signal has a value, and the first one wins.")
	}
	return err
}

// showWait says what a job of the queue waits for, if it is suspended.
func (v *visit) showWait(queue string, status *client.JobStatus) {
	wait := timeline.Awaited(status.Steps)
	if status.State != client.JobSuspended || wait == nil {
		return
	}

	s := v.section("The job waits for " + visible(timeline.Subject(wait)))
	until := moment(&status.DueAt).Text
	s.Empty = "It uses no worker meanwhile. The wait times out at " + until + "."
	switch wait.Kind {
	case stepinfo.KindSignal:
		app, _ := taskinfo.AppOf(queue)
		s.Links = []cell{v.button("send-signal", "app", app, "name", wait.Name)}
	case stepinfo.KindRun:
		s.Links = []cell{flowLink(wait.Flow, "Flow of the child")}
	case stepinfo.KindSleep, stepinfo.KindStep, stepinfo.KindError:
		s.Empty = "It uses no worker meanwhile, and continues at " + until + "."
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
	value := text("")
	if state == stepinfo.Waiting {
		value = cell{Text: "until " + moment(&step.DueAt).Text, Class: "muted"}
	} else if shown := timeline.Value(step); shown != "" {
		value = cell{Text: visible(shorten(shown, shownStepRunes)), Class: "mono"}
	}

	return []cell{
		name, text(string(step.Kind)), badge(strings.ReplaceAll(string(state), "_", " "), stepTones[state]),
		moment(&step.StartedAt),
		{Text: text(timeline.Duration(step)).Text, Class: "number"},
		value,
	}
}

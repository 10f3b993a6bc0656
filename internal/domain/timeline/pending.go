package timeline

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"waggle/internal/domain/stepinfo"
)

// MaxShownWaits bounds the waits of one job that get a paragraph each.
const MaxShownWaits = 20

// retrySuffix ends the name of a KindRetry.
const retrySuffix = "#retry"

// Awaited returns the pending waits of a job that is suspended until a time. That is the first deadline of those that
// it waits for, so a wait with an earlier one has been abandoned: it has lost a race, or a deploy has removed it.
func Awaited(steps []stepinfo.Step, until time.Time) (waits []*stepinfo.Step) {
	for i := range steps {
		step := &steps[i]
		if step.Kind.IsWait() && step.State == stepinfo.Waiting && !step.DueAt.Before(until) {
			waits = append(waits, step)
		}
	}
	return waits
}

// Subject completes "waits for".
func Subject(wait *stepinfo.Step) string {
	switch wait.Kind {
	case stepinfo.KindSignal:
		return fmt.Sprintf("the signal %q", SignalOf(wait))
	case stepinfo.KindSleep:
		return fmt.Sprintf("the end of the sleep %q", wait.Name)
	case stepinfo.KindRun:
		return fmt.Sprintf("its child %q", wait.Name)
	case stepinfo.KindReceive:
		return "a message on " + strings.Join(quoted(wait.Topics), " or ")
	case stepinfo.KindRetry:
		return fmt.Sprintf("the next try of the step %q", strings.TrimSuffix(wait.Name, retrySuffix))
	default:
		return strconv.Quote(wait.Name)
	}
}

// SignalOf returns the name of the signal that ends a wait of KindSignal.
func SignalOf(wait *stepinfo.Step) string { return cmp.Or(wait.Signal, wait.Name) }

// Undoing says how far a job that is being undone has come.
func Undoing(steps []stepinfo.Step) string {
	var all int
	var left []string
	for i := range steps {
		if steps[i].Kind != stepinfo.KindUndo {
			continue
		}
		all++
		if steps[i].State == stepinfo.Waiting {
			left = append(left, steps[i].Name)
		}
	}

	const shown = 3
	text := fmt.Sprintf("%d of %d undos left", len(left), all)
	switch {
	case len(left) > shown:
		return text + " (" + strings.Join(quoted(left[:shown]), ", ") + " and others)"
	case len(left) > 0:
		return text + " (" + strings.Join(quoted(left), ", ") + ")"
	}
	return text
}

// FailedUndos returns the undos that have failed for good.
func FailedUndos(steps []stepinfo.Step) (undos []*stepinfo.Step) {
	for i := range steps {
		if steps[i].Kind == stepinfo.KindUndo && steps[i].State == stepinfo.Failed {
			undos = append(undos, &steps[i])
		}
	}
	return undos
}

func quoted(names []string) []string {
	texts := make([]string, len(names))
	for i, name := range names {
		texts[i] = strconv.Quote(name)
	}
	return texts
}

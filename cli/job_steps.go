package cli

import (
	"io"
	"strings"

	"waggle/cli/internal/show"
	"waggle/cli/internal/why"
	"waggle/client"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/timeline"
	"waggle/internal/lib/spelling"
)

// awaitedWaits returns those of a suspended job, and nothing for other jobs.
func awaitedWaits(status *client.JobStatus) []*client.JobStep {
	if status.State != client.JobSuspended {
		return nil
	}
	return timeline.Awaited(status.Steps, status.DueAt)
}

// stepFields returns the lines of a status that say what the job waits for, and how far it has been undone.
func stepFields(status *client.JobStatus) (fields [][]string) {
	if status.Undoing {
		fields = append(fields, []string{"undoing", timeline.Undoing(status.Steps)})
	}
	for _, undo := range timeline.FailedUndos(status.Steps) {
		fields = append(fields, []string{"failed undo", undo.Name + ": " + timeline.Value(undo)})
	}
	for _, wait := range awaitedWaits(status) {
		fields = append(fields, []string{"waits for", timeline.Subject(wait)})
	}
	return fields
}

// writeSteps prints the time line of a job's steps and waits, and below it the flows of its children.
func writeSteps(w io.Writer, status *client.JobStatus) {
	if len(status.Steps) == 0 {
		return
	}

	rows := [][]string{{"STEP", "KIND", "STATE", "STARTED", "DURATION", "VALUE"}}
	children := [][]string{{"CHILD", "FLOW"}}
	for i := range status.Steps {
		step := &status.Steps[i]
		name := spelling.Clip(step.Name, shownJobRunes)
		state := timeline.State(step, status.State.Final())
		value := spelling.Clip(timeline.Value(step), shownJobRunes)
		if state == stepinfo.Waiting && step.Kind.IsWait() {
			value = strings.TrimSpace("(until " + show.Time(step.DueAt) + ") " + value)
		}

		rows = append(rows, []string{
			name, spelling.Clip(timeline.Kind(step), shownJobRunes), string(state), show.Time(step.StartedAt),
			show.OrDash(timeline.Duration(step)), show.OrDash(value),
		})
		if step.Flow != "" {
			children = append(children, []string{name, step.Flow})
		}
	}

	printf(w, "\n")
	table(w, rows)
	if len(children) > 1 {
		printf(w, "\n")
		table(w, children)
	}
}

func writeWaitCommands(w io.Writer, commands []why.WaitCommand) {
	if len(commands) == 0 {
		return
	}

	rows := [][]string{{"WAIT", "COMMAND THAT ENDS IT"}}
	for _, command := range commands {
		rows = append(rows, []string{spelling.Clip(command.Wait, shownJobRunes), command.Line})
	}
	printf(w, "\n")
	table(w, rows)
}

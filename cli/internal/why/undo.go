package why

import (
	"fmt"

	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/internal/domain/timeline"
)

// undoReasons says that a job is being undone, and names the undos that have failed for good.
func undoReasons(status *client.JobStatus) (reasons []Reason) {
	if status.Undoing {
		reasons = append(reasons, Reason{
			Name: "job_undoing", Messages: 1, Partition: status.Partition,
			Text:   "the job has failed or was cancelled, and is being undone: " + timeline.Undoing(status.Steps) + ".",
			Remedy: "A worker runs the undos, and retries them like the task. The job ends after the last one.",
		})
	}

	for _, undo := range timeline.FailedUndos(status.Steps) {
		reasons = append(reasons, Reason{
			Name: "undo_failed", Messages: 1, Partition: status.Partition,
			Text: fmt.Sprintf("the undo of step %q has failed for good: %q.",
				undo.Name, show.ShortError(timeline.Value(undo))),
			Remedy: "Reverse the step's effect yourself. The job ends as a dead letter that names the step.",
		})
	}
	return reasons
}

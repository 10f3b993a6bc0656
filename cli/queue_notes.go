package cli

import (
	"context"
	"io"

	"waggle/client"
	"waggle/internal/domain/health"
	"waggle/internal/domain/ineffective"
)

func printOptionWarnings(w io.Writer, warnings []string) {
	for _, warning := range warnings {
		printf(w, "waggle: warning: %s\n", warning)
	}
}

// queueNotes names the options without effect, and the findings about the queue's size. flags lead the commands of
// remedies to the same cluster.
func queueNotes(ctx context.Context, cl *client.Client, q client.QueueDetail, flags []string) (notes []string) {
	for _, warning := range ineffective.QueueOptions(q.Options, nil) {
		notes = append(notes, "Warning: "+warning+".")
	}
	if q.StoredBytes == 0 { // the queue is empty, or the broker is too old
		return notes
	}

	size, err := cl.QueueSize(ctx, q.Name)
	if err != nil {
		return append(notes, "Retention was not checked: "+err.Error())
	}
	for _, finding := range (health.Size{Report: &size, Flags: flags}).Check() {
		notes = append(notes, "Note: "+finding.Summary+". "+finding.Remedy)
	}
	return notes
}

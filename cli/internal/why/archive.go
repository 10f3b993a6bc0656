package why

import (
	"context"
	"strings"

	"waggle/cli/internal/show"
	"waggle/client"
)

const archivedRemedy = "An upload or a seek advanced the cursor. A seek back does not archive messages again; " +
	"a destination with a new name and prefix does."

// findArchive returns the s3 destination that owns a group. It returns nil if there is none, or if the connectors
// cannot be listed, as with a tenant's token.
func findArchive(ctx context.Context, cl *client.Client, group string) *client.Connector {
	name, isDestination := strings.CutPrefix(group, DestinationGroup)
	if !isDestination {
		return nil
	}
	list, err := cl.Admin().Connectors(ctx)
	if err != nil {
		return nil
	}

	for _, c := range list.Connectors {
		if c.Kind == "destination" && c.Name == name && c.Type == "s3" {
			return &c
		}
	}
	return nil
}

// heldForArchive explains the backlog of an s3 destination. It reads by offset, so leases and delays do not apply.
func (f *Facts) heldForArchive() []Reason {
	if f.paused() || f.delivery.PopsPaused {
		return nil
	}

	r := Reason{
		Name: "archiving", Messages: f.delivery.Pending,
		Text: show.Messages(f.delivery.Pending) + ": waiting for the s3 destination " + f.archive.Name +
			", which uploads when a partition has objectBytes of messages, or after flushSeconds.",
		Remedy: "Lower flushSeconds to archive sooner. If the backlog grows, raise concurrency, and run `" +
			f.doctorCommand() + "` to see the errors of every broker.",
	}
	if f.archive.LastError != "" {
		r.Text = show.Messages(f.delivery.Pending) + ": the s3 destination " + f.archive.Name + " is failing: " +
			f.archive.LastError
		r.Remedy = "Fix that error. The destination retries without a limit."
	}
	return []Reason{r}
}

package why

import (
	"fmt"

	"waggle/cli/internal/show"
	"waggle/client"
)

// NewGroupNotice returns the lines that a command prints when it creates the group of d. There are none for a named
// group of a queue without completed retention.
func NewGroupNotice(d *client.Delivery, connection []string) []string {
	f := Facts{delivery: d, connection: connection}
	retains := d.Options["retentionEnabled"] == true && f.option("completedRetentionSeconds") > 0
	if !retains && d.Group != client.QueueModeGroup {
		return nil
	}

	group, retention := show.Group(d.Group), "completed retention"
	if d.Group == client.QueueModeGroup {
		group = "the default group"
	}
	if !retains {
		retention += ", once enabled,"
	}
	return []string{
		fmt.Sprintf("%s is new on %s; %s keeps every message until this group has consumed it",
			group, d.Queue, retention),
		fmt.Sprintf("to only look, use `%s`; `%s` removes the group",
			f.command("tail", []string{d.Queue}), f.groupCommand("delete", "")),
	}
}

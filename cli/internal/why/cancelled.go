package why

import (
	"fmt"

	"waggle/cli/internal/show"
	"waggle/client"
)

const cancelledRemedy = "To run a cancelled job after all, push it again with a new transaction ID."

// cancelledMessage explains the message that was asked for.
func (f *Facts) cancelledMessage(name string) Reason {
	r := Reason{
		Name: "cancelled", Messages: 1, Partition: f.asked.Partition, Remedy: cancelledRemedy,
		Text: fmt.Sprintf("%s was cancelled for %s, and will not be delivered.", name, show.Group(f.delivery.Group)),
	}
	if open := f.delivery.Message.Open; open != nil && open.State == client.OpenLeased {
		r.Until = open.LeaseExpiresAt
		r.Text += " Its running handler is told at the next lease renewal. It keeps its key until the ack, " +
			"or until the lease ends at " + show.Time(show.StateEnd(open)) + "."
	}
	return r
}

// cancelledUnread explains the cancelled messages that the group has yet to pass, if there are any.
func (f *Facts) cancelledUnread() []Reason {
	open := f.delivery.Open
	if open == nil || open.Cancelled == 0 || f.asked.TransactionID != "" {
		return nil
	}

	return []Reason{{
		Name: "cancelled", Messages: open.Cancelled,
		Text:   messagesAre(open.Cancelled) + " cancelled, and will be skipped.",
		Remedy: "`" + f.groupCommand("messages", "--state cancelled") + "` lists these messages. " + cancelledRemedy,
	}}
}

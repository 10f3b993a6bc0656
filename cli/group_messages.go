package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"waggle/cli/internal/show"
	"waggle/client"
)

// GroupMessagesCmd lists the open messages of a group with key or message delivery.
type GroupMessagesCmd struct {
	Connection
	Output
	Group     string `arg:"" default:"__QUEUE_MODE__" help:"Group name. Omit for queue mode."`
	Queue     string `env:"-" required:"" help:"Queue name."`
	Partition string `env:"-" help:"Filter by partition."`
	State     string `env:"-" help:"Filter by state: leased, retry_wait, behind_key, ready or cancelled."`
	Limit     int    `env:"-" default:"100" help:"Maximum number of messages to list, up to 1000."`
	After     string `env:"-" help:"Continue a list. The previous page prints the value."`
}

// Run implements the command.
func (c *GroupMessagesCmd) Run(ctx context.Context, s *Session) error {
	state := client.OpenState(strings.ReplaceAll(c.State, "-", "_"))
	switch state {
	case "", client.OpenLeased, client.OpenRetryWait, client.OpenBehindKey, client.OpenReady, client.OpenCancelled:
	default:
		return usageError("--state %q: must be leased, retry_wait, behind_key, ready or cancelled", c.State)
	}
	if c.Limit < 1 || c.Limit > 1000 {
		return usageError("--limit must be from 1 to 1000; use --after to list more")
	}

	send := func(cl *client.Client) (*client.OpenMessagePage, error) {
		page, err := cl.Admin().OpenMessages(ctx, client.OpenMessageQuery{
			Queue: c.Queue, Group: c.Group, Partition: c.Partition, State: state, After: c.After, Limit: c.Limit,
		})
		return page, named("list open messages", err)
	}
	return request(c, s, send, c.printPage)
}

func (c *GroupMessagesCmd) printPage(w io.Writer, page *client.OpenMessagePage) {
	if page.Delivery == client.PerPartition && page.Counts == (client.OpenCounts{}) {
		printf(w, "%s uses partition delivery, which has no open messages; "+
			"run `waggle why %s --group %s` to see its leases\n",
			show.Group(c.Group), show.ShellWord(c.Queue), show.ShellWord(c.Group))
		return
	}

	counts := page.Counts
	printf(w, "%d leased, %d waiting for a retry, %d behind their key, %d ready\n",
		counts.Leased, counts.RetryWait, counts.BehindKey, counts.Ready)
	if len(page.Messages) == 0 {
		return
	}

	rows := [][]string{{"PARTITION", "OFFSET", "TRANSACTION", "KEY", "STATE", "ATTEMPT", "UNTIL", "ERROR"}}
	for i := range page.Messages {
		m := &page.Messages[i]
		state := string(m.State)
		if m.Cancelling && m.State == client.OpenLeased {
			state += " (cancelling)"
		}
		if m.Replayed {
			state += " (replayed)"
		}

		rows = append(rows, []string{
			m.Partition, number(m.Offset), show.OrDash(m.TransactionID), show.OrDash(show.Key(m)), state,
			number(int64(m.Attempt)), waitsUntil(m), show.OrDash(show.ShortError(m.LastError)),
		})
	}
	sortRows(rows[1:], 0)
	printf(w, "\n")
	table(w, rows)

	if i := slices.IndexFunc(page.Messages, func(m client.OpenMessage) bool { return m.ReadError != "" }); i >= 0 {
		printf(w, "\nSome IDs and keys cannot be read: %s\n", page.Messages[i].ReadError)
	}
	if page.NextAfter != "" {
		printf(w, "\nMore follow: add --after %s\n", show.ShellWord(page.NextAfter))
	}
}

// waitsUntil says what ends a message's state.
func waitsUntil(m *client.OpenMessage) string {
	if m.BehindOffset != nil {
		return fmt.Sprintf("offset %d", *m.BehindOffset)
	}
	return show.Time(show.StateEnd(m))
}

// OpenMessageFlags name an open message.
type OpenMessageFlags struct {
	Connection
	Output
	Group     string `arg:"" default:"__QUEUE_MODE__" help:"Group name. Omit for queue mode."`
	Queue     string `env:"-" required:"" help:"Queue name."`
	Partition string `env:"-" required:"" help:"The message's partition, as shown by group messages."`
	Offset    int64  `env:"-" required:"" help:"The message's offset, as shown by group messages."`
}

type openMessageAction func(*client.Admin, context.Context, client.OpenMessageRef) error

// apply runs the action, which doing names in errors and done in the output.
func (f *OpenMessageFlags) apply(ctx context.Context, s *Session, act openMessageAction, doing, done string) error {
	if f.Offset < 0 {
		return usageError("--offset must not be negative")
	}

	type result struct {
		Queue     string `json:"queue"`
		Group     string `json:"group"`
		Partition string `json:"partition"`
		Offset    int64  `json:"offset"`
	}
	send := func(cl *client.Client) (result, error) {
		ref := client.OpenMessageRef{Queue: f.Queue, Group: f.Group, Partition: f.Partition, Offset: f.Offset}
		err := act(cl.Admin(), ctx, ref)
		return result{f.Queue, f.Group, f.Partition, f.Offset}, named(doing+" message", err)
	}
	return request(f, s, send, func(w io.Writer, _ result) {
		printf(w, "%s offset %d of partition %s for %s\n", done, f.Offset, f.Partition, show.Group(f.Group))
	})
}

// GroupRetryCmd ends the retry delay of an open message.
type GroupRetryCmd struct{ OpenMessageFlags }

// Run implements the command.
func (c *GroupRetryCmd) Run(ctx context.Context, s *Session) error {
	return c.apply(ctx, s, (*client.Admin).RetryOpenMessage, "retry", "ended the retry delay of")
}

// GroupDeadLetterCmd dead-letters an open message.
type GroupDeadLetterCmd struct{ OpenMessageFlags }

// Run implements the command.
func (c *GroupDeadLetterCmd) Run(ctx context.Context, s *Session) error {
	return c.apply(ctx, s, (*client.Admin).DeadLetterOpenMessage, "dead-letter", "dead-lettered")
}

package cli

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"waggle/cli/internal/show"
	"waggle/cli/internal/why"
	"waggle/client"
)

// SeekCmd moves a group's cursors.
type SeekCmd struct {
	Connection
	Output
	Confirmation
	Queue     string `arg:"" help:"Queue name."`
	Group     string `default:"__QUEUE_MODE__" help:"Consumer group. Omit for queue mode."`
	Partition string `env:"-" help:"Seek in this partition only."`
	To        string `env:"-" required:"" help:"Target position: beginning, end, a date, an age or offset:N."`
}

// Help is the command's detailed help.
func (c *SeekCmd) Help() string {
	return `A date has the form 2031-04-05 or 2031-04-05T06:07:08Z, and is in UTC by default. An age has the form 2h
or 7d. offset:N needs --partition. The group's pending replays become dead letters. So do its suspended
jobs, except those that it reads again.`
}

// Run implements the command.
func (c *SeekCmd) Run(ctx context.Context, s *Session) error {
	position, offset, err := c.target()
	if err != nil {
		return err
	}
	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()
	// A seek makes a group that there is not. Who cannot tell whether it does so leaves that out.
	before, failed := cl.Delivery(ctx, client.DeliveryQuery{Queue: c.Queue, Group: c.Group, Partition: c.Partition})
	isNew := failed == nil && before.Subscription == nil && c.Group != client.QueueModeGroup
	to, err := position.resolve(ctx, cl, before)
	if err != nil {
		return err
	}

	losses := func(context.Context) ([]string, error) {
		if failed != nil {
			return nil, failed
		}
		return seekLosses(before, to, offset), nil
	}
	if err := c.confirm(ctx, s, "Seek to "+c.To, losses); err != nil {
		return err
	}

	request := client.SeekRequest{Group: c.Group, Queue: c.Queue, Partition: c.Partition, To: to, Offset: offset}
	moved, err := cl.Seek(ctx, request)
	if err != nil {
		return fmt.Errorf("seek: %w", err)
	}
	if failed == nil && before.Subscription == nil {
		noteNewGroup(s.Stderr, before, c.words(cl))
	}
	if failed == nil && before.SuspendedJobs > 0 {
		printf(s.Stderr, "waggle: %s\n", why.SeekNotice(before, c.words(cl)))
	}
	if failed == nil && before.PendingReplays > 0 {
		printf(s.Stderr, "waggle: dead-lettered %s\n", replayLine(before, "")[0])
	}
	answer := struct {
		Queue      string `json:"queue"`
		Group      string `json:"group"`
		Partitions int64  `json:"partitions"`
		NewGroup   bool   `json:"newGroup"`
	}{c.Queue, c.Group, moved, isNew}
	return c.print(s.Stdout, answer, func(w io.Writer) {
		printf(w, "moved %s on %s in %d partitions\n", c.Group, c.Queue, moved)
		if isNew {
			printf(w, "group %s is new on this queue; run `waggle group list %s` to list its groups\n",
				c.Group, show.ShellWord(c.Queue))
		}
	})
}

// target parses --to. An offset, if there is one, replaces the position.
func (c *SeekCmd) target() (queuePosition, *int64, error) {
	digits, isOffset := strings.CutPrefix(strings.ToLower(strings.TrimSpace(c.To)), "offset:")
	if !isOffset {
		position, err := parsePosition("--to", c.To)
		return position, nil, err
	}

	offset, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || offset < 0 {
		return queuePosition{}, nil, usageError("--to %q: the offset must be a whole number, 0 or more", c.To)
	}
	if c.Partition == "" {
		return queuePosition{}, nil, usageError("--to %q requires --partition: each has its own offsets", c.To)
	}
	return queuePosition{}, &offset, nil
}

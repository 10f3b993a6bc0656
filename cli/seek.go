package cli

import (
	"context"
	"fmt"
	"io"

	"waggle/cli/internal/show"
	"waggle/client"
)

// SeekCmd moves a group's cursors.
type SeekCmd struct {
	Connection
	Output
	Queue     string `arg:"" help:"Queue name."`
	Group     string `default:"__QUEUE_MODE__" help:"Consumer group. Omit for queue mode."`
	Partition string `env:"-" help:"Seek in this partition only."`
	To        string `env:"-" required:"" help:"Target position: beginning, end, a date such as 2031-04-05 or 2031-04-05T06:07:08Z (UTC by default), or an age such as 2h or 7d."`
}

// Run implements the command.
func (c *SeekCmd) Run(ctx context.Context, s *Session) error {
	position, err := parsePosition("--to", c.To)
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
	moved, err := cl.Seek(ctx, client.SeekRequest{Group: c.Group, Queue: c.Queue, Partition: c.Partition, To: to})
	if err != nil {
		return fmt.Errorf("seek: %w", err)
	}
	if failed == nil && before.Subscription == nil {
		noteNewGroup(s.Stderr, before, c.words(cl))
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

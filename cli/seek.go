package cli

import (
	"context"
	"fmt"
	"io"
	"time"

	"waggle/client"
)

// SeekCmd moves a group's cursors.
type SeekCmd struct {
	Connection
	Output
	Queue     string `arg:"" help:"Queue name."`
	Group     string `default:"__QUEUE_MODE__" help:"Consumer group. Omit for queue mode."`
	Partition string `env:"-" help:"Seek in this partition only."`
	To        string `env:"-" required:"" help:"Target position: beginning, end, a time such as 2031-04-05T06:07:08Z, or an age such as 2h."`
}

// Run implements the command.
func (c *SeekCmd) Run(ctx context.Context, s *Session) error {
	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()
	// A seek makes a group that there is not. Who cannot tell whether it does so leaves that out.
	before, failed := cl.Delivery(ctx, client.DeliveryQuery{Queue: c.Queue, Group: c.Group, Partition: c.Partition})
	isNew := failed == nil && before.Subscription == nil && c.Group != client.QueueModeGroup
	// Messages have their times from the database. Other clocks may be off by more than an age such as 30s, and the group would skip all that
	// it has not read.
	to, err := seekTarget(c.To, func() (time.Time, error) {
		if failed != nil || before.At.IsZero() { // it may not ask, or the broker is of an earlier release
			return cl.Clock(ctx)
		}
		return before.At, nil
	})
	if err != nil {
		return err
	}
	moved, err := cl.Seek(ctx, client.SeekRequest{Group: c.Group, Queue: c.Queue, Partition: c.Partition, To: to})
	if err != nil {
		return fmt.Errorf("seek: %w", err)
	}
	answer := struct {
		Queue      string `json:"queue"`
		Group      string `json:"group"`
		Partitions int64  `json:"partitions"`
		NewGroup   bool   `json:"newGroup"`
	}{c.Queue, c.Group, moved, isNew}
	return c.print(s.Stdout, answer, func(w io.Writer) {
		fmt.Fprintf(w, "moved %s on %s in %d partitions\n", c.Group, c.Queue, moved)
		if isNew {
			fmt.Fprintf(w, "group %s is new on this queue; run `waggle group list %s` to list its groups\n", c.Group, shellWord(c.Queue))
		}
	})
}

// seekTarget reads the place to go to; nil is the end. It asks what time it is only for an age.
func seekTarget(text string, now func() (time.Time, error)) (*time.Time, error) {
	switch text {
	case "end", "now":
		return nil, nil
	case "beginning":
		at := time.Unix(0, 0)
		return &at, nil
	}
	if at, err := time.Parse(time.RFC3339Nano, text); err == nil {
		return &at, nil
	}
	if age, err := time.ParseDuration(text); err == nil && age > 0 {
		at, err := now()
		if err != nil {
			return nil, fmt.Errorf("get the broker's time: %w", err)
		}
		at = at.Add(-age)
		return &at, nil
	}
	return nil, usageError("--to %q: must be beginning, end, a time such as 2031-04-05T06:07:08Z, or an age such as 2h", text)
}

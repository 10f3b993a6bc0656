package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"waggle/cli/internal/show"
	"waggle/client"
)

// queueTarget holds the arguments of commands that act on one existing queue.
type queueTarget struct {
	Connection
	Output
	Queue string `arg:"" help:"Queue name."`
}

type (
	queuePauseCmd    queueTarget
	queueResumeCmd   queueTarget
	queueVersionsCmd queueTarget
)

// Run implements the command.
func (c *queuePauseCmd) Run(ctx context.Context, s *Session) error {
	return (*queueTarget)(c).setPaused(ctx, s, true, "paused %s: pops return nothing; pushes and acks continue\n")
}

// Run implements the command.
func (c *queueResumeCmd) Run(ctx context.Context, s *Session) error {
	return (*queueTarget)(c).setPaused(ctx, s, false, "resumed %s\n")
}

func (c *queueTarget) setPaused(ctx context.Context, s *Session, paused bool, done string) error {
	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()
	// Configuring a misspelled name would create a queue. This check is cheap for a queue of any size.
	if _, _, err := cl.ChangedPartitions(ctx, c.Queue, time.Now()); err != nil {
		return fmt.Errorf("find queue: %w", err)
	}
	got, err := cl.Configure(ctx, client.Configuration{Queue: c.Queue, Options: map[string]any{"paused": paused}})
	if err != nil {
		return fmt.Errorf("configure queue: %w", err)
	}
	if len(got.Ignored) > 0 {
		return errors.New("the broker cannot pause queues: upgrade it to 0.6.0 or later")
	}
	return c.print(s.Stdout, got, func(w io.Writer) { printf(w, done, c.Queue) })
}

type queuePurgeCmd struct {
	Remote
	Confirmation
	Queue string `arg:"" help:"Queue name."`
}

// Help is the command's detailed help.
func (c *queuePurgeCmd) Help() string {
	return "Pending replays and suspended jobs become dead letters."
}

// Run implements the command.
func (c *queuePurgeCmd) Run(ctx context.Context, s *Session) error {
	send := func(cl *client.Client) (map[string]int64, error) {
		if err := c.confirm(ctx, s, "Purge queue "+c.Queue, c.losses(cl)); err != nil {
			return nil, err
		}
		purged, err := cl.PurgeQueue(ctx, c.Queue)
		return map[string]int64{"purged": purged}, named("purge queue", err)
	}
	return request(c, s, send, func(w io.Writer, got map[string]int64) {
		printf(w, "purged %s from %s\n", show.Messages(got["purged"]), c.Queue)
	})
}

// Run implements the command.
func (c *queueVersionsCmd) Run(ctx context.Context, s *Session) error {
	send := func(cl *client.Client) ([]client.VersionCount, error) {
		counts, err := cl.Versions(ctx, c.Queue)
		return counts, named("count schema versions", err)
	}
	return request(c, s, send, func(w io.Writer, counts []client.VersionCount) {
		rows := [][]string{{"VERSION", "GROUP", "PENDING", "DEAD LETTERS", "HANDLER"}}
		for _, count := range counts {
			version, handler := number(int64(count.SchemaVersion)), "needed"
			if count.SchemaVersion == 0 {
				version = "none"
			}
			if count.Pending == 0 {
				handler = "needed to replay dead letters"
			}
			rows = append(rows, []string{version, count.Group, number(count.Pending), number(count.DeadLetters), handler})
		}
		table(w, rows)
		fmt.Fprintln(w, "\nThe handler of a version that is not listed can be retired once no producer sends that version.\nA seek backwards or a new group can still read retained messages of any version.")
	})
}

package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/feature/connector"
)

type outboxReplayCmd struct {
	Remote
	Name     string    `arg:"" optional:"" help:"Outbox name. The default is the only one in the connectors file."`
	Topic    string    `env:"-" placeholder:"PATTERN" help:"Select topics: * is text without dots, and ** any text."`
	Since    string    `env:"-" help:"Select rows created from this date, or this age such as 2h."`
	Until    string    `env:"-" help:"Select rows created before this date or age."`
	ID       []string  `env:"-" sep:"none" help:"Select this row. Can be repeated."`
	DryRun   bool      `env:"-" help:"Count the rows, and change nothing."`
	ReplayID uuid.UUID `env:"-" placeholder:"UUID" help:"Continue an interrupted replay without repeating its rows."`
}

// Run implements the command.
func (c *outboxReplayCmd) Run(ctx context.Context, s *Session) error {
	if c.Topic == "" && c.Since == "" && c.Until == "" && len(c.ID) == 0 {
		return usageError("select rows with --topic, --since, --until or --id; --topic '**' selects all")
	}

	replay := func(cl *client.Client) (client.OutboxReplayResult, error) { return c.replay(ctx, cl, s.Stderr) }
	return request(&c.Remote, s, replay, c.writeResult)
}

func (c *outboxReplayCmd) replay(
	ctx context.Context, cl *client.Client, stderr io.Writer,
) (result client.OutboxReplayResult, err error) {
	replay := client.OutboxReplay{Topic: c.Topic, IDs: c.ID, DryRun: c.DryRun, ReplayID: c.ReplayID}
	replay.Since, err = failureTime(ctx, cl, "--since", c.Since)
	if err != nil {
		return result, err
	}
	replay.Until, err = failureTime(ctx, cl, "--until", c.Until)
	if err != nil {
		return result, err
	}
	name, err := c.outboxName(ctx, cl)
	if err != nil {
		return result, err
	}

	result, err = cl.ReplayOutbox(ctx, name, replay)
	refusal, isRefusal := errors.AsType[*client.Error](err)
	neverBegan := isRefusal && refusal.Status < http.StatusTooManyRequests && result.Cursor == ""
	if err != nil && !c.DryRun && !neverBegan {
		const format = "the replay is incomplete; to continue it, repeat the command with --replay-id %s\n"
		printf(stderr, format, result.ReplayID)
	}
	return result, err
}

// outboxName falls back to the built-in table, for which the broker explains why it cannot be replayed.
func (c *outboxReplayCmd) outboxName(ctx context.Context, cl *client.Client) (string, error) {
	if c.Name != "" {
		return c.Name, nil
	}

	list, err := cl.Admin().Connectors(ctx)
	if err != nil {
		return "", fmt.Errorf("list the outboxes: %w", err)
	}
	var names []string
	for _, listed := range list.Connectors {
		if listed.Kind == "outbox" && listed.Name != connector.BuiltIn {
			names = append(names, listed.Name)
		}
	}

	switch len(names) {
	case 0:
		return connector.BuiltIn, nil
	case 1:
		return names[0], nil
	}
	return "", usageError("name one of the outboxes: %s", strings.Join(names, ", "))
}

func (c *outboxReplayCmd) writeResult(w io.Writer, result client.OutboxReplayResult) {
	if c.DryRun {
		printf(w, "would replay %d\n", result.Matched)
		return
	}

	printf(w, "replayed %d\n", result.Replayed)
	if result.Skipped > 0 {
		printf(w, "skipped %d whose headers are not a JSON object of at most 64 KiB\n", result.Skipped)
	}
}

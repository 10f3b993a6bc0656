package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"waggle/api/frontend/exists"
	"waggle/cli/internal/show"
	"waggle/client"
)

// DLQDeleteCmd deletes dead letters.
type DLQDeleteCmd struct {
	Connection
	Output
	Confirmation
	Queue string `arg:"" help:"Queue name."`
	Group string `help:"Delete only this consumer group's dead letters."`

	// These are pointers, so that an empty value is refused and does not select everything.
	Contains *string `env:"-" help:"Delete only those that dlq list --contains finds."`
	Task     *string `env:"-" help:"Delete only those of this task."`
}

// Run implements the command.
func (c *DLQDeleteCmd) Run(ctx context.Context, s *Session) error {
	if isBlankFilter(c.Contains) || isBlankFilter(c.Task) {
		return usageError("--contains and --task must not be empty or only white space")
	}
	remove := c.deleteAll
	if c.Contains != nil || c.Task != nil {
		remove = c.deleteMatches
	}

	type result struct {
		Queue   string `json:"queue"`
		Deleted int64  `json:"deleted"`
	}
	send := func(cl *client.Client) (result, error) {
		deleted, err := remove(ctx, cl, s)
		if err == nil && deleted == 0 {
			noteMissing(s, c.checkNames(ctx, cl))
		}
		return result{c.Queue, deleted}, err
	}
	return request(c, s, send, func(w io.Writer, got result) {
		printf(w, "deleted %d dead letters from %s\n", got.Deleted, c.Queue)
	})
}

// isBlankFilter catches what unset variables leave of a script's argument. Most errors contain a space.
func isBlankFilter(filter *string) bool { return filter != nil && strings.TrimSpace(*filter) == "" }

func (c *DLQDeleteCmd) checkNames(ctx context.Context, cl *client.Client) error {
	err := exists.LetterGroup(ctx, cl, c.Queue, c.Group)
	if err != nil || c.Task == nil {
		return err
	}
	return exists.QueueTask(ctx, cl, c.Queue, *c.Task)
}

// deleteAll spares the dead letters that arrive after those that the question has counted.
func (c *DLQDeleteCmd) deleteAll(ctx context.Context, cl *client.Client, s *Session) (int64, error) {
	var countedAt time.Time
	count := func(ctx context.Context) ([]string, error) {
		request := client.ReplayManyRequest{Queue: c.Queue, Group: c.Group, Scope: client.ScopeQueue, DryRun: true}
		counts, err := cl.ReplayDeadLetters(ctx, request)
		countedAt = counts.To
		return c.lossLine(counts.Remaining), err
	}
	if err := c.confirm(ctx, s, "Delete them from queue "+c.Queue, count); err != nil {
		return 0, err
	}

	if countedAt.IsZero() {
		deleted, err := cl.Admin().DeleteDeadLetters(ctx, c.Queue, c.Group)
		return deleted, named("delete dead letters", err)
	}
	deleted, err := cl.Admin().DeleteDeadLettersBefore(ctx, c.Queue, c.Group, countedAt)
	if errors.Is(err, client.ErrUnsupported) {
		return 0, fmt.Errorf("nothing was deleted; --yes deletes all, also those that have just arrived: %w", err)
	}
	return deleted, named("delete dead letters", err)
}

func (c *DLQDeleteCmd) deleteMatches(ctx context.Context, cl *client.Client, s *Session) (deleted int64, _ error) {
	search := client.DeadLetterSearch{Queue: c.Queue, Group: c.Group, Limit: lettersPerSearch}
	if c.Contains != nil {
		search.Contains = *c.Contains
	}
	if c.Task != nil {
		search.Task = *c.Task
	}

	var ids []string
	err := searchLetters(ctx, cl, s, search, func(letter client.DeadLetterMessage) bool {
		ids = append(ids, letter.ID)
		return true
	})
	if err != nil {
		return 0, err
	}
	count := func(context.Context) ([]string, error) { return c.lossLine(len(ids)), nil }
	if err := c.confirm(ctx, s, "Delete them from queue "+c.Queue, count); err != nil {
		return 0, err
	}

	for _, id := range ids {
		err := cl.Admin().DeleteDeadLetter(ctx, id)
		if err == nil {
			deleted++
		} else if !errors.Is(err, client.ErrNotFound) {
			return deleted, fmt.Errorf("delete dead letters (%d were deleted): %w", deleted, err)
		}
	}
	return deleted, nil
}

func (c *DLQDeleteCmd) lossLine(letters int) []string {
	if c.Group == "" {
		return lossLine(int64(letters), "dead letter", "")
	}
	return lossLine(int64(letters), "dead letter", " of "+show.Group(c.Group))
}

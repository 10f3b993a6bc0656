package cli

import (
	"context"
	"errors"
	"fmt"

	"waggle/client"
)

// search continues the broker's bounded scans until it has enough matches, or has seen every dead letter.
func (c *DLQListCmd) search(ctx context.Context, cl *client.Client, s *Session) ([]client.DeadLetterMessage, error) {
	search := client.DeadLetterSearch{Queue: c.Queue, Group: c.Group, Contains: c.Contains, Task: c.Task}
	letters := []client.DeadLetterMessage{}
	skip := max(c.Offset, 0)
	limit := c.Limit
	if limit <= 0 {
		limit = 100 // as the broker does for a plain list
	}

	var unreadable int64
	for len(letters) < limit {
		search.Limit = skip + limit - len(letters)
		found, err := cl.SearchDeadLetters(ctx, search)
		if c.Task == "" && errors.Is(err, client.ErrUnsupported) {
			return nil, fmt.Errorf("--contains needs a broker of release 0.5.0 or later: %w", err)
		}
		if err != nil {
			return nil, named("search dead letters", err)
		}

		skipped := min(skip, len(found.Messages))
		skip -= skipped
		letters = append(letters, found.Messages[skipped:]...)
		unreadable += found.Unreadable

		if found.NextAfter == "" {
			break
		}
		search.After = found.NextAfter
	}

	if unreadable > 0 {
		printf(s.Stderr, "waggle: the payloads and headers of %d dead letters were not searched; "+
			"give the broker the key that encrypted them\n", unreadable)
	}
	return letters, nil
}

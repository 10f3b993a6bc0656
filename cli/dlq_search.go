package cli

import (
	"context"

	"waggle/client"
)

// lettersPerSearch is the most matches that one request asks for.
const lettersPerSearch = 1000

// search returns the matches from the offset up to the limit.
func (c *DLQListCmd) search(ctx context.Context, cl *client.Client, s *Session) ([]client.DeadLetterMessage, error) {
	skip := max(c.Offset, 0)
	limit := c.Limit
	if limit <= 0 {
		limit = 100 // as the broker does for a plain list
	}
	search := client.DeadLetterSearch{Queue: c.Queue, Group: c.Group, Contains: c.Contains, Task: c.Task}
	search.Limit = min(skip+limit, lettersPerSearch)

	letters := []client.DeadLetterMessage{}
	err := searchLetters(ctx, cl, s, search, func(letter client.DeadLetterMessage) bool {
		if skip > 0 {
			skip--
			return true
		}
		letters = append(letters, letter)
		return len(letters) < limit
	})
	return letters, err
}

// searchLetters continues the broker's bounded scans until take returns false, or every dead letter has been seen.
func searchLetters(
	ctx context.Context, cl *client.Client, s *Session, search client.DeadLetterSearch,
	take func(client.DeadLetterMessage) bool,
) error {
	var unreadable int64
	for wantsMore := true; wantsMore; {
		found, err := cl.Admin().SearchDeadLetters(ctx, search)
		if err != nil {
			return named("search dead letters", err)
		}

		for _, letter := range found.Messages {
			wantsMore = wantsMore && take(letter)
		}
		unreadable += found.Unreadable
		search.After = found.NextAfter
		wantsMore = wantsMore && search.After != ""
	}

	if unreadable > 0 {
		printf(s.Stderr, "waggle: the payloads and headers of %d dead letters were not searched; "+
			"give the broker the key that encrypted them\n", unreadable)
	}
	return nil
}

package cli

import (
	"context"
	"io"

	"waggle/client"
)

type queueUnmarkCmd queueTarget

// Run implements the command.
func (c *queueUnmarkCmd) Run(ctx context.Context, s *Session) error {
	send := func(cl *client.Client) (map[string]bool, error) {
		unmarked, err := cl.Admin().UnmarkQueue(ctx, c.Queue)
		return map[string]bool{"unmarked": unmarked}, named("unmark queue", err)
	}
	return request(c, s, send, func(w io.Writer, got map[string]bool) {
		if got["unmarked"] {
			printf(w, "removed the Kafka mark of %s\n", c.Queue)
		} else {
			printf(w, "%s has no Kafka mark\n", c.Queue)
		}
	})
}

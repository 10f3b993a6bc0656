package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"waggle/client"
)

func requireLetterSource(ctx context.Context, cl *client.Client, queue, group string) error {
	if queue != "" {
		_, err := cl.Delivery(ctx, client.DeliveryQuery{Queue: queue, Brief: true})
		if errors.Is(err, client.ErrNotFound) {
			return fmt.Errorf("no such queue: %q", queue)
		}
	}
	if group == "" {
		return nil
	}
	groups, err := cl.QueueGroups(ctx, queue)
	if err == nil && !slices.ContainsFunc(groups, func(g client.GroupSummary) bool { return g.Name == group }) {
		return fmt.Errorf("no such group: %q", group)
	}
	return err
}

package queuecopy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"waggle/client"
)

// CheckGroupSupport returns an error if a group of one of the queues has settings that the target cannot store. It
// changes nothing on either side.
func CheckGroupSupport(ctx context.Context, from, to *client.Client, queues []string) error {
	groups, err := from.Admin().Groups(ctx)
	if err != nil {
		return fmt.Errorf("list the source's groups: %w", err)
	}

	i := slices.IndexFunc(groups, func(g client.GroupSummary) bool {
		return slices.Contains(queues, g.Queue) && orDefaults(g.Settings) != defaultSettings
	})
	if i < 0 {
		return nil
	}

	err = probeGroupSettings(ctx, to, groups[i])
	if errors.Is(err, client.ErrUnsupported) {
		return fmt.Errorf("group %q of queue %q has settings that the target cannot store: upgrade the target and run "+
			"`waggle migrate finalize` there, or reset them with `waggle group configure`",
			groups[i].Name, groups[i].Queue)
	}
	if err != nil {
		return fmt.Errorf("check the target's support for group settings: %w", err)
	}
	return nil
}

// probeGroupSettings returns ErrUnsupported if the broker is too old, or its upgrade is not finalized.
func probeGroupSettings(ctx context.Context, c *client.Client, group client.GroupSummary) error {
	_, err := c.GroupSettings(ctx, group.Name, group.Queue)
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return err
	}

	// Settings can be read before finalize. This pop needs it, and matches no queue.
	_, err = c.Pop(ctx, client.PopRequest{Namespace: namespace + "-" + uuid.NewString(), Delivery: client.PerKey})
	return err
}

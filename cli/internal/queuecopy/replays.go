package queuecopy

import (
	"context"
	"errors"
	"fmt"

	"waggle/client"
)

// checkReplays fails while a group at the source has pending replays. They are not in the log, and their offsets count
// as settled, so the target would never deliver them.
func (q *Queue) checkReplays(ctx context.Context) error {
	groups, err := q.From.QueueGroups(ctx, q.Name)
	if err != nil {
		return err
	}

	var problems []error
	for i := range groups {
		group := &groups[i]
		if group.TotalLag == 0 {
			continue
		}

		state, err := q.From.Delivery(ctx, client.DeliveryQuery{Queue: q.Name, Group: group.Name})
		if err != nil {
			return fmt.Errorf("group %q: count pending replays: %w", group.Name, err)
		}
		if state.PendingReplays > 0 {
			problems = append(problems, fmt.Errorf("group %q has %d replayed dead letters at the source, which are "+
				"not copied; let its consumers settle them there, and copy again", group.Name, state.PendingReplays))
		}
	}
	return errors.Join(problems...)
}

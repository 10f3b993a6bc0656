package queuecopy

import (
	"context"
	"errors"
	"fmt"

	"waggle/client"
)

// checkFlows fails while a flow of the queue can still start jobs at the source. The target would never start them.
func (q *Queue) checkFlows(ctx context.Context) error {
	// In this order, a flow that fails meanwhile is found too.
	for _, state := range []client.FlowState{client.FlowRunning, client.FlowFailed} {
		id, err := q.findFlow(ctx, state)
		switch {
		case errors.Is(err, client.ErrUnsupported): // the source's release or schema has no flows
			return nil
		case errors.Is(err, client.ErrForbidden): // such a release also refuses unknown routes to a read-only token
			if q.Warn != nil {
				q.Warn(fmt.Sprintf("queue %q: the source does not list flows; releases before 0.6.0 have none", q.Name))
			}
			return nil
		case err != nil:
			return fmt.Errorf("list the source's flows: %w", err)
		case id != "":
			return fmt.Errorf("the source has the %s flow %q, and flows are not copied; let it complete there or "+
				"end it with `waggle flow cancel`, and copy again (`waggle flow list --state %[1]s` shows any others)",
				state, id)
		}
	}
	return nil
}

// findFlow returns the ID of one of the queue's flows in a state, or nothing.
func (q *Queue) findFlow(ctx context.Context, state client.FlowState) (string, error) {
	query := client.FlowQuery{Queue: q.Name, State: state, Limit: 1}
	for {
		page, err := q.From.Flows(ctx, query)
		if len(page.Rows) > 0 {
			return page.Rows[0].ID, nil
		}
		if err != nil || !page.Truncated {
			return "", err
		}
		query.After = page.NextAfter
	}
}

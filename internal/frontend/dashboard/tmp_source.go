package dashboard

import (
	"errors"
	"fmt"
	"net/http"
	"slices"

	"waggle/client"
)

func (v *visit) requireLetterSource(queue, group string) error {
	if queue != "" {
		_, err := v.client.Delivery(v.ctx, client.DeliveryQuery{Queue: queue, Brief: true})
		if errors.Is(err, client.ErrNotFound) {
			return refuse(http.StatusNotFound, fmt.Sprintf("No such queue: %q", queue))
		}
	}
	if group == "" {
		return nil
	}
	groups, err := v.client.QueueGroups(v.ctx, queue)
	if err == nil && !slices.ContainsFunc(groups, func(g client.GroupSummary) bool { return g.Name == group }) {
		return refuse(http.StatusNotFound, fmt.Sprintf("No such group: %q", group))
	}
	return err
}

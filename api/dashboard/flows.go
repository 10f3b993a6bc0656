package dashboard

import (
	"fmt"

	"waggle/api/frontend/exists"
	"waggle/client"
)

var flowBadges = map[client.FlowState]cell{
	client.FlowRunning:   badge("Running", "blue"),
	client.FlowFailed:    badge("Failed", "bad"),
	client.FlowCompleted: badge("Completed", "good"),
	client.FlowCancelled: badge("Cancelled", ""),
}

var blockedBadge = badge("Blocked", "warn")

func flowBadge(flow *client.Flow) cell {
	return choose(flow.Blocked != "", blockedBadge, flowBadges[flow.State])
}

func currentStage(flow *client.Flow) string {
	return fmt.Sprintf("%d of %d", flow.Stage+1, flow.StageCount)
}

func (v *visit) flows() {
	query := client.FlowQuery{
		Queue: v.filter("queue", "Queue"), State: client.FlowState(v.param("state")),
		After: v.param("after"), Limit: pageSize,
	}
	if id := v.filter("flow", "Flow ID"); id != "" {
		v.next = href("flow", "flow", id)
		return
	}
	v.Filters = append(v.Filters, field{Name: "state", Type: "hidden", Value: v.param("state")})

	page, err := v.client.Flows(v.ctx, query)
	if !v.ok(err) || len(page.Rows) == 0 && !v.found(exists.Queue(v.ctx, v.client, query.Queue)) {
		return
	}

	s := v.section("Newest first", "Flow", "Name", "State", "Stage", "#Jobs", "Created", "Ended")
	s.Empty = choose(page.Truncated, "None of the flows searched so far matches. Next continues with older ones.",
		"No flows found. A flow runs jobs in stages, and is listed until seven days after its end.")
	states := []client.FlowState{"", client.FlowRunning, client.FlowFailed, client.FlowCompleted, client.FlowCancelled}
	for _, state := range states {
		filter := link(choose(state == "", "All", flowBadges[state].Text), v.here("state", string(state), "after", ""))
		filter.Current = state == query.State
		s.Links = append(s.Links, filter)
	}
	v.nextAfter(s, page.Truncated, page.NextAfter)

	const shownID = 36 // a UUID stays whole
	for i := range page.Rows {
		flow := &page.Rows[i]
		s.add(link(shorten(flow.ID, shownID), href("flow", "flow", flow.ID)), text(visible(flow.Name)), flowBadge(flow),
			text(currentStage(flow)), number(flow.Jobs), moment(&flow.CreatedAt), moment(&flow.EndedAt))
	}
}

package why

import (
	"context"

	"waggle/client"
	"waggle/internal/domain/health"
)

// findSize returns nil if the queue has neither a limit nor completed retention, or if the broker cannot tell.
func (f *Facts) findSize(ctx context.Context, cl *client.Client) *client.QueueSize {
	if f.option("maxBytes") == 0 && f.option("completedRetentionSeconds") == 0 {
		return nil
	}
	size, err := cl.QueueSize(ctx, f.asked.Queue)
	if err != nil {
		return nil
	}
	return &size
}

// ExplainSize says why sends fail and why the queue does not shrink. These reasons concern the whole queue.
func ExplainSize(f *Facts) (reasons []Reason) {
	if f.size == nil {
		return nil
	}
	add := func(name string, finding *health.Finding) {
		reasons = append(reasons, Reason{Name: name, Text: finding.Summary + ".", Remedy: finding.Remedy})
	}

	size := health.Size{Report: f.size, Flags: f.connection}
	if size.Full {
		add("queue_full", size.CheckLimit())
	} else if size.NearlyFull() {
		add("queue_nearly_full", size.CheckLimit())
	}
	for _, finding := range size.CheckHolders() {
		add("retention_held_back", finding)
	}

	if size.Policy.Drops() && size.EvictedLastDay > 0 {
		reasons = append(reasons, Reason{
			Name: "dropped", Messages: size.EvictedLastDay,
			Text: "whenFull is dropOldest: " + health.Counted(size.EvictedLastDay, "unconsumed message") +
				" removed in the last day.",
			Remedy: "Add consumers, or raise maxBytes with `" + f.queueCommand("queue configure") + "`.",
		})
	}
	return reasons
}

package cli

import (
	"context"
	"net/http"

	"go.uber.org/zap"

	"waggle/cli/internal/why"
	"waggle/client"
	"waggle/internal/frontend/dashboard"
)

// withDashboard gives the dashboard the diagnosis of `waggle why`.
func withDashboard(api http.Handler, peers http.RoundTripper, logger *zap.Logger) http.Handler {
	return dashboard.New(api, peers, logger, func(ctx context.Context, c *client.Client, queue, group string) (_ *client.Delivery, reasons []dashboard.Reason, _ error) {
		facts, err := why.Gather(ctx, c, client.DeliveryQuery{Queue: queue, Group: group}, nil)
		if err != nil {
			return nil, nil, err
		}
		for _, r := range why.Explain(facts) {
			reasons = append(reasons, dashboard.Reason{
				Text: r.Text, Remedy: r.Remedy, Blocks: facts.Blocks(r), Routine: why.IsRoutine(r),
			})
		}
		return facts.Delivery(), reasons, nil
	})
}

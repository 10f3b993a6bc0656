package cli

import (
	"context"
	"net/http"

	"go.uber.org/zap"

	"waggle/api/dashboard"
	"waggle/cli/internal/why"
	"waggle/client"
	"waggle/node"
)

func withDashboard(api http.Handler, peers http.RoundTripper, logger *zap.Logger) http.Handler {
	parts := api.(node.DashboardAPI)
	return dashboard.New(dashboard.Config{
		API: parts.Handler, Peers: peers, Verifier: parts.Verifier, Submissions: parts.Submissions,
		Logger: logger, Diagnose: diagnoseForDashboard, DiagnoseJob: diagnoseJobForDashboard,
	})
}

// diagnoseForDashboard gives the dashboard the diagnosis of `waggle why`.
func diagnoseForDashboard(
	ctx context.Context, c *client.Client, queue, group string,
) (_ *client.Delivery, reasons []dashboard.Reason, _ error) {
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
}

// diagnoseJobForDashboard gives the dashboard the diagnosis of `waggle why --job`.
func diagnoseJobForDashboard(ctx context.Context, c *client.Client, job client.JobRef) ([]dashboard.Reason, error) {
	facts, err := why.GatherJob(ctx, c, job, nil)
	if err != nil {
		return nil, err
	}

	var reasons []dashboard.Reason
	for _, r := range why.ExplainJob(facts) {
		reasons = append(reasons, dashboard.Reason{Text: r.Text, Remedy: r.Remedy})
	}
	return reasons, nil
}

package cli

import (
	"context"
	"net/http"

	"waggle/cli/internal/why"
	"waggle/client"
	"waggle/internal/frontend/dashboard"
	"waggle/node"
)

func withDashboard(parts node.DashboardParts) http.Handler {
	return dashboard.New(dashboard.Config{
		API: parts.API, Peers: parts.Peers, Verifier: parts.Verifier, Submissions: parts.Submissions,
		Logger: parts.Logger, Diagnose: diagnoseForDashboard, DiagnoseJob: diagnoseJobForDashboard,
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

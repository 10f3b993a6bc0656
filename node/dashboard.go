package node

import (
	"net/http"

	"waggle/api/auth"
	"waggle/feature/submission"
)

// DashboardAPI serves this broker's routes to its dashboard, and has what the dashboard needs beside them.
type DashboardAPI struct {
	http.Handler
	// Verifier is nil without authentication.
	Verifier *auth.Verifier
	// Submissions records the forms that have taken effect.
	Submissions *submission.Log
}

// withDashboard puts the dashboard, if there is one, in front of the API.
func (n *Node) withDashboard(api http.Handler) http.Handler {
	if n.config.Dashboard == nil {
		return api
	}
	served := DashboardAPI{Handler: api, Verifier: n.verifier, Submissions: submission.NewLog(n.db)}
	return n.config.Dashboard(served, n.peers.Transport(n.peerTransport()), n.logger.Named("dashboard"))
}

package node

import (
	"net/http"

	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/internal/feature/submission"
)

// DashboardParts is what a broker gives its dashboard.
type DashboardParts struct {
	// API serves this broker's routes.
	API http.Handler
	// Peers reaches the other brokers.
	Peers http.RoundTripper
	// Verifier is nil without authentication.
	Verifier *auth.Verifier
	// Submissions records the forms that have taken effect.
	Submissions *submission.Log
	// Logger receives a line for each action.
	Logger *zap.Logger
}

// withDashboard puts the dashboard, if there is one, in front of the API.
func (n *Node) withDashboard(api http.Handler) http.Handler {
	if n.config.Dashboard == nil {
		return api
	}
	return n.config.Dashboard(DashboardParts{
		API: api, Peers: n.peers.Transport(n.peerTransport()), Verifier: n.verifier,
		Submissions: submission.NewLog(n.db), Logger: n.logger.Named("dashboard"),
	})
}

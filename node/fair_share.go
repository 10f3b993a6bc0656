package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"waggle/internal/lib/fairshare"
)

// newGate returns the gate that all protocols share, and registers its metrics. It returns nil if the broker cannot
// tell callers apart, or is set not to.
func (n *Node) newGate() *fairshare.Gate {
	var gate *fairshare.Gate
	knowsCallers := n.config.Tenancy || n.config.JWTEnabled || n.config.APIKeys
	if knowsCallers && !n.config.NoFairShare {
		gate = fairshare.NewGate()
	}

	n.registry.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "waggle_fair_share_limit",
			Help: "Concurrent requests per tenant while a quiet caller is protected; otherwise 0.",
		}, func() float64 { return gate.Stats().Limit }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "waggle_fair_share_wait_seconds_total",
			Help: "Time that requests have waited for their turn.",
		}, func() float64 { return gate.Stats().Waited.Seconds() }),
	)
	return gate
}

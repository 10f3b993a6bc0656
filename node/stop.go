package node

import (
	"context"
	"time"

	"waggle/internal/lib/retry"

	"go.uber.org/zap"
)

// A stop takes the drain delay and at most these two: one for stepping down, and one for what follows the delay.
// Whoever kills brokers that do not stop has to wait for longer.
const (
	resignPatience = 5 * time.Second
	stopPatience   = 20 * time.Second
)

// Stop takes the broker out of service without losing a call: it is not ready at once, resigns, lets clients go over
// the drain delay, and closes when nothing is in flight any more.
func (n *Node) Stop(ctx context.Context) error {
	n.logger.Info("stopping", zap.Duration("drain_delay", n.config.DrainDelay))
	n.draining.Store(true)
	n.discovery.Refresh()
	if readiness := n.readiness.Load(); readiness.Code == "" {
		n.setReadiness(false, "WG0002", "draining")
	}
	resign, cancel := context.WithTimeout(ctx, resignPatience)
	if n.campaign != nil {
		if err := n.campaign.stop(resign); err != nil {
			n.logger.Warn("leader election did not stop in time", zap.String("code", "WG0005"), zap.Error(err))
		}
	}
	cancel()
	n.drain(ctx)
	n.drainFrontends()
	if n.db != nil {
		n.db.ShortenOutageWaits()
	}
	ctx, cancel = context.WithTimeout(ctx, stopPatience)
	defer cancel()
	err := n.parts.down(ctx)
	n.logger.Info("stopped")
	return err
}

// drain tells the others, and lets parked pops go.
func (n *Node) drain(ctx context.Context) {
	if n.mesh != nil {
		n.mesh.SetDraining(true)
	}
	n.hurryHeartbeat()
	if n.broker == nil {
		return
	}
	n.broker.Drain(n.config.DrainDelay)
	_ = retry.Sleep(ctx, n.config.DrainDelay)
}

package node

import (
	"context"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/internal/domain/switches"
	"waggle/internal/lib/retry"
	"waggle/mesh"
)

// settingsQueue stands, under no tenant, for the switches of the cluster in invalidations: frames can only name queues.
// A broker that does not know the meaning forgets a queue that it never had.
const settingsQueue = "settings"

// settingsHeard is how long a change waits before it is reported as done, so that the others have heard of it. Those
// that no hint reaches see it with their next heartbeat.
const settingsHeard = 250 * time.Millisecond

// maintenance switches what holds for all brokers.
type maintenance Node

// PopMaintenance implements api.Maintenance.
func (m *maintenance) PopMaintenance(ctx context.Context) (bool, error) {
	on, err := (*Node)(m).readSettings(ctx)
	return on.Has(switches.PopsPaused), err
}

// SetPopMaintenance implements api.Maintenance.
func (m *maintenance) SetPopMaintenance(ctx context.Context, on bool) error {
	return (*Node)(m).setSwitch(ctx, switches.PopsPaused, on)
}

// Current implements switches.Board.
func (m *maintenance) Current() switches.Set { return switches.Set(m.switches.Load()) }

// Change implements switches.Board.
func (m *maintenance) Change(ctx context.Context, on, off switches.Set) error {
	return (*Node)(m).setSwitches(ctx, on, off)
}

func (n *Node) setSwitch(ctx context.Context, which switches.Set, on bool) error {
	if on {
		return n.setSwitches(ctx, which, 0)
	}
	return n.setSwitches(ctx, 0, which)
}

// setSwitches stores the change and tells the other brokers.
func (n *Node) setSwitches(ctx context.Context, on, off switches.Set) error {
	_, err := n.syncSettings(ctx, func(ctx context.Context) (switches.Set, error) { return n.db.SetSwitches(ctx, on, off) })
	if err != nil || n.mesh == nil {
		return err
	}
	n.mesh.SendInvalidation(mesh.Invalidation{Tenant: uuid.Nil, TenantKnown: true, Queue: settingsQueue, OptionsChanged: true})
	_ = retry.Sleep(ctx, settingsHeard)
	return nil
}

// readSettings makes this broker follow what is stored.
func (n *Node) readSettings(ctx context.Context) (switches.Set, error) {
	return n.syncSettings(ctx, n.db.Switches)
}

func (n *Node) syncSettings(ctx context.Context, query func(context.Context) (switches.Set, error)) (switches.Set, error) {
	n.settingsMu.Lock()
	defer n.settingsMu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout) // the heartbeat waits for the lock
	defer cancel()
	on, err := query(ctx)
	if err != nil {
		return 0, unavailable(err)
	}
	n.follow(on)
	return on, nil
}

// follow is called with settingsMu held, so that what was read before a change does not undo it.
func (n *Node) follow(on switches.Set) {
	n.switches.Store(uint32(on))
	paused := on.Has(switches.PopsPaused)
	if paused != n.broker.PopsPaused() {
		n.logger.Info("pop maintenance switched", zap.Bool("on", paused))
	}
	n.broker.PausePops(paused)
	if n.spool != nil {
		n.spool.SetMaintenance(on.Has(switches.PushesSpooled))
	}
}

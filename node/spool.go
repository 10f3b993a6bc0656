package node

import (
	"cmp"
	"context"
	"time"

	"waggle/api"
	"waggle/internal/feature/spool"
	"waggle/internal/lib/switches"
)

const (
	defaultSpoolBytes = 4 << 30
	minSpoolBytes     = 4 << 10
	// startupReplay and shutdownReplay bound how long a start and a stop wait for the spool to be replayed.
	startupReplay  = 30 * time.Second
	shutdownReplay = 5 * time.Second
)

func (n *Node) openSpool(ctx context.Context) (err error) {
	if n.config.SpoolDir == "" {
		return nil
	}
	n.spool, err = spool.Open(ctx, spool.Config{
		Dir: n.config.SpoolDir, MaxBytes: cmp.Or(n.config.SpoolBytes, defaultSpoolBytes), Cluster: n.installation.ClusterID,
		Name: n.config.Name, StartID: n.startID, Keys: n.keys, Broker: n.broker, DB: n.db, Logger: n.logger.Named("spool"),
	})
	if err != nil {
		return &ConfigError{Flag: "spool-dir", Value: n.config.SpoolDir, Cause: "must be a directory that the broker can read, write and lock: " + err.Error()}
	}
	n.parts.undo("spool", func(context.Context) error { n.spool.Close(); return nil })
	return nil
}

// startReplay gives leftover files a head start on new requests.
func (n *Node) startReplay(ctx context.Context) {
	if n.spool.Register(n.registry); n.spool == nil {
		return
	}
	await := func(ctx context.Context, limit time.Duration) {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		n.spool.AwaitReplay(ctx)
	}
	n.spool.Start()
	n.parts.undo("spool replay", func(ctx context.Context) error { await(ctx, shutdownReplay); return nil })
	await(ctx, startupReplay)
}

// dataPlane returns the broker behind its spool, if it has one.
func (n *Node) dataPlane() (api.Broker, api.Spool) {
	if n.spool == nil {
		return n.broker, nil
	}
	return n.spool, spoolControl{n.spool, n}
}

type spoolControl struct {
	*spool.Spool
	node *Node
}

// SetPushMaintenance implements api.Spool.
func (c spoolControl) SetPushMaintenance(ctx context.Context, on bool) error {
	return c.node.setSwitch(ctx, switches.PushesSpooled, on)
}

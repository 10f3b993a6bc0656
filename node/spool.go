package node

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/api"
	"waggle/broker/seal"
	"waggle/feature/connector/host"
	"waggle/feature/spool"
	"waggle/internal/domain/switches"
	"waggle/internal/storage/pgconnect"
)

const (
	defaultSpoolBytes = 4 << 30
	minSpoolBytes     = 4 << 10
	// startupReplay and shutdownReplay bound how long a start and a stop wait for the spool to be replayed.
	startupReplay  = 30 * time.Second
	shutdownReplay = 5 * time.Second
)

// openSpool gives the data plane its spool, which is open already if the broker started during an outage.
func (n *Node) openSpool(ctx context.Context) error {
	if n.config.SpoolDir == "" {
		return nil
	}

	cluster := n.installation.ClusterID
	if n.spool != nil && n.spool.Cluster() != cluster {
		// What has been spooled is for another installation. The new spool keeps those files and reports them.
		n.spool.Close()
		n.spool = nil
	}
	if n.spool == nil {
		if err := n.openSpoolFor(ctx, cluster, n.keys); err != nil {
			return err
		}
	}

	// The keys come first, because a start during an outage serves as soon as the installation is recorded.
	err := spool.RecordKeys(n.config.SpoolDir, n.databaseAddress(), n.usesKeys)
	if err == nil {
		err = spool.RecordInstallation(n.config.SpoolDir, n.databaseAddress(), cluster)
	}
	if err != nil {
		n.logger.Warn("cannot write to the spool", zap.String("code", "WG0441"), zap.Error(err))
	}
	return nil
}

// forgetSpoolInstallation keeps a start during an outage from spooling for a cluster that is known to be gone.
func (n *Node) forgetSpoolInstallation() {
	if n.config.SpoolDir == "" {
		return
	}
	if err := spool.ForgetInstallation(n.config.SpoolDir, n.databaseAddress(), n.installation.ClusterID); err != nil {
		n.logger.Warn("cannot write to the spool", zap.String("code", "WG0441"), zap.Error(err))
	}
}

func (n *Node) openSpoolFor(ctx context.Context, cluster uuid.UUID, keys *seal.Keyring) error {
	opened, err := spool.Open(ctx, spool.Config{
		Dir: n.config.SpoolDir, MaxBytes: cmp.Or(n.config.SpoolBytes, defaultSpoolBytes), Cluster: cluster,
		Name: n.config.Name, StartID: n.startID, Keys: keys, Broker: n.broker, DB: n.db,
		Logger: n.logger.Named("spool"), Sections: host.SpoolSections(n.reloads.file),
	})
	if err != nil {
		return &ConfigError{Flag: "spool-dir", Value: n.config.SpoolDir, Cause: "must be a directory that the broker can read, write and lock: " + err.Error()}
	}

	n.spool = opened
	n.closeSpoolOnStop()
	return nil
}

// closeSpoolOnStop makes the spool close before everything that has been started so far.
func (n *Node) closeSpoolOnStop() {
	current := n.spool
	n.parts.undo("spool", func(context.Context) error { current.Close(); return nil })
}

// databaseAddress identifies the database and schema without its credentials. It is empty if the URL is invalid.
func (n *Node) databaseAddress() string {
	config, err := pgconnect.Parse(n.db.URL())
	if err != nil {
		return ""
	}

	hosts := []string{net.JoinHostPort(config.Host, strconv.Itoa(int(config.Port)))}
	for _, fallback := range config.Fallbacks {
		hosts = append(hosts, net.JoinHostPort(fallback.Host, strconv.Itoa(int(fallback.Port))))
	}
	slices.Sort(hosts) // load_balance_hosts shuffles them
	address := strings.Join(slices.Compact(hosts), ",") + "/" + cmp.Or(config.Database, config.User)

	if schema := n.db.Schema(); !schema.IsDefault() {
		address += "\x00" + schema.String() // no database name has this byte
	}
	return address
}

// startReplay gives leftover files a head start on new requests.
func (n *Node) startReplay(ctx context.Context) {
	n.spool.Register(n.registry)
	if n.spool == nil {
		return
	}
	await := func(ctx context.Context, limit time.Duration) {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		n.spool.AwaitReplay(ctx)
	}

	n.spool.Attach(n.broker)
	n.spool.SetSink(n.features.Load().connectors.Replay)
	n.spool.Start()
	n.closeSpoolOnStop() // replay needs the data plane and the connectors' tables
	n.parts.undo("spool replay", func(ctx context.Context) error { await(ctx, shutdownReplay); return nil })
	if n.spoolOnly == nil { // otherwise the broker is serving already
		await(ctx, startupReplay)
	}
}

// connectors returns the broker's connectors, with HTTP sources that use the spool if there is one.
func (n *Node) connectors() api.Connectors {
	connectors := n.features.Load().connectors
	if n.spool == nil {
		return connectors
	}
	return host.Spooling{Host: connectors, Spool: n.spool}
}

// dataPlane returns the broker behind its spool, if it has one.
func (n *Node) dataPlane() (api.DataPlane, api.Spool) {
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

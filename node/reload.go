package node

import (
	"context"
	"fmt"
	"os"

	"go.uber.org/zap"

	"waggle/feature/connector"
	"waggle/feature/connector/host"
)

// ConnectorReload lets a running broker take another connectors file. `waggle serve --connectors` sets it.
type ConnectorReload struct {
	// Requests causes a reload at each signal. It may be nil.
	Requests <-chan os.Signal
	// Load reads and checks the file. Its error holds no secret.
	Load func() (*connector.File, error)
}

// reloadState belongs to Start, and then to the part that serves reloads.
type reloadState struct {
	// file is the connectors file in effect, or nil.
	file *connector.File
	// refusal is the error of the last reload, or nil.
	refusal error
	// spoolOnly has the HTTP sources of a broker that is waiting for its database.
	spoolOnly *host.Host
}

// startReloads serves reloads, beginning with one that was requested during the start.
func (n *Node) startReloads() {
	connectors := n.features.Load().connectors
	connectors.ReportReload(n.reloads.refusal)

	serving := n.parts.start("connector reloads", func(ctx context.Context) error {
		for {
			select {
			case <-n.config.ConnectorReload.Requests:
				n.reloadConnectors(ctx, connectors)
			case <-ctx.Done():
				return nil
			}
		}
	})
	n.parts.undo("connector reloads", serving.stop)
}

// reloadWithoutDatabase serves a pending reload of a broker that is waiting for its database.
func (n *Node) reloadWithoutDatabase(ctx context.Context) {
	select {
	case <-n.config.ConnectorReload.Requests:
		n.reloadConnectors(ctx, n.reloads.spoolOnly)
	default:
	}
}

// reloadConnectors keeps the file in effect on any error.
func (n *Node) reloadConnectors(ctx context.Context, connectors *host.Host) {
	changes, err := n.replaceConnectors(ctx, connectors)
	n.reloads.refusal = err
	connectors.ReportReload(err)
	if err != nil {
		n.logger.Error("connectors file not reloaded", zap.String("code", "WG0830"), zap.Error(err))
		return
	}

	n.reloads.file = connectors.File()
	n.warnOfSettings(n.reloads.file)
	n.auditReload(ctx, changes)
	n.logger.Info("connectors file reloaded", zap.String("fingerprint", n.reloads.file.Fingerprint),
		zap.Strings("added", firstNames(changes.Added)), zap.Strings("changed", firstNames(changes.Changed)),
		zap.Strings("removed", firstNames(changes.Removed)))
}

// warnOfSettings logs the settings of a connectors file that have no effect. file may be nil.
func (n *Node) warnOfSettings(file *connector.File) {
	if file == nil {
		return
	}
	for _, warning := range file.Warnings {
		n.logger.Warn("connector setting has no effect", zap.String("code", "WG0831"), zap.Error(warning))
	}
}

func (n *Node) replaceConnectors(ctx context.Context, connectors *host.Host) (host.Changes, error) {
	file, err := n.config.ConnectorReload.Load()
	if err != nil {
		return host.Changes{}, err
	}
	if err := n.config.CheckSources(file); err != nil {
		return host.Changes{}, err
	}

	return connectors.Reload(ctx, file, func() error {
		if n.spool == nil {
			return nil
		}
		if err := n.spool.AddSections(ctx, host.SpoolSections(file)); err != nil {
			return fmt.Errorf("open the spool of a new source: %w", err)
		}
		return nil
	})
}

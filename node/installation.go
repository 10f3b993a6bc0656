package node

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"waggle/feature/connector"
	"waggle/internal/lib/retry"
	"waggle/internal/storage/namespace"
	pgcluster "waggle/pg/cluster"
)

const (
	// compareConnectorsEvery is how soon a running broker notices a new peer's connectors. That peer warns at once.
	compareConnectorsEvery = time.Minute
	// loggedNames bounds each list of names in a log entry.
	loggedNames = 20
)

func (c *Config) checkSchema(refuse func(flag string, value any, cause string)) {
	if _, err := namespace.Parse(c.Schema); err != nil {
		refuse("schema", c.Schema, err.Error())
	}
}

// announce logs which cluster the broker has joined, and starts comparing its connectors with those of its peers.
// Services that share a schema by mistake form one cluster, and nothing else would show it.
func (n *Node) announce() {
	var peers []string
	for _, broker := range n.liveBrokers() {
		if broker.Name != n.config.Name {
			peers = append(peers, broker.Name)
		}
	}
	peers = slices.Compact(peers) // a restarted broker is listed twice for a while

	n.logger.Info("joined the cluster", zap.Stringer("schema", n.db.Schema()),
		zap.Stringer("cluster_id", n.installation.ClusterID), zap.Int("peers", len(peers)),
		zap.Strings("peer_names", firstNames(peers)))

	comparison := n.parts.start("connector comparison", n.compareConnectors)
	n.parts.undo("connector comparison", comparison.stop)
}

// compareConnectors warns once for each peer that has other connectors than this broker.
func (n *Node) compareConnectors(ctx context.Context) error {
	var reported []pgcluster.ConnectorSet

	for ; ctx.Err() == nil; _ = retry.Sleep(ctx, compareConnectorsEvery) {
		names := connectorNames(n.features.Load().connectors.File())
		own := pgcluster.ConnectorSet{StartID: n.startID, Broker: n.config.Name, Connectors: names}
		sets, err := n.exchangeConnectors(ctx, own)
		if err != nil {
			continue // the heartbeat reports an outage
		}

		differing := differingFrom(own, sets)
		for _, peer := range differing {
			if !hasStart(reported, peer) {
				n.warnOfConnectors(own, peer)
			}
		}
		reported = differing
	}
	return nil
}

// exchangeConnectors returns the sets of all live brokers. It reads them after it has published its own, so that of
// two brokers that start together, at least one sees the other.
func (n *Node) exchangeConnectors(ctx context.Context, own pgcluster.ConnectorSet) ([]pgcluster.ConnectorSet, error) {
	ctx, cancel := context.WithTimeout(ctx, compareConnectorsEvery)
	defer cancel()

	sets, err := pgcluster.ConnectorSets(ctx, n.db)
	isOwn := func(set pgcluster.ConnectorSet) bool {
		return set.StartID == own.StartID && slices.Equal(set.Connectors, own.Connectors)
	}
	if err != nil || slices.ContainsFunc(sets, isOwn) {
		return sets, err
	}

	if err := pgcluster.PublishConnectors(ctx, n.db, own.StartID, own.Connectors); err != nil {
		return nil, err
	}
	return pgcluster.ConnectorSets(ctx, n.db)
}

func (n *Node) warnOfConnectors(own, peer pgcluster.ConnectorSet) {
	n.logger.Warn("brokers of this cluster have different connectors", zap.String("code", "WG0090"),
		zap.Stringer("schema", n.db.Schema()), zap.String("peer", peer.Broker),
		zap.Strings("only_here", firstNames(without(own.Connectors, peer.Connectors))),
		zap.Strings("only_on_peer", firstNames(without(peer.Connectors, own.Connectors))))
}

// differingFrom leaves out brokers with the same name: a killed predecessor counts as live for half a minute.
func differingFrom(own pgcluster.ConnectorSet, sets []pgcluster.ConnectorSet) []pgcluster.ConnectorSet {
	var differing []pgcluster.ConnectorSet
	for _, set := range sets {
		if set.Broker != own.Broker && !slices.Equal(set.Connectors, own.Connectors) {
			differing = append(differing, set)
		}
	}
	return differing
}

func hasStart(sets []pgcluster.ConnectorSet, wanted pgcluster.ConnectorSet) bool {
	return slices.ContainsFunc(sets, func(set pgcluster.ConnectorSet) bool { return set.StartID == wanted.StartID })
}

// connectorNames returns the sorted kinds and names of the connectors in a file, which may be nil.
func connectorNames(file *connector.File) []string {
	if file == nil {
		return nil
	}

	var names []string
	for name := range file.Outboxes {
		names = append(names, "outbox "+name)
	}
	for name := range file.Sources {
		names = append(names, "source "+name)
	}
	for name := range file.Destinations {
		names = append(names, "destination "+name)
	}

	slices.Sort(names)
	return names
}

func without(names, removed []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(removed, name) })
}

func firstNames(names []string) []string { return names[:min(len(names), loggedNames)] }

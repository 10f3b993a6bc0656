package node

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"waggle/feature/kafkanode"
	"waggle/internal/lib/retry"
	"waggle/mesh"
	pgcluster "waggle/pg/cluster"
)

const (
	// kafkaPeersSoon replaces kafkanode.ReadEvery for kafkaPeersSettle after this broker or a mesh member has started.
	kafkaPeersSoon   = 250 * time.Millisecond
	kafkaPeersSettle = 3 * time.Second
	// kafkaPeerSilence is the heartbeat age at which clients are no longer sent to a broker. A mistake costs little,
	// because any broker answers any request.
	kafkaPeerSilence = 2*heartbeatEvery + 2*time.Second
	// kafkaIDsEvery is how often the IDs of unchanged addresses are read again, in case a restore has lost them.
	kafkaIDsEvery = time.Minute
)

// kafkaPeers tracks the brokers that have a Kafka listener. The registry lists them, and the mesh only reports
// changes sooner. During an outage the last list stays.
type kafkaPeers struct {
	node *Node
	// address is the advertised address of this broker.
	address string
	last    atomic.Pointer[registrySnapshot]
	roster  *kafkanode.Roster
}

// registrySnapshot is the live rows of the registry at one time.
type registrySnapshot struct {
	brokers []pgcluster.Broker
	readAt  time.Time
	// nodes has the addresses of the rows and of this broker.
	nodes []kafkanode.Node
	// assignedAt is when their IDs were read from the database.
	assignedAt time.Time
}

// node takes an address that the snapshot has.
func (s *registrySnapshot) node(address string) kafkanode.Node {
	return s.nodes[slices.IndexFunc(s.nodes, func(n kafkanode.Node) bool { return n.Address == address })]
}

// join publishes the address of this broker, and reads those of the others.
func (p *kafkaPeers) join(ctx context.Context, address string) error {
	p.address = address

	if err := pgcluster.PublishKafkaAddress(ctx, p.node.db, p.node.startID, address); err != nil {
		return &DatabaseError{err}
	}
	if _, err := p.read(ctx); err != nil {
		return &DatabaseError{err}
	}

	isOwn := func(n kafkanode.Node) bool { return n.Address == address }
	p.roster = kafkanode.NewRoster(slices.DeleteFunc(p.nodes(), isOwn))
	return nil
}

func (p *kafkaPeers) read(ctx context.Context) ([]pgcluster.Broker, error) {
	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()

	began := time.Now()
	brokers, err := p.node.trustedBrokers(ctx)
	if err != nil {
		return nil, err
	}

	next := &registrySnapshot{brokers: brokers, readAt: began}
	if err := p.identify(ctx, next); err != nil {
		return nil, err
	}

	p.last.Store(next)
	return brokers, nil
}

// identify fills in the nodes of a new snapshot.
func (p *kafkaPeers) identify(ctx context.Context, next *registrySnapshot) error {
	addresses := []string{p.address}
	for _, peer := range next.brokers {
		if peer.Kafka != "" {
			addresses = append(addresses, peer.Kafka)
		}
	}
	next.nodes = kafkanode.Hashed(addresses, p.node.config.Kafka.NodeID)

	last := p.last.Load()
	same := func(a, b kafkanode.Node) bool { return a.Address == b.Address }
	if last != nil && time.Since(last.assignedAt) < kafkaIDsEvery && slices.EqualFunc(last.nodes, next.nodes, same) {
		next.nodes, next.assignedAt = last.nodes, last.assignedAt
		return nil
	}

	var err error
	next.assignedAt = next.readAt
	next.nodes, err = kafkanode.Assign(ctx, p.node.db, next.nodes)
	return err
}

// follow reads the registry until ctx ends.
func (p *kafkaPeers) follow(ctx context.Context) {
	started := time.Now()
	tried := started
	for retry.Sleep(ctx, kafkaPeersSoon) == nil {
		p.roster.Update(p.nodes(), time.Now())

		settling := time.Since(started) < kafkaPeersSettle || p.memberJustStarted()
		if !settling && time.Since(tried) < kafkanode.ReadEvery {
			continue
		}

		tried = time.Now()
		if err := p.refresh(ctx); err != nil {
			// The heartbeat reports outages.
			p.node.logger.Debug("kafka peers not read", zap.Error(err))
		}
	}
}

func (p *kafkaPeers) memberJustStarted() bool {
	if p.node.mesh == nil {
		return false
	}
	return slices.ContainsFunc(p.node.mesh.View().Members, func(member mesh.Member) bool {
		return member.State == mesh.StateAlive && time.Since(member.Since) < kafkaPeersSettle
	})
}

// refresh also publishes the address again if this broker's row was removed and has come back without it.
func (p *kafkaPeers) refresh(ctx context.Context) error {
	brokers, err := p.read(ctx)
	if err != nil {
		return err
	}

	lost := slices.ContainsFunc(brokers,
		func(b pgcluster.Broker) bool { return b.StartID == p.node.startID && b.Kafka == "" })
	if !lost {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()
	return pgcluster.PublishKafkaAddress(ctx, p.node.db, p.node.startID, p.address)
}

func (p *kafkaPeers) leaders() []kafkanode.Node {
	leaders, _ := p.roster.Update(p.nodes(), time.Now())
	return leaders
}

func (p *kafkaPeers) listed() []kafkanode.Node {
	_, listed := p.roster.Update(p.nodes(), time.Now())
	return listed
}

// nodes returns the brokers that serve and are not draining, or this one if there are none.
func (p *kafkaPeers) nodes() []kafkanode.Node {
	view := &mesh.View{}
	if p.node.mesh != nil {
		view = p.node.mesh.View()
	}

	var nodes []kafkanode.Node
	snapshot := p.last.Load()
	for _, peer := range snapshot.brokers {
		if peer.StartID != p.node.startID && servesKafka(peer, snapshot.readAt, view) {
			nodes = append(nodes, snapshot.node(peer.Kafka))
		}
	}

	if len(nodes) == 0 || !p.node.draining.Load() {
		nodes = append(nodes, snapshot.node(p.address))
	}
	return nodes
}

// servesKafka judges a registry row that was read at readAt.
func servesKafka(peer pgcluster.Broker, readAt time.Time, view *mesh.View) bool {
	if peer.Kafka == "" || peer.Draining || peer.SeenAgo > kafkaPeerSilence {
		return false
	}

	member, known := view.ByStartID(peer.StartID)
	switch {
	case !known:
		return true
	case member.Draining, member.State == mesh.StateLeft:
		return false
	case member.State == mesh.StateAlive:
		return true
	}

	// A heartbeat after the mesh lost the peer shows that only the mesh is broken.
	return readAt.Add(-peer.SeenAgo).After(member.Since)
}

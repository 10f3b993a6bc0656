package node

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"waggle/internal/lib/retry"
	"waggle/mesh"
	"waggle/pg"
)

const (
	// kafkaPeersEvery is how often the registry is read. It is shorter than the default drain delay, so that a
	// draining broker leaves every peer's Metadata before it closes, even with the mesh off.
	kafkaPeersEvery = 2 * time.Second
	// kafkaPeersSoon replaces kafkaPeersEvery for kafkaPeersSettle after this broker or a mesh member has started.
	kafkaPeersSoon   = 250 * time.Millisecond
	kafkaPeersSettle = 3 * time.Second
	// kafkaPeerSilence is the heartbeat age at which clients are no longer sent to a broker. A mistake costs little,
	// because any broker answers any request.
	kafkaPeerSilence = 2*heartbeatEvery + 2*time.Second
)

// kafkaPeers tracks the brokers that have a Kafka listener. The registry lists them, and the mesh only reports
// changes sooner. During an outage the last list stays.
type kafkaPeers struct {
	node *Node
	// address is the advertised address of this broker.
	address string
	last    atomic.Pointer[registrySnapshot]
}

// registrySnapshot is the live rows of the registry at one time.
type registrySnapshot struct {
	brokers []pg.Broker
	readAt  time.Time
}

// join publishes the address of this broker, unless another address has the same node ID.
func (p *kafkaPeers) join(ctx context.Context, address string) error {
	p.address = address

	// The first check keeps a colliding address out of the registry. The second covers simultaneous starts.
	if err := p.checkNodeID(ctx); err != nil {
		return err
	}
	if err := p.node.db.PublishKafkaAddress(ctx, p.node.startID, address); err != nil {
		return &DatabaseError{err}
	}
	return p.checkNodeID(ctx)
}

func (p *kafkaPeers) checkNodeID(ctx context.Context) error {
	brokers, err := p.read(ctx)
	if err != nil {
		return &DatabaseError{err}
	}

	nodeID := p.node.config.Kafka.NodeID
	for _, other := range brokers {
		if other.Kafka == "" || other.Kafka == p.address || nodeID(other.Kafka) != nodeID(p.address) {
			continue
		}
		cause := fmt.Sprintf("has the same Kafka node ID as %q of broker %s; advertise another host name or port",
			other.Kafka, other.Name)
		return &ConfigError{Flag: "kafka-advertise", Value: p.address, Cause: cause}
	}
	return nil
}

func (p *kafkaPeers) read(ctx context.Context) ([]pg.Broker, error) {
	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()

	began := time.Now()
	brokers, err := p.node.trustedBrokers(ctx)
	if err != nil {
		return nil, err
	}
	p.last.Store(&registrySnapshot{brokers: brokers, readAt: began})
	return brokers, nil
}

// follow reads the registry until ctx ends.
func (p *kafkaPeers) follow(ctx context.Context) {
	started := time.Now()
	tried := started
	for retry.Sleep(ctx, kafkaPeersSoon) == nil {
		settling := time.Since(started) < kafkaPeersSettle || p.memberJustStarted()
		if !settling && time.Since(tried) < kafkaPeersEvery {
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

	lost := slices.ContainsFunc(brokers, func(b pg.Broker) bool { return b.StartID == p.node.startID && b.Kafka == "" })
	if !lost {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()
	return p.node.db.PublishKafkaAddress(ctx, p.node.startID, p.address)
}

// addresses returns the addresses that clients may be sent to.
func (p *kafkaPeers) addresses() []string {
	view := &mesh.View{}
	if p.node.mesh != nil {
		view = p.node.mesh.View()
	}

	var addresses []string
	if !p.node.draining.Load() {
		addresses = append(addresses, p.address)
	}

	snapshot := p.last.Load()
	for _, peer := range snapshot.brokers {
		if peer.StartID != p.node.startID && servesKafka(peer, snapshot.readAt, view) {
			addresses = append(addresses, peer.Kafka)
		}
	}
	return addresses
}

// servesKafka judges a registry row that was read at readAt.
func servesKafka(peer pg.Broker, readAt time.Time, view *mesh.View) bool {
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

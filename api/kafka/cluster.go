package kafka

import (
	"cmp"
	"encoding/binary"
	"net"
	"slices"
	"strconv"

	"github.com/cespare/xxhash/v2"
)

// Broker is an advertised address, as Kafka clients see it.
type Broker struct {
	// ID is the number that clients see. See package kafkanode.
	ID int32
	// Host is a name or an IP address.
	Host string
	// Port is a TCP port.
	Port int32
	// hash decides what the broker leads and coordinates, in the same way in every release.
	hash int32
}

// NewBroker returns the broker at an address. Its ID is the 30-bit hash of that address.
func NewBroker(host string, port int) Broker {
	hash := int32(xxhash.Sum64String(net.JoinHostPort(host, strconv.Itoa(port))) >> 34)
	return Broker{ID: hash, Host: host, Port: int32(port), hash: hash}
}

// brokers returns at least one broker, in order of hash. Brokers that advertise one address count once.
func (s *Server) brokers() []Broker {
	var brokers []Broker
	if s.config.Peers != nil {
		brokers = slices.Clone(s.config.Peers())
	}
	if len(brokers) == 0 {
		return []Broker{s.config.Self}
	}

	slices.SortFunc(brokers, func(a, b Broker) int { return cmp.Compare(a.hash, b.hash) })
	return slices.CompactFunc(brokers, func(a, b Broker) bool { return a.ID == b.ID })
}

// withListed appends the brokers that have just started or stopped.
func (s *Server) withListed(leaders []Broker) []Broker {
	if s.config.Listed == nil {
		return leaders
	}

	listed := slices.Clone(leaders)
	for _, other := range s.config.Listed() {
		if !slices.ContainsFunc(listed, func(b Broker) bool { return b.ID == other.ID }) {
			listed = append(listed, other)
		}
	}
	return listed
}

// coordinates reports whether this broker is the coordinator of a group or a transactional ID.
func (s *Server) coordinates(brokers []Broker, name string) bool {
	return owner(brokers, name, -1).ID == s.ownID(brokers)
}

// ownID returns the ID that this broker has among brokers, or -1 if it is draining and not among them.
func (s *Server) ownID(brokers []Broker) int32 {
	for _, broker := range brokers {
		if broker.Host == s.config.Self.Host && broker.Port == s.config.Self.Port {
			return broker.ID
		}
	}
	return -1
}

// owner chooses the leader of a topic's partition by rendezvous hashing. For a group's coordinator, partition is -1.
func owner(brokers []Broker, name string, partition int32) Broker {
	var key [16]byte
	binary.BigEndian.PutUint64(key[:], xxhash.Sum64String(name))
	binary.BigEndian.PutUint32(key[8:], uint32(partition))

	var best Broker
	var highest uint64
	for _, broker := range brokers {
		binary.BigEndian.PutUint32(key[12:], uint32(broker.hash))
		score := xxhash.Sum64(key[:])
		if score >= highest {
			best, highest = broker, score
		}
	}
	return best
}

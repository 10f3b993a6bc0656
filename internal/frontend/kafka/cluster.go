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
	// ID is derived from the address. See NewBroker.
	ID int32
	// Host is a name or an IP address.
	Host string
	// Port is a TCP port.
	Port int32
}

// NewBroker returns the broker at an address. Its ID is a 30-bit hash, which survives restarts.
func NewBroker(host string, port int) Broker {
	hash := xxhash.Sum64String(net.JoinHostPort(host, strconv.Itoa(port)))
	return Broker{ID: int32(hash >> 34), Host: host, Port: int32(port)}
}

// brokers returns at least one broker, in order of ID. Brokers that advertise one address count once.
func (s *Server) brokers() []Broker {
	var brokers []Broker
	if s.config.Peers != nil {
		brokers = slices.Clone(s.config.Peers())
	}
	if len(brokers) == 0 {
		return []Broker{s.config.Self}
	}

	slices.SortFunc(brokers, func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) })
	return slices.CompactFunc(brokers, func(a, b Broker) bool { return a.ID == b.ID })
}

// owner chooses the leader of a topic's partition by rendezvous hashing. For a group's coordinator, partition is -1.
func owner(brokers []Broker, name string, partition int32) Broker {
	var key [16]byte
	binary.BigEndian.PutUint64(key[:], xxhash.Sum64String(name))
	binary.BigEndian.PutUint32(key[8:], uint32(partition))

	var best Broker
	var highest uint64
	for _, broker := range brokers {
		binary.BigEndian.PutUint32(key[12:], uint32(broker.ID))
		score := xxhash.Sum64(key[:])
		if score >= highest {
			best, highest = broker, score
		}
	}
	return best
}

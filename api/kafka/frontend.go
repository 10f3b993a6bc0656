package kafka

import (
	"net"
	"strconv"
	"time"

	"waggle/api/frontend"
	"waggle/feature/kafkanode"
	"waggle/feature/kafkatxn"
)

// Frontend returns the function with which a node starts the listener. autoCreate is Config.AutoCreate, and
// maxTimeout bounds the timeouts of transactions.
func Frontend(autoCreate bool, maxTimeout time.Duration) frontend.Start {
	return func(host frontend.Host, listener net.Listener) frontend.Server {
		return Start(Config{
			Env:          host.Env,
			Gate:         host.Gate,
			ClusterID:    host.ClusterID,
			Self:         brokerAt(host.Address),
			Peers:        func() []Broker { return brokersAt(host.Peers()) },
			Listed:       func() []Broker { return brokersAt(host.Listed()) },
			AutoCreate:   autoCreate,
			TLS:          host.TLS,
			Verifier:     host.Verifier,
			TenantClaim:  host.TenantClaim,
			Limits:       Limits{RequestBytes: host.BudgetBytes, ResponseBytes: host.BudgetBytes},
			Transactions: kafkatxn.Limits{Timeout: maxTimeout},
		}, listener)
	}
}

// NodeID returns the hash of an advertised host and port, from which package kafkanode derives its ID.
func NodeID(address string) int32 { return brokerAt(address).ID }

// brokerAt takes an address that the node which advertises it has validated.
func brokerAt(address string) Broker {
	host, port, _ := net.SplitHostPort(address)
	number, _ := strconv.Atoi(port)
	return NewBroker(host, number)
}

func brokersAt(nodes []kafkanode.Node) []Broker {
	brokers := make([]Broker, len(nodes))
	for i, node := range nodes {
		brokers[i] = brokerAt(node.Address)
		brokers[i].ID = node.ID
		brokers[i].hash = node.Hash
	}
	return brokers
}

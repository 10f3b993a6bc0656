package node

import (
	"errors"
	"net"
	"strconv"
)

// devKafkaPort is the port of the first broker's Kafka listener.
const devKafkaPort = 9092

// kafkaAddresses returns a free address for each broker's Kafka listener, or nil if there are no listeners.
func (d *Dev) kafkaAddresses() ([]string, error) {
	if !d.config.Kafka {
		return nil, nil
	}

	first := devKafkaPort
	if d.config.Port == 0 {
		first = 0
	}
	ports, err := devPorts(first, d.config.Brokers)
	if inUse, ok := errors.AsType[*AddressError](err); ok {
		inUse.Flag = "kafka"
		inUse.Cause = errors.New("port already in use (--port 0 picks free ports)")
	}
	if err != nil {
		return nil, err
	}

	addresses := make([]string, len(ports))
	for i, port := range ports {
		addresses[i] = net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	}
	return addresses, nil
}

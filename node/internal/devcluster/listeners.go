package devcluster

import (
	"net"
	"strconv"
	"strings"
)

// The ports of the first broker's listeners.
const (
	kafkaPort = 9092
	sqsPort   = 9324
)

// listeners holds one address per broker for each protocol. The addresses are empty if the protocol is off.
type listeners struct {
	kafka []string
	sqs   []string
}

// listeners returns free addresses for the brokers' Kafka and SQS listeners.
func (d *Cluster) listeners() (listeners, error) {
	kafka, err := d.listenAddresses(d.config.Kafka, "kafka", kafkaPort)
	if err != nil {
		return listeners{}, err
	}

	sqs, err := d.listenAddresses(d.config.SQS, "sqs", sqsPort)
	return listeners{kafka: kafka, sqs: sqs}, err
}

func (d *Cluster) listenAddresses(enabled bool, flag string, first int) ([]string, error) {
	addresses := make([]string, d.config.Brokers)
	if !enabled {
		return addresses, nil
	}

	if d.config.Port == 0 {
		first = 0
	}
	ports, err := d.freePorts(flag, first, d.config.Brokers)
	if err != nil {
		return nil, err
	}

	for i, port := range ports {
		addresses[i] = net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	}
	return addresses, nil
}

// sayListeners prints a line for each protocol that is on.
func (d *Cluster) sayListeners() {
	var kafka, sqs []string
	for _, b := range d.brokers {
		kafka = append(kafka, b.kafka)
		sqs = append(sqs, b.sqsURL())
	}

	if d.config.Kafka {
		d.say("kafka: %s", strings.Join(kafka, ","))
	}
	if d.config.SQS {
		d.say("sqs: %s", strings.Join(sqs, " "))
	}
}

// sqsURL returns the endpoint of the broker's SQS listener, or an empty string if it has none.
func (b *brokerProcess) sqsURL() string {
	switch {
	case b.sqs == "":
		return ""
	case b.tls:
		return "https://" + b.sqs
	default:
		return "http://" + b.sqs
	}
}

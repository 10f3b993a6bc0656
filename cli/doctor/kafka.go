package doctor

import (
	"net"
	"net/netip"
	"net/url"
	"strings"

	"waggle/internal/domain/health"
	"waggle/pg/cluster"
)

// maxHiddenPartitions is where the count of a topic's hidden partitions stops.
const maxHiddenPartitions = 1000

// hiddenPartitions finds topics with messages that Kafka consumers never receive.
func hiddenPartitions(f *Facts) []Finding {
	if f.Database == nil {
		return nil
	}

	var out []Finding
	for _, topic := range f.Database.HiddenPartitions {
		partitions := health.Counted(topic.Count, "other partition")
		if topic.Count == maxHiddenPartitions {
			partitions = "at least " + partitions
		}
		out = append(out, found("kafka-hidden-partitions",
			"Kafka clients see only partitions 0 to %d of queue %s%s, which has messages in %s, such as %q",
			topic.Visible-1, topic.Queue, tenant(topic.Tenant), partitions, topic.Example))
	}
	return out
}

// kafkaAddresses finds brokers on several hosts that send Kafka clients to a loopback address.
func kafkaAddresses(f *Facts) []Finding {
	if f.Database == nil {
		return nil
	}

	var listeners int
	var loopbacks []cluster.Broker
	hosts, addresses := map[string]bool{}, map[string]bool{}
	for _, b := range f.Database.Registry {
		if b.Kafka == "" || b.SeenAgo >= stillBeating {
			continue
		}

		listeners++
		if http, err := url.Parse(b.HTTP); err == nil && !isLoopbackHost(http.Hostname()) {
			hosts[http.Hostname()] = true
		}
		if host, _, err := net.SplitHostPort(b.Kafka); err == nil && isLoopbackHost(host) {
			loopbacks = append(loopbacks, b)
			addresses[b.Kafka] = true
		}
	}

	// Containers that each publish a port of their own to one machine are set up like this on purpose.
	published := len(addresses) == listeners
	if len(hosts) < 2 || published {
		return nil
	}

	var out []Finding
	for _, b := range loopbacks {
		out = append(out, found("kafka-loopback-address",
			"broker %s sends Kafka clients to %s, although the brokers run on several hosts", b.Name, b.Kafka))
	}
	return out
}

func isLoopbackHost(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback() || strings.EqualFold(host, "localhost")
}

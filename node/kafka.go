package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"

	"go.uber.org/zap"

	"waggle/api/frontend"
)

// KafkaConfig configures the Kafka listener. Only `waggle serve` can supply the protocol.
type KafkaConfig struct {
	// Listen is the address of the listener; empty for none.
	Listen string
	// Advertise is the host and port that clients are sent to. The default is the advertised HTTP host and the port
	// of the listener.
	Advertise string
	// Start serves the protocol.
	Start frontend.Start
	// NodeID returns the 30-bit hash of an advertised address, from which its node ID is derived.
	NodeID func(address string) int32
}

var hostNamePattern = regexp.MustCompile(`^[A-Za-z0-9._-]{1,253}$`)

func (c *Config) checkKafka(refuse func(string, any, string)) {
	if c.Kafka.Listen == "" {
		if c.Kafka.Advertise != "" {
			refuse("kafka-advertise", c.Kafka.Advertise, "requires --kafka-listen")
		}
		return
	}

	if err := checkListen(c.Kafka.Listen); err != nil {
		refuse("kafka-listen", c.Kafka.Listen, err.Error())
	}
	if c.Kafka.Start == nil || c.Kafka.NodeID == nil || c.Listen == "" {
		refuse("kafka-listen", c.Kafka.Listen, "is available only in `waggle serve`")
	}
	if c.Tenancy && c.JWT.TenantClaim == "" {
		refuse("kafka-listen", c.Kafka.Listen, "Kafka clients cannot send the header of --tenancy-header; "+
			"set --jwt-enabled and --jwt-tenant-claim so that tokens select the tenant")
	}

	if c.Kafka.Advertise == "" {
		return
	}
	if err := checkAdvertised(c.Kafka.Advertise); err != nil {
		refuse("kafka-advertise", c.Kafka.Advertise, err.Error())
	}
}

// checkAdvertised accepts an address that a client could connect to. A name need not resolve here.
func checkAdvertised(address string) error {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return errors.New("must be host:port")
	}

	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 {
		return errors.New("port must be between 1 and 65535")
	}

	ip, err := netip.ParseAddr(host)
	if ip.IsUnspecified() || err != nil && !hostNamePattern.MatchString(host) {
		return errors.New("must name the host or IP address at which clients reach this broker")
	}
	return nil
}

// kafkaProtocol is the node's side of the Kafka listener.
type kafkaProtocol struct {
	node   *Node
	logger *zap.Logger
	peers  *kafkaPeers
}

func (n *Node) kafkaListener() *frontendListener {
	protocol := &kafkaProtocol{node: n, logger: n.logger.Named("kafka"), peers: &kafkaPeers{node: n}}
	address := n.config.Kafka.Listen
	return &frontendListener{node: n, protocol: protocol, name: "kafka", address: address}
}

func (k *kafkaProtocol) serve(ctx context.Context, listener net.Listener) (frontend.Server, error) {
	n := k.node
	address, err := k.advertised(listener)
	if err != nil {
		return nil, err
	}
	if err := k.peers.join(ctx, address); err != nil {
		return nil, err
	}

	host := n.frontendHost(k.logger)
	host.Address = address
	host.Peers = k.peers.leaders
	host.Listed = k.peers.listed
	server := n.config.Kafka.Start(host, listener)

	k.logger.Info("kafka listener open", zap.Stringer("listen", listener.Addr()), zap.String("advertise", address),
		zap.Int32("node_id", k.peers.last.Load().node(address).ID))
	if doubt := n.config.kafkaAddressDoubt(address); doubt != "" {
		k.logger.Warn("Kafka clients may not reach the advertised address; set --kafka-advertise",
			zap.String("code", "WG0907"), zap.String("advertise", address), zap.String("reason", doubt))
	}
	if n.verifier == nil && !isLoopback(listener.Addr()) {
		k.logger.Warn("authentication is off: Kafka clients have full access; --jwt-enabled turns it on",
			zap.String("code", "WG0041"), zap.Stringer("kafka", listener.Addr()))
	}
	return server, nil
}

// run keeps the list of peers current.
func (k *kafkaProtocol) run(ctx context.Context) error {
	k.peers.follow(ctx)
	return nil
}

func (k *kafkaProtocol) advertised(listener net.Listener) (string, error) {
	if configured := k.node.config.Kafka.Advertise; configured != "" {
		return configured, nil
	}

	http, err := url.Parse(k.node.httpURL)
	if err != nil {
		return "", fmt.Errorf("derive the Kafka address; set --kafka-advertise: %w", err)
	}
	host := http.Hostname()

	// A listener on one IP address cannot be reached at another.
	bound := listener.Addr().(*net.TCPAddr)
	listenHost, _ := splitAdvertised(k.node.config.Listen)
	isLocalName := host == listenHost && net.ParseIP(host) == nil
	if !isLocalName && !bound.IP.IsUnspecified() {
		host = bound.IP.String()
	}
	return net.JoinHostPort(host, strconv.Itoa(bound.Port)), nil
}

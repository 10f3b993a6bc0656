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
	"sync"
	"syscall"
	"time"

	"go.uber.org/zap"

	"waggle/internal/frontend"
	"waggle/internal/lib/retry"
	"waggle/pg"
)

// kafkaOpenEvery is how often a closed listener checks whether it can open.
const kafkaOpenEvery = time.Second

// KafkaConfig configures the Kafka listener. Only `waggle serve` can supply the protocol.
type KafkaConfig struct {
	// Listen is the address of the listener; empty for none.
	Listen string
	// Advertise is the host and port that clients are sent to. The default is the advertised HTTP host and the port
	// of the listener.
	Advertise string
	// Start serves the protocol.
	Start frontend.Start
	// NodeID returns the number by which clients know the broker at an advertised address.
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

// kafkaListener opens and closes the Kafka listener of a node.
type kafkaListener struct {
	node   *Node
	logger *zap.Logger
	peers  *kafkaPeers

	mu     sync.Mutex      // guards server
	server frontend.Server // nil until the listener is open
}

// startKafka opens the listener, or has it opened once the schema is finalized.
func (n *Node) startKafka(ctx context.Context) error {
	if n.config.Kafka.Listen == "" {
		return nil
	}
	k := &kafkaListener{node: n, logger: n.logger.Named("kafka"), peers: &kafkaPeers{node: n}}
	n.kafka = k
	n.parts.undo("kafka", k.shutdown)

	open := k.open
	if !n.db.HasStep(pg.KafkaStep) {
		open = k.checkAddress
	}
	if err := open(ctx); err != nil {
		return err
	}

	running := n.parts.start("kafka peers", k.run)
	n.parts.undo("kafka peers", running.stop)
	return nil
}

// checkAddress finds an address in use at startup, although the listener stays closed.
func (k *kafkaListener) checkAddress(context.Context) error {
	listener, err := k.listen()
	if err != nil {
		return err
	}

	k.logger.Warn("the Kafka listener stays closed until `waggle migrate finalize` has run",
		zap.String("code", "WG0900"))
	return listener.Close()
}

func (k *kafkaListener) listen() (net.Listener, error) {
	address := k.node.config.Kafka.Listen
	listener, err := net.Listen("tcp", address)
	if errors.Is(err, syscall.EADDRINUSE) {
		err = errors.New("address already in use")
	}
	if err != nil {
		return nil, &AddressError{Flag: "kafka-listen", Address: address, Cause: err}
	}
	return listener, nil
}

// run waits until the listener is open, and then keeps the list of peers current.
func (k *kafkaListener) run(ctx context.Context) error {
	var logged bool
	for k.current() == nil {
		if retry.Sleep(ctx, kafkaOpenEvery) != nil {
			return nil
		}
		if !k.node.db.HasStep(pg.KafkaStep) || k.node.draining.Load() {
			continue
		}

		// The broker already serves HTTP, so a failure must not stop it.
		err := k.open(ctx)
		if err != nil && !logged && ctx.Err() == nil {
			logged = true
			k.logger.Error("cannot open the Kafka listener; retrying", zap.String("code", "WG0901"), zap.Error(err))
		}
	}

	k.peers.follow(ctx)
	return nil
}

func (k *kafkaListener) open(ctx context.Context) error {
	n := k.node
	listener, err := k.listen()
	if err != nil {
		return err
	}

	address, err := k.advertised(listener)
	if err == nil {
		err = k.peers.join(ctx, address)
	}
	if err != nil {
		return errors.Join(err, listener.Close())
	}

	host := n.frontendHost(k.logger)
	host.Address = address
	host.Peers = k.peers.addresses
	server := n.config.Kafka.Start(host, listener)

	k.mu.Lock()
	k.server = server
	k.mu.Unlock()

	k.logger.Info("kafka listener open", zap.Stringer("listen", listener.Addr()), zap.String("advertise", address),
		zap.Int32("node_id", n.config.Kafka.NodeID(address)))
	if n.verifier == nil && !isLoopback(listener.Addr()) {
		k.logger.Warn("authentication is off: Kafka clients have full access; --jwt-enabled turns it on",
			zap.String("code", "WG0041"), zap.Stringer("kafka", listener.Addr()))
	}
	return nil
}

// frontendHost returns what all front ends share.
func (n *Node) frontendHost(logger *zap.Logger) frontend.Host {
	host := frontend.Host{
		Env:         n.featureEnv(),
		ClusterID:   n.installation.ClusterID.String(),
		Verifier:    n.verifier,
		TenantClaim: n.config.JWT.TenantClaim != "",
	}
	host.Env.Logger = logger

	if n.certificate != nil {
		host.TLS = n.certificate.forListener()
		host.TLS.NextProtos = nil
	}
	return host
}

func (k *kafkaListener) advertised(listener net.Listener) (string, error) {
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
	if ip := net.ParseIP(host); ip != nil && !bound.IP.IsUnspecified() {
		host = bound.IP.String()
	}
	return net.JoinHostPort(host, strconv.Itoa(bound.Port)), nil
}

// current returns nil unless a listener is open. k is nil without --kafka-listen.
func (k *kafkaListener) current() frontend.Server {
	if k == nil {
		return nil
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	return k.server
}

// drain lets Kafka requests finish while the HTTP server shuts down.
func (k *kafkaListener) drain() {
	if server := k.current(); server != nil {
		server.Drain()
	}
}

func (k *kafkaListener) shutdown(ctx context.Context) error {
	server := k.current()
	if server == nil {
		return nil
	}

	// Leave half of the stop budget to the parts that follow.
	ctx, cancel := context.WithTimeout(ctx, stopPatience/2)
	defer cancel()
	return server.Shutdown(ctx)
}

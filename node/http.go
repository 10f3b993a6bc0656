package node

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"syscall"
	"time"

	"go.uber.org/zap"

	"waggle/api"
	"waggle/api/auth"
	"waggle/broker"
	"waggle/broker/wireid"
	"waggle/feature/admin"
	"waggle/feature/groupstats"
	"waggle/feature/receipt"
	"waggle/feature/workerfilter"
	"waggle/internal/lib/rawsocket"
)

// refusalPatience is for the refusals that clients get when a start fails: a connection cut without an answer is an error to them.
const refusalPatience = time.Second

// listen takes the HTTP address before anything else, so that one in use is known at once, and whoever watches over the process
// sees that it starts.
func (n *Node) listen() error {
	n.startup = api.NewStartup(n.config.Version, func() api.Readiness { return *n.readiness.Load() })
	if n.config.Listen == "" {
		return nil
	}
	listener, err := net.Listen("tcp", n.config.Listen)
	if err != nil {
		if errors.Is(err, syscall.EADDRINUSE) {
			return &AddressError{Flag: "listen", Address: n.config.Listen, Cause: errors.New("address already in use")}
		}
		return &AddressError{Flag: "listen", Address: n.config.Listen, Cause: err}
	}
	listener = rawsocket.Listener(listener)
	n.listener = listener
	if n.config.TLSCert != "" {
		if n.certificate, err = openCertificate(n.config.TLSCert, n.config.TLSKey, n.logger); err != nil {
			return errors.Join(err, listener.Close())
		}
		n.listener = tls.NewListener(listener, n.certificate.forListener())
	}
	n.server = &http.Server{
		Handler: n.startup, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 64 << 10,
		ConnContext:                  n.discovery.ConnContext,
		DisableGeneralOptionsHandler: true,
		ErrorLog:                     zap.NewStdLog(n.logger.Named("http")),
	}
	n.server.RegisterOnShutdown(n.startup.Abandon) // by then each answer closes its connection
	n.parts.start("http", func(context.Context) error {
		if err := n.server.Serve(n.listener); !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return nil
	})
	n.parts.undo("listener", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, refusalPatience)
		defer cancel()
		_ = n.server.Shutdown(ctx) // after a start that failed; otherwise nobody is left
		_ = n.server.Close()
		_ = listener.Close() // the server does not know it until Serve has begun
		return nil
	})
	return nil
}

// serve begins to answer all requests.
func (n *Node) serve(ctx context.Context) error {
	lag := admin.NewLagCollector(n.db.MeasureLag, n.logger).WithDueLag(n.db)
	n.parts.undo("lag", func(context.Context) error { lag.Close(); return nil })
	if err := n.registry.Register(lag); err != nil {
		return err
	}
	ids, err := wireid.NewCodec(n.installation.IDKey)
	if err != nil {
		return err
	}
	queen := &queenCollector{node: n, start: time.Now(), scraped: time.Now()}
	if err := n.registry.Register(queen); err != nil {
		return err
	}
	reader := admin.NewReader(n.db, ids, broker.ResolveOptions).WithKeys(n.keys, n.logger).WithObjects(n.objects)
	features := n.features.Load()
	taskGauges := features.tasks.Stats.Gauges()
	n.parts.undo("task gauges", func(context.Context) error { taskGauges.Close(); return nil })
	if err := n.registry.Register(taskGauges); err != nil {
		return err
	}
	plane, spool := n.dataPlane()
	handler, err := api.New(n.apiSettings(), api.Parts{
		DataPlane: plane, Health: (*health)(n), Draining: n.draining.Load,
		Gatherer: n.registry, Registerer: n.registry, Logger: n.logger,

		Auth: n.authOnce(), Gate: features.gate, Spool: spool, Discovery: n.discovery, Tracer: n.tracer,
		AllowedOrigins: n.config.AllowedOrigins, AllowedHosts: n.allowedHosts(),

		Broker: n.broker, Reader: reader, Waits: n.waits, Settler: n.db, Audit: n.audit,
		Cluster: (*cluster)(n), Mesh: (*meshDesk)(n), Process: queen, Maintenance: (*maintenance)(n),
		Switches: (*maintenance)(n), SpoolRegistry: n.db, Connectors: n.connectors(),

		APIKeys: n.apiKeys, Compaction: features.compaction, Ephemeral: n.ephemeral, Flows: features.flows,
		Freshness: n.startFreshness(), GroupActivity: groupstats.Reader{DB: n.db}, Jobs: features.jobs,
		KV: features.kv, Schedules: features.schedules, Steps: features.steps, Tasks: features.tasks,
		Receipts: receipt.NewService(features.env),
		Timers:   features.timers, WorkerFilters: &workerfilter.Registry{DB: n.db, Groups: n.broker},
	})
	if err != nil {
		return err
	}
	n.api = handler
	n.adminVerifier.Store(n.verifier)
	n.parts.undo("connectors", n.parts.start("connectors", features.connectors.Start(n.clientOf)).stop)

	if err := n.startFrontends(ctx); err != nil {
		return err
	}

	n.startDiscovery()
	routes := n.discovery.Wrap(n.peers.Guard(n.withDashboard(handler), n.logger))
	if n.spoolOnly != nil {
		n.spoolOnly.started.Store(&routes)
	} else {
		n.startup.Finish(routes)
	}
	if n.server != nil {
		n.parts.undo("http", n.server.Shutdown)
	}
	return nil
}

func (n *Node) apiSettings() api.Settings {
	return api.Settings{
		Version: n.config.Version, Tenancy: n.config.Tenancy, MaxBodyBytes: n.config.MaxBodyBytes,
		PopTimeout: n.config.PopTimeout, ClusterID: n.installation.ClusterID.String(), ServerID: n.config.Name,
		StrictQueen: n.config.StrictQueen, Embedded: n.config.Embedded, TenantClaim: n.config.JWT.TenantClaim,
		Instance: n.startID.String(), BodyMemory: n.memory.httpBodies,
	}
}

// authOnce returns the verifier, which a broker that started during an outage has already.
func (n *Node) authOnce() *auth.Verifier {
	if n.spoolOnly != nil {
		return n.verifier
	}
	return n.startAuth()
}

// peerTransport returns a transport for requests to other brokers, which may share this broker's certificate.
func (n *Node) peerTransport() *http.Transport {
	transport := &http.Transport{MaxIdleConnsPerHost: 256, IdleConnTimeout: time.Minute}
	if n.certificate != nil {
		transport.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			host, _, _ := net.SplitHostPort(address)
			return (&tls.Dialer{Config: n.certificate.forPeer(host)}).DialContext(ctx, network, address)
		}
	}
	return transport
}

package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"waggle/api"
	"waggle/broker"
	"waggle/broker/seal"
	"waggle/fault"
	"waggle/feature/connector/host"
	"waggle/feature/peer"
	"waggle/feature/spool"
	"waggle/internal/lib/retry"
)

const (
	// firstProbeTimeout is shorter than the time for which requests wait for a starting broker.
	firstProbeTimeout = 2 * time.Second
	probeTimeout      = 15 * time.Second
	probeEvery        = 500 * time.Millisecond
	// outageLogEvery spaces the reminders that the broker is still waiting.
	outageLogEvery = 30 * time.Second
)

// spoolUntilDatabase serves pushes and HTTP sources from the spool for as long as a starting broker cannot write to
// its database. It returns at once unless the spool directory has served the installation at this address before.
func (n *Node) spoolUntilDatabase(ctx context.Context) error {
	if n.config.SpoolDir == "" || n.listener == nil || n.config.Embedded {
		return nil
	}
	cluster, known := spool.Installation(n.config.SpoolDir, n.databaseAddress())
	if !known {
		return nil
	}
	outage := n.probeOutage(ctx, firstProbeTimeout)
	if outage == nil {
		return ctx.Err()
	}
	if err := n.checkIgnoredKeysOffline(); err != nil {
		return err
	}

	keys, err := seal.NewKeyring(n.config.encryptionKeys, cluster)
	if err != nil {
		return err
	}
	if err := n.openSpoolFor(ctx, cluster, keys); err != nil {
		return err
	}
	if err := n.serveSpoolOnly(); err != nil {
		return err
	}
	n.logger.Info("accepting pushes into the spool", zap.Stringer("http", n.listener.Addr()))

	var logged time.Time
	for outage != nil {
		if time.Since(logged) > outageLogEvery {
			logged = time.Now()
			n.logger.Warn("waiting for the database", zap.String("code", "WG0007"), zap.Error(ExplainDatabase(outage)),
				zap.Int64("pending", n.spool.Status().PendingMessages))
		}
		if retry.Sleep(ctx, probeEvery) != nil {
			break
		}
		n.reloadWithoutDatabase(ctx)
		outage = n.probeOutage(ctx, probeTimeout)
	}
	return ctx.Err()
}

// probeOutage returns the error of a write if it can end without a change to this broker's settings. Any other error
// is left to the normal start, which explains it.
func (n *Node) probeOutage(ctx context.Context, timeout time.Duration) error {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := n.db.Probe(limited)
	if err == nil || ctx.Err() != nil {
		return nil
	}

	switch broker.CauseOf(err).Reason {
	case fault.DatabaseReadOnly, fault.DatabaseDiskFull, fault.DatabaseConnectionLimit, fault.DatabaseTimeout:
		return err
	case fault.DatabaseUnreachable:
		if passing(err) && !isTLSMismatch(err) { // not a missing database, for example
			return err
		}
	}
	return nil
}

// isTLSMismatch reports whether a server responded, but does not meet the TLS settings. Such a broker must not become
// ready: a rolling update would replace all the working ones.
func isTLSMismatch(err error) bool {
	var server *pgconn.PgError
	var network *net.OpError
	if errors.As(err, &server) || errors.As(err, &network) || errors.Is(err, io.ErrUnexpectedEOF) {
		return false // from another host, or from the attempt without TLS
	}

	return errors.As(err, new(*tls.CertificateVerificationError)) || errors.As(err, new(x509.UnknownAuthorityError)) ||
		errors.As(err, new(x509.CertificateInvalidError)) ||
		strings.Contains(err.Error(), "server refused TLS connection") // pgconn has no type for this
}

// serveSpoolOnly makes the broker ready, with the routes that work without a database.
func (n *Node) serveSpoolOnly() error {
	// The metrics of the started broker replace these.
	metrics := prometheus.NewRegistry()
	n.spool.Register(metrics)
	metrics.MustRegister(newBuildInfo(n.config.Version), newDroppedLogLines())

	sources := host.NewSpoolOnly(n.reloads.file, n.spool, n.logger, len(n.config.encryptionKeys) > 0)
	n.reloads.spoolOnly = sources.Host

	// The server's other routes are never reached, so it lacks the parts that only they use.
	server, err := api.NewPartial(n.apiSettings(), api.Parts{
		Auth:           n.authOnce(),
		DataPlane:      n.spool,
		Spool:          spoolControl{n.spool, n},
		Connectors:     sources,
		Health:         (*health)(n),
		Draining:       n.draining.Load,
		Gatherer:       metrics,
		Registerer:     metrics,
		Logger:         n.logger,
		Tracer:         n.tracer,
		AllowedOrigins: n.config.AllowedOrigins,
		AllowedHosts:   n.allowedHosts(),
	})
	if err != nil {
		return err
	}

	refusals := api.NewStartup(n.config.Version, func() api.Readiness {
		return api.Readiness{Code: "WG0007", Reason: fault.DatabaseUnreachable}
	})
	refusals.Abandon()

	n.spoolOnly = &spoolOnlyHandler{server: server, refusals: refusals}
	n.startup.Finish(peer.GuardReceiver(n.startID, n.spoolOnly))
	n.setReadiness(true, "", "")
	return nil
}

// drainSpoolOnly lets clients move to other brokers before a start that has been serving pushes is given up.
func (n *Node) drainSpoolOnly(ctx context.Context) {
	if n.spoolOnly == nil {
		return
	}

	n.draining.Store(true)
	n.setReadiness(false, "WG0002", "draining")
	time.Sleep(n.config.DrainDelay)

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopPatience)
	defer cancel()
	_ = n.server.Shutdown(ctx) // the teardown closes what is left
}

// spoolOnlyHandler serves a broker that started during an outage.
type spoolOnlyHandler struct {
	server   *api.Server
	refusals *api.Startup
	// started is set when the start is complete, and then serves all requests.
	started atomic.Pointer[http.Handler]
}

// ServeHTTP implements http.Handler.
func (h *spoolOnlyHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	started := h.started.Load()
	switch {
	case started != nil:
		(*started).ServeHTTP(w, r)
	case worksWithoutDatabase(r):
		h.server.ServeHTTP(w, r)
	default:
		h.refusals.ServeHTTP(w, r)
	}
}

func worksWithoutDatabase(r *http.Request) bool {
	switch r.URL.Path {
	case "/api/v1/push", "/api/v1/system/spool", "/health/ready", "/metrics/prometheus":
		return true
	}
	return strings.HasPrefix(r.URL.Path, "/inbox/")
}

package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"

	"waggle/api"
	"waggle/api/auth"
	"waggle/broker"
	"waggle/broker/seal"
	"waggle/broker/wireid"
	"waggle/feature/alert"
	"waggle/feature/apikey"
	"waggle/feature/audittrail"
	"waggle/feature/directwrite"
	"waggle/feature/discovery"
	"waggle/feature/ephemeral"
	"waggle/feature/peer"
	"waggle/feature/spool"
	"waggle/feature/tiering"
	"waggle/internal/domain/longpoll"
	"waggle/internal/lib/chans"
	"waggle/internal/lib/retry"
	"waggle/internal/storage/objectread"
	"waggle/leader"
	"waggle/mesh"
	"waggle/pg"
	pgcluster "waggle/pg/cluster"
	"waggle/pg/schema"
)

// Node is one broker. Make it with New, then Start, Run and Stop it once.
type Node struct {
	config   Config
	memory   memorySizes
	logger   *zap.Logger
	startID  uuid.UUID
	build    schema.Build
	registry *prometheus.Registry
	parts    *parts

	db           *pg.DB
	connections  connections
	installation pg.Installation
	adminAddress string
	tracer       trace.Tracer // nil without tracing
	listener     net.Listener
	certificate  *certificate // nil without TLS
	httpURL      string
	mesh         *mesh.Mesh // nil with the mesh off
	peers        *peer.Directory
	discovery    *discovery.Service
	waits        *longpoll.Registry
	ring         ring
	keys         *seal.Keyring         // nil without encryption
	objects      *objectread.Reader    // nil without an object store
	uploads      *directwrite.Uploader // nil without a store
	broker       *broker.Broker
	spool        *spool.Spool // nil without a spool
	ephemeral    *ephemeral.Service
	features     atomic.Pointer[features]
	alerts       *alert.Service
	elector      *leader.Elector
	runner       *leader.Runner
	tiering      *tiering.Service // nil in a cluster without an object store
	campaign     *part
	server       *http.Server
	startup      *api.Startup
	api          *api.Server
	frontends    []*frontendListener // the Kafka and SQS listeners, if configured
	reloads      reloadState
	// spoolOnly is nil unless the broker started during an outage.
	spoolOnly *spoolOnlyHandler
	// verifier is set before the first request is served; nil without tokens.
	verifier     *auth.Verifier
	apiKeys      *apikey.Service // idle without Config.APIKeys
	heartbeatNow chan struct{}
	// usesKeys says that, at the start, the database had API keys or the broker required them.
	usesKeys bool
	// adminVerifier is verifier for the admin listener, which opens before that is set.
	adminVerifier atomic.Pointer[auth.Verifier]
	// settingsMu holds the reading of the cluster's switches and what follows from it together.
	settingsMu sync.Mutex
	switches   atomic.Uint32
	known      lastKnown
	// storingJobs is held from taking the counts of jobs until they are stored, so that a collection misses none.
	storingJobs sync.Mutex

	// hinted is who gets hints of other brokers, which may come before there is anybody.
	hinted struct {
		broker  atomic.Pointer[broker.Broker]
		elector atomic.Pointer[leader.Elector]
	}

	draining atomic.Bool
	// heartbeatsFail is set from the second consecutive failure until the next success.
	heartbeatsFail atomic.Bool
	// keyUnannounced makes the next heartbeat repeat an announcement of the encryption key that has failed.
	keyUnannounced atomic.Bool
	stopped        atomic.Bool
	readiness      atomic.Pointer[api.Readiness]

	// audit is nil until the database is open.
	audit *audittrail.Service
}

// New checks the configuration. Nothing is started or opened.
func New(config Config, logger *zap.Logger) (*Node, error) {
	config.copyLists()
	if err := config.Validate(); err != nil {
		return nil, err
	}
	startID, err := uuid.NewV7()
	if err != nil {
		return nil, fmt.Errorf("generate start ID: %w", err)
	}
	n := &Node{
		config: config, logger: logger, startID: startID, build: schema.ThisBuild(config.Version),
		registry: prometheus.NewRegistry(), heartbeatNow: make(chan struct{}, 1), parts: newParts(logger),
		reloads: reloadState{file: config.Connectors}, memory: memorySizesFor(memoryLimit, config.MaxBodyBytes),
	}
	n.discovery = discovery.New()
	n.waits = longpoll.NewRegistry((*waitPeers)(n))
	n.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	n.registry.MustRegister(newBuildInfo(config.Version), newDroppedLogLines())
	n.setReadiness(false, "WG0001", "starting")
	n.warnOfSettings(config.Connectors)
	return n, nil
}

// Start brings everything up, in order; on failure it takes down again what it had started. A broker whose spool has
// served this database before waits out an outage without a limit, and spools pushes in the meantime.
func (n *Node) Start(ctx context.Context) (err error) {
	defer func() {
		if err != nil {
			n.drainSpoolOnly(ctx)
			stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopPatience)
			defer cancel()
			_ = n.parts.down(stop)
		}
	}()
	if err := n.listen(); err != nil {
		return err
	}
	if n.runner, err = leader.NewRunner(n.logger.Named("job"), n.registry); err != nil {
		return fmt.Errorf("jobs: %w", err)
	}
	if !n.config.Embedded {
		n.startTracing(ctx)
	}
	if err := n.openDatabase(ctx); err != nil {
		return err
	}
	if err := n.checkIgnoredKeys(ctx); err != nil {
		return err
	}
	n.openObjects()
	if err := n.listenAdmin(); err != nil {
		return err
	}
	if err := n.startMesh(ctx); err != nil {
		return err
	}
	if err := n.admit(ctx); err != nil {
		return err
	}
	if n.mesh != nil {
		n.mesh.Join()
	}
	if err := n.startBroker(ctx); err != nil {
		return err
	}
	if err := n.startAPIKeys(ctx); err != nil {
		return err
	}
	collector := n.parts.start("collector", func(ctx context.Context) error {
		if !n.config.Embedded {
			TuneCollector(ctx)
		}
		return nil
	})
	n.parts.undo("collector", collector.stop)
	activity := n.parts.start("activity", n.writeActivity)
	n.parts.undo("activity", activity.stop)
	rollCalls := n.parts.start("roll calls", n.answerRollCalls)
	n.parts.undo("roll calls", rollCalls.stop)
	heartbeat := n.parts.start("registry", n.heartbeat)
	n.parts.undo("registry heartbeat", heartbeat.stop)
	n.startAudit()
	if err := n.startObjectJobs(ctx); err != nil {
		return err
	}
	if err := n.startFeatures(ctx); err != nil {
		return err
	}
	if err := n.startEphemeral(ctx); err != nil {
		return err
	}
	n.startAlerts()
	if err := n.startCampaign(); err != nil {
		return err
	}
	n.announce()
	n.startReplay(ctx)
	if err := n.serve(ctx); err != nil {
		return err
	}
	n.startReloads()
	n.setReadiness(true, "", "")
	n.logger.Info("listening", n.settings()...)
	return nil
}

// Run waits until the context ends or a part fails, then stops the node.
func (n *Node) Run(ctx context.Context) error {
	var failure error
	select {
	case <-ctx.Done():
	case failure = <-n.parts.failed:
		n.logger.Error("stopping", zap.String("code", "WG0003"), zap.Error(failure))
	}
	return errors.Join(failure, n.Stop(context.WithoutCancel(ctx)))
}

func (n *Node) setReadiness(ready bool, code, reason string) {
	n.readiness.Store(&api.Readiness{Ready: ready, Code: code, Reason: reason})
}

// openDatabase waits for the database, makes or checks the schema, and learns whose installation this is.
func (n *Node) openDatabase(ctx context.Context) error {
	db, err := pg.Open(ctx, pg.Config{
		URL: n.config.DatabaseURL, DirectURL: n.config.DirectURL, ApplicationName: "waggle " + n.config.Name,
		MaxConns: n.config.Pool, FlushConns: pg.FlushConnsFor(n.config.Lanes), ConnectionCap: n.config.MaxConnections, URLSource: n.config.URLSource,
		Knows: pg.Knows{System: n.build.Knows, Record: n.build.RecordKnows}, Schema: n.config.Schema,
		Logger: n.logger,
	})
	if err != nil {
		return &DatabaseError{err}
	}
	n.db = db
	n.apiKeys = apikey.New(db, n.logger, n.announceAPIKeys)
	n.parts.undo("database", func(context.Context) error { db.Close(); return nil })
	if err := n.spoolUntilDatabase(ctx); err != nil {
		return err
	}
	if err := n.awaitDatabase(ctx); err != nil {
		return err
	}
	if n.config.ApplySchema {
		result, err := schema.Apply(ctx, n.db.DirectURL(), schema.Options{Build: n.config.Version, Logger: n.logger})
		var stranger *schema.StrangerError
		switch {
		case errors.As(err, &stranger):
			return stranger
		case errors.As(err, new(*schema.BlockedError)):
			return err
		case err != nil:
			return &DatabaseError{fmt.Errorf("apply schema: %w", err)}
		}
		if len(result.Applied) > 0 {
			n.logger.Info("schema applied", zap.Int("before", result.Before), zap.Int("after", result.After))
		}
	}
	if err := n.checkGate(ctx); err != nil {
		return err
	}
	n.db.RepeatSkippedChecks()
	if err := n.checkShape(ctx); err != nil {
		return err
	}
	if n.installation, err = n.db.EnsureInstallation(ctx); err != nil {
		return &DatabaseError{fmt.Errorf("read installation: %w", err)}
	}
	if err := n.db.JoinCluster(ctx, n.installation.ClusterID, n.leaveCluster); err != nil {
		return &DatabaseError{err}
	}
	n.peers = peer.NewDirectory(pgcluster.NewListing(n.db), n.installation.ClusterID, n.startID)
	if original := n.installation.Original; original != nil {
		n.logger.Warn("this database is a copy of another one, and has been given a new cluster ID",
			zap.String("code", "WG0008"),
			zap.Stringer("cluster_id", n.installation.ClusterID), zap.Stringer("copied_from", original.ClusterID))
	}
	n.registry.MustRegister(newPoolCollector(n.db))
	return n.planConnections(ctx)
}

// checkGate refuses a database that does not fit before anything of it is used; admission decides again, atomically.
func (n *Node) checkGate(ctx context.Context) error {
	var stranger *schema.StrangerError
	if err := schema.Recognise(ctx, n.db.General(), schema.Steps()); errors.As(err, &stranger) {
		return err
	} else if err != nil {
		return &DatabaseError{err}
	}
	state, err := schema.ReadState(ctx, n.db.General(), n.build)
	if err != nil {
		return &DatabaseError{err}
	}
	if err := schema.Check(n.build, state); err != nil {
		n.refusedByGate(err)
		return err
	}

	err = schema.LockOutEarlier(ctx, n.db.Pool())
	if err != nil && !errors.As(err, new(*schema.BlockedError)) {
		return &DatabaseError{err}
	}
	return err
}

// checkShape refuses tables that are not as this build's SQL needs them, whoever made them so.
func (n *Node) checkShape(ctx context.Context) error {
	harmless, err := schema.CheckShape(ctx, n.db.General())
	var wrong *schema.ShapeError
	if err != nil && !errors.As(err, &wrong) {
		return &DatabaseError{err}
	}
	for _, d := range harmless {
		n.logger.Warn("an index is missing or differs from its definition",
			zap.String("code", "WG0057"), zap.String("difference", d.What), zap.Strings("mend", d.Mend))
	}
	return err
}

// awaitDatabase asks again until the database answers or the patience is over. Only what may pass by itself is waited
// for: a wrong password is not.
func (n *Node) awaitDatabase(ctx context.Context) error {
	deadline := time.Now().Add(n.config.StartPatience)
	backoff := retry.Policy{Initial: 200 * time.Millisecond, Max: 3 * time.Second}.Start()
	for {
		wait := backoff.Next()
		err := n.db.CheckServer(ctx)
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case !passing(err):
			return &DatabaseError{ExplainDatabase(err)}
		case time.Now().Add(wait).After(deadline):
			return &DatabaseError{fmt.Errorf("gave up after %v: %w", n.config.StartPatience, ExplainDatabase(err))}
		}
		n.logger.Warn("waiting for the database", zap.String("code", "WG0007"), zap.Duration("patience_left", time.Until(deadline).Round(time.Second)),
			zap.Error(ExplainDatabase(err)))
		if retry.Sleep(ctx, wait) != nil {
			return ctx.Err()
		}
	}
}

func (n *Node) startBroker(ctx context.Context) error {
	ids, err := wireid.NewCodec(n.installation.IDKey)
	if err != nil {
		return fmt.Errorf("create ID codec: %w", err)
	}
	if err := n.makeKeyring(); err != nil {
		return err
	}
	config := broker.Config{
		DB: n.db, IDs: ids, Keys: n.keys, Logger: n.logger.Named("broker"), Registerer: n.registry, Lanes: n.config.Lanes,
		DedupBytes: int(n.config.DedupBytes), Limits: n.config.Limits,
		SubscriptionMode: n.config.startMode(), SafeFloor: n.config.SafeFloor,
		Autopilot: broker.AutopilotMode(n.config.PopAutopilot), FloorRaised: n.hurryHeartbeat, Tracer: n.tracer,
		PushBytes: n.memory.pushes, AnswerBytes: n.memory.popResponses, FetchBytes: n.memory.fetches,
		OpenMessageBytes: n.memory.openMessages,
		Objects:          n.objects,
		Uploads:          n.uploader(),
		PushesFailFast:   n.config.SpoolDir != "",
		StrictQueen:      n.config.StrictQueen,
	}
	if n.mesh != nil {
		config.Hints, config.Interested = &hints{n.mesh}, n.mesh.Interested
		config.WakePushed = (&hints{n.mesh}).wakePushed
	}
	if config.QueueDefaults, err = broker.ParseQueueDefaults(n.config.DefaultQueueOptions); err != nil {
		return err
	}
	n.broker = broker.New(config)
	n.hinted.broker.Store(n.broker)
	n.parts.undo("data plane", func(context.Context) error {
		n.stopped.Store(true)
		n.broker.Close()
		return nil
	})
	if _, err := n.db.SchemaVersion(ctx); err != nil { // features and the spool need it before the first heartbeat
		return &DatabaseError{err}
	}
	n.confirmServer(ctx)
	n.db.KeepReady()
	if err := n.openSpool(ctx); err != nil {
		return err
	}
	if _, err := n.readSettings(ctx); err != nil {
		return &DatabaseError{err}
	}
	return nil
}

// settings are the fields of the boot line.
func (n *Node) settings() []zap.Field {
	address := "off"
	if n.listener != nil {
		address = n.listener.Addr().String()
	}
	fields := []zap.Field{
		zap.String("version", n.config.Version), zap.String("name", n.config.Name), zap.Stringer("start_id", n.startID),
		zap.String("http", address), zap.String("url", n.httpURL), zap.Bool("tls", n.certificate != nil),
		zap.Stringer("cluster_id", n.installation.ClusterID), zap.Int("lanes", n.config.Lanes), zap.Int64("dedup_bytes", n.config.DedupBytes), zap.Int("pool", n.config.Pool),
		zap.Bool("tenancy", n.config.Tenancy || n.config.JWT.TenantClaim != ""), zap.Bool("jwt", n.config.JWTEnabled),
		zap.Bool("api_keys", n.config.APIKeys),
		zap.Int("max_connections", n.config.MaxConnections), zap.Bool("never_lead", n.config.NeverLead),
		zap.Duration("drain_delay", n.config.DrainDelay), zap.String("subscription_mode", n.config.startMode()),
		zap.String("encryption_key", n.keys.Current()), zap.String("spool_dir", n.config.SpoolDir),
	}
	if n.mesh == nil {
		return append(fields, zap.String("mesh", "off"))
	}
	return append(fields, zap.String("mesh", n.mesh.Address()), zap.Int("mesh_frame_max", n.config.MeshFrameMax),
		zap.String("mesh_keys", string(n.heldKeys().Source)))
}

// URL is where clients on this machine or network reach the broker, once it has started.
func (n *Node) URL() string { return n.httpURL }

func (n *Node) hurryHeartbeat() { chans.Signal(n.heartbeatNow) }

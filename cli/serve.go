package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"waggle/api/kafka"
	"waggle/api/sqs"
	"waggle/internal/lib/hostport"
	"waggle/node"
	"waggle/pg/schema"
)

// ServeCmd runs one broker. The env tags hold the names that the compatible broker and common platforms use for the same
// settings.
type ServeCmd struct {
	Name string `help:"Broker name: up to 64 characters from A-Z a-z 0-9 . _ -. Defaults to the host name."`

	Database
	Pool           int    `default:"16" help:"Number of PostgreSQL connections, excluding the leader session."`
	MaxConnections int    `default:"0" help:"Hard limit on its PostgreSQL connections, at least 5. 0 is automatic."`
	Lanes          int    `default:"0" help:"Number of concurrent group commits for pushes and acks. 0 selects 1 on up to 7 CPUs, otherwise 2."`
	DedupBytes     int64  `default:"0" help:"Deduplication cache size in bytes; each transaction ID in the window uses 4. 0 selects one eighth of total memory, at least 268435456."`
	ApplySchema    bool   `env:"QUEEN_APPLY_SCHEMA" default:"true" negatable:"" help:"Create or migrate the schema at startup."`
	Patience       string `name:"start-patience" default:"1m" help:"How long to wait for the database at startup."`

	Listen   string `help:"HTTP listen address. Default :6632, which needs authentication or --allow-anonymous."`
	Port     string `env:"PORT" hidden:""`
	TLSCert  string `name:"tls-cert" help:"PEM file with the HTTPS certificate chain, reloaded when it changes. Without it, HTTP is unencrypted."`
	TLSKey   string `name:"tls-key" help:"PEM file with the certificate's private key."`
	Admin    string `name:"admin-listen" help:"Address for /debug/pprof, such as 127.0.0.1:6634. Off by default."`
	BindAddr string `env:"QUEEN_BIND_ADDR" hidden:""`

	AllowedOrigins []string `sep:"," help:"Web origins that may call the API from a browser (CORS), such as https://app.example.com. Default: none."`
	AllowedHosts   []string `sep:"," help:"Host names to accept, against DNS rebinding; see docs/reference/access.md."`
	NoDiscovery    bool     `help:"Do not tell clients the addresses of other brokers. Implied by --trusted-proxy."`

	KafkaListen     string `help:"Listen address for Kafka clients, such as :9092. Disabled by default."`
	KafkaAdvertise  string `help:"host:port for Kafka clients. Default: the advertised HTTP host and the Kafka port."`
	KafkaAutoCreate bool   `default:"true" negatable:"" help:"Let Kafka Metadata requests create topics."`

	KafkaTransactionMaxTimeout time.Duration `default:"1h" help:"Longest timeout of a Kafka transaction."`

	SQSListen    string `help:"Listen address for Amazon SQS clients, such as :9324. Disabled by default."`
	SQSAdvertise string `help:"Base URL of SQS queue URLs. Default: the scheme and host of each request."`
	SQSRegion    string `default:"us-east-1" help:"Region in the ARNs of SQS queues."`
	SQSKeysFile  string `help:"File with SQS access keys, reloaded when it changes. Requires authentication."`

	Mesh          string   `default:"on" enum:"on,off" help:"Gossip with peer brokers: on or off."`
	MeshListen    string   `default:":6633" help:"Gossip listen address (TCP and UDP)."`
	MeshAdvertise string   `help:"Gossip host or host:port to advertise to peers."`
	HTTPAdvertise string   `help:"HTTP host or host:port for peers. Default: --listen, or else the mesh host."`
	MeshJoin      []string `sep:"," help:"Additional peers to join, as host:port. Brokers that share a database discover each other automatically."`
	MeshFrameMax  int      `default:"2" help:"Highest mesh frame version to use, for upgrades."`
	MeshInterest  string   `default:"on" enum:"on,off" help:"Send wake-up notifications only to interested peers: on or off."`
	MeshKeyFile   string   `help:"File with mesh keys to use instead of those in the database: one per line, hex or base64. The first key encrypts."`
	// Off has to be said: nothing else makes a mesh speak in clear text.
	MeshEncryption string `default:"on" enum:"on,off" help:"Encrypt gossip: on or off. Must match on all brokers."`

	Dashboard  string `default:"on" enum:"on,off" help:"Serve the web dashboard at /ui/: on or off."`
	Connectors string `help:"YAML file of outboxes, sources and destinations. SIGHUP reloads it."`
	SpoolDir   string `env:"FILE_BUFFER_DIR" help:"Directory for pushes that PostgreSQL cannot take; brokers may share it. Without it, such pushes fail."`
	SpoolBytes int64  `default:"4294967296" help:"Maximum size of this broker's spool in bytes."`

	ObjectStore       string `placeholder:"FILE" help:"Bucket YAML file or directory for tiered and direct queues."`
	ObjectMemoryBytes int64  `default:"0" help:"Memory for the object store. 0 selects 256 MiB, less on small hosts."`

	AlertQueue string        `help:"Queue that receives alerts as messages; see docs/operate/alerts.md."`
	AlertAfter time.Duration `default:"2m" help:"How long a problem must last before it is sent to the alert queue."`

	NeverLead         bool          `help:"Never become the leader, which runs the maintenance jobs."`
	DrainDelay        time.Duration `default:"5s" help:"How long to drain clients at shutdown before closing the listener."`
	RetentionInterval string        `env:"RETENTION_INTERVAL" default:"5s" help:"Interval between retention runs, as a duration or in milliseconds."`

	TraceRetention       time.Duration `default:"720h" help:"How long traces are kept."`
	AuditRetention       time.Duration `default:"2160h" help:"How long audit entries are kept. 0 keeps all."`
	DLQRetention         time.Duration `name:"dlq-retention" default:"0s" help:"How long dead letters are kept; 0 keeps them indefinitely."`
	PartitionCleanupDays int           `env:"PARTITION_CLEANUP_DAYS" default:"30" help:"Days without a write before a partition emptied by retention is deleted; 0 disables cleanup."`

	MetricsFlush         string `env:"METRICS_FLUSH_MS" default:"1m" help:"Interval between writes of broker metrics to the database, as a duration or in milliseconds."`
	MetricsRetentionDays int    `env:"METRICS_RETENTION_DAYS" default:"90" help:"Days to keep hourly metrics. Per-minute metrics are kept for eight days."`
	StatsInterval        string `env:"STATS_INTERVAL_MS" default:"10s" help:"Interval between queue statistics updates, as a duration or in milliseconds."`
	RetainedBytes        string `name:"retained-bytes-interval" env:"RETAINED_BYTES_INTERVAL_MS" hidden:""`

	TenancyHeader    bool   `env:"QUEEN_TENANCY_HEADER" help:"Select the tenant from the x-queen-tenant header."`
	TrustedProxy     bool   `env:"QUEEN_KV_TRUSTED_PROXY" help:"Confirm that a trusted proxy sets x-queen-tenant."`
	FairShare        bool   `default:"true" negatable:"" help:"Slow a tenant or credential that delays quiet ones."`
	MaxBodyBytes     int64  `env:"QUEEN_MAX_BODY_BYTES" default:"67108864" help:"Maximum request body size in bytes."`
	MaxQueues        int64  `default:"100000" help:"Maximum number of queues per tenant."`
	MaxPartitions    int64  `default:"10000000" help:"Maximum number of partitions per tenant."`
	MaxGroups        int64  `default:"100000" help:"Maximum number of consumer groups per tenant; a group counts once for each of its queues."`
	DefaultTimeout   string `env:"DEFAULT_TIMEOUT,POP_DEFAULT_TIMEOUT_MS" default:"30s" help:"Default long-poll timeout, as a duration or in milliseconds."`
	FetchSafeFloor   string `env:"QUEEN_FETCH_SAFE_FLOOR_MS" default:"30s" help:"Age at which the safe time for changed partitions is reported as degraded, as a duration or in milliseconds."`
	SubscriptionMode string `name:"default-subscription-mode" env:"DEFAULT_SUBSCRIPTION_MODE" help:"Start of a new group: all, or new (the default with --strict-queen)."` //nolint:lll // a tag cannot be wrapped
	PopAutopilot     string `env:"QUEEN_POP_AUTOPILOT" default:"on" help:"Let pops leave batch size and partition count to the broker: on, off, or shadow (record the choice without applying it)."`
	QueueDefaults    string `name:"default-queue-options" help:"Options for new queues, as a JSON object or as in retryBackoffMs=1s,deliveryLimit=5."`
	StrictQueen      bool   `help:"Match Queen 1.x where its responses and defaults differ; see docs/migrate/queen.md."`

	MaxKVKeys int64 `name:"max-kv-keys" default:"10000000" help:"Maximum number of key-value pairs per tenant."`
	MaxTimers int64 `default:"10000000" help:"Maximum number of timers per tenant."`

	MaxSuspendedJobs int64 `default:"10000000" help:"Maximum number of jobs that sleep or wait, per tenant."`
	MaxSignals       int64 `default:"10000000" help:"Maximum number of signals of the last seven days, per tenant."`

	MaxSchedules   int64    `default:"10000" help:"Maximum number of schedules per tenant."`
	FeatureRate    int      `default:"200000" help:"Maximum key-value, timer, schedule or ephemeral operations per second, for each tenant on this broker."`
	FeatureTenants []string `sep:"," help:"Tenants that may use the key-value store, timers, schedules and ephemeral queues. Default: all."`
	EphemeralBytes int64    `default:"268435456" help:"Memory limit for the ephemeral queues on this broker, in bytes."`

	APIKeys bool `name:"api-keys" env:"-" help:"Require an API key, or a JWT with --jwt-enabled. It has no variable."`

	OptOuts AccessOptOuts `embed:""`

	JWT                JWTFlags `embed:"" prefix:"jwt-"`
	EncryptionKey      string   `env:"QUEEN_ENCRYPTION_KEY" secret:"" help:"Key for queues with encryptionEnabled: 32 bytes, hex or base64."`
	EncryptionKeysFile string   `help:"File with one 'id key' pair per line. The first key encrypts new data."`

	LogLevel     string `default:"info" enum:"debug,info,warn,error" help:"Log level: debug, info, warn or error."`
	Check        bool   `help:"Validate the configuration, report unknown variables, and exit."`
	EndWithStdin bool   `env:"-" hidden:""`

	// secretFiles holds the path of each flag that was read from a file.
	secretFiles map[string]string
}

// Run implements the command.
func (c *ServeCmd) Run(ctx context.Context, s *Session) error {
	var reload node.ConnectorReload
	if c.Connectors != "" { // before the file is read, so that no change is missed
		var end func()
		reload, end = s.connectorReload(c.Connectors)
		defer end()
	}

	config, unknown, err := c.settings(s)
	if err != nil {
		return Fail(ExitUsage, err)
	}
	config.ConnectorReload = reload
	if c.Check {
		printWarnings(s.Stderr, config.Connectors)
		if err := probeObjectStore(ctx, c.ObjectStore, s.Stderr); err != nil {
			return Fail(ExitUsage, err)
		}
		fmt.Fprintln(s.Stdout, "configuration is valid")
		return nil
	}
	logger := newLogger(s.Stderr, c.LogLevel)
	defer func() { _ = logger.Sync() }()
	config.Profiles = profileRoutes()
	n, err := node.New(config, logger)
	if err != nil {
		return Fail(ExitUsage, err)
	}
	for _, u := range unknown {
		logger.Warn("unknown variable", zap.String("code", "WG0006"), zap.String("name", u.Name), zap.String("nearest_known", u.Nearest))
	}
	if c.EndWithStdin {
		ctx = endWith(ctx, s.Stdin)
	}
	if err := n.Start(ctx); err != nil {
		if ctx.Err() != nil { // a stop that was asked for is no failure
			logger.Info("stopped while it was starting", zap.Error(err))
			return nil
		}
		return serveError(err)
	}
	return serveError(n.Run(ctx))
}

// serveError gives each way in which a broker ends its exit code.
func serveError(err error) error {
	var gate *schema.GateError
	var stranger *schema.StrangerError
	var shape *schema.ShapeError
	var blocked *schema.BlockedError
	var address *node.AddressError
	var database *node.DatabaseError
	var refused *node.ConfigError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &gate), errors.As(err, &stranger), errors.As(err, &shape), errors.As(err, &blocked):
		return Fail(ExitGate, err)
	case errors.As(err, &address):
		return Fail(ExitAddress, err)
	case errors.As(err, &database):
		return Fail(ExitDatabase, err)
	case errors.As(err, &refused):
		return Fail(ExitUsage, err)
	default:
		return err
	}
}

// settings reads them and reports everything that is wrong, at once; for a check also what a broker would start with.
func (c *ServeCmd) settings(s *Session) (node.Config, []UnknownVariable, error) {
	config, err := c.config(s.Version)
	unknown, errUnknown := UnknownVariables(s.Environ)
	errs := []error{err, errUnknown, c.checkAPIKeysVariable(s)}
	if c.Check {
		errs = append(errs, config.CheckTokens())
		for _, u := range unknown {
			errs = append(errs, fmt.Errorf("unknown variable %s; did you mean %s?", u.Name, u.Nearest))
		}
	}
	return config, unknown, errors.Join(errs...)
}

// errorsBesides are those of the settings that were read, when others could not be: what follows from those is left out.
func (c *ServeCmd) errorsBesides(unread map[string]bool, s *Session) []error {
	_, _, err := c.settings(s)
	if err == nil {
		return nil
	}
	return slices.DeleteFunc(separate(err), func(err error) bool {
		var refused *node.ConfigError
		return errors.As(err, &refused) && unread[refused.Flag]
	})
}

// separate undoes errors.Join.
func separate(err error) []error {
	var all []error
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return append(all, err)
	}
	for _, err := range joined.Unwrap() {
		all = append(all, separate(err)...)
	}
	return all
}

// endWith ends the context when the reader does: then whoever started this process is gone.
func endWith(ctx context.Context, stdin io.Reader) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		_, _ = io.Copy(io.Discard, stdin)
		cancel()
	}()
	return ctx
}

func (c *ServeCmd) config(version string) (node.Config, error) {
	config := node.DefaultConfig(version)
	var errs []error
	duration := func(flag, text string) time.Duration {
		d, err := parseDuration(text)
		if err != nil {
			errs = append(errs, &node.ConfigError{Flag: flag, Value: text, Cause: "must be a duration such as 5s, or milliseconds"})
		}
		return d
	}
	config.Name, config.DatabaseURL, config.DirectURL = c.Name, c.Database.url(), c.DirectURL
	config.Schema = c.Schema.String()
	if len(c.secretFiles) > 0 {
		config.URLSource = &databaseFiles{paths: c.secretFiles, current: c.Database}
	}
	config.MaxConnections = c.MaxConnections
	config.AdminListen = c.Admin
	config.Pool, config.Lanes, config.DedupBytes, config.ApplySchema = c.Pool, c.Lanes, c.DedupBytes, c.ApplySchema
	config.StartPatience = duration("start-patience", c.Patience)
	config.Listen = listenAddress(c.Listen, c.BindAddr, c.Port)
	config.TLSCert, config.TLSKey = c.TLSCert, c.TLSKey
	config.AllowedOrigins, config.AllowedHosts = c.AllowedOrigins, c.AllowedHosts
	config.HTTPAdvertise = c.HTTPAdvertise
	config.MeshOff, config.MeshListen, config.MeshAdvertise = c.Mesh == "off", c.MeshListen, c.MeshAdvertise
	config.MeshJoin, config.MeshFrameMax, config.MeshInterestOff = c.MeshJoin, c.MeshFrameMax, c.MeshInterest == "off"
	config.MeshKeyFile, config.MeshPlaintext = c.MeshKeyFile, c.MeshEncryption == "off"
	config.NeverLead, config.DrainDelay = c.NeverLead, c.DrainDelay
	config.RetentionInterval = duration("retention-interval", c.RetentionInterval)
	config.TraceRetention, config.DeadLetterRetention = c.TraceRetention, c.DLQRetention
	config.AuditRetention = c.AuditRetention
	config.PartitionIdle = time.Duration(c.PartitionCleanupDays) * 24 * time.Hour
	config.StatsInterval = duration("stats-interval", c.StatsInterval)
	config.MetricsFlush = duration("metrics-flush", c.MetricsFlush)
	config.MetricsRetention = time.Duration(c.MetricsRetentionDays) * 24 * time.Hour
	config.NoDiscovery = c.NoDiscovery
	config.NoFairShare = !c.FairShare
	config.Tenancy, config.TrustedProxy, config.MaxBodyBytes = c.TenancyHeader, c.TrustedProxy, c.MaxBodyBytes
	config.Limits = node.Limits{Queues: c.MaxQueues, Partitions: c.MaxPartitions, Groups: c.MaxGroups}
	config.PopTimeout = duration("default-timeout", c.DefaultTimeout)
	config.SafeFloor = duration("fetch-safe-floor", c.FetchSafeFloor)
	config.SubscriptionMode, config.PopAutopilot = c.SubscriptionMode, c.PopAutopilot
	config.SpoolDir, config.SpoolBytes = c.SpoolDir, c.SpoolBytes
	config.AlertQueue, config.AlertAfter = c.AlertQueue, c.AlertAfter
	config.Features = node.FeatureLimits{KVKeys: c.MaxKVKeys, Timers: c.MaxTimers, Schedules: c.MaxSchedules, Rate: c.FeatureRate, EphemeralBytes: c.EphemeralBytes}
	config.Features.SuspendedJobs = c.MaxSuspendedJobs
	config.Features.Signals = c.MaxSignals
	for _, text := range c.FeatureTenants {
		tenant, err := uuid.Parse(strings.TrimSpace(text))
		if config.Features.Tenants = append(config.Features.Tenants, tenant); err != nil {
			errs = append(errs, &node.ConfigError{Flag: "feature-tenants", Value: text, Cause: "must be a tenant UUID"})
		}
	}
	if c.Dashboard == "on" {
		config.Dashboard = withDashboard
	}
	config.Kafka = node.KafkaConfig{
		Listen: c.KafkaListen, Advertise: c.KafkaAdvertise,
		Start: kafka.Frontend(c.KafkaAutoCreate, c.KafkaTransactionMaxTimeout), NodeID: kafka.NodeID,
	}
	config.SQS = node.SQSConfig{
		Listen: c.SQSListen, Advertise: c.SQSAdvertise, Region: c.SQSRegion, KeysFile: c.SQSKeysFile,
		Protocol: sqs.Frontend{},
	}
	if c.Connectors != "" {
		file, invalid := loadConnectors(c.Connectors)
		config.Connectors, errs = file, append(errs, invalid...)
	}
	config.StrictQueen = c.StrictQueen
	var err error
	if config.DefaultQueueOptions, err = queueDefaults(c.QueueDefaults); err != nil {
		errs = append(errs, &node.ConfigError{Flag: "default-queue-options", Value: c.QueueDefaults, Cause: err.Error()})
	}
	config.ObjectMemoryBytes = c.ObjectMemoryBytes
	if config.ObjectStore, err = openObjectStore(c.ObjectStore); err != nil {
		errs = append(errs, err)
	}
	if limit := c.KafkaTransactionMaxTimeout; limit <= 0 {
		const flag = "kafka-transaction-max-timeout"
		errs = append(errs, &node.ConfigError{Flag: flag, Value: limit.String(), Cause: "must be positive"})
	}
	config.APIKeys = c.APIKeys
	c.OptOuts.apply(&config)
	c.JWT.apply(&config, &errs)
	config.EncryptionKey, config.EncryptionKeysFile = c.EncryptionKey, c.EncryptionKeysFile
	if err := config.Validate(); err != nil {
		errs = append(errs, err)
	}
	return config, errors.Join(errs...)
}

// listenAddress is where a broker with these settings serves HTTP.
func listenAddress(listen, bindAddr, port string) string {
	if listen != "" {
		return listen
	}
	return net.JoinHostPort(hostport.Unbracket(bindAddr), cmp.Or(port, "6632"))
}

// parseDuration takes what readDuration does, and a bare number as milliseconds.
func parseDuration(text string) (time.Duration, error) {
	if text != "" && strings.Trim(text, "0123456789") == "" {
		text += "ms"
	}
	return readDuration(text)
}

// newLogger writes one JSON object a line.
func newLogger(out io.Writer, level string) *zap.Logger {
	parsed, err := zapcore.ParseLevel(level)
	if err != nil {
		parsed = zapcore.InfoLevel
	}
	encoder := zap.NewProductionEncoderConfig()
	encoder.EncodeTime = zapcore.RFC3339NanoTimeEncoder
	encoder.EncodeDuration = zapcore.StringDurationEncoder
	encoder.TimeKey = "time"
	sink := zapcore.Lock(zapcore.AddSync(escapingWriter{out}))
	return zap.New(zapcore.NewCore(zapcore.NewJSONEncoder(encoder), sink, parsed), zap.ErrorOutput(sink))
}

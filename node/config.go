package node

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/broker"
	"waggle/broker/seal"
	"waggle/feature/alert"
	"waggle/feature/audittrail"
	"waggle/feature/connector"
	"waggle/internal/lib/browser"
	"waggle/internal/storage/connshare"
	"waggle/internal/storage/objectstore"
	"waggle/internal/storage/pgconnect"
	"waggle/mesh"
	"waggle/pg"
)

// Config is everything that a broker is told. DefaultConfig has the values of the flags' defaults.
type Config struct {
	Version string
	Name    string
	// Embedded is for a broker inside an application: Listen may be empty, and the garbage collector and OpenTelemetry are left alone.
	Embedded bool

	DatabaseURL string
	DirectURL   string
	// Schema is the PostgreSQL schema of the installation. Brokers with the same database and schema form a cluster.
	// The default is "waggle".
	Schema string
	// URLSource, if set, provides the current value of both URLs for each new connection.
	URLSource pg.URLSource
	// MaxConnections is a hard limit on all connections of the broker. With zero, and a Pool of at most 16, the
	// brokers divide the server's connections.
	MaxConnections int
	// Pool bounds the connections for everything but the leader session.
	Pool          int
	ApplySchema   bool
	StartPatience time.Duration

	Listen string
	// HTTPAdvertise is the host or host:port at which peers reach Listen. For a wildcard listener, the default host is
	// that of MeshAdvertise.
	HTTPAdvertise string
	// NoDiscovery keeps clients from learning the addresses of other brokers from this one. TrustedProxy implies it.
	NoDiscovery bool
	// TLSCert and TLSKey are the paths of the listener's certificate and its key, both as PEM; without them it speaks clear text.
	TLSCert, TLSKey string
	// AllowedOrigins lists the web origins that may call the API; empty for none.
	AllowedOrigins []string
	// AllowedHosts lists the names accepted in the Host header. Empty means all, or only localhost for a broker
	// that has neither authentication nor AllowAnonymous.
	AllowedHosts []string
	hosts        browser.Hosts

	MeshOff       bool
	MeshListen    string
	MeshAdvertise string
	MeshJoin      []string
	MeshFrameMax  int
	// MeshInterestOff lets this broker be sent all wakes, and send all.
	MeshInterestOff bool
	// MeshKeyFile is the path of a file with the mesh keys, in place of the database's; Validate reads it. MeshPlaintext
	// switches encryption off.
	MeshKeyFile   string
	MeshPlaintext bool
	meshKeys      [][]byte

	// AdminListen is where /debug/pprof is served; empty for nowhere.
	AdminListen string
	// Profiles, if set, serves AdminListen. The default serves the runtime's profiles, without deltas.
	Profiles http.Handler

	Features FeatureLimits
	// Connectors is set by `waggle serve --connectors`. It may be nil.
	Connectors *connector.File
	// ConnectorReload replaces Connectors while the broker runs.
	ConnectorReload ConnectorReload
	// Dashboard, if set, puts the web dashboard in front of the API, which is a DashboardAPI.
	Dashboard func(api http.Handler, peers http.RoundTripper, logger *zap.Logger) http.Handler
	// Kafka configures the Kafka listener, which is off by default.
	Kafka KafkaConfig
	// SQS configures the SQS listener, which is off by default.
	SQS SQSConfig

	// SpoolDir enables the spool. SpoolBytes limits its size; 0 selects 4 GiB.
	SpoolDir   string
	SpoolBytes int64

	// ObjectStore holds the old bodies of tiered queues. It is set by `waggle serve --object-store`, and may be nil.
	ObjectStore objectstore.Store
	// ObjectMemoryBytes bounds its uploads, downloads and read-ahead; 0 selects 256 MiB, or less with little memory.
	ObjectMemoryBytes int64

	// AlertQueue is the default tenant's queue that receives alerts as messages; empty for none. See
	// docs/operate/alerts.md.
	AlertQueue string
	// AlertAfter is how long a problem must last before it is reported. DefaultConfig sets two minutes.
	AlertAfter time.Duration

	NeverLead  bool
	DrainDelay time.Duration
	// Lanes is how many flushes may be in flight, DedupBytes the memory for transaction ids; 0 lets Validate choose.
	Lanes             int
	DedupBytes        int64
	RetentionInterval time.Duration
	StatsInterval     time.Duration
	MetricsFlush      time.Duration
	MetricsRetention  time.Duration
	// TraceRetention is how long traces are kept.
	TraceRetention time.Duration
	// AuditRetention is how long entries of the audit trail are kept. Zero keeps all.
	AuditRetention time.Duration
	// DeadLetterRetention is how long dead letters are kept, zero for ever.
	DeadLetterRetention time.Duration
	// PartitionIdle is after how long without a write an emptied partition is taken away, zero for never.
	PartitionIdle time.Duration

	Tenancy      bool
	TrustedProxy bool
	MaxBodyBytes int64
	Limits       Limits
	PopTimeout   time.Duration
	SafeFloor    time.Duration
	// SubscriptionMode is where new groups start: all or new. Empty means all, or new with StrictQueen.
	SubscriptionMode string
	// PopAutopilot is on, shadow or off.
	PopAutopilot string
	// StrictQueen selects Queen 1.x behavior where it differs from waggle's default; see docs/migrate/queen.md.
	StrictQueen bool
	// DefaultQueueOptions is a JSON object of the options that new queues start with. It may be empty.
	DefaultQueueOptions string

	// JWTEnabled makes requests need a token; JWT says of what kind.
	JWTEnabled bool
	JWT        auth.Settings
	// APIKeys makes requests need an API key or, with JWTEnabled, a token.
	APIKeys bool
	// AllowAnonymous lets a broker without authentication listen beyond loopback, and serve a database that has API
	// keys. It has no effect on a broker with authentication.
	AllowAnonymous bool
	// PublicMetrics serves the metrics without a credential.
	PublicMetrics bool
	// PublicSources names the HTTP sources that may lack auth on a broker with authentication.
	PublicSources []string
	// AllowUncheckedClaims accepts a JWKS URL without both an issuer and an audience.
	AllowUncheckedClaims bool
	// NoFairShare keeps the broker from slowing busy tenants and credentials for the sake of quiet ones.
	NoFairShare bool
	// EncryptionKey is a key, EncryptionKeysFile the path of a list of them; Validate reads both.
	EncryptionKey      string
	EncryptionKeysFile string
	encryptionKeys     []seal.Key
}

// Limits bound what a tenant may have.
type Limits = broker.Limits

// maxLanes is far more than any database gains from.
const maxLanes = 16

// secondLaneFrom is how many processors a second flush in flight takes to be worth it: with fewer, the two take them from
// each other and from the calls that could have shared one flush.
const secondLaneFrom = 8

func lanesFor(processors int) int {
	if processors < secondLaneFrom {
		return 1
	}
	return 2
}

const minDedupBytes = 16 << 20

// DefaultConfig is a broker of which only the database is unknown.
func DefaultConfig(version string) Config {
	return Config{
		Version: version, Pool: defaultPool, ApplySchema: true, StartPatience: time.Minute,
		Listen: ":6632", MeshListen: ":6633",
		MeshFrameMax: mesh.FrameMax, DrainDelay: 5 * time.Second, RetentionInterval: 5 * time.Second,
		StatsInterval: 10 * time.Second, MetricsFlush: time.Minute, MetricsRetention: 90 * 24 * time.Hour,
		TraceRetention: 30 * 24 * time.Hour, PartitionIdle: 30 * 24 * time.Hour,
		AuditRetention: audittrail.DefaultRetention,
		SpoolBytes:     defaultSpoolBytes,
		AlertAfter:     alert.DefaultAfter,
		MaxBodyBytes:   64 << 20, Limits: broker.DefaultLimits, PopTimeout: 30 * time.Second,
		SafeFloor: 30 * time.Second, PopAutopilot: "on",
		JWT: auth.DefaultSettings(),
	}
}

// ConfigError is a setting that cannot be used.
type ConfigError struct {
	Flag  string
	Value string
	Cause string
}

func (e *ConfigError) Error() string {
	if e.Flag == apiKeysFlag {
		return fmt.Sprintf("--%s: %s", e.Flag, e.Cause)
	}
	variable := "WAGGLE_" + strings.ToUpper(strings.ReplaceAll(e.Flag, "-", "_"))
	return fmt.Sprintf("--%s (%s) %q: %s", e.Flag, variable, e.Value, e.Cause)
}

var brokerName = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

// Validate fills in what follows from the machine and reports everything that is wrong, at once. A database URL never
// appears in an error with its password.
func (c *Config) Validate() error {
	var errs []error
	refuse := func(flag string, value any, cause string) {
		errs = append(errs, newConfigError(flag, fmt.Sprint(value), cause))
	}
	if c.Name == "" {
		c.Name = hostName()
	}
	if !brokerName.MatchString(c.Name) {
		refuse("name", c.Name, "must be 1 to 64 characters from A-Z, a-z, 0-9, dot, underscore and dash")
	}
	c.checkDatabase(refuse)
	c.checkSchema(refuse)
	c.readEncryptionKeys(refuse)
	c.readMeshKeys(refuse)
	c.checkAddresses(refuse)
	c.checkCertificate(refuse)
	c.Features.check(refuse)
	c.checkAlerts(refuse)
	c.checkKafka(refuse)
	c.checkSQS(refuse)
	c.checkObjectMemory(refuse)
	if _, err := broker.ParseQueueDefaults(c.DefaultQueueOptions); err != nil {
		refuse("default-queue-options", c.DefaultQueueOptions, err.Error())
	}
	bounds := func(flag string, value, low, high int) {
		if value < low || value > high {
			refuse(flag, value, fmt.Sprintf("must be between %d and %d", low, high))
		}
	}
	bounds("lanes", c.Lanes, 0, maxLanes)
	if c.Lanes == 0 {
		c.Lanes = lanesFor(runtime.GOMAXPROCS(0))
	}
	if c.DedupBytes < 0 || c.DedupBytes > 0 && c.DedupBytes < minDedupBytes {
		refuse("dedup-bytes", c.DedupBytes, fmt.Sprintf("must be 0 or at least %d", minDedupBytes))
	}
	if c.SpoolBytes != 0 && c.SpoolBytes < minSpoolBytes {
		refuse("spool-bytes", c.SpoolBytes, fmt.Sprintf("must be at least %d", minSpoolBytes))
	}
	if c.DedupBytes == 0 {
		c.DedupBytes = memorySizesFor(memoryLimit, c.MaxBodyBytes).dedup
	}
	bounds("pool", c.Pool, min(max(c.Lanes, 1), maxLanes)+4, 1000)
	if c.MaxConnections != 0 && c.MaxConnections < connshare.Minimum {
		refuse("max-connections", c.MaxConnections, fmt.Sprintf("must be 0 or at least %d", connshare.Minimum))
	}
	bounds("mesh-frame-max", c.MeshFrameMax, mesh.FrameMin, mesh.FrameMax)
	notNegative := func(flag string, value time.Duration) {
		if value < 0 {
			refuse(flag, value, "must not be negative")
		}
	}
	notNegative("drain-delay", c.DrainDelay)
	notNegative("start-patience", c.StartPatience)
	if c.RetentionInterval < 100*time.Millisecond {
		refuse("retention-interval", c.RetentionInterval, "must be at least 100ms")
	}
	if c.StatsInterval < 100*time.Millisecond {
		refuse("stats-interval", c.StatsInterval, "must be at least 100ms")
	}
	if c.MetricsFlush < time.Second || c.MetricsFlush > time.Hour {
		refuse("metrics-flush", c.MetricsFlush, "must be between 1s and 1h")
	}
	if c.MetricsRetention < time.Hour {
		refuse("metrics-retention-days", c.MetricsRetention, "must be at least one hour")
	}
	if c.DeadLetterRetention != 0 && c.DeadLetterRetention < time.Minute {
		refuse("dlq-retention", c.DeadLetterRetention, "must be 0 or at least 1m")
	}
	if c.PartitionIdle < 0 {
		refuse("partition-cleanup-days", int(c.PartitionIdle/(24*time.Hour)), "must not be negative")
	}
	if c.AuditRetention != 0 && c.AuditRetention < time.Minute {
		refuse("audit-retention", c.AuditRetention, "must be 0 or at least 1m")
	}
	if c.TraceRetention < time.Minute {
		refuse("trace-retention", c.TraceRetention, "must be at least 1m")
	}
	switch broker.AutopilotMode(c.PopAutopilot) {
	case broker.AutopilotOn, broker.AutopilotShadow, broker.AutopilotOff:
	default:
		refuse("pop-autopilot", c.PopAutopilot, "must be on, shadow or off")
	}
	if c.MaxBodyBytes < 1<<10 || c.MaxBodyBytes > 1<<30 {
		refuse("max-body-bytes", c.MaxBodyBytes, "must be between 1024 and 1073741824")
	}
	for _, limit := range []struct {
		flag  string
		value int64
	}{{"max-queues", c.Limits.Queues}, {"max-partitions", c.Limits.Partitions}, {"max-groups", c.Limits.Groups}} {
		if limit.value < 1 {
			refuse(limit.flag, limit.value, "must be at least 1")
		}
	}
	c.checkAccess(refuse)
	c.checkAnonymous(refuse)
	errs = append(errs, c.CheckSources(c.Connectors))
	if c.JWTEnabled {
		c.JWT.Validate(func(setting, value, cause string) { refuse("jwt-"+setting, value, cause) })
		c.checkClaims(refuse)
	}
	return errors.Join(errs...)
}

// checkAddresses finds what would keep a broker from listening or being found. Whether a name resolves is known only when it is used.
func (c *Config) checkAddresses(refuse func(string, any, string)) {
	check := func(flag, value string, err error) {
		if err != nil {
			refuse(flag, value, err.Error())
		}
	}
	if c.Listen != "" || !c.Embedded {
		check("listen", c.Listen, checkListen(c.Listen))
	}
	if c.AdminListen != "" {
		check("admin-listen", c.AdminListen, checkListen(c.AdminListen))
	}
	check("http-advertise", c.HTTPAdvertise, c.checkHTTPAdvertise())
	check("mesh-listen", c.MeshListen, mesh.CheckListen(c.MeshListen))
	check("mesh-advertise", c.MeshAdvertise, mesh.CheckAdvertise(c.MeshAdvertise))
	for i, seed := range c.MeshJoin {
		c.MeshJoin[i] = strings.TrimSpace(seed) // a list may be written with spaces
		check("mesh-join", seed, mesh.CheckSeed(c.MeshJoin[i]))
	}
}

func checkListen(address string) error {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return errors.New("must be host:port or :port")
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return fmt.Errorf("port %q must be a number between 0 and 65535", port)
	}
	return nil
}

// DirectURL returns where a command reaches the database past any pooler, or every error in the two URLs at once.
func DirectURL(databaseURL, directURL string) (string, error) {
	var errs []error
	c := Config{DatabaseURL: databaseURL, DirectURL: directURL}
	c.checkDatabase(func(flag string, value any, cause string) {
		errs = append(errs, &ConfigError{Flag: flag, Value: fmt.Sprint(value), Cause: cause})
	})
	return c.DirectURL, errors.Join(errs...)
}

func (c *Config) checkDatabase(refuse func(string, any, string)) {
	for _, setting := range [][2]string{{"database-url", c.DatabaseURL}, {"direct-url", c.DirectURL}} {
		flag, url := setting[0], setting[1]
		if url == "" {
			continue
		}
		if _, err := pgconnect.Parse(url); err != nil {
			refuse(flag, "...", strings.NewReplacer(url, "the url", "\n", "; ").Replace(err.Error()))
		}
	}
	if c.DatabaseURL == "" && c.DirectURL == "" && os.Getenv("PGHOST") == "" && os.Getenv("PGDATABASE") == "" && os.Getenv("PGSERVICE") == "" {
		refuse("database-url", "", "no database is configured; set this flag, DATABASE_URL, PG_HOST or libpq's PGHOST")
	}
	if c.DirectURL == "" {
		c.DirectURL = c.DatabaseURL
	}
}

// hostName makes a broker name of the machine's.
func hostName() string {
	name, err := os.Hostname()
	if err != nil {
		return "broker"
	}
	name = regexp.MustCompile(`[^A-Za-z0-9._-]`).ReplaceAllString(name, "-")
	return name[:min(len(name), 64)]
}

// startMode returns where a group starts whose first pop does not say.
func (c *Config) startMode() string {
	switch {
	case c.SubscriptionMode != "":
		return c.SubscriptionMode
	case c.StrictQueen:
		return "new"
	}
	return "all"
}

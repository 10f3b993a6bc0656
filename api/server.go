package api

import (
	"cmp"
	"errors"
	"maps"
	"net/http"
	"runtime/debug"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"waggle/api/auth"
	"waggle/fault"
	"waggle/feature/apikey"
	"waggle/feature/audittrail"
	"waggle/feature/compaction"
	"waggle/feature/connector/inbound"
	"waggle/feature/cron"
	"waggle/feature/ephemeral"
	"waggle/feature/flow"
	"waggle/feature/freshness"
	"waggle/feature/job"
	"waggle/feature/kv"
	"waggle/feature/step"
	"waggle/feature/task"
	"waggle/feature/timer"
	"waggle/feature/workerfilter"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/longpoll"
	"waggle/internal/domain/switches"
	"waggle/internal/lib/browser"
	"waggle/internal/lib/budget"
	"waggle/internal/lib/fairshare"
)

// Settings are the numbers and switches of the HTTP side. The zero value of a field means its default.
type Settings struct {
	// Version is shown by /health.
	Version string
	// ClusterID and ServerID are shown by /auth/me: the id of the installation and the name of this broker.
	ClusterID string
	ServerID  string
	// Tenancy makes requests belong to the tenant that the header x-queen-tenant names. Only to be switched on behind
	// a proxy that sets the header.
	Tenancy bool
	// TenantClaim, if set, makes the token select the tenant and reserves cluster-wide routes for operator tokens.
	// It requires Parts.Auth with the same auth.Settings.TenantClaim.
	TenantClaim string
	// MaxBodyBytes is the largest request body; default 64 MiB.
	MaxBodyBytes int64
	// BodyMemory bounds the bytes of all bodies held at one time; default 8 of the largest, at least 256 MiB.
	BodyMemory int64
	// BodyTimeout bounds how long one body may take to arrive; default 1 min.
	BodyTimeout time.Duration
	// PopTimeout is how long a waiting pop parks when it does not say; default 30 s.
	PopTimeout time.Duration
	// Looks bounds the requests that read much from the database at one time; default 2. Others wait for their turn.
	Looks int64
	// HealthTimeout bounds the database round trip of /health; default 3 s.
	HealthTimeout time.Duration
	// StrictQueen selects Queen 1.x behavior where it differs from waggle's default; see docs/migrate/queen.md.
	StrictQueen bool
	// Embedded leaves the garbage collector to the application.
	Embedded bool
	// Instance lets producers recognize the process that has spooled their messages; default a random ID.
	Instance string
}

// Parts are what a Server stands on. Auth, Tracer and the allow lists are optional.
type Parts struct {
	Broker  Broker
	Reads   Reads
	Cluster Cluster
	Mesh    Mesh
	Health  Health
	// Purger and Versions may be nil: their routes then return 404.
	Purger   Purger
	Versions VersionCounter
	// Declarations serves `waggle export` and `waggle apply`. It may be nil, and needs Schedules.
	Declarations Declarations
	// AckPopper may be nil: a pop that acks carry then follows them in a transaction of its own.
	AckPopper AckPopper
	// Waits may be nil: pops then keep their timeout parameter, and cannot be ended.
	Waits *longpoll.Registry
	// Gate shares the broker between tenants and credentials. It may be nil.
	Gate *fairshare.Gate
	// Settler may be nil: administrative responses then do not wait for synchronous standbys.
	Settler Settler
	// Spool is nil for a broker without a spool.
	Spool Spool
	// SpoolRegistry may be nil.
	SpoolRegistry SpoolRegistry
	// The routes of a feature that is nil return 404. The features need Switches, and KV and Timers need each other.
	Switches   switches.Board
	Ephemeral  *ephemeral.Service
	KV         *kv.Service
	Timers     *timer.Service
	Schedules  *cron.Service
	Compaction *compaction.Service
	// Tasks and Flows serve the routes of those names. Both may be nil.
	Tasks *task.Service
	Flows *flow.Service
	// Steps serves the routes of steps and signals. It may be nil.
	Steps *step.Service
	// Jobs serves the status and cancellation of single jobs, and JobLeases their progress. Both may be nil.
	Jobs        *job.Service
	JobLeases   JobLeases
	Connectors  Connectors
	Activity    ActivityReader
	DeadLetters DeadLetterStore
	Messages    MessageFinder
	// Audit records administrative changes. It may be nil.
	Audit *audittrail.Service
	// GroupActivity reports the recent jobs and workers of a group.
	GroupActivity groupActivityReader
	// Freshness reports the ages of sampled figures. It may be nil.
	Freshness *freshness.Service
	// WorkerFilters records the filters that workers expect. It may be nil.
	WorkerFilters *workerfilter.Registry
	// Process is what /metrics shows.
	Process Process
	// Maintenance holds the switches of the whole cluster.
	Maintenance Maintenance
	// Auth decides about every request. It may be nil: then everybody may do everything.
	Auth *auth.Verifier
	// APIKeys may be nil. Its routes refuse all requests unless Auth accepts API keys.
	APIKeys *apikey.Service
	// AllowedOrigins lists the web origins that may send cross-origin requests; default none.
	AllowedOrigins []string
	// AllowedHosts lists the names accepted in the Host header; default all.
	AllowedHosts []string
	// Draining says whether this broker is on its way out: every answer then closes its connection.
	Draining func() bool
	// Gatherer is what /metrics/prometheus shows; Registerer takes the metrics of this package.
	Gatherer   prometheus.Gatherer
	Registerer prometheus.Registerer
	Logger     *zap.Logger
	// Tracer makes a span of each request that belongs to a tenant. It may be nil: then there are none.
	Tracer trace.Tracer
}

// Server answers HTTP requests. It is an http.Handler; whoever owns the listener sets the limits on headers and must
// leave http.Server.ReadTimeout and WriteTimeout at 0, because both would cut parked pops.
type Server struct {
	settings    Settings
	parts       Parts
	router      *router
	metrics     *metrics
	bodyMemory  *budget.Budget
	largeBodies *budget.Budget
	shapes      map[operation]*requestShape
	warned      warningLog
	looks       *fairshare.Semaphore
	inbound     *inbound.Memory
	logger      *zap.Logger
	openAPI     []byte
	// instance is the value of compact.BrokerHeader.
	instance []string
	origins  browser.Origins
	hosts    browser.Hosts
}

// New builds a server and registers its metrics.
func New(settings Settings, parts Parts) (*Server, error) {
	setDefault(&settings.MaxBodyBytes, 64<<20)
	setDefault(&settings.BodyMemory, max(8*settings.MaxBodyBytes, 256<<20))
	setDefault(&settings.BodyTimeout, time.Minute)
	setDefault(&settings.PopTimeout, 30*time.Second)
	setDefault(&settings.HealthTimeout, 3*time.Second)
	setDefault(&settings.Looks, 2)
	if parts.Broker == nil || parts.Reads == nil || parts.Cluster == nil || parts.Mesh == nil || parts.Health == nil || parts.Maintenance == nil || parts.Process == nil ||
		parts.Draining == nil || parts.Gatherer == nil || parts.Registerer == nil || parts.Logger == nil {
		return nil, errors.New("api: a required field of Parts is not set")
	}
	if settings.TenantClaim != "" && parts.Auth == nil {
		return nil, errors.New("api: Settings.TenantClaim requires Parts.Auth")
	}
	counted, err := newMetrics(parts.Registerer)
	if err != nil {
		return nil, err
	}
	s := &Server{
		settings:    settings,
		instance:    []string{cmp.Or(settings.Instance, uuid.NewString())},
		parts:       parts,
		metrics:     counted,
		bodyMemory:  budget.New(settings.BodyMemory),
		largeBodies: budget.New(settings.MaxBodyBytes + 1),
		inbound:     inbound.NewMemory(inboundMemory),
		looks:       fairshare.NewSemaphore(int(settings.Looks)),
		logger:      parts.Logger.Named("http"),
	}
	if plane, watches := parts.Broker.(interface{ WatchMemory(func() bool) }); watches {
		plane.WatchMemory(func() bool { return s.bodyMemory.Scarce() || s.largeBodies.Waiting() })
	}
	if s.openAPI, err = openAPI(settings.Version, slices.Collect(maps.Keys(s.features()))...); err != nil {
		return nil, err
	}
	if s.origins, err = browser.ParseOrigins(parts.AllowedOrigins); err != nil {
		return nil, err
	}
	if s.hosts, err = browser.ParseHosts(parts.AllowedHosts); err != nil {
		return nil, err
	}
	for _, reason := range forbiddenReasons {
		counted.refused.WithLabelValues(reason)
	}
	if s.shapes, err = requestShapes(s.openAPI); err != nil {
		return nil, err
	}
	s.router = newRouter(s.routes())
	return s, nil
}

func setDefault[T int64 | time.Duration](value *T, otherwise T) {
	if *value <= 0 {
		*value = otherwise
	}
}

// ServeHTTP answers one request.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.serve(w, r, nil) }

// Trusted returns a handler for callers in the same process. It acts for the tenant without authentication: never serve it on a port.
func (s *Server) Trusted(tenant uuid.UUID) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serve(w, r, &tenant) })
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request, trusted *uuid.UUID) {
	x := &exchange{server: s, w: w, r: r, started: time.Now(), access: grant.All()}
	s.metrics.inFlight.Inc()
	defer s.finish(x)
	x.limitBody()
	x.path = requestPath(r)
	found, handle, names := s.router.find(r.Method, x.path)
	x.pattern, x.names = found.pattern, names
	if !x.isForwarded() {
		x.shape = s.shapeOf(r.Method, found)
	}
	if trusted != nil {
		x.tenant = *trusted
		x.embedded = true
	} else if !x.checkBrowser(found) || s.parts.Auth != nil && !x.authenticate(found) {
		return
	}
	if s.parts.Tracer != nil && found.scoped {
		x.beginSpan(s.parts.Tracer)
	}
	switch {
	case found == unmatched:
		x.fail(http.StatusNotFound, "Not Found", "no_such_route")
	case handle == nil:
		w.Header().Set("Allow", found.allow)
		x.fail(http.StatusMethodNotAllowed, "Method Not Allowed", "")
	case found.scoped && trusted == nil && !x.resolveTenant():
	case !x.authorize():
	case !x.checkQuery():
	default:
		x.whileValid(handle)
	}
}

// finish turns a panic into a 500, then counts and logs the request.
func (s *Server) finish(x *exchange) {
	s.metrics.inFlight.Dec()
	x.ticket.Leave()
	failure := recover()
	deliberate := failure == http.ErrAbortHandler //nolint:errorlint // net/http compares it the same way
	if failure != nil && !deliberate {
		s.logger.Error("request panicked", zap.String("code", "WG0506"), zap.String("route", x.pattern), zap.String("request_id", x.requestID()),
			zap.Any("panic", failure), zap.ByteString("stack", debug.Stack()))
		if x.status == 0 {
			x.failServer("internal", fault.Cause{Reason: fault.OutcomeUnknown, Detail: "WG0506 internal error; the request may have taken effect"})
			failure = nil
		}
	}
	if x.span != nil {
		x.endSpan()
	}
	took := time.Since(x.started)
	s.metrics.observe(x.pattern, x.r.Method, x.status, took)
	if entry := s.logger.Check(zapcore.DebugLevel, "request"); entry != nil {
		entry.Write(zap.String("request_id", x.requestID()), zap.String("method", x.r.Method),
			zap.String("path", x.path), zap.String("route", x.pattern), zap.Int("status", x.status),
			zap.Int("bytes", x.written), zap.Duration("took", took), zap.String("remote", x.r.RemoteAddr))
	}
	if failure != nil {
		panic(http.ErrAbortHandler) // the answer is cut: closing the connection tells the client so
	}
}

// requestID is the client's own where it sent a sensible one, otherwise minted when first asked for.
func (x *exchange) requestID() string {
	if x.id == "" {
		x.id = x.r.Header.Get("X-Request-Id")
	}
	if x.id == "" || len(x.id) > 128 {
		x.id = uuid.NewString()
	}
	return x.id
}

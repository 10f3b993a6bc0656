package api

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/feature/admin"
	"waggle/feature/apikey"
	"waggle/feature/audittrail"
	"waggle/feature/compaction"
	"waggle/feature/cron"
	"waggle/feature/discovery"
	"waggle/feature/ephemeral"
	"waggle/feature/flow"
	"waggle/feature/freshness"
	"waggle/feature/groupstats"
	"waggle/feature/job"
	"waggle/feature/kv"
	"waggle/feature/receipt"
	"waggle/feature/step"
	"waggle/feature/task"
	"waggle/feature/timer"
	"waggle/feature/workerfilter"
	"waggle/internal/domain/longpoll"
	"waggle/internal/domain/switches"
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

func (s *Settings) setDefaults() {
	setDefault(&s.MaxBodyBytes, 64<<20)
	setDefault(&s.BodyMemory, max(8*s.MaxBodyBytes, 256<<20))
	setDefault(&s.BodyTimeout, time.Minute)
	setDefault(&s.PopTimeout, 30*time.Second)
	setDefault(&s.HealthTimeout, 3*time.Second)
	setDefault(&s.Looks, 2)
}

func setDefault[T int64 | time.Duration](value *T, otherwise T) {
	if *value <= 0 {
		*value = otherwise
	}
}

// Parts are what a Server stands on. The first group is needed for any request, the second is optional, and the others
// serve their routes.
type Parts struct {
	// DataPlane takes pushes, pops and acks.
	DataPlane DataPlane
	// Health answers the probes.
	Health Health
	// Draining says whether this broker is on its way out: every answer then closes its connection.
	Draining func() bool
	// Gatherer is what /metrics/prometheus shows; Registerer takes the metrics of this package.
	Gatherer   prometheus.Gatherer
	Registerer prometheus.Registerer
	Logger     *zap.Logger

	// Auth decides about every request. Without it, everybody may do everything.
	Auth *auth.Verifier
	// Gate shares the broker between tenants and credentials.
	Gate *fairshare.Gate
	// Spool is nil for a broker without a spool.
	Spool Spool
	// Discovery tells clients of the other brokers.
	Discovery *discovery.Service
	// Tracer makes a span of each request that belongs to a tenant.
	Tracer trace.Tracer
	// AllowedOrigins lists the web origins that may send cross-origin requests; default none.
	AllowedOrigins []string
	// AllowedHosts lists the names accepted in the Host header; default all.
	AllowedHosts []string

	// Broker manages queues, groups and dead letters.
	Broker *broker.Broker
	// Reader is the read side that people and dashboards use.
	Reader *admin.Reader
	// Waits lets workers end their long polls.
	Waits *longpoll.Registry
	// Settler makes administrative responses wait for synchronous standbys.
	Settler web.Settler
	// Audit records administrative changes.
	Audit *audittrail.Service

	Cluster       Cluster
	Mesh          Mesh
	Process       Process
	Maintenance   Maintenance
	Switches      switches.Board
	SpoolRegistry SpoolRegistry
	Connectors    Connectors

	// APIKeys refuses all requests unless Auth accepts API keys.
	APIKeys       *apikey.Service
	Compaction    *compaction.Service
	Ephemeral     *ephemeral.Service
	Flows         *flow.Service
	Freshness     *freshness.Service
	GroupActivity groupstats.Reader
	Jobs          *job.Service
	KV            *kv.Service
	Receipts      *receipt.Service
	Schedules     *cron.Service
	Steps         *step.Service
	Tasks         *task.Service
	Timers        *timer.Service
	WorkerFilters *workerfilter.Registry
}

// servesAnyRequest reports whether the parts that every server needs are set.
func (p *Parts) servesAnyRequest() bool {
	return p.DataPlane != nil && p.Health != nil && p.Draining != nil && p.Gatherer != nil && p.Registerer != nil &&
		p.Logger != nil
}

// servesEveryRoute reports whether the parts of all routes are set.
func (p *Parts) servesEveryRoute() bool {
	return !slices.Contains([]bool{
		p.Broker == nil, p.Reader == nil, p.Waits == nil, p.Settler == nil, p.Audit == nil,
		p.Cluster == nil, p.Mesh == nil, p.Process == nil, p.Maintenance == nil, p.Switches == nil,
		p.SpoolRegistry == nil, p.Connectors == nil,
		p.APIKeys == nil, p.Compaction == nil, p.Ephemeral == nil, p.Flows == nil, p.Freshness == nil,
		p.GroupActivity.DB == nil, p.Jobs == nil, p.KV == nil, p.Schedules == nil, p.Steps == nil, p.Tasks == nil,
		p.Receipts == nil, p.Timers == nil, p.WorkerFilters == nil,
	}, true)
}

package broker

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"
	"golang.org/x/sync/singleflight"

	"waggle/broker/internal/delivery"
	"waggle/broker/internal/logread"
	"waggle/broker/internal/producer"
	"waggle/broker/internal/quota"
	"waggle/broker/internal/tail"
	"waggle/broker/seal"
	"waggle/broker/wireid"
	"waggle/internal/domain/tally"
	"waggle/internal/lib/budget"
	"waggle/internal/storage/objectread"
	"waggle/pg"
)

// Hints tell other brokers what happened here. They are sent after the commit, never block, and may be lost.
type Hints interface {
	// Wake says that the partition may have something for its groups.
	Wake(tenant uuid.UUID, queue, partition string)
	// Invalidate says that the queue's options have a new version, or that the queue is gone.
	Invalidate(tenant uuid.UUID, queue string, version int64)
	// CursorsMoved says that the group's cursors in the queue were moved, or removed, by something else than consuming.
	CursorsMoved(tenant uuid.UUID, queue, group string)
}

// Config is what a broker is made of. Hints may be nil: then it has no peers to tell.
type Config struct {
	DB  *pg.DB
	IDs *wireid.Codec
	// Keys encrypt the payloads of queues that want it. Nil has none: pushes to such queues fail, and what others have
	// encrypted stays closed.
	Keys  *seal.Keyring
	Hints Hints
	// Interested is told of queues whose wakes begin to do something here, before anybody waits for them. It must not
	// block. Nil tells nobody.
	Interested func(tenant uuid.UUID, queue string)
	Logger     *zap.Logger
	Registerer prometheus.Registerer
	// Lanes is how many flushes of this broker may be in flight.
	Lanes int
	// SubscriptionMode is how a group starts whose first pop does not say.
	SubscriptionMode string
	// Autopilot says what becomes of the autopilot's choices; empty means on.
	Autopilot AutopilotMode
	// DedupBytes, TailBytes and LeaseBytes bound the caches; 0 takes the default.
	DedupBytes int
	TailBytes  int
	LeaseBytes int
	// AnswerBytes bounds the records that are being answered; 0 takes the default.
	AnswerBytes int
	// PushBytes bounds the pushed records that wait for their commit; 0 takes the default.
	PushBytes int
	// FetchBytes bounds the records that reads by offset hold; 0 takes the default.
	FetchBytes int
	// OpenMessageBytes bounds the cache of open messages; 0 takes the default.
	OpenMessageBytes int
	// SafeFloor is how old the safe point of changed partitions may be before it is called degraded; 0 takes the default.
	SafeFloor time.Duration
	// Limits bound what a tenant may have.
	Limits Limits
	// FloorRaised is called when the database refused a flush because this build is too old for it. It must not block.
	FloorRaised func()
	// Tracer makes spans of flushes and wakes for calls whose context has a span. Nil makes none.
	Tracer trace.Tracer
	// WakeTraced takes the place of Hints.Wake where a traced push led to the wake. Nil leaves Hints.Wake in place.
	WakeTraced func(tenant uuid.UUID, queue, partition string, push TracedPush)
	// WakePushed, if set, takes the place of both after an append. Peers pass its wakes to HandlePushWake. Neither it
	// nor Hints may then block or call a broker.
	WakePushed func(PushWake)
	// QueueDefaults are the options of new queues. It may be nil.
	QueueDefaults *QueueDefaults
	// PushesFailFast makes pushes fail as soon as the database is known to be down, so that the caller can spool them.
	PushesFailFast bool
	// Objects reads tiered bodies. With nil, reading one fails.
	Objects *objectread.Reader
}

const (
	defaultDedupBytes = 256 << 20
	defaultTailBytes  = 128 << 20
	defaultLeaseBytes = 64 << 20
	// defaultAnswerBytes are handed out before further pops have to wait until clients have taken theirs.
	defaultAnswerBytes = 256 << 20
	defaultPushBytes   = 256 << 20
	defaultFetchBytes  = 256 << 20

	defaultOpenMessageBytes = 512 << 20
	// admissionPatience is how long a push waits for its share of PushBytes.
	admissionPatience = 2 * time.Second
	defaultSafeFloor  = 30 * time.Second
)

// Broker serves the data plane of one process. It is safe for concurrent use.
type Broker struct {
	db      *pg.DB
	ids     *wireid.Codec
	hints   Hints
	log     *zap.Logger
	metrics *metrics
	spans   *spans // nil without tracing
	config  Config

	catalog *catalog
	lanes   []*lane
	// claims is a lane that carries nothing but claims: they neither wait for the commit of appends and acks, nor need one on disk.
	claims *lane
	watch  *watch
	tail   *tail.Cache
	leases *leaseMemory
	// producers caches the last batches of idempotent producers.
	producers *producer.Cache
	// delivery serves the groups with key or message delivery.
	delivery *delivery.Engine
	// room bounds the pushed bytes that wait in lanes.
	room   *budget.Budget
	limits *quota.Limiter
	alarms alarms
	clock  clock
	// solo bounds the flushes that may wait for a partition's lock, and wide those that claim very many partitions, so that they leave
	// connections to the lanes.
	solo, wide chan struct{}
	// lookups bounds the searches for transaction ids beyond what is leased.
	lookups chan struct{}
	// locking bounds the calls that may wait for locks, so that they leave a connection to everybody else; enrolling those among them that
	// register groups, so that they leave a turn to everybody else.
	locking, enrolling chan struct{}
	// registering lets one registration of a group run at a time.
	registering singleflight.Group
	// bundling are the turns of bundles, one a connection. joint bounds those among them, and the transactions of acks, that may wait for
	// locks, so that they leave a connection to the others.
	bundling, joint chan struct{}
	// hydrating lets one window be read at a time: looks for pops use the same connections.
	hydrating chan struct{}
	// building lets two pages of ready sets be read at a time: on a cold disk one can take a minute.
	building chan struct{}
	// unknown bounds the hints whose partitions are being asked for.
	unknown    chan struct{}
	activities *activities
	tally      tally.Sheet
	touched    *touched
	// failures counts flushes that the database did not take, bundled transactions that it did, both since they were
	// last asked for.
	failures, bundled atomic.Int64
	// logs serves the reads by offset.
	logs *logread.Reader
	// scanTime is maxScanTime, unless a test has changed it before the first pop.
	scanTime time.Duration
	// claimWait is the constant of that name, unless a test has changed it.
	claimWait time.Duration
	// These are maxLeasedRead, maxDownloadWait and minStallPause, unless a test has changed them.
	leasedRead, downloadWait, stallPause time.Duration

	ctx    context.Context // ends with Close: for work that no caller waits for
	cancel context.CancelCauseFunc
	crew   *crew
}

const (
	// maxLookups searches for transaction ids may run at once.
	maxLookups = 3
	maxUnknown = 4
)

// errClosed ends what still runs when the broker is closed.
var errClosed = errors.New("broker closed")

type noHints struct{}

func (noHints) Wake(uuid.UUID, string, string)         {}
func (noHints) Invalidate(uuid.UUID, string, int64)    {}
func (noHints) CursorsMoved(uuid.UUID, string, string) {}

// New starts the lanes and the re-check of parked pops. Close ends them.
func New(config Config) *Broker {
	if config.Hints == nil {
		config.Hints = noHints{}
	}
	if config.Lanes <= 0 {
		config.Lanes = 2
	}
	if config.Autopilot == "" {
		config.Autopilot = AutopilotOn
	}
	config.DedupBytes = cmp.Or(config.DedupBytes, defaultDedupBytes)
	config.TailBytes = cmp.Or(config.TailBytes, defaultTailBytes)
	config.LeaseBytes = cmp.Or(config.LeaseBytes, defaultLeaseBytes)
	config.AnswerBytes = cmp.Or(config.AnswerBytes, defaultAnswerBytes)
	config.PushBytes = cmp.Or(config.PushBytes, defaultPushBytes)
	config.FetchBytes = cmp.Or(config.FetchBytes, defaultFetchBytes)
	if config.SafeFloor <= 0 {
		config.SafeFloor = defaultSafeFloor
	}
	if config.PushesFailFast {
		config.DB.ShortenOutageWaits()
	}
	conns, bundles := int(config.DB.Pool().Config().MaxConns), config.DB.BundleConns()
	b := &Broker{
		db: config.DB, ids: config.IDs, hints: config.Hints, log: config.Logger, config: config,
		tail:   tail.New(config.TailBytes, config.DB.IsCurrent),
		leases: newLeaseMemory(config.LeaseBytes), room: budget.New(int64(config.PushBytes)),
		limits: newLimiter(config.DB, config.Limits), crew: newCrew(), touched: newTouched(),
		activities: newActivities(max(conns/2, 1)),
		solo:       turns(config.DB.FlushConns() - config.Lanes - 2), wide: turns(1), lookups: turns(maxLookups),
		unknown: turns(maxUnknown),
		locking: turns(conns - 1), enrolling: turns(conns - 2), bundling: turns(bundles), joint: turns(bundles - 1),
		hydrating: turns(1), building: turns(2),
	}
	b.producers = producer.NewCache(producerCacheBytes)
	b.spans = newSpans(config.Tracer)
	b.ctx, b.cancel = context.WithCancelCause(context.Background())
	b.catalog = newCatalog(b)
	b.watch = newWatch(b)
	b.logs = newLogReader(b)
	b.scanTime = maxScanTime
	b.claimWait = claimWait
	b.leasedRead = maxLeasedRead
	b.downloadWait = maxDownloadWait
	b.stallPause = minStallPause
	b.delivery = newDeliveryEngine(b)
	b.metrics = newMetrics(config.Registerer, b)
	for range config.Lanes {
		b.lanes = append(b.lanes, newLane(b, config.DedupBytes/config.Lanes))
	}
	b.claims = newLane(b, 0)
	b.spawn(b.claims.run)
	for _, l := range b.lanes {
		b.spawn(l.run)
	}
	b.spawn(b.watch.run)
	b.spawn(b.tellTouched)
	b.spawn(b.cool)
	b.spawn(func() { b.logs.Poll(b.ctx) })
	b.spawn(b.trimGroups)
	config.DB.OnMoved(b.forget)
	return b
}

// spawn runs work that Close waits for; false once the broker has ended.
func (b *Broker) spawn(work func()) bool { return b.crew.spawn(work) }

// forget drops everything that was learned from another history of the database.
func (b *Broker) forget() {
	b.log.Warn("database history changed, caches emptied", zap.String("code", "WG0407"))
	b.catalog.forget()
	b.tail.Clear()
	b.clock.forget()
	b.leases.forget()
	for _, l := range b.lanes {
		l.forget()
	}
	b.activities.forget()
	b.tally.Reset()
	b.watch.forget()
	for _, name := range b.logs.Queues() {
		b.logs.Hint(&name.Tenant, name.Queue, "")
	}
}

// Close lets parked pops go, waits for flushes in flight and stops. Calls that come after fail.
func (b *Broker) Close() {
	b.config.DB.OnMoved(func() {})
	b.watch.drain(0)
	b.cancel(errClosed)
	for _, l := range b.lanes {
		l.stop()
	}
	b.claims.stop()
	b.crew.end()
}

// Drain lets parked pops go, spread over the given time, and makes new ones park for a second at most.
func (b *Broker) Drain(spread time.Duration) { b.watch.drain(spread) }

// TakeCounts is how many flushes the database did not take, and how many transactions it did, since the last call.
func (b *Broker) TakeCounts() (failures, transactions int64) {
	return b.failures.Swap(0), b.bundled.Swap(0)
}

// GiveBackCounts adds what could not be written, so that the next call returns it again.
func (b *Broker) GiveBackCounts(failures, transactions int64) {
	b.failures.Add(failures)
	b.bundled.Add(transactions)
}

// Parked is the number of pops that wait.
func (b *Broker) Parked() int { return b.watch.parkedCount() }

package dispatch

import (
	"context"
	"sync"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/codec"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/dispatch/poller"
	"waggle/broker/internal/giveback"
	"waggle/broker/internal/logread"
	"waggle/broker/internal/process"
	"waggle/broker/internal/tail"
	"waggle/pg"
)

// Config has the dependencies of a Dispatcher. All are required unless their comment says otherwise.
type Config struct {
	// DB is the broker's database.
	DB *pg.DB
	// Logger receives warnings and errors.
	Logger *zap.Logger
	// Hints notifies the peers.
	Hints contract.Hints
	// Tasks runs background work.
	Tasks *process.Tasks
	// Slots bounds the use of connections.
	Slots *process.Slots
	// Clock has the database's time.
	Clock *process.Clock
	// Spans is nil without tracing.
	Spans *process.Spans
	// Catalog finds queues and partitions.
	Catalog *catalog.Catalog
	// Segments caches decoded segments.
	Segments *tail.Cache
	// Codec reports unreadable data.
	Codec *codec.Codec
	// Delivery serves key and message delivery.
	Delivery *delivery.Engine
	// GiveBack releases the leases that reach no consumer.
	GiveBack *giveback.Service
	// Interested is nil, or is called when a queue's wakes begin to matter here.
	Interested func(tenant uuid.UUID, queue string)
	// HasMesh says that Hints reaches the peers.
	HasMesh bool
	// Reserves says that wakes can tell the peers which groups this broker serves itself.
	Reserves bool
	// Autopilot says whether the autopilot's choices apply.
	Autopilot AutopilotMode
	// AnswerBytes bounds the responses that have not been written yet.
	AnswerBytes int
	// Timing is usually DefaultTiming().
	Timing *Timing
	// Metrics registers the package's metrics.
	Metrics process.Metrics
}

// Dispatcher matches waiting pops with partitions that may have messages. It is safe for concurrent use.
type Dispatcher struct {
	db       *pg.DB
	log      *zap.Logger
	hints    contract.Hints
	tasks    *process.Tasks
	catalog  *catalog.Catalog
	codec    *codec.Codec
	delivery *delivery.Engine
	giveBack *giveback.Service
	timing   *Timing
	metrics  *metrics

	poller *poller.Poller
	loader *loader
	wakes  *Wakes
	// logs serves the reads by offset, which wait for the same appends as pops.
	logs *logread.Reader

	mu sync.Mutex // guards everything below, and all ready sets and calls
	// unsent are the claims that unlock will submit.
	unsent []claimer
	sets   setIndex
	// partitions and messages have what the sets of each kind of delivery share.
	partitions partitionShared
	messages   messageShared
	// sequence orders the arrivals of calls, the claims and the news.
	sequence uint64
	// waiting counts the pops that wait: at ready sets, for a queue, or for the end of a pause.
	waiting   int
	newQueues newQueues
	gate      gate
	// responseRoom is what the unwritten responses leave of Config.AnswerBytes.
	responseRoom int64
}

// New returns a dispatcher without ready sets. Call Start before the first pop.
func New(config Config) *Dispatcher {
	d := &Dispatcher{
		db: config.DB, log: config.Logger, hints: config.Hints, tasks: config.Tasks, catalog: config.Catalog,
		codec: config.Codec, delivery: config.Delivery, giveBack: config.GiveBack, timing: config.Timing,
		metrics: newMetrics(config.Metrics),

		sets: newSetIndex(),
		partitions: partitionShared{
			clock: config.Clock, segments: config.Segments, slots: config.Slots, autopilot: config.Autopilot,
		},
		messages:     messageShared{hasMesh: config.HasMesh, reserves: config.Reserves},
		newQueues:    newNewQueues(),
		gate:         gate{drained: make(chan struct{}), pauseChanged: make(chan struct{})},
		responseRoom: int64(config.AnswerBytes),
	}
	d.loader = newLoader(d)
	d.wakes = newWakes(d, config)
	d.poller = poller.New(poller.Config{
		DB: config.DB, Logger: config.Logger, Target: pollTarget{d}, Timing: &config.Timing.Timing,
		Metrics: config.Metrics,
	})

	config.Metrics.Gauge("parked_pops", "Waiting long polls.", d.Waiting)
	config.Metrics.Gauge("ready_sets", "Ready sets in memory.", func() int { return d.Stats().Sets })
	config.Metrics.Gauge("ready_entries", "Partitions tracked by ready sets.", func() int { return d.Stats().Entries })
	return d
}

// Start begins the polls, which end with Config.Tasks. submit queues a claim for a flush, and must not wait for it.
// logs hears of the same appends and wakes as the ready sets.
func (d *Dispatcher) Start(submit func(commit.Claim), logs *logread.Reader) {
	d.logs = logs
	d.partitions.submit = submit

	d.tasks.Go(func() {
		d.poller.Run(d.tasks.Context())
		d.stop()
	})
	d.tasks.Go(func() { logs.Poll(d.tasks.Context()) })
}

func (d *Dispatcher) stop() {
	d.mu.Lock()
	defer d.unlock()
	for _, s := range d.sets.byKey {
		s.drop(contract.ErrClosed)
	}
	for c := range d.newQueues.discoveries {
		c.interrupt(contract.ErrClosed)
	}
}

// Reset drops every ready set after the database's history has changed. Waiting pops and fetches start again.
func (d *Dispatcher) Reset() {
	d.mu.Lock()
	for _, s := range d.sets.byKey {
		s.drop(contract.ErrGone)
	}
	d.newQueues.newest = 0
	d.unlock()

	for _, name := range d.logs.Queues() {
		d.logs.Hint(&name.Tenant, name.Queue, "")
	}
}

// Wakes returns the part of the dispatcher that exchanges hints with the peers.
func (d *Dispatcher) Wakes() *Wakes { return d.wakes }

// Flushes returns the part of the dispatcher that group commits call.
func (d *Dispatcher) Flushes() commit.Dispatcher { return flushes{d} }

// StartPolling makes sure that polls find everything that is written from now on. It must precede the first claim in
// a set of pinned pops.
func (d *Dispatcher) StartPolling(ctx context.Context) error { return d.poller.Begin(ctx) }

// ReserveResponse counts a response against Config.AnswerBytes. No claim is made while those are used up.
func (d *Dispatcher) ReserveResponse(bytes int64) {
	d.mu.Lock()
	defer d.unlock()
	d.responseRoom -= bytes
}

// ReleaseResponse undoes ReserveResponse, and resumes the claims that waited for it.
func (d *Dispatcher) ReleaseResponse(bytes int64) {
	d.mu.Lock()
	defer d.unlock()
	wasFull := d.isFull()
	d.responseRoom += bytes
	if wasFull && !d.isFull() {
		for _, s := range d.sets.byKey {
			s.dispatch()
		}
	}
}

// unlock releases mu, and then submits the claims that were made under it. Always use it instead of mu.Unlock.
func (d *Dispatcher) unlock() {
	claims := d.unsent
	d.unsent = nil
	d.mu.Unlock()

	for _, claim := range claims {
		claim.submit()
	}
}

// after calls work with mu held, once the time has passed.
func (d *Dispatcher) after(wait time.Duration, work func()) *time.Timer {
	return time.AfterFunc(wait, func() {
		d.mu.Lock()
		defer d.unlock()
		work()
	})
}

func (d *Dispatcher) isFull() bool { return d.responseRoom <= 0 }

func (d *Dispatcher) nextSequence() uint64 {
	d.sequence++
	return d.sequence
}

// pollSoon requests a poll if any pop waits. A later pop requests its own.
func (d *Dispatcher) pollSoon() {
	if d.waiting > 0 {
		d.poller.PollSoon()
	}
}

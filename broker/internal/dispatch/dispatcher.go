package dispatch

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/codec"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/leasecache"
	"waggle/broker/internal/logread"
	"waggle/broker/internal/process"
	"waggle/broker/internal/safepoint"
	"waggle/broker/internal/tail"
	"waggle/internal/domain/tally"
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
	// Activities counts work by queue.
	Activities *process.Activities
	// Touched collects the partitions whose cursors move.
	Touched *process.Touched
	// Tally counts jobs and workers by group.
	Tally *tally.Sheet
	// Spans is nil without tracing.
	Spans *process.Spans
	// Catalog finds queues and partitions.
	Catalog *catalog.Catalog
	// Segments caches decoded segments.
	Segments *tail.Cache
	// Codec decodes and decrypts stored data.
	Codec *codec.Codec
	// Leases caches the leases that this broker has granted.
	Leases *leasecache.Cache
	// Delivery serves key and message delivery.
	Delivery *delivery.Engine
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
	db          *pg.DB
	log         *zap.Logger
	hints       contract.Hints
	tasks       *process.Tasks
	slots       *process.Slots
	clock       *process.Clock
	activities  *process.Activities
	touched     *process.Touched
	tally       *tally.Sheet
	spans       *process.Spans
	catalog     *catalog.Catalog
	tail        *tail.Cache
	codec       *codec.Codec
	leases      *leasecache.Cache
	delivery    *delivery.Engine
	onInterest  func(tenant uuid.UUID, queue string)
	hasMesh     bool
	reserves    bool
	autopilot   AutopilotMode
	answerBytes int
	timing      *Timing

	metrics *metrics
	// submit sends a claim to a flush.
	submit func(commit.Claim)
	// logs serves the reads by offset.
	logs *logread.Reader
	// building bounds the concurrent reads of ready set pages: on a cold disk, one can take a minute.
	building chan struct{}
	// smallSets and pollStarts let sets that are created together share their first reads.
	smallSets  *process.Batcher[setKey, pg.ReadySet]
	pollStarts *process.Batcher[struct{}, struct{}]
	// firstClaims spreads the loading of groups with key or message delivery.
	firstClaims firstClaims
	// unknown bounds the concurrent lookups of partitions that wakes have named.
	unknown chan struct{}

	mu      sync.Mutex // guards everything below, and all ready sets and calls
	sets    map[setKey]*ReadySet
	byQueue map[int64][]*ReadySet
	named   map[namedSet]*ReadySet
	// hintable finds the queues that have sets for hints: by id, and more than one where a queue was made anew.
	hintable catalog.NameIndex[[]int64]

	seq     uint64
	waiting int // calls that wait
	// missing are the pinned pops whose queue does not exist; discoveries the pops that take any queue of a namespace
	// or task, newest the youngest queue whose first write made them look for others.
	missing     *catalog.Missing
	discoveries map[*Call]struct{}
	newest      int64
	// expecting are the pops that have looked for queues and would take from others, parked or not, until EndExpecting
	// forgets them.
	expecting map[*Call]struct{}

	draining bool
	drained  chan struct{} // closed when draining begins
	// paused keeps every pop empty, and changes with mu held; pauseMoved is closed when it does.
	paused     atomic.Bool
	pauseMoved chan struct{}
	// answering is the size of the answers that clients have not taken yet.
	answering int64
	// cachedClaims is Stats.CachedClaims.
	cachedClaims int

	pending *look
	running *look
	soon    bool      // somebody would like a look
	looked  time.Time // when the last successful poll for all sets began
	began   time.Time // when the last poll for all sets began
	failing bool      // the last look failed
	signal  chan struct{}
	// onDemand turns the periodic polls off, and leaves those that a pop or a hint asks for.
	onDemand bool

	// since bounds the next look at the log; zero until the first set.
	since time.Time
	late  safepoint.LateWriters
}

// New returns a dispatcher without ready sets. Call Start before the first pop.
func New(config Config) *Dispatcher {
	d := &Dispatcher{
		db:          config.DB,
		log:         config.Logger,
		hints:       config.Hints,
		tasks:       config.Tasks,
		slots:       config.Slots,
		clock:       config.Clock,
		activities:  config.Activities,
		touched:     config.Touched,
		tally:       config.Tally,
		spans:       config.Spans,
		catalog:     config.Catalog,
		tail:        config.Segments,
		codec:       config.Codec,
		leases:      config.Leases,
		delivery:    config.Delivery,
		onInterest:  config.Interested,
		hasMesh:     config.HasMesh,
		reserves:    config.Reserves,
		autopilot:   config.Autopilot,
		answerBytes: config.AnswerBytes,
		timing:      config.Timing,

		metrics:     newMetrics(config.Metrics),
		building:    make(chan struct{}, 2),
		unknown:     make(chan struct{}, maxUnknown),
		sets:        map[setKey]*ReadySet{},
		byQueue:     map[int64][]*ReadySet{},
		named:       map[namedSet]*ReadySet{},
		hintable:    catalog.NewNameIndex[[]int64](),
		missing:     catalog.NewMissing(),
		discoveries: map[*Call]struct{}{},
		expecting:   map[*Call]struct{}{},
		drained:     make(chan struct{}),
		pauseMoved:  make(chan struct{}),
		signal:      make(chan struct{}, 1),
	}
	d.smallSets = process.NewBatcher(d.readSmallSets)
	d.pollStarts = process.NewBatcher(func(ctx context.Context, sets []struct{}) ([]struct{}, error) {
		return sets, d.readPollPoint(ctx)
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
	d.submit = submit
	d.tasks.Go(d.run)
	d.tasks.Go(func() { logs.Poll(d.tasks.Context()) })
}

// LimitWait returns how long a fetch may wait, and a channel that closes if Drain is called meanwhile.
func (d *Dispatcher) LimitWait(wanted time.Duration) (time.Duration, <-chan struct{}) {
	if d.Draining() {
		return min(wanted, d.timing.DrainingWait), nil
	}
	return wanted, d.drained
}

// Reset drops every ready set after the database's history has changed. Waiting pops and fetches start again.
func (d *Dispatcher) Reset() {
	d.forget()
	for _, name := range d.logs.Queues() {
		d.logs.Hint(&name.Tenant, name.Queue, "")
	}
}

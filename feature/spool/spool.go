package spool

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/internal/lib/chans"
	"waggle/pg"
)

const (
	probeEvery = 250 * time.Millisecond
	adoptEvery = 5 * time.Second
	dbTimeout  = 3 * time.Second
)

// Config configures a Spool.
type Config struct {
	Dir string
	// MaxBytes limits the files that this broker has written or adopted.
	MaxBytes int64
	Cluster  uuid.UUID
	// Name and StartID identify the broker.
	Name    string
	StartID uuid.UUID
	// Keys encrypts all frames. It is nil without encryption.
	Keys *seal.Keyring
	// Broker is nil for a broker that starts during an outage. All pushes then go to disk until Attach.
	Broker *broker.Broker
	DB     *pg.DB
	Logger *zap.Logger
	// Sections names the sections to open. Those that have files are opened in any case.
	Sections []string
}

// Spool is a broker whose pushes fall back to disk. It is safe for concurrent use.
type Spool struct {
	*broker.Broker
	config  Config
	logger  *zap.Logger
	writer  writer
	wake    chan struct{}
	running sync.WaitGroup
	stop    context.CancelFunc
	// root is the spool of pushes, which knows whether replay is paused. It is s itself, unless s is a section.
	root *Spool
	// sections is nil in a section. AddSections replaces the map, and never changes it.
	sections atomic.Pointer[map[string]*Spool]
	// sink and started do not change after Start. The root keeps them for the sections that are added later.
	sink    Sink
	started bool
	// clearText is nil in a section.
	clearText *clearText
	// arrivals holds the pushes in progress.
	arrivals arrivals
	// pass belongs to the replay goroutine.
	pass *pass

	maintenance, outage atomic.Bool
	closed              atomic.Bool
	// attached is set once Broker may be used.
	attached atomic.Bool
	// stalled is set while replay waits for its next attempt.
	stalled atomic.Bool
	// backlog is set while any file waits for replay. It keeps the mutex off the normal push path.
	backlog atomic.Bool

	adopting   sync.Mutex // guards dir and registered; taken before mu
	dir        *directory
	registered map[string]bool

	mu sync.Mutex // guards what follows, and the state of the files
	// files is in replay order.
	files []*file
	// trusted is another installation whose files may be replayed, or zero.
	trusted uuid.UUID
	// credit is the number of messages that may be spooled behind a running replay.
	credit int
	// changed is closed and replaced at every change.
	changed chan struct{}
}

// Open locks a new subdirectory of config.Dir and adopts leftover files. The caller must call Close.
func Open(ctx context.Context, config Config) (*Spool, error) {
	s, err := open(ctx, config, nil)
	if err != nil {
		return nil, err
	}
	s.clearText = newClearText(&s.config)

	if err := s.openSections(ctx); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// open opens one directory: a section of root, or the spool of pushes if root is nil.
func open(ctx context.Context, config Config, root *Spool) (*Spool, error) {
	dir, err := openDirectory(ctx, config.Dir)
	if err != nil {
		return nil, err
	}
	s := &Spool{
		Broker: config.Broker, config: config, logger: config.Logger, dir: dir, stop: func() {},
		wake: make(chan struct{}, 1), changed: make(chan struct{}), registered: map[string]bool{},
	}
	s.writer.spool, s.writer.turn = s, make(chan struct{}, 1)
	s.root = cmp.Or(root, s)
	s.attached.Store(config.Broker != nil)
	s.outage.Store(config.Broker == nil)

	if err := s.adopt(ctx, true); err != nil {
		s.releaseEmpty()
		dir.close()
		return nil, err
	}
	return s, nil
}

// Attach gives a broker to a spool that was opened without one, and otherwise does nothing. Call it before Start.
func (s *Spool) Attach(plane *broker.Broker) {
	if s.attached.Load() {
		return
	}

	for _, each := range s.withSections() {
		each.Broker = plane
		each.attached.Store(true)
	}
}

// Cluster returns the installation that new files are written for.
func (s *Spool) Cluster() uuid.UUID { return s.config.Cluster }

// Precheck returns the permanent error that storing the item would give, as far as it is known without the database.
func (s *Spool) Precheck(tenant uuid.UUID, item *broker.PushItem) error {
	if !s.attached.Load() {
		return nil
	}
	return s.Broker.Precheck(tenant, item)
}

// SetSink says where the messages of sections are replayed to. Call it before Start if there can be sections.
func (s *Spool) SetSink(sink Sink) {
	for _, each := range s.withSections() {
		each.sink = sink
	}
}

// Start begins to replay in the background.
func (s *Spool) Start() {
	s.started = true
	for _, section := range s.currentSections() {
		section.Start()
	}

	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.running.Go(func() { s.run(ctx) })
	if s != s.root {
		return
	}

	s.clearText.check(ctx)
	if !s.config.Keys.CanSeal() {
		s.running.Go(func() { s.clearText.watch(ctx) })
	}
}

// Close stops the spool and leaves the remaining files to the next broker. It does not close the wrapped broker.
// Calls after the first do nothing.
func (s *Spool) Close() {
	if s.closed.Swap(true) {
		return
	}

	for _, each := range s.withSections() {
		each.stop()
		each.writer.close()
	}

	status := s.Status()
	s.logger.Info("closing spool", zap.Int64("pending", status.PendingMessages), zap.Int64("failed", status.FailedMessages), zap.String("dir", s.config.Dir))
	s.close()
}

// close unlocks the directories. The sections close concurrently, because each may wait for the database.
func (s *Spool) close() {
	var closing sync.WaitGroup
	defer closing.Wait()
	for _, section := range s.currentSections() {
		closing.Go(section.close)
	}

	s.running.Wait()
	s.adopting.Lock()
	defer s.adopting.Unlock()
	s.releaseEmpty()
	s.dir.close()
}

// SetMaintenance sends all pushes to disk and pauses replay, or ends that.
func (s *Spool) SetMaintenance(on bool) {
	if s.maintenance.Swap(on) != on {
		s.logger.Info("push maintenance switched", zap.Bool("on", on))
		s.resetCredit()
	}
}

// resetCredit also wakes all waiters, after a change of what paused returns.
func (s *Spool) resetCredit() {
	for _, each := range s.root.withSections() {
		each.update(func() { each.credit = 0 })
	}
}

// AwaitReplay returns when nothing is left to replay, replay is paused, or the context ends.
func (s *Spool) AwaitReplay(ctx context.Context) {
	for _, each := range s.withSections() {
		each.await(ctx, func() bool { return !each.backlog.Load() || each.paused() || each.sinkIsFailing() })
	}
}

// paused reports whether pushes go straight to disk and replay waits.
func (s *Spool) paused() bool { return s.root.maintenance.Load() || s.databaseIsDown() }

func (s *Spool) databaseIsDown() bool { return s.root.outage.Load() || s.config.DB.Down() }

func (s *Spool) noteOutage(reason string) {
	if !s.root.outage.Swap(true) {
		s.logger.Warn("database unavailable, spooling pushes", zap.String("code", "WG0440"), zap.String("reason", reason))
		s.resetCredit()
	}
}

// update runs change under the mutex and wakes all waiters.
func (s *Spool) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	s.backlog.Store(s.nextFile() != nil)
	close(s.changed)
	s.changed = make(chan struct{})
	chans.Signal(s.wake)
}

// await waits until done, which runs under the mutex, returns true, or the context ends.
func (s *Spool) await(ctx context.Context, done func() bool) {
	for {
		s.mu.Lock()
		finished, changed := done(), s.changed
		s.mu.Unlock()
		if finished {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func (s *Spool) run(ctx context.Context) {
	probe, adopt := time.NewTicker(probeEvery), time.NewTicker(adoptEvery)
	defer probe.Stop()
	defer adopt.Stop()
	for {
		wake := s.wake
		if s.paused() || !s.replayAll(ctx) {
			wake = nil
		}
		select {
		case <-ctx.Done():
			return
		case <-wake:
		case <-probe.C:
			s.probe(ctx)
		case <-adopt.C:
			if err := s.adopt(ctx, false); err != nil && ctx.Err() == nil {
				s.logger.Warn("spool directory scan failed", zap.String("code", "WG0441"), zap.Error(err))
			}
		}
	}
}

// probe ends an outage once the database accepts writes. It sends nothing at other times.
func (s *Spool) probe(ctx context.Context) {
	if s != s.root || !s.databaseIsDown() {
		return
	}
	limited, cancel := context.WithTimeout(ctx, dbTimeout)
	defer cancel()
	if err := s.config.DB.Probe(limited); err != nil {
		s.noteOutage(broker.CauseOf(err).Reason)
	} else if s.outage.Swap(false) {
		s.logger.Info("database available, replaying spool", zap.Int64("pending", s.Status().PendingMessages))
	}
}

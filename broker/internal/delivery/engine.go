package delivery

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"waggle/broker/internal/delivery/store"
	"waggle/broker/internal/download"
	"waggle/broker/internal/filter"
	"waggle/broker/internal/holdback"
	"waggle/broker/internal/tail"
	"waggle/broker/seal"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/lib/chans"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

const (
	// idleAfter is how long an unused group stays cached.
	idleAfter = time.Minute
	// bytesPerMessage is about what an open message takes in the cache.
	bytesPerMessage = 400
)

// Config connects an Engine to its broker. All fields but Keys are required.
type Config struct {
	// DB is used outside transactions.
	DB *pg.DB
	// Segments is the broker's segment cache.
	Segments *tail.Cache
	// Downloads brings tiered bodies.
	Downloads *download.Pool
	// CacheBytes bounds the cached open messages of all groups together.
	CacheBytes int
	// Keys encrypt the history.
	Keys *seal.Keyring
	// Holdback times the queue's delays where append times lie in the future.
	Holdback *holdback.Notes
	// Tick is told what the server's clock showed in each transaction.
	Tick func(pg.Reading)
	// Run runs a transaction. lockWasHeld says that an earlier attempt timed out on a lock.
	Run func(ctx context.Context, work *pg.Bundle, lockWasHeld bool) error
	// Spawn starts a goroutine that the broker waits for. It reports false once the broker is closed.
	Spawn func(func()) bool
	// ErrClosed is the error of requests from then on.
	ErrClosed error

	// Policy reads the stored options of a group's queue.
	Policy func(group GroupRef, options []byte) Policy
	// NewerPolicy returns the policy and the version of the queue if the broker has cached a later one, and else nil.
	NewerPolicy func(group GroupRef, version int64) (*Policy, int64)
	// Decode decodes a stored segment and caches it.
	Decode func(history pg.History, queue, partition int64, stored *pg.Segment) (*tail.Entry, error)
	// Content reads one message of a segment.
	Content func(entry *tail.Entry, partition, offset int64) (Content, error)
	// Replay decodes the body of a replayed dead letter.
	Replay func(group GroupRef, partition int64, stored *store.Replay) (Content, error)
	// Letter makes a dead letter.
	Letter func(GroupRef, Letter) (pg.DeadLetter, error)

	// Notify is called after a transaction, without locks held.
	Notify func(*Event)
	// ParentCancelled is called after the cancellation of a job that waits for a flow.
	ParentCancelled func()
}

// Engine holds the groups that a broker is serving. It is safe for concurrent use.
type Engine struct {
	config Config
	// servesTasks says that a group with the name of an app's has been loaded.
	servesTasks atomic.Bool
	watches     chans.Watchers[watchedJob]

	mu     sync.Mutex // guards the rest
	groups map[groupKey]*Group
	// sweeps has an entry for each queue that is being swept.
	sweeps map[groupKey]sweep
}

// groupKey keeps the groups of different histories apart. Those of past ones are evicted when they are idle.
type groupKey struct {
	history pg.History
	id      int64
}

// GroupRef identifies a consumer group with key or message delivery.
type GroupRef struct {
	// ID is the group's row ID, which is negative.
	ID int64
	// Queue is the queue's row ID.
	Queue int64
	// Name is the group's name.
	Name string
	// History is the history of the database in which the IDs were read. Rounds run in no other.
	History pg.History
}

// Group serves one consumer group. It is safe for concurrent use. Callers get it from the Engine for each request.
type Group struct {
	GroupRef
	engine *Engine
	view   atomic.Pointer[view]
	// lastReplaySearch is nil before the first round.
	lastReplaySearch atomic.Pointer[replaySearch]
	// filterVersion is 0 without a filter, and otherwise follows the generation.
	filterVersion atomic.Int64
	// ackPace is that of direct rounds without a claim.
	claimPace, ackPace, lookPace directPace

	// usedAt is guarded by Engine.mu.
	usedAt time.Time

	mu      sync.Mutex // guards the next two fields
	pending []*request
	running bool

	stateMu sync.Mutex // guards the rest
	// state is nil unless it is cached. It reflects the changes up to head, in this generation of the group.
	state      *state
	head       store.Head
	generation int64
	// settings is the group's row as the last ordinary round read it.
	settings store.Locked
	// jobs are the settings of this generation.
	jobs    store.JobSettings
	loading partialLoad
	// leasedLimited says that the last round with a claim has leased a job under a shared limit.
	leasedLimited bool
	// filter is that of this generation. filterErr is set instead if this build cannot compile it.
	filter    *filter.Filter
	filterErr error
	// policy is from this version of the queue's options.
	policy       Policy
	queueVersion int64
}

// FilterVersion changes whenever the cached filter may have changed. It is 0 if there is none.
func (g *Group) FilterVersion() int64 { return g.filterVersion.Load() }

// New returns an engine without groups.
func New(config Config) *Engine {
	return &Engine{config: config, groups: map[groupKey]*Group{}, sweeps: map[groupKey]sweep{}}
}

// HighestMaxOpen returns the value that replaces a higher maxOpen on this broker. One group gets half of the cache.
func (e *Engine) HighestMaxOpen() int { return max(e.config.CacheBytes/bytesPerMessage/2, MaxOpen) }

// Downloads returns the pool of tiered bodies.
func (e *Engine) Downloads() *download.Pool { return e.config.Downloads }

// Group returns the group, which need not exist any more.
func (e *Engine) Group(ref GroupRef) *Group {
	e.mu.Lock()
	defer e.mu.Unlock()

	key := groupKey{ref.History, ref.ID}
	g := e.groups[key]
	if g == nil || g.GroupRef != ref {
		g = &Group{GroupRef: ref, engine: e}
		g.view.Store(uncachedView(false))
		e.groups[key] = g
	}
	g.usedAt = time.Now()
	return g
}

// expectJobs has connections prepared for rounds, usually before the first message arrives.
func (e *Engine) expectJobs(group GroupRef) {
	if group.Name == taskinfo.Group {
		e.servesTasks.Store(true)
	}

	direct, ordinary := store.DirectStatements(store.Form{}), store.RoundStatements(store.Form{})
	form := store.Form{Tracked: true}
	direct = append(direct, store.DirectStatements(form)...)
	ordinary = append(ordinary, store.RoundStatements(form)...)
	if e.servesTasks.Load() && e.config.DB.HasStep(migration.TaskRouting) {
		form.Routed = true
		direct = append(direct, store.DirectStatements(form)...)
		ordinary = append(ordinary, store.RoundStatements(form)...)
	}

	slices.Sort(direct)
	slices.Sort(ordinary)
	e.config.DB.ExpectJobs(slices.Compact(direct), slices.Compact(ordinary))
}

// Find returns the group with the ID, or nil if there is none. It uses the cache if the context is bound to a history.
func (e *Engine) Find(ctx context.Context, id int64) (*Group, error) {
	if g := e.cached(pg.HistoryOf(ctx), id); g != nil {
		return e.Group(g.GroupRef), nil
	}

	ctx = pg.OneHistory(ctx)
	queue, name, err := store.FindGroup(ctx, e.config.DB, id)
	if errors.Is(err, pg.ErrNoGroup) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return e.Group(GroupRef{ID: id, Queue: queue, Name: name, History: pg.HistoryOf(ctx)}), nil
}

// withOpenMessages returns the queue's groups that have open messages.
func (e *Engine) withOpenMessages(ctx context.Context, queue int64) ([]*Group, error) {
	ctx = pg.OneHistory(ctx)
	names, err := store.GroupsWithOpenMessages(ctx, e.config.DB, queue)
	if err != nil {
		return nil, err
	}

	var groups []*Group
	for id, name := range names {
		groups = append(groups, e.Group(GroupRef{ID: id, Queue: queue, Name: name, History: pg.HistoryOf(ctx)}))
	}
	return groups, nil
}

func (e *Engine) cached(history pg.History, id int64) *Group {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.groups[groupKey{history, id}]
}

// OpenMessages returns the number of cached open messages.
func (e *Engine) OpenMessages() int64 {
	var total int64
	for _, g := range e.all() {
		if e.config.DB.IsCurrent(g.History) {
			total += int64(g.view.Load().open)
		}
	}
	return total
}

func (e *Engine) all() []*Group {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Collect(maps.Values(e.groups))
}

// Trim evicts idle groups, and the states of the least recently used ones while too many messages are cached.
func (e *Engine) Trim(now time.Time) {
	e.config.Downloads.Trim(now)

	cached := 0
	for _, g := range e.evictIdle(now) {
		open := g.view.Load().open
		fits := open == 0 || cached == 0 || (cached+open)*bytesPerMessage <= e.config.CacheBytes
		if fits || !g.stateMu.TryLock() {
			cached += open
			continue
		}
		g.dropState()
		g.stateMu.Unlock()
	}
}

// evictIdle returns the remaining groups, the most recently used first.
func (e *Engine) evictIdle(now time.Time) []*Group {
	e.mu.Lock()
	defer e.mu.Unlock()

	maps.DeleteFunc(e.groups, func(_ groupKey, g *Group) bool {
		g.mu.Lock()
		defer g.mu.Unlock()
		return !g.running && now.Sub(g.usedAt) > idleAfter
	})
	return slices.SortedFunc(maps.Values(e.groups), func(a, b *Group) int { return b.usedAt.Compare(a.usedAt) })
}

func (g *Group) setHead(head store.Head) {
	g.head = head
	g.state.lastID = head.LastID
}

func (g *Group) dropState() {
	g.state = nil
	g.view.Store(uncachedView(g.view.Load().limited))
}

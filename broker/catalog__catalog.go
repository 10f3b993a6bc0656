package broker

import (
	"context"
	"maps"
	"sync"
	"time"

	"go.uber.org/zap"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/options"
	"waggle/broker/internal/process"
	"waggle/broker/internal/quota"
	"waggle/broker/internal/tail"
	"waggle/broker/wireid"
	"waggle/pg"
)

// catalogConfig has the dependencies of a Catalog. All are required unless their comment says otherwise.
type catalogConfig struct {
	// DB is the broker's database.
	DB *pg.DB
	// IDs converts row IDs to and from the IDs that clients see.
	IDs *wireid.Codec
	// Logger receives warnings and errors.
	Logger *zap.Logger
	// Slots bounds the use of connections.
	Slots *process.Slots
	// Activities counts work by queue.
	Activities *process.Activities
	// Limits bounds what a tenant may create.
	Limits *quota.Limiter
	// Segments caches decoded segments.
	Segments *tail.Cache
	// QueueDefaults are the options of new queues, or nil.
	QueueDefaults *QueueDefaults
	// Metrics registers the package's metrics.
	Metrics process.Metrics
}

// catalog remembers queues and partitions. It never answers that something does not exist: that takes a look at the
// database.
//
// It holds rows of the database's current history only, because another one may have given their IDs to others. Methods
// that take a context return rows of the history that it is bound to, or pg.ErrHistoryChanged (see pg.Rely).
type catalog struct {
	db            *pg.DB
	ids           *wireid.Codec
	log           *zap.Logger
	slots         *process.Slots
	activities    *process.Activities
	limits        *quota.Limiter
	tail          *tail.Cache
	queueDefaults *QueueDefaults

	mu         sync.RWMutex // guards everything below
	queues     map[queueKey]*queueSlot
	byName     map[string]map[queueKey]struct{} // for hints without a tenant
	byID       map[int64]*queue
	partitions map[partitionKey]*partition
	partByID   map[int64]*partition
	// unknown is the generation of queues that have no slot.
	unknown uint64
}

// newCatalogComponent returns an empty catalog.
func newCatalogComponent(config catalogConfig) *catalog {
	c := &catalog{
		db:            config.DB,
		ids:           config.IDs,
		log:           config.Logger,
		slots:         config.Slots,
		activities:    config.Activities,
		limits:        config.Limits,
		tail:          config.Segments,
		queueDefaults: config.QueueDefaults,
	}
	c.forget()

	config.Metrics.Gauge("cached_queues", "Queues in the catalog cache.", func() int {
		queues, _ := c.counts()
		return queues
	})
	config.Metrics.Gauge("cached_partitions", "Partitions in the catalog cache.", func() int {
		_, partitions := c.counts()
		return partitions
	})
	return c
}

// queueSlot outlives its queue: a read that began before the last invalidation must not be stored.
type queueSlot struct {
	generation uint64
	queue      *queue
}

// maxCatalog bounds the queues and the partitions that are remembered.
const maxCatalog = 1 << 20

func (c *catalog) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgetQueues()
	c.forgetPartitions()
}

func (c *catalog) forgetQueues() {
	c.queues, c.byID, c.byName = map[queueKey]*queueSlot{}, map[int64]*queue{}, map[string]map[queueKey]struct{}{}
	c.unknown++
}

func (c *catalog) forgetPartitions() {
	c.partitions, c.partByID = map[partitionKey]*partition{}, map[int64]*partition{}
}

func (c *catalog) cached(key queueKey) *queue {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if slot := c.queues[key]; slot != nil {
		return slot.queue
	}
	return nil
}

// generation is to be read before the row that store will keep.
func (c *catalog) generation(key queueKey) uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if slot := c.queues[key]; slot != nil {
		return slot.generation
	}
	return c.unknown
}

// invalidate makes the next use of the queue read its row.
func (c *catalog) invalidate(key queueKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drop(key)
}

// drop is called with mu held.
func (c *catalog) drop(key queueKey) {
	c.unknown++
	slot := c.queues[key]
	if slot == nil {
		return
	}
	slot.generation = c.unknown
	if slot.queue != nil {
		delete(c.byID, slot.queue.id)
		slot.queue = nil
	}
}

// outdated invalidates the queue unless something else is remembered by now.
func (c *catalog) outdated(q *queue) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if known := c.byID[q.id]; q.sameRow(known) && known.version <= q.version {
		c.drop(q.queueKey)
	}
}

// newest is what is remembered of the queue now, at least what the caller knows of it.
func (c *catalog) newest(q *queue) *queue {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if known := c.byID[q.id]; q.sameRow(known) && known.version > q.version {
		return known
	}
	return q
}

// invalidateName drops every tenant's queue of that name, for hints that name no tenant.
func (c *catalog) invalidateName(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unknown++
	for key := range c.byName[name] {
		c.drop(key)
	}
}

// store keeps a row unless its slot was invalidated after the given generation was read, or holds something newer.
// history is the one in which the row was read.
func (c *catalog) store(history pg.History, row pg.Queue, generation uint64) *queue {
	options, err := options.Parse(row.Options)
	if err != nil {
		c.log.Warn("queue options unreadable, defaults used", zap.String("code", "WG0410"), zap.String("queue", row.Name), zap.Error(err))
	}
	q := &queue{
		queueKey: queueKey{row.Tenant, row.Name}, id: row.ID, wire: c.ids.Queue(row.ID), namespace: row.Namespace,
		task: row.Task, options: options, version: row.Version, format: row.WriteFormat, made: row.Made, activity: c.activities.Of(row.ID),
		groupLimits: parseGroupLimits(row.Options), history: history, readAt: time.Now(),
	}
	if options.EverCompacted() {
		c.tail.MarkCompacted(row.ID)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.db.IsCurrent(history) {
		return q
	}
	slot := c.queues[q.queueKey]
	if slot == nil {
		if len(c.queues) >= maxCatalog {
			c.forgetQueues()
		}
		if c.unknown != generation {
			return q
		}
		slot = &queueSlot{generation: generation}
		c.queues[q.queueKey] = slot
		if c.byName[q.name] == nil {
			c.byName[q.name] = map[queueKey]struct{}{}
		}
		c.byName[q.name][q.queueKey] = struct{}{}
	}
	if slot.generation != generation {
		return q
	}
	if old := slot.queue; old != nil {
		if old.id > q.id || old.id == q.id && old.version > q.version {
			return q
		}
		delete(c.byID, old.id)
	}
	slot.queue = q
	c.byID[q.id] = q
	return q
}

// find reads the queue's row unless it is remembered; nil when there is none.
func (c *catalog) find(ctx context.Context, key queueKey) (*queue, error) {
	if q := c.cached(key); q != nil {
		return q, pg.Rely(ctx, q.history)
	}
	ctx = pg.OneHistory(ctx)
	generation := c.generation(key)
	rows, err := c.db.FindQueues(ctx, []pg.QueueName{{Tenant: key.tenant, Name: key.name}})
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	return c.store(pg.HistoryOf(ctx), rows[0], generation), nil
}

// ensure returns the queues of the keys, which are of one tenant, making those that are missing. With ErrLimit it
// returns those that there are.
func (c *catalog) ensure(ctx context.Context, keys []queueKey) (map[queueKey]*queue, error) {
	ctx = pg.OneHistory(ctx)
	out := make(map[queueKey]*queue, len(keys))
	generations := map[queueKey]uint64{}
	var names []pg.QueueName
	for _, key := range keys {
		if q := c.cached(key); q != nil {
			if err := pg.Rely(ctx, q.history); err != nil {
				return nil, err
			}
			out[key] = q
		} else if _, asked := generations[key]; !asked {
			generations[key] = c.generation(key)
			names = append(names, pg.QueueName{Tenant: key.tenant, Name: key.name})
		}
	}
	if len(names) == 0 {
		return out, nil
	}
	keep := func(rows []pg.Queue) {
		for _, row := range rows {
			key := queueKey{row.Tenant, row.Name}
			out[key] = c.store(pg.HistoryOf(ctx), row, generations[key])
		}
	}
	found, err := c.db.FindQueues(ctx, names)
	if err != nil {
		return nil, err
	}
	keep(found)
	var missing []pg.NewQueue
	for _, n := range names {
		if key := (queueKey{n.Tenant, n.Name}); out[key] == nil {
			missing = append(missing, newQueue(key))
		}
	}
	if len(missing) == 0 {
		return out, nil
	}
	if err := c.limits.Admit(ctx, missing[0].Tenant, pg.TenantCounts{Queues: int64(len(missing))}); err != nil {
		return out, err
	}
	options, err := c.defaultDocument()
	if err != nil {
		return nil, err
	}
	if err := c.createTiered(ctx, missing, options); err != nil {
		return nil, err
	}
	made, err := c.db.EnsureQueues(ctx, missing, options)
	if err != nil {
		return nil, err
	}
	keep(made)
	return out, nil
}

// queuesByID returns those of the queues that are remembered or exist.
func (c *catalog) queuesByID(ctx context.Context, ids []int64) (map[int64]*queue, error) {
	out := make(map[int64]*queue, len(ids))
	var missing []int64
	c.mu.RLock()
	for _, id := range ids {
		if q := c.byID[id]; q != nil {
			out[id] = q
		} else {
			missing = append(missing, id)
		}
	}
	c.mu.RUnlock()
	for _, q := range out {
		if err := pg.Rely(ctx, q.history); err != nil {
			return nil, err
		}
	}
	if len(missing) == 0 {
		return out, nil
	}
	read, err := c.readByID(ctx, missing)
	maps.Copy(out, read)
	return out, err
}

// reload reads the row again, whatever is remembered; nil when the queue is gone.
func (c *catalog) reload(ctx context.Context, id int64) (*queue, error) {
	c.mu.Lock()
	if known := c.byID[id]; known != nil {
		c.drop(known.queueKey)
	}
	c.mu.Unlock()
	queues, err := c.readByID(ctx, []int64{id})
	return queues[id], err
}

func (c *catalog) readByID(ctx context.Context, ids []int64) (map[int64]*queue, error) {
	ctx = pg.OneHistory(ctx)
	before := c.lastGeneration()
	rows, err := c.db.QueuesByID(ctx, ids)
	if err != nil {
		return nil, err
	}
	out := make(map[int64]*queue, len(rows))
	for _, row := range rows {
		out[row.ID] = c.storeFound(pg.HistoryOf(ctx), row, before)
	}
	return out, nil
}

// lastGeneration is to be read before rows that storeFound will keep.
func (c *catalog) lastGeneration() uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.unknown
}

// storeFound is store for a row whose name was not known before the read: it is kept if its slot was not invalidated since.
func (c *catalog) storeFound(history pg.History, row pg.Queue, before uint64) *queue {
	generation := c.generation(queueKey{row.Tenant, row.Name})
	if generation > before {
		generation = 0
	}
	return c.store(history, row, generation)
}

func (c *catalog) counts() (queues, partitions int) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.byID), len(c.partByID)
}

// storedVersions reads the versions of the queues' options, whatever is remembered, before a producer is told that records are stored
// already. Those that are gone are missing.
func (c *catalog) storedVersions(ctx context.Context, ids []int64) (map[int64]int64, error) {
	rows, err := c.db.QueuesByID(ctx, ids)
	if err != nil {
		return nil, err
	}
	versions := make(map[int64]int64, len(rows))
	for _, row := range rows {
		versions[row.ID] = row.Version
	}
	return versions, c.db.Settle(ctx) // the records may be of a commit that failed to reach a standby
}

// refresh reads the queue's row, whatever is cached. It returns nil if there is none.
//
// It does not go through the cache, where a concurrent reader could put an older row, and evicts only a deleted queue.
func (c *catalog) refresh(ctx context.Context, key queueKey) (*queue, error) {
	ctx = pg.OneHistory(ctx)
	before := c.cached(key)
	generation := c.generation(key)
	rows, err := c.db.FindQueues(ctx, []pg.QueueName{{Tenant: key.tenant, Name: key.name}})
	if err != nil {
		return nil, err
	}
	if len(rows) > 0 {
		return c.store(pg.HistoryOf(ctx), rows[0], generation), nil
	}

	if before != nil {
		c.outdated(before)
	}
	return nil, nil
}

// stillCurrent returns ErrQueueChanged if this broker knows that q is outdated.
func (c *catalog) stillCurrent(ctx context.Context, q *queue) error {
	known, err := c.find(ctx, q.queueKey)
	if err != nil {
		return err
	}
	if !q.sameRow(known) || known.version != q.version {
		return contract.ErrQueueChanged
	}
	return nil
}

// CachedByID returns the cached queue with the row ID, or nil.
func (c *catalog) CachedByID(id int64) *queue {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.byID[id]
}

// Replace caches a row that this broker has just written. Reads that began earlier cannot overwrite it.
func (c *catalog) Replace(history pg.History, row pg.Queue) *queue {
	key := queueKey{row.Tenant, row.Name}
	c.invalidate(key)
	return c.store(history, row, c.generation(key))
}

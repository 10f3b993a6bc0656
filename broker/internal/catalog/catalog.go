package catalog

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

// Config has the dependencies of a Catalog. All are required unless their comment says otherwise.
type Config struct {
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

// Catalog caches queues and partitions. It is safe for concurrent use.
type Catalog struct {
	db            *pg.DB
	ids           *wireid.Codec
	log           *zap.Logger
	slots         *process.Slots
	activities    *process.Activities
	limits        *quota.Limiter
	tail          *tail.Cache
	queueDefaults *QueueDefaults

	queueReads     *process.Batcher[QueueKey, *Queue]
	partitionReads *process.Batcher[PartitionKey, *Partition]

	mu         sync.RWMutex // guards everything below
	queues     map[QueueKey]*queueSlot
	byName     map[string]map[QueueKey]struct{} // for hints without a tenant
	byID       map[int64]*Queue
	partitions map[PartitionKey]*Partition
	partByID   map[int64]*Partition
	// unknown is the generation of queues that have no slot.
	unknown uint64
}

// New returns an empty catalog.
func New(config Config) *Catalog {
	c := &Catalog{
		db:            config.DB,
		ids:           config.IDs,
		log:           config.Logger,
		slots:         config.Slots,
		activities:    config.Activities,
		limits:        config.Limits,
		tail:          config.Segments,
		queueDefaults: config.QueueDefaults,
	}
	c.queueReads = process.NewBatcher(c.refreshAll)
	c.partitionReads = process.NewBatcher(c.readPartitions)
	c.Reset()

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
	queue      *Queue
}

// maxCatalog bounds the queues and the partitions that are remembered.
const maxCatalog = 1 << 20

// Reset empties the cache.
func (c *Catalog) Reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgetQueues()
	c.forgetPartitions()
}

func (c *Catalog) forgetQueues() {
	c.queues, c.byID, c.byName = map[QueueKey]*queueSlot{}, map[int64]*Queue{}, map[string]map[QueueKey]struct{}{}
	c.unknown++
}

func (c *Catalog) forgetPartitions() {
	c.partitions, c.partByID = map[PartitionKey]*Partition{}, map[int64]*Partition{}
}

// Cached returns the cached queue, or nil.
func (c *Catalog) Cached(key QueueKey) *Queue {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if slot := c.queues[key]; slot != nil {
		return slot.queue
	}
	return nil
}

// generation is to be read before the row that store will keep.
func (c *Catalog) generation(key QueueKey) uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if slot := c.queues[key]; slot != nil {
		return slot.generation
	}
	return c.unknown
}

// Invalidate evicts the queue, and keeps reads that are in progress from caching it.
func (c *Catalog) Invalidate(key QueueKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drop(key)
}

// drop is called with mu held.
func (c *Catalog) drop(key QueueKey) {
	c.unknown++
	slot := c.queues[key]
	if slot == nil {
		return
	}
	slot.generation = c.unknown
	if slot.queue != nil {
		delete(c.byID, slot.queue.ID)
		slot.queue = nil
	}
}

// Evict is Invalidate for a version that has proved outdated. It keeps a newer one.
func (c *Catalog) Evict(q *Queue) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if known := c.byID[q.ID]; q.SameRow(known) && known.Version <= q.Version {
		c.drop(q.QueueKey)
	}
}

// Newest returns the cached version of the queue if that is newer, and otherwise q.
func (c *Catalog) Newest(q *Queue) *Queue {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if known := c.byID[q.ID]; q.SameRow(known) && known.Version > q.Version {
		return known
	}
	return q
}

// InvalidateName is Invalidate for every tenant's queue of that name. Older peers send no tenant.
func (c *Catalog) InvalidateName(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unknown++
	for key := range c.byName[name] {
		c.drop(key)
	}
}

// store keeps a row unless its slot was invalidated after the given generation was read, or holds something newer.
// history is the one in which the row was read.
func (c *Catalog) store(history pg.History, row pg.Queue, generation uint64) *Queue {
	options, err := options.Parse(row.Options)
	if err != nil {
		c.log.Warn("queue options unreadable, defaults used",
			zap.String("code", "WG0410"), zap.String("queue", row.Name), zap.Error(err))
	}
	q := &Queue{
		QueueKey: QueueKey{row.Tenant, row.Name}, ID: row.ID, WireID: c.ids.Queue(row.ID), Namespace: row.Namespace,
		Task: row.Task, Options: options, Version: row.Version, Format: row.WriteFormat, CreatedAt: row.Made,
		Activity:    c.activities.Of(row.ID),
		groupLimits: parseGroupLimits(row.Options), History: history, ReadAt: time.Now(),
	}
	if options.EverCompacted() {
		c.tail.MarkCompacted(row.ID)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.db.IsCurrent(history) {
		return q
	}
	slot := c.queues[q.QueueKey]
	if slot == nil {
		if len(c.queues) >= maxCatalog {
			c.forgetQueues()
		}
		// Without a slot, the invalidation of any queue refuses the row. With one, the next read can be cached.
		slot = &queueSlot{generation: c.unknown}
		c.queues[q.QueueKey] = slot
		if c.byName[q.Name] == nil {
			c.byName[q.Name] = map[QueueKey]struct{}{}
		}
		c.byName[q.Name][q.QueueKey] = struct{}{}
	}
	if slot.generation != generation {
		return q
	}
	if old := slot.queue; old != nil {
		if old.ID > q.ID || old.ID == q.ID && old.Version > q.Version {
			return q
		}
		delete(c.byID, old.ID)
	}
	slot.queue = q
	c.byID[q.ID] = q
	return q
}

// Find returns the queue from the cache or the database, or nil if it does not exist.
func (c *Catalog) Find(ctx context.Context, key QueueKey) (*Queue, error) {
	if q := c.Cached(key); q != nil {
		return q, pg.Rely(ctx, q.History)
	}
	ctx = pg.OneHistory(ctx)
	generation := c.generation(key)
	rows, err := c.db.FindQueues(ctx, []pg.QueueName{{Tenant: key.Tenant, Name: key.Name}})
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	return c.store(pg.HistoryOf(ctx), rows[0], generation), nil
}

// Ensure returns one tenant's queues, and creates the missing ones. With ErrLimit it also returns those that exist.
func (c *Catalog) Ensure(ctx context.Context, keys []QueueKey) (map[QueueKey]*Queue, error) {
	ctx = pg.OneHistory(ctx)
	out := make(map[QueueKey]*Queue, len(keys))
	generations := map[QueueKey]uint64{}
	var names []pg.QueueName
	for _, key := range keys {
		if q := c.Cached(key); q != nil {
			if err := pg.Rely(ctx, q.History); err != nil {
				return nil, err
			}
			out[key] = q
		} else if _, asked := generations[key]; !asked {
			generations[key] = c.generation(key)
			names = append(names, pg.QueueName{Tenant: key.Tenant, Name: key.Name})
		}
	}
	if len(names) == 0 {
		return out, nil
	}
	keep := func(rows []pg.Queue) {
		for _, row := range rows {
			key := QueueKey{row.Tenant, row.Name}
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
		if key := (QueueKey{n.Tenant, n.Name}); out[key] == nil {
			missing = append(missing, NewRow(key))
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

// QueuesByID returns the queues with those row IDs that are cached or exist. It checks no tenant.
func (c *Catalog) QueuesByID(ctx context.Context, ids []int64) (map[int64]*Queue, error) {
	out := make(map[int64]*Queue, len(ids))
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
		if err := pg.Rely(ctx, q.History); err != nil {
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

// Reload evicts the queue with the row ID and reads it again. It returns nil if the queue is gone.
func (c *Catalog) Reload(ctx context.Context, id int64) (*Queue, error) {
	c.mu.Lock()
	if known := c.byID[id]; known != nil {
		c.drop(known.QueueKey)
	}
	c.mu.Unlock()
	queues, err := c.readByID(ctx, []int64{id})
	return queues[id], err
}

func (c *Catalog) readByID(ctx context.Context, ids []int64) (map[int64]*Queue, error) {
	ctx = pg.OneHistory(ctx)
	before := c.Generation()
	rows, err := c.db.QueuesByID(ctx, ids)
	if err != nil {
		return nil, err
	}
	out := make(map[int64]*Queue, len(rows))
	for _, row := range rows {
		out[row.ID] = c.Store(pg.HistoryOf(ctx), row, before)
	}
	return out, nil
}

// Generation rises with each invalidation. Call it before reading rows for Store.
func (c *Catalog) Generation() uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.unknown
}

// Store returns the queue for a row that the caller has read. It caches the queue unless it has been invalidated since
// the given Generation.
func (c *Catalog) Store(history pg.History, row pg.Queue, before uint64) *Queue {
	generation := c.generation(QueueKey{row.Tenant, row.Name})
	if generation > before {
		generation = 0
	}
	return c.store(history, row, generation)
}

func (c *Catalog) counts() (queues, partitions int) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.byID), len(c.partByID)
}

// StoredVersions reads the versions of the queues that still exist, and waits for the synchronous standbys. It must
// precede telling a producer that its messages are duplicates, because no append checks either of these then.
func (c *Catalog) StoredVersions(ctx context.Context, ids []int64) (map[int64]int64, error) {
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

// Refresh reads the queue's row, whatever is cached. It returns nil if there is none.
//
// It does not go through the cache, where a concurrent reader could put an older row, and evicts only a deleted queue.
func (c *Catalog) Refresh(ctx context.Context, key QueueKey) (*Queue, error) {
	queues, err := c.refreshAll(ctx, []QueueKey{key})
	if err != nil {
		return nil, err
	}
	return queues[0], nil
}

// CheckCurrent returns ErrQueueChanged if this broker knows that q is outdated.
func (c *Catalog) CheckCurrent(ctx context.Context, q *Queue) error {
	known, err := c.Find(ctx, q.QueueKey)
	if err != nil {
		return err
	}
	if !q.SameRow(known) || known.Version != q.Version {
		return contract.ErrQueueChanged
	}
	return nil
}

// CachedByID returns the cached queue with the row ID, or nil.
func (c *Catalog) CachedByID(id int64) *Queue {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.byID[id]
}

// Prepare moves a queue to a record format and merges markers into its options. It returns the new version, or nil if
// the queue is gone. The caller holds a slot for the queue.
func (c *Catalog) Prepare(ctx context.Context, q *Queue, format int16, markers []byte) (*Queue, error) {
	ctx = pg.OneHistory(ctx)
	generation := c.generation(q.QueueKey)
	row, err := c.db.PrepareQueue(ctx, q.ID, format, markers)
	if err != nil {
		return nil, err
	}
	if row == nil {
		c.Evict(q)
		return nil, nil
	}
	return c.store(pg.HistoryOf(ctx), *row, generation), nil
}

// Replace caches a row that this broker has just written. Reads that began earlier cannot overwrite it.
func (c *Catalog) Replace(history pg.History, row pg.Queue) *Queue {
	key := QueueKey{row.Tenant, row.Name}
	c.Invalidate(key)
	return c.store(history, row, c.generation(key))
}

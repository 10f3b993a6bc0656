// Package catalog caches the rows of queues and partitions, and creates missing ones with the operator's defaults.
//
//	queues, err := c.Ensure(ctx, []catalog.QueueKey{key})
//	...
//	c.Evict(queues[key]) // after a statement has found another version
//
// # Staleness
//
// A cached [Queue] may be outdated or deleted. Every statement that depends on its options checks its version, and the
// caller evicts it after a mismatch. Notifications from peers only save that failed attempt. Absence is never cached.
//
// A read can race an invalidation. Each invalidation therefore starts a new generation, and a row that was requested in
// an earlier one is returned but not cached. An older version never replaces a newer one. At about a million entries,
// the cache is emptied.
//
// # Histories
//
// After a restore or a failover, the database may give row IDs to other queues; package pg calls that a new history.
// The catalog holds rows of the current history only. Methods that take a context return rows of the history to which
// it is bound, or pg.ErrHistoryChanged.
//
// # Locks
//
// One read-write mutex guards the maps. It is never held during a statement, and may be acquired under the dispatcher's
// mutex.
package catalog

package leaderepoch

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"waggle/api/kafka/leaderepoch/store"
	"waggle/pg"
)

// loadTimeout is below the request timeouts of clients.
const loadTimeout = 5 * time.Second

// Cache holds the epochs for one broker. It is safe for concurrent use.
type Cache struct {
	db   *pg.DB
	last atomic.Pointer[snapshot]
}

// snapshot is valid until the broker reaches another history of the database.
type snapshot struct {
	epochs  Epochs
	history pg.History
}

// NewCache returns an empty cache.
func NewCache(db *pg.DB) *Cache { return &Cache{db: db} }

// Get returns the epochs, usually from memory. named is the highest epoch in the client's request, which may have
// come from a broker that knows more.
//
// A broker learns of a failover only when it uses the database. So to check what it has read, it calls Get afterwards.
func (c *Cache) Get(ctx context.Context, named int32) (Epochs, error) {
	last := c.last.Load()
	if last != nil && last.history == c.db.History() && named <= last.epochs.Current() {
		return last.epochs, nil
	}
	return c.Reload(ctx)
}

// Reload reads the epochs from the database.
func (c *Cache) Reload(ctx context.Context) (Epochs, error) {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()

	history := c.db.History()
	epochs, err := store.Epochs(ctx, c.db)
	if err != nil {
		return nil, fmt.Errorf("read leader epochs: %w", err)
	}
	if history != pg.PastHistory {
		c.last.Store(&snapshot{epochs: epochs, history: history})
	}
	return epochs, nil
}

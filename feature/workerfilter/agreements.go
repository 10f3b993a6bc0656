package workerfilter

import (
	"context"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/feature/workerfilter/store"
	"waggle/internal/lib/retry"
	"waggle/pg"
	"waggle/pg/changefeed"
)

// refreshGap is the least time between two reads of the change feed. The announcements of that time share one.
const refreshGap = 250 * time.Millisecond

type groupKey struct {
	tenant       uuid.UUID
	queue, group string
}

// agreement is a group with exactly one announced filter.
type agreement struct {
	group  *store.Group
	usedAt time.Time
}

// agreements caches the groups without a conflict. The zero value is ready for concurrent use.
type agreements struct {
	feedMu sync.Mutex // guards feed
	feed   changefeed.Feed

	mu     sync.Mutex // guards the rest
	groups map[groupKey]*agreement
	// version is when the last successful read of the feed began.
	version time.Time
}

// currentVersion returns the version to pass to add.
func (a *agreements) currentVersion() time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.version
}

// confirm is find, after a read of the feed that began during the call. A worker must learn at once that its group has
// lost its filter.
func (a *agreements) confirm(ctx context.Context, db *pg.DB, key groupKey, own client.GroupFilter,
) (client.WorkerFilters, bool) {
	if _, cached := a.find(key, own); !cached {
		return client.WorkerFilters{}, false
	}
	if err := a.refresh(ctx, db); err != nil {
		return client.WorkerFilters{}, false // the caller's own read reports the failure
	}
	return a.find(key, own)
}

// refresh evicts the groups that had changed when it was called.
func (a *agreements) refresh(ctx context.Context, db *pg.DB) error {
	called := time.Now()
	a.feedMu.Lock()
	defer a.feedMu.Unlock()

	version := a.currentVersion()
	if version.After(called) {
		return nil
	}
	if err := retry.Sleep(ctx, refreshGap-time.Since(version)); err != nil {
		return err
	}

	began := time.Now()
	changes, err := a.feed.Read(ctx, db)
	if err != nil {
		return err
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.groups, func(_ groupKey, cached *agreement) bool {
		return changes.Has(cached.group.Queue) || began.Sub(cached.usedAt) > time.Minute
	})
	a.version = began
	return nil
}

// find returns the group's filters if its workers agree on this one.
func (a *agreements) find(key groupKey, own client.GroupFilter) (client.WorkerFilters, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()

	cached := a.groups[key]
	if cached == nil || !cached.group.Workers[0].Equal(own) {
		return client.WorkerFilters{}, false
	}
	cached.usedAt = time.Now()
	return cached.group.WorkerFilters, true
}

// add caches a group that was read while the cache had the version. It does nothing if the feed has moved on,
// because that may have passed a change which the read did not see.
func (a *agreements) add(key groupKey, group *store.Group, version time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.version.Equal(version) {
		return
	}

	if a.groups == nil {
		a.groups = map[groupKey]*agreement{}
	}
	key.queue, key.group = strings.Clone(key.queue), strings.Clone(key.group)
	a.groups[key] = &agreement{group: group, usedAt: time.Now()}
}

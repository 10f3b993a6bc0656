package workerfilter

import (
	"context"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/internal/changefeed"
	"waggle/internal/feature/workerfilter/store"
	"waggle/pg"
)

const (
	// The change feed is read every refreshAfter, and a reading is trusted for trustFor.
	refreshAfter = time.Second
	trustFor     = 3 * time.Second
)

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
	feedMu sync.Mutex // guards feed, and is never waited for
	feed   changefeed.Feed

	mu     sync.Mutex // guards the rest
	groups map[groupKey]*agreement
	// version is when the last successful read of the feed began.
	version time.Time
}

// refresh evicts the groups that have changed, if that is due. It returns the version to pass to add.
func (a *agreements) refresh(ctx context.Context, db *pg.DB) time.Time {
	a.mu.Lock()
	version := a.version
	a.mu.Unlock()
	if time.Since(version) < refreshAfter || !a.feedMu.TryLock() {
		return version
	}
	defer a.feedMu.Unlock()

	began := time.Now()
	changes, err := a.feed.Read(ctx, db)
	if err != nil {
		return version // after trustFor, each announcement reads for itself and reports the failure
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.groups, func(_ groupKey, cached *agreement) bool {
		return changes.Has(cached.group.Queue) || began.Sub(cached.usedAt) > time.Minute
	})
	a.version = began
	return began
}

// find returns the group's filters if its workers agree on this one.
func (a *agreements) find(key groupKey, own client.GroupFilter) (client.WorkerFilters, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()

	cached := a.groups[key]
	if cached == nil || time.Since(a.version) > trustFor || !cached.group.Workers[0].Equal(own) {
		return client.WorkerFilters{}, false
	}
	cached.usedAt = time.Now()
	return cached.group.WorkerFilters, true
}

// add caches a group that was read after refresh had returned the version. It does nothing if the feed has moved on,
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

package pollscope

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"waggle/broker/internal/safepoint"
	"waggle/pg"
)

const (
	// logPage is how many logs one statement reads.
	logPage = 4096
	// keepUnused bridges the time between two fetches of a consumer.
	keepUnused        = 5 * time.Second
	safePointInterval = time.Second
)

// ReadLogs reads the state of each log from the database.
type ReadLogs func(ctx context.Context, names []pg.LogName) ([]pg.LogState, error)

// Logs caches the states of logs from one poll to the next.
type Logs struct {
	selector Selector
	read     ReadLogs
	safe     *safepoint.Reader
	// since is a safe point from before all cached states were last checked, or zero.
	since  time.Time
	cached map[pg.LogName]*cachedLog
}

type cachedLog struct {
	state  pg.LogState
	usedAt time.Time
}

// NewLogs returns an empty cache.
func NewLogs(selector Selector, read ReadLogs) *Logs {
	// A long transaction may hold the safe point back, because the selector limits its scan.
	safe := safepoint.NewReader(selector.DB, safePointInterval, math.MaxInt64)
	return &Logs{selector: selector, read: read, safe: safe, cached: map[pg.LogName]*cachedLog{}}
}

// Poll returns a state of each log that was current at some time during the call. Only the row ID of a partition that
// has never had a record may be missing.
func (l *Logs) Poll(ctx context.Context, names []pg.LogName) ([]pg.LogState, error) {
	if err := l.evictChanged(ctx); err != nil {
		return nil, err
	}

	missing := slices.DeleteFunc(slices.Clone(names), func(name pg.LogName) bool { return l.cached[name] != nil })
	for page := range slices.Chunk(missing, logPage) {
		states, err := l.read(ctx, page)
		if err != nil {
			return nil, err
		}
		for i, name := range page {
			l.cached[name] = &cachedLog{state: states[i], usedAt: time.Now()}
		}
	}

	now := time.Now()
	states := make([]pg.LogState, len(names))
	for i, name := range names {
		log := l.cached[name]
		states[i], log.usedAt = log.state, now
	}
	maps.DeleteFunc(l.cached, func(_ pg.LogName, log *cachedLog) bool {
		return log.state.Queue == 0 || now.Sub(log.usedAt) > keepUnused
	})
	return states, nil
}

func (l *Logs) evictChanged(ctx context.Context) error {
	if len(l.cached) <= l.selector.Sweep {
		clear(l.cached)
		l.selector.Reset()
		return nil
	}

	next, err := l.safe.Read(ctx)
	if err != nil {
		return err
	}
	if l.safe.TakeSetBack() || l.since.IsZero() {
		l.selector.Reset()
		l.since = next.Since
	}

	queues := make([]int64, 0, len(l.cached))
	for _, log := range l.cached {
		queues = append(queues, log.state.Queue)
	}
	changes, err := l.selector.Select(ctx, queues, l.since)
	if err != nil {
		return err
	}

	maps.DeleteFunc(l.cached, func(_ pg.LogName, log *cachedLog) bool { return changes.Has(log.state.Queue) })
	if !next.Since.IsZero() {
		l.since = next.Since
	}
	return nil
}

package delivery

import (
	"context"
	"time"

	"waggle/broker/internal/delivery/store"
	"waggle/pg"
)

// view describes a group's cached state to readers that must not wait for a commit. It is never modified.
type view struct {
	since store.Since
	open  int
	// limited says that the group was at a limit of leased or open messages.
	limited bool
	// calm says that no message waits for another or for a limit. Settling a message then frees none of those known.
	calm bool
	// dueAt is when the next lease or retry delay ends by this broker's clock, or zero.
	dueAt time.Time
	// at is the database's time of the view, and publishedAt the broker's.
	at, publishedAt time.Time
}

// uncachedView is that of a group without a cached state. Its pops may still wait for a limit.
func uncachedView(limited bool) *view {
	return &view{since: store.Since{Version: -1}, limited: limited}
}

// publish replaces the view. It is called with stateMu held.
func (g *Group) publish(r *rules) {
	v := &view{since: store.Since{Version: g.head.Version, LastID: r.lastID}, open: r.open, limited: r.reachesLimit(0)}
	v.calm = r.timers.Len() == r.open && !v.limited && r.rate.rate == 0 && !r.mayHoldJobs()
	v.at, v.publishedAt = r.now, time.Now()
	if due := r.nextDue(); due != 0 {
		v.dueAt = time.Now().Add(time.UnixMicro(due).Sub(r.now))
	}
	g.view.Store(v)
}

// Poll finds the groups in which other brokers may have made an open message deliverable, now or later. It returns
// the time until then, by group ID. Polled groups stay cached.
func (e *Engine) Poll(ctx context.Context, groups []GroupRef) (map[int64]time.Duration, error) {
	ids := make([]int64, len(groups))
	cached := make([]store.Since, len(groups))
	replaysFrom := make([]time.Time, len(groups))
	for i, ref := range groups {
		g := e.Group(ref)
		replaysFrom[i] = g.replaySearch().from.ReplayedAt

		v := g.view.Load()
		ids[i], cached[i] = ref.ID, v.since
		if !v.calm {
			cached[i].LastID = -1
		}
	}

	// In another history the result means nothing, but the broker then discards its sets.
	changed, err := store.Poll(pg.OneHistory(ctx), e.config.DB, ids, cached, replaysFrom)
	if err != nil {
		return nil, err
	}

	due := map[int64]time.Duration{}
	for _, polled := range changed {
		if polled.DueIn != nil {
			due[ids[polled.Index]] = time.Duration(*polled.DueIn) * time.Microsecond
		}
	}

	for i, ref := range groups {
		wait, isDue := due[ref.ID]
		if replaysFrom[i].IsZero() && (!isDue || wait != 0) {
			e.Group(ref).renewReplaySearch()
		}
	}
	return due, nil
}

// NextDue returns when the next known lease or retry delay ends, or the zero time. If calm is false, a message may
// become deliverable before then.
func (g *Group) NextDue() (at time.Time, calm bool) {
	v := g.view.Load()
	return v.dueAt, v.calm
}

// MayHaveOpen is HasOpen, but also true without a cached state.
func (g *Group) MayHaveOpen() bool {
	v := g.view.Load()
	return v.open > 0 || v.since.Version < 0
}

// HasOpen reports whether the cached state has open messages.
func (g *Group) HasOpen() bool { return g.view.Load().open > 0 }

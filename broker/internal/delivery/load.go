package delivery

import (
	"cmp"
	"context"
	"slices"

	"waggle/broker/internal/delivery/store"
	"waggle/broker/internal/filter"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// rowsPerLoad is how many rows one transaction loads. Only a group with a raised maxOpen has more.
const rowsPerLoad = 200_000

// partialLoad is the first rows of a group. It outlasts the transactions that read them, so a load of any size
// makes progress within their time limit, and lets the rounds of other brokers go in between.
type partialLoad struct {
	generation int64
	head       store.Head
	// lastID is that of the last row that was read.
	lastID int64
	rows   []store.Row
}

// add appends a page, and removes the rows that were deleted since the previous one. It reports false if the change
// log no longer says which those are.
func (l *partialLoad) add(page *store.Loaded) bool {
	later, continues := changesAfter(l.head, page.Changes)
	if !continues {
		return false
	}

	deleted := map[int64]bool{}
	for _, change := range later {
		for _, id := range change.Deleted {
			deleted[id] = true
		}
	}
	l.rows = slices.DeleteFunc(l.rows, func(row store.Row) bool { return deleted[row.ID] })

	l.head = page.Head
	l.rows = append(l.rows, page.Rows...)
	if len(page.Rows) > 0 {
		l.lastID = page.Rows[len(page.Rows)-1].ID
	}
	return true
}

// lacksRouting reports whether the group was loaded before the migration that makes it a routed one.
func (g *Group) lacksRouting() bool {
	return g.jobs.OfApp && !g.jobs.Routed && g.engine.config.DB.HasStep(migration.TaskRouting)
}

// likelyForm saves the first load of an app's group a round trip.
func (g *Group) likelyForm() store.Form {
	form := g.safeForm()
	if g.Name == taskinfo.Group && g.engine.config.DB.HasStep(migration.TaskRouting) {
		form.Tracked, form.Routed = true, true
	}
	return form
}

// enableUndos is repeated by the next load if it fails.
func (g *Group) enableUndos() {
	ctx, cancel := context.WithTimeout(pg.InHistory(context.Background(), g.History), roundTimeout)
	defer cancel()
	_ = g.enable(ctx, pg.EnableUndos, g.Queue)
}

// load replaces the cached state and settings. It returns ErrRetry if that needs another transaction.
func (t *Tx) load(ctx context.Context, tx *pg.BundleTx) error {
	g := t.group
	g.dropState()
	if g.loading.generation != t.lock.Locked.Generation {
		g.loading = partialLoad{generation: t.lock.Locked.Generation}
	}

	after := store.Since{Version: g.loading.head.Version, LastID: g.loading.lastID}
	page, err := store.Load(ctx, tx.Tx(), g.likelyForm(), g.ID, after, rowsPerLoad)
	if err != nil {
		return err
	}
	if page.LacksUndoes {
		g.engine.config.Spawn(g.enableUndos) // it waits for the lock that this transaction holds
		return ErrRetry
	}

	g.jobs = page.Jobs
	g.jobs.MaxOpen = min(cmp.Or(page.Jobs.MaxOpen, MaxOpen), g.engine.HighestMaxOpen())

	if !g.loading.add(page) {
		g.loading = partialLoad{}
		return ErrRetry
	}
	if len(page.Rows) == rowsPerLoad {
		return ErrRetry
	}

	rows := g.loading.rows
	g.loading = partialLoad{}
	loaded := newState(t.lock.Locked.Keyed)
	loaded.splitsKeys = g.policy.SplitsKeys
	if g.jobs.Routed {
		loaded.routeBy(page.Tasks, newSharedApp(page.App, g.engine.config.Keys))
		loaded.addBalances(page.Balances)
		loaded.balancesVersion = page.Version
	}
	if err := loaded.apply(nil, rows); err != nil {
		return err
	}

	g.filter, g.filterErr = filter.Compile(page.Topics, page.Filter)
	g.state = loaded
	g.generation = t.lock.Locked.Generation
	if g.filter == nil {
		g.filterVersion.Store(0)
	} else {
		g.filterVersion.Store(g.generation + 1)
	}
	g.setHead(page.Head)
	t.caughtUp = true
	return nil
}

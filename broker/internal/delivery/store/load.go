package store

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// JobSettings are the columns that schema step 23 has added to a group. They change only with its generation.
type JobSettings struct {
	// MaxOpen is 0 for the default.
	MaxOpen int
	// Fair is the group's setting.
	Fair bool
	// MaxInFlightPerPartition is 0 for no limit.
	MaxInFlightPerPartition int
	// History says that attempts, results and progress are recorded.
	History bool
	// Cancels says that messages may be cancelled.
	Cancels bool
	// Flows says that messages may be jobs of flows. It implies History.
	Flows bool
	// Suspends says that jobs may be suspended.
	Suspends bool
	// Undoes says that jobs may have steps to undo. It implies Suspends.
	Undoes bool
	// OfApp says that the group is that of an app's queue.
	OfApp bool
	// Routed says that it is, and that the schema has migration.TaskRouting. The migration leaves the generation alone.
	Routed bool
}

// Tracked reports whether the group's statements need Form.Tracked.
func (s JobSettings) Tracked() bool { return s.History || s.Cancels || s.Routed }

// Loaded is what a broker caches of a group, with one page of its rows.
type Loaded struct {
	// Head is the last change.
	Head
	// Changes are those from the version of the previous page on.
	Changes []Logged
	// Rows are sorted by ID.
	Rows []Row
	// Topics are the group's topic patterns.
	Topics []string
	// Filter is its filter expression.
	Filter string
	// Jobs are its other cached settings.
	Jobs JobSettings
	// LacksUndoes says that the group was created after its queue's jobs had stored undos, and needs pg.EnableUndos.
	LacksUndoes bool
	// Tasks are the rules of a routed group.
	Tasks []TaskRule
	// Balances are those of its rate limits, oldest first.
	Balances []Usage
	// App is nil unless the group has limits, and shares them.
	App *App

	hasSharedLimits bool
}

// Load reads a locked group with up to limit rows. after is zero for the first page, and otherwise has the version and
// the last row of the previous one. The form may be a guess.
func Load(ctx context.Context, tx pg.Tx, form Form, group int64, after Since, limit int) (*Loaded, error) {
	l := &Loaded{}
	batch := &pgx.Batch{}
	batch.Queue(statements.Text("read_head"), group).Query(func(found pgx.Rows) error {
		_, err := pgx.ForEachRow(found, []any{&l.Version, &l.Token, &l.LastID}, func() error { return nil })
		return err
	})
	batch.Queue(readRows.text(form), group, after.LastID, limit).Query(func(found pgx.Rows) (err error) {
		l.Rows, err = pgx.CollectRows(found, newRowScanner().scan)
		return err
	})
	batch.Queue(statements.Text("read_settings"), group, migration.TaskRouting, migration.SharedLimits).
		QueryRow(l.scanSettings)
	if form.Routed {
		rules := batch.Queue(statements.Text("read_task_rules"), group, taskinfo.Priorities)
		rules.Query(func(found pgx.Rows) (err error) {
			l.Tasks, err = pgx.CollectRows(found, scanTaskRule)
			return err
		})
		queueUsage(batch, &l.Balances, "load_balances", group)
	}
	if after.LastID > 0 {
		noRows := Since{Version: after.Version, LastID: math.MaxInt64}
		queueChanges(batch, form, group, noRows, &l.Changes, new([]Row))
	}

	if err := tx.SendBatch(ctx, batch).Close(); err != nil {
		return nil, fmt.Errorf("load open messages: %w", err)
	}
	if !form.Covers(l.Jobs) && (len(l.Rows) > 0 || l.Jobs.Routed) {
		return Load(ctx, tx, Form{Tracked: true, Routed: l.Jobs.Routed}, group, after, limit)
	}

	isLimited := func(rule TaskRule) bool { return len(rule.Limits) > 0 }
	if !l.hasSharedLimits || !slices.ContainsFunc(l.Tasks, isLimited) {
		return l, nil
	}

	var err error
	l.App, err = findApp(ctx, tx, group)
	return l, err
}

func (l *Loaded) scanSettings(row pgx.Row) error {
	j := &l.Jobs
	var name, queue string
	var hasUndos, hasRouting bool
	err := row.Scan(&l.Topics, &l.Filter, &j.MaxOpen, &j.Fair, &j.MaxInFlightPerPartition, &j.History, &j.Cancels,
		&j.Flows, &j.Suspends, &j.Undoes, &hasUndos, &name, &queue, &hasRouting, &l.hasSharedLimits)

	_, isOfApp := taskinfo.AppOf(queue)
	j.OfApp = isOfApp && name == taskinfo.Group
	j.Routed = j.OfApp && hasRouting
	l.LacksUndoes = j.OfApp && hasUndos && !j.Undoes
	return err
}

package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/broker/seal"
	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

// All statements of this file need migration.SharedLimits.

// maxNewOverrides is the most changed overrides that a Share reads.
const maxNewOverrides = 1000

// App is a row of waggle.limit_app, as one of its groups sees it.
type App struct {
	// ID is the row ID.
	ID int64
	// Tenant and Name identify the app, and Queue names the queue of the group.
	Tenant      uuid.UUID
	Name, Queue string
	// LimitSecret hides the values of arguments.
	seal.LimitSecret
}

// findApp returns nil if the group's app has had no limit.
func findApp(ctx context.Context, tx pg.Tx, group int64) (*App, error) {
	apps, err := pg.Collect(ctx, tx, pgx.RowToAddrOfStructByPos[App], statements.Text("find_app"), group)
	if err != nil {
		return nil, fmt.Errorf("find the app of a group: %w", err)
	}
	if len(apps) == 0 {
		return nil, nil
	}
	return apps[0], nil
}

// Override is a row of waggle.limit_override.
type Override struct {
	Gate
	taskinfo.Override
	// HeldUntil ends a hold that was set at HeldAt. Both are Unix microseconds, or 0.
	HeldAt, HeldUntil int64
}

func scanOverride(row pgx.CollectableRow) (o Override, err error) {
	var value int64
	var heldAt, heldUntil *time.Time
	err = row.Scan(&o.Limit, &value, &o.Concurrency, &o.Rate, &heldAt, &heldUntil)
	o.Value, o.HeldAt, o.HeldUntil = uint64(value), micros(heldAt), micros(heldUntil)
	return o, err
}

// FindOverrides returns those that a locked app has for the gates.
func FindOverrides(ctx context.Context, tx pg.Tx, app int64, gates []Gate) ([]Override, error) {
	limits, values := make([]string, len(gates)), make([]int64, len(gates))
	for i, gate := range gates {
		limits[i], values[i] = gate.Limit, int64(gate.Value)
	}

	found, err := pg.Collect(ctx, tx, scanOverride, statements.Text("find_overrides"), app, limits, values)
	if err != nil {
		return nil, fmt.Errorf("find overrides: %w", err)
	}
	return found, nil
}

// SiblingHead says how far the leases of another group of the app are known.
type SiblingHead struct {
	// Group and Queue are row IDs. They are 0 if there is no such group.
	Group, Queue int64
	// Generation is the group's.
	Generation int64
	Since
}

// Leases is a row of waggle.open_message whose members are leased.
type Leases struct {
	// ID is the row's.
	ID int64
	// Count is the number of members.
	Count int
	// Due is the end of their lease, in Unix microseconds.
	Due int64
	// Route is that of all members.
	Route Route
}

// Sibling is what has changed in another group of the app.
type Sibling struct {
	SiblingHead
	// Continues is false if all rows that were known are replaced.
	Continues bool
	// Deleted are the IDs of rows, and Inserted the new ones with leases.
	Deleted  []int64
	Inserted []Leases
}

func scanSibling(row pgx.CollectableRow) (s Sibling, _ error) {
	var ids []int64
	var counts []int
	var dues []*time.Time
	var tasks []*string
	var values [][]byte
	err := row.Scan(&s.Group, &s.Queue, &s.Generation, &s.Version, &s.LastID, &s.Continues, &s.Deleted,
		&ids, &counts, &dues, &tasks, &values)
	if err != nil {
		return s, err
	}

	for i, id := range ids {
		leases := Leases{ID: id, Count: counts[i], Due: micros(dues[i]), Route: routeOf(tasks[i], values[i])}
		s.Inserted = append(s.Inserted, leases)
	}
	return s, nil
}

// AppState is the part of an app's row that changes.
type AppState struct {
	// Version counts the changes of its overrides.
	Version int64
	// HasValues says that one may be for a single value.
	HasValues bool
}

// Share locks the app of a locked group, and reads what else has used its limits.
type Share struct {
	// App is the group's.
	App *App
	// Queues are the names of the app's other queues, and Heads what is known of their groups.
	Queues []string
	Heads  []SiblingHead
	// UsageSince and OverridesSince are the versions that are known.
	UsageSince, OverridesSince int64

	// Locked is nil afterwards if the app has been deleted.
	Locked *AppState
	// Siblings has an entry for each of Queues.
	Siblings []Sibling
	// Usage is oldest first.
	Usage []Usage
	// Overrides are some of those that have changed. Deleted ones are missing.
	Overrides []Override
}

// Queue adds the statements to a batch, which fills in the results.
func (s *Share) Queue(batch *pgx.Batch) {
	batch.Queue(statements.Text("lock_app"), s.App.ID).Query(func(rows pgx.Rows) (err error) {
		s.Locked, err = pgx.CollectOneRow(rows, pgx.RowToAddrOfStructByPos[AppState])
		if errors.Is(err, pgx.ErrNoRows) {
			return nil
		}
		return err
	})

	var groups, generations, versions, lastIDs []int64
	for _, head := range s.Heads {
		groups = append(groups, head.Group)
		generations = append(generations, head.Generation)
		versions = append(versions, head.Version)
		lastIDs = append(lastIDs, head.LastID)
	}
	read := batch.Queue(statements.Text("read_siblings"), s.App.Tenant, s.Queues,
		groups, generations, versions, lastIDs)
	read.Query(func(rows pgx.Rows) (err error) {
		s.Siblings, err = pgx.CollectRows(rows, scanSibling)
		return err
	})

	queueUsage(batch, &s.Usage, "read_usage", s.App.ID, s.UsageSince)
	read = batch.Queue(statements.Text("read_new_overrides"), s.App.ID, s.OverridesSince, maxNewOverrides)
	read.Query(func(rows pgx.Rows) (err error) {
		s.Overrides, err = pgx.CollectRows(rows, scanOverride)
		return err
	})
}

// Send is Queue in a round trip of its own. It returns the server's time after the lock was granted.
func (s *Share) Send(ctx context.Context, tx pg.Tx) (now time.Time, _ error) {
	batch := &pgx.Batch{}
	s.Queue(batch)
	batch.Queue(statements.Text("read_clock")).QueryRow(func(row pgx.Row) error { return row.Scan(&now) })
	if err := tx.SendBatch(ctx, batch).Close(); err != nil {
		return now, fmt.Errorf("lock the app: %w", err)
	}
	return now, nil
}

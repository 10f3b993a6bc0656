package pg

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

// StartMode is where a group begins in a partition that it has no cursor in.
type StartMode int16

// The start modes, as stored.
const (
	StartAll StartMode = iota
	StartNew
	StartFrom
)

// Start is a mode and, for StartFrom, its time.
type Start struct {
	Mode StartMode
	At   time.Time
	// Provisional goes with StartAll. The group was configured without a start, which its first pop chooses. Until then
	// it holds all messages. It is stored as a missing time, which earlier releases take for a plain StartAll.
	Provisional bool
}

// Group is a consumer group's row. StartAt is the time of registration for StartNew.
type Group struct {
	ID         int64
	Registered bool
	Start      Start
	Generation int64
	// Conflation says that the group is given only the newest message of each partition. It is fixed by the
	// registration: a row of the same id never changes it.
	Conflation bool
	Settings   GroupSettings
}

// ErrNoQueue and ErrNoGroup say that the row is gone.
var (
	ErrNoQueue = errors.New("no such queue")
	ErrNoGroup = errors.New("no such group")
)

// FindGroup returns false when the group has no row.
func (d *DB) FindGroup(ctx context.Context, queue int64, name string) (Group, bool, error) {
	return findGroup(ctx, d.pool, queue, name)
}

func findGroup(ctx context.Context, db runner, queue int64, name string) (g Group, found bool, err error) {
	var row groupColumns
	err = db.QueryRow(ctx, statement("find_group"), queue, name).Scan(row.targets()...)
	if errors.Is(err, pgx.ErrNoRows) {
		return g, false, nil
	}
	if err != nil {
		return g, false, fmt.Errorf("find group: %w", err)
	}
	return row.result(), true, nil
}

// groupColumns receives a row of find_group.sql.
type groupColumns struct {
	group   Group
	startAt *time.Time
}

func (c *groupColumns) targets() []any {
	g, s := &c.group, &c.group.Settings
	return []any{
		&g.ID, &g.Registered, &g.Start.Mode, &c.startAt, &g.Generation, &g.Conflation,
		&s.Delivery, &s.MaxInFlight, &s.RatePerSecond, &s.Paused, &s.Topics, &s.Filter,
		&s.MaxOpen, &s.Fair, &s.MaxInFlightPerPartition, &s.HistorySeconds,
	}
}

func (c *groupColumns) result() Group {
	g := c.group
	if c.startAt != nil {
		g.Start.At = *c.startAt
	}
	g.Start.Provisional = g.Registered && g.Start.Mode == StartAll && c.startAt == nil
	return g
}

// RegisterGroup fixes where the group starts, unless it is registered already, and gives it a cursor in every
// partition there is. A partition without a cursor is newer than the registration afterwards.
func (d *DB) RegisterGroup(ctx context.Context, queue int64, name string, start Start) (g Group, err error) {
	err = d.write(ctx, func(tx pgx.Tx) error {
		if err := holdQueue(ctx, tx, queue); err != nil {
			return err
		}
		tag, err := tx.Exec(ctx, statement("register_group"), queue, name, start.Mode, timeOrNull(start))
		if err != nil {
			return err
		}
		if g, _, err = findGroup(ctx, tx, queue, name); err != nil || tag.RowsAffected() == 0 {
			return err
		}
		_, err = tx.Exec(ctx, statement("seed_all_cursors"), queue, g.ID, start.Mode, timeOrNull(start))
		return err
	})
	if err != nil {
		return g, fmt.Errorf("register group: %w", err)
	}
	return g, nil
}

// RegisterConflating is RegisterGroup for a group that is to be given only the newest message of each partition. A
// group that only popped single partitions so far gets a new row: what brokers know of the old one, the policy, must
// not outlive it, and a claim that names it finds no cursor.
func (d *DB) RegisterConflating(ctx context.Context, queue int64, name string, start Start) (g Group, err error) {
	err = d.write(ctx, func(tx pgx.Tx) error {
		if err := holdQueue(ctx, tx, queue); err != nil {
			return err
		}
		old, found, err := findGroup(ctx, tx, queue, name)
		if err != nil || old.Registered {
			g = old
			return err
		}
		if old.Settings.Topics != "" || old.Settings.Filter != "" {
			g, err = registerFiltered(ctx, tx, queue, name, old.ID, start)
			return err
		}
		publishes, err := lockLimits(ctx, tx, queue, found)
		if err != nil {
			return err
		}
		tag, err := tx.Exec(ctx, statement("register_conflating"), queue, name, start.Mode, timeOrNull(start))
		if err != nil {
			return err
		}
		if g, _, err = findGroup(ctx, tx, queue, name); err != nil || tag.RowsAffected() == 0 {
			return err
		}
		if found {
			if _, err := tx.Exec(ctx, statement("move_cursors"), queue, old.ID, g.ID); err != nil {
				return err
			}
		}
		if publishes { // the limits name the group by its ID
			if _, err := tx.Exec(ctx, statement("settings_publish"), queue); err != nil {
				return err
			}
		}
		_, err = tx.Exec(ctx, statement("seed_all_cursors"), queue, g.ID, start.Mode, timeOrNull(start))
		return err
	})
	if err != nil {
		return g, fmt.Errorf("register conflating group: %w", err)
	}
	return g, nil
}

// PinGroup gives the group a row without registering it.
func (d *DB) PinGroup(ctx context.Context, queue int64, name string) (g Group, err error) {
	err = d.write(ctx, func(tx pgx.Tx) error {
		if err := holdQueue(ctx, tx, queue); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, statement("pin_group"), queue, name); err != nil {
			return err
		}
		g, _, err = findGroup(ctx, tx, queue, name)
		return err
	})
	if err != nil {
		return g, fmt.Errorf("pin group: %w", err)
	}
	return g, nil
}

// SeedCursors gives the group cursors in those of the partitions that still exist, which it returns, and have none. A registered
// group begins where its row says, any other at pinned. ErrNoGroup when the group is gone.
func (d *DB) SeedCursors(ctx context.Context, group int64, partitions []int64, pinned Start) (there []int64, err error) {
	var groups []int64
	err = d.WriteIdempotent(ctx, func(batch *pgx.Batch) {
		batch.Queue(statement("lock_partitions"), partitions).Query(collectInto(&there, pgx.RowTo[int64]))
		batch.Queue(statement("lock_group"), group).Query(collectInto(&groups, pgx.RowTo[int64]))
		batch.Queue(statement("seed_cursors"), partitions, group, pinned.Mode, timeOrNull(pinned))
	})
	if err == nil && len(groups) == 0 {
		err = ErrNoGroup
	}
	if err != nil {
		return nil, fmt.Errorf("seed cursors: %w", err)
	}
	return there, nil
}

func holdQueue(ctx context.Context, tx pgx.Tx, queue int64) error {
	held, err := collect(ctx, tx, "lock_queues", pgx.RowTo[int64], []int64{queue})
	if err == nil && len(held) == 0 {
		err = ErrNoQueue
	}
	return err
}

func timeOrNull(start Start) *time.Time {
	if start.Mode != StartFrom {
		return nil
	}
	return &start.At
}

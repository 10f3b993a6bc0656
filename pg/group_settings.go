package pg

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// DeliveryUnset is the stored mode of a group that was configured without one and has not popped yet.
const DeliveryUnset = "unset"

// maxGroupLimits bounds the entries that ConfigureGroup adds to a queue's options.
const maxGroupLimits = 1000

// Errors of ConfigureGroup.
var (
	ErrFilterConflates    = errors.New("a group that uses conflation cannot have topics or a filter: use another group")
	ErrDeliveryChange     = errors.New("the delivery mode cannot change now")
	ErrTooManyGroupLimits = fmt.Errorf("at most %d groups of a queue with partition delivery can be paused, "+
		"rate-limited or filtered: reset or delete another", maxGroupLimits)
)

// GroupSettings are the stored settings of a consumer group.
type GroupSettings struct {
	// Delivery is partition, key, message or DeliveryUnset.
	Delivery string
	// MaxInFlight is 0 for no limit.
	MaxInFlight int
	// RatePerSecond is 0 for no limit.
	RatePerSecond float64
	// Paused keeps the group's pops empty.
	Paused bool
	// Topics are the group's topic patterns as a JSON array, or empty.
	Topics string
	// Filter is the group's filter expression, or empty.
	Filter string
	JobSettings
}

// JobSettings are the settings of a group with key or message delivery.
type JobSettings struct {
	// MaxOpen is 0 for the default.
	MaxOpen int
	// Fair splits each pop evenly over the partitions.
	Fair bool
	// MaxInFlightPerPartition is 0 for no limit.
	MaxInFlightPerPartition int
	// HistorySeconds is 0 for no history.
	HistorySeconds int
}

// TracksMessages reports whether the group with this row ID uses key or message delivery. A group gets a new ID when
// it changes between those and partition delivery, so a cached ID never selects the wrong protocol.
func TracksMessages(group int64) bool { return group < 0 }

// ConfigureGroup stores what change makes of the group's settings. It registers the group with start if it is new,
// gets key or message delivery, or subscribes. Any other group that only pops single partitions stays unregistered,
// because each of its pops chooses its own start. Subscribing also replaces a provisional start.
func (d *DB) ConfigureGroup(ctx context.Context, queue int64, name string, start Start, subscribes bool,
	change func(GroupSettings) (GroupSettings, error),
) (g Group, err error) {
	err = d.write(ctx, func(tx pgx.Tx) error {
		before, created, err := holdConfigured(ctx, tx, queue, name)
		if err != nil {
			return err
		}
		settings, err := change(before.Settings)
		if err != nil {
			return err
		}
		if before.Conflation && (settings.Topics != "" || settings.Filter != "") {
			return ErrFilterConflates
		}

		if !before.Registered && (created || subscribes || settings.tracksMessages()) {
			from := start
			if before.Settings.Delivery != DeliveryUnset && !subscribes {
				from = Start{Mode: StartAll} // it has been consuming, and must skip nothing
			}
			if err := registerConfigured(ctx, tx, queue, name, before.ID, from); err != nil {
				return err
			}
		}
		if before.Start.Provisional && subscribes {
			if err := replaceProvisionalStart(ctx, tx, queue, name, before.ID, start, false); err != nil {
				return err
			}
		}
		if err := writeSettings(ctx, tx, queue, before, settings); err != nil {
			return err
		}
		g, _, err = findGroup(ctx, tx, queue, name)
		if err != nil {
			return err
		}
		return auditGroupSettings(ctx, tx, queue, name, before, g, created)
	})
	return g, err
}

func (s GroupSettings) tracksMessages() bool { return s.Delivery == "key" || s.Delivery == "message" }

// holdConfigured locks the queue and the group. An unregistered group that has never been given a message has no mode.
func holdConfigured(ctx context.Context, tx pgx.Tx, queue int64, name string) (g Group, created bool, err error) {
	held, err := collect(ctx, tx, "settings_lock_queue", pgx.RowTo[int64], queue)
	if err != nil {
		return g, false, err
	}
	if len(held) == 0 {
		return g, false, ErrNoQueue
	}

	inserted, err := tx.Exec(ctx, statement("settings_lock_group"), queue, name)
	if err != nil {
		return g, false, fmt.Errorf("lock group: %w", err)
	}
	g, _, err = findGroup(ctx, tx, queue, name)
	if err != nil || g.Registered {
		return g, false, err
	}

	var unset bool
	if err := tx.QueryRow(ctx, statement("settings_unset"), queue, g.ID).Scan(&unset); err != nil {
		return g, false, fmt.Errorf("read cursors: %w", err)
	}
	if unset {
		g.Settings.Delivery = DeliveryUnset
	}
	return g, inserted.RowsAffected() > 0, nil
}

// registerConfigured gives the group a cursor in every partition.
func registerConfigured(ctx context.Context, tx pgx.Tx, queue int64, name string, id int64, start Start) error {
	if _, err := tx.Exec(ctx, statement("register_group"), queue, name, start.Mode, timeOrNull(start)); err != nil {
		return fmt.Errorf("register group: %w", err)
	}
	if _, err := tx.Exec(ctx, statement("seed_all_cursors"), queue, id, start.Mode, timeOrNull(start)); err != nil {
		return fmt.Errorf("create cursors: %w", err)
	}
	if !start.Provisional {
		return nil
	}

	if _, err := tx.Exec(ctx, statement("start_leave_open"), id); err != nil {
		return fmt.Errorf("mark the start as provisional: %w", err)
	}
	return nil
}

// registerFiltered registers a group without conflation, which would discard messages that its filter selects.
func registerFiltered(ctx context.Context, tx pgx.Tx, queue int64, name string, id int64, start Start) (Group, error) {
	if err := registerConfigured(ctx, tx, queue, name, id, start); err != nil {
		return Group{}, err
	}
	g, _, err := findGroup(ctx, tx, queue, name)
	return g, err
}

// lockLimits locks the queue for settings_publish.sql, unless the group is new.
func lockLimits(ctx context.Context, tx pgx.Tx, queue int64, groupExists bool) (locked bool, err error) {
	if !groupExists {
		return false, nil
	}
	_, err = tx.Exec(ctx, statement("settings_lock_queue"), queue)
	return true, err
}

func writeSettings(ctx context.Context, tx pgx.Tx, queue int64, before Group, settings GroupSettings) error {
	id := before.ID
	if settings.tracksMessages() != TracksMessages(id) {
		var err error
		if id, err = convertGroup(ctx, tx, queue, before); err != nil {
			return err
		}
	}

	_, err := tx.Exec(ctx, statement("settings_write"),
		id, settings.Delivery, settings.MaxInFlight, settings.RatePerSecond, settings.Paused,
		cmp.Or(settings.Topics, "[]"), settings.Filter)
	if err != nil {
		return fmt.Errorf("write group settings: %w", err)
	}

	if jobs := settings.JobSettings; jobs != (JobSettings{}) || jobs != before.Settings.JobSettings {
		_, err := tx.Exec(ctx, statement("settings_write_jobs"),
			id, jobs.MaxOpen, jobs.Fair, jobs.MaxInFlightPerPartition, jobs.HistorySeconds)
		if err != nil {
			return fmt.Errorf("write job settings: %w", err)
		}
	}

	var limited int
	if err := tx.QueryRow(ctx, statement("settings_publish"), queue).Scan(&limited); err != nil {
		return fmt.Errorf("publish group limits: %w", err)
	}
	if limited > maxGroupLimits {
		return ErrTooManyGroupLimits
	}
	return nil
}

// convertGroup changes a group to or from partition delivery, and returns its new ID.
func convertGroup(ctx context.Context, tx pgx.Tx, queue int64, g Group) (id int64, err error) {
	if g.Conflation {
		return 0, fmt.Errorf("%w: the group uses conflation; delete it, or use another group", ErrDeliveryChange)
	}

	if err := refuseCancellations(ctx, tx, g.ID); err != nil {
		return 0, err
	}

	// The new ID locks the row exclusively, which waits for transactions that are creating cursors.
	if err := tx.QueryRow(ctx, statement("convert_renumber"), g.ID).Scan(&id); err != nil {
		return 0, fmt.Errorf("renumber group: %w", err)
	}

	if TracksMessages(g.ID) {
		if err := refuseFlows(ctx, tx, queue, id); err != nil {
			return 0, err
		}
	}

	var leased, settledAhead int
	if err := tx.QueryRow(ctx, statement("convert_check"), queue, g.ID).Scan(&leased, &settledAhead); err != nil {
		return 0, fmt.Errorf("check cursors: %w", err)
	}
	if leased > 0 {
		return 0, fmt.Errorf("%w: consumers hold leases in %d partitions; pause the group or stop them, "+
			"wait for the leases to end, and try again", ErrDeliveryChange, leased)
	}
	if settledAhead > 0 {
		return 0, fmt.Errorf("%w: in %d partitions, messages after an open one are already settled and would be "+
			"delivered again; let the open messages finish, or dead-letter them", ErrDeliveryChange, settledAhead)
	}

	var suspended bool
	var replays int
	if err := tx.QueryRow(ctx, statement("convert_replays"), queue, id).Scan(&suspended, &replays); err != nil {
		return 0, fmt.Errorf("count replays: %w", err)
	}
	if suspended {
		return 0, fmt.Errorf(
			"%w: the group has suspended jobs, which would never wake; let them finish, or cancel them",
			ErrDeliveryChange)
	}
	if replays > 0 {
		return 0, fmt.Errorf("%w: %d replayed dead letters are waiting for the group; let them finish",
			ErrDeliveryChange, replays)
	}

	if !TracksMessages(g.ID) {
		if err := tx.QueryRow(ctx, statement("convert_negate"), id).Scan(&id); err != nil {
			return 0, fmt.Errorf("renumber group: %w", err)
		}
	}
	if _, err := tx.Exec(ctx, statement("convert_cursors"), queue, g.ID, id); err != nil {
		return 0, fmt.Errorf("move cursors: %w", err)
	}
	return id, deleteOpenMessages(ctx, tx, g.ID)
}

// deleteOpenMessages deletes the state of those locked groups that use key or message delivery.
func deleteOpenMessages(ctx context.Context, tx pgx.Tx, groups ...int64) error {
	for _, id := range groups {
		if !TracksMessages(id) {
			continue
		}
		if _, err := tx.Exec(ctx, statement("delete_open_messages"), id); err != nil {
			return fmt.Errorf("delete open messages: %w", err)
		}
	}
	return nil
}

package store

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/audit"
	"waggle/pg"
)

var errObjectsExist = errors.New("the store still has objects of this database; set storage=database on all queues, " +
	"and wait until `waggle objects status` shows no object and no pending deletion")

// State is what the database records about its object store.
type State struct {
	// Location is empty before the first use.
	Location string
	// Delay is how long an unused object is kept.
	Delay time.Duration
	// Owned has this cluster's ID, followed by the adopted ones.
	Owned []string
	// Stopped and MoveError are the current problems of the two jobs.
	Stopped, MoveError string
	// HasIndex says that the index on segment.object_id is valid, and HasObjects that any object is registered.
	HasIndex, HasObjects bool
	// Now is the database's time.
	Now time.Time
	// Marker names the object that identifies the store. It is empty until one has been uploaded.
	Marker string
}

// ReadState reads what the database knows of its object store.
func ReadState(ctx context.Context, db *pg.DB) (*State, error) {
	return only(pg.Read(ctx, db, pgx.RowToAddrOfStructByPos[State], sql("state")))
}

// RecordStore sets State.Location and State.Marker. It fails if another location is recorded. change may be nil.
func RecordStore(ctx context.Context, w Writer, location, marker string, change *audit.Change) error {
	return write(ctx, w, func(ctx context.Context, tx pg.Tx) error {
		var recorded string
		if err := tx.QueryRow(ctx, sql("record_location"), location).Scan(&recorded); err != nil {
			return err
		}
		if recorded != location {
			return errLocationChanged
		}

		if change != nil {
			audit.Stage(tx, *change)
		}
		_, err := tx.Exec(ctx, sql("record_marker"), marker)
		return err
	})
}

// ForgetLocation fails while an object is registered.
func ForgetLocation(ctx context.Context, w Writer) error {
	return write(ctx, w, func(ctx context.Context, tx pg.Tx) error {
		var location string
		if err := tx.QueryRow(ctx, sql("lock_state")).Scan(&location, nil); err != nil {
			return err
		}

		tag, err := tx.Exec(ctx, sql("forget_location"))
		if err != nil {
			return err
		}
		if tag.RowsAffected() == 0 {
			return errObjectsExist
		}
		audit.Stage(tx, audit.Change{Cluster: true, Action: "objects.forget-store", Target: location})
		return nil
	})
}

// SetDelay changes the delete delay. It never brings a deletion forward.
func SetDelay(ctx context.Context, w Writer, delay time.Duration) error {
	return write(ctx, w, func(ctx context.Context, tx pg.Tx) error {
		var old time.Duration
		if err := tx.QueryRow(ctx, sql("lock_state")).Scan(nil, &old); err != nil {
			return err
		}

		audit.Stage(tx, audit.Change{
			Cluster: true, Action: "objects.delete-delay",
			Old: audit.Values{"delay": old.String()}, New: audit.Values{"delay": delay.String()},
		})
		_, err := tx.Exec(ctx, sql("set_delay"), delay)
		return err
	})
}

// Adopt adds to State.Owned.
func Adopt(ctx context.Context, w Writer, clusters []string) error {
	return write(ctx, w, func(ctx context.Context, tx pg.Tx) error {
		details := audit.Values{"clusters": clusters}
		audit.Stage(tx, audit.Change{Cluster: true, Action: "objects.adopt", Details: details})
		_, err := tx.Exec(ctx, sql("adopt"), clusters)
		return err
	})
}

// NoteStopped sets State.Stopped.
func NoteStopped(ctx context.Context, w Writer, reason string) error {
	return exec(ctx, w, sql("note_stopped"), reason)
}

// NoteMoveError sets State.MoveError.
func NoteMoveError(ctx context.Context, w Writer, text string) error {
	return exec(ctx, w, sql("note_move_error"), text)
}

// RequestIndex makes the leader job that builds indexes due.
func RequestIndex(ctx context.Context, fenced *pg.Fenced) error {
	_, err := fenced.Exec(ctx, sql("request_index"))
	return err
}

// LeaderLacksStore reports whether the leader has registered without a store.
func LeaderLacksStore(ctx context.Context, db *pg.DB) (bool, error) {
	return pg.ReadValue[bool](ctx, db, sql("leader_lacks_store"))
}

// HasInherited reports whether any object is under a cluster ID that is not owned. It reads only a few rows.
func HasInherited(ctx context.Context, db *pg.DB, owned []string) (bool, error) {
	return only(pg.ReadIndexed(ctx, db, pgx.RowTo[bool], sql("has_inherited"), owned))
}

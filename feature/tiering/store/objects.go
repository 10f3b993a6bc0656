package store

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/audit"
	"waggle/pg"
)

// AnyVersion is for an object whose bodies were encoded by an earlier commit.
const AnyVersion = 0

// AnyOptions is for a copy of bodies that are in the store already. Their queue may have stopped using it.
const AnyOptions = -1

// ErrQueueChanged means that an object was made on outdated options, and must not be uploaded.
var ErrQueueChanged = errors.New("the queue's options have changed")

var errLocationChanged = errors.New("the recorded object store has changed")

// Object is a row of the table object.
type Object struct {
	// ID orders the objects.
	ID int64
	// Name is relative to the store.
	Name string
	// Queue is the ID of the queue whose bodies it holds.
	Queue int64
	// Size is in bytes.
	Size int64
}

// InsertObject must precede the object's upload to a location. It returns the ID of the row, or ErrQueueChanged unless
// the object's queue uses the store and its options have the version.
func InsertObject(ctx context.Context, w Writer, o Object, version int64, location string) (int64, error) {
	var isCurrent bool
	var id *int64
	err := write(ctx, w, func(ctx context.Context, tx pg.Tx) error {
		return tx.QueryRow(ctx, sql("insert_object"), o.Name, o.Queue, o.Size, location, version).Scan(&isCurrent, &id)
	})

	switch {
	case err != nil:
		return 0, err
	case !isCurrent:
		return 0, ErrQueueChanged
	case id == nil:
		return 0, errLocationChanged
	default:
		return *id, nil
	}
}

// UsedObjects returns a page of the objects that segments name, in ID order.
func UsedObjects(ctx context.Context, db *pg.DB, after int64) ([]Object, error) {
	return pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[Object], sql("used_objects"), after, pageSize)
}

// Traces name what the database has written to its store. A name is empty if there is no such thing.
type Traces struct {
	// Oldest and Newest are objects that segments name.
	Oldest, Newest string
	// Beacon is the last recorded beacon. Its upload may have failed.
	Beacon string
}

// ReadTraces sets only Newest, unless all is true. The search for Oldest passes the objects that await deletion.
func ReadTraces(ctx context.Context, db *pg.DB, all bool) (Traces, error) {
	return only(pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[Traces], sql("traces"), all))
}

// NextObject returns a queue's next object that a segment names, or nil.
func NextObject(ctx context.Context, db *pg.DB, queue, after int64) (*Object, error) {
	found, err := pg.ReadIndexed(ctx, db, pgx.RowToAddrOfStructByPos[Object], sql("next_object"), queue, after)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	return found[0], nil
}

// Unused is a page of the search for unused objects.
type Unused struct {
	// IDs are the objects to pass to Mark.
	IDs []int64
	// Next is the ID after which the search goes on, or 0 at its end.
	Next int64
}

// UnusedPage looks for unused objects without locking them.
func UnusedPage(ctx context.Context, db *pg.DB, after int64) (Unused, error) {
	return only(pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[Unused], sql("unused_page"), after, pageSize))
}

// Mark starts the delay of those of the objects that no segment names. storeNow may be zero.
func Mark(ctx context.Context, w Writer, ids []int64, storeNow time.Time) (marked int64, err error) {
	if len(ids) == 0 {
		return 0, nil
	}

	err = write(ctx, w, func(ctx context.Context, tx pg.Tx) error {
		locked, err := pg.Collect(ctx, tx, pgx.RowTo[int64], sql("lock_objects"), ids)
		if err != nil {
			return err
		}

		tag, err := tx.Exec(ctx, sql("mark"), locked, storeNow)
		marked = tag.RowsAffected()
		return err
	})
	return marked, err
}

// Due is an object whose delay has passed.
type Due struct {
	// Name is relative to the store.
	Name string
	// ProtectedUntil is set if an inherited beacon has a longer delay than the object got.
	ProtectedUntil *time.Time
}

// DueQuery selects objects to delete.
type DueQuery struct {
	// Pattern is a regular expression for their names.
	Pattern string
	// StoreNow is the time of the store.
	StoreNow time.Time
	// Inherited names the inherited beacons that have not expired.
	Inherited []string
	// Limit bounds the unprotected objects. At most one protected object follows them.
	Limit int
}

// DueObjects reads in a write transaction, so that no crash or synchronous failover can take back what it has seen.
func DueObjects(ctx context.Context, w Writer, q DueQuery) (due []Due, err error) {
	err = write(ctx, w, func(ctx context.Context, tx pg.Tx) error {
		due, err = pg.Collect(ctx, tx, pgx.RowToStructByPos[Due], sql("due_objects"),
			q.Pattern, q.StoreNow, q.Inherited, q.Limit)
		return err
	})
	return due, err
}

// DeleteObjects removes the rows of deleted objects.
func DeleteObjects(ctx context.Context, w Writer, names []string) error {
	return exec(ctx, w, sql("delete_objects"), names)
}

// ForgetInherited removes the rows of other clusters' objects that no segment names.
func ForgetInherited(ctx context.Context, w Writer, owned []string) error {
	return exec(ctx, w, sql("forget_inherited"), owned)
}

// UnknownNames returns the names that have no row.
func UnknownNames(ctx context.Context, db *pg.DB, names []string) ([]string, error) {
	return pg.ReadIndexed(ctx, db, pgx.RowTo[string], sql("unknown_names"), names)
}

// MarkUnknown registers objects as unused, unless they have a row.
func MarkUnknown(ctx context.Context, w Writer, names []string, sizes []int64) (marked int64, err error) {
	err = write(ctx, w, func(ctx context.Context, tx pg.Tx) error {
		tag, err := tx.Exec(ctx, sql("mark_unknown"), names, sizes)
		marked = tag.RowsAffected()
		audit.Count(tx, "objects", marked)
		return err
	})
	return marked, err
}

// Total sums up the marked or the unmarked objects of one queue under one cluster ID.
type Total struct {
	// Cluster and Queue are IDs.
	Cluster string
	Queue   int64
	// Count and Bytes are the sums.
	Count, Bytes int64
	// NextDeletion is nil for unmarked objects.
	NextDeletion *time.Time
}

// Totals leaves out unfinished uploads.
func Totals(ctx context.Context, db *pg.DB) ([]Total, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Total], sql("totals"))
}

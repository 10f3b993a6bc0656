package store

import (
	"context"
	"errors"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"waggle/pg"
)

// ErrMarked refuses references to an object that is marked as unused, or has no row.
var ErrMarked = errors.New("the upload took so long that its object was marked as unused")

// Key identifies a segment.
type Key struct {
	// Partition is the partition's ID, and Base the first offset.
	Partition, Base int64
}

// Segment is a row as it was read, or its replacement.
type Segment struct {
	Key
	// Version is the xmin of the row that was read. A row that has changed since is not replaced.
	Version int64
	// Format and Body are as stored.
	Format int16
	Body   []byte
	// StoredBytes is the length of the body that a reference names, or 0 for any other body.
	StoredBytes int64
	// Count is the number of offsets. Only References sets it.
	Count int64
}

// ReadBodies fills in Version, Format and the memory of Body. It leaves a segment alone if its body no longer has that
// length.
func ReadBodies(ctx context.Context, db *pg.DB, segments []Segment) error {
	fill := func(row pgx.CollectableRow) (none struct{}, _ error) {
		var index, version int64
		var format int16
		var body pgtype.DriverBytes
		if err := row.Scan(&index, &version, &format, &body); err != nil {
			return none, err
		}

		if s := &segments[index]; len(s.Body) == len(body) {
			s.Version = version
			s.Format = format
			copy(s.Body, body)
		}
		return none, nil
	}

	partitions, offsets := keyColumns(segments)
	_, err := pg.Read(ctx, db, fill, sql("read_bodies"), partitions, offsets)
	return err
}

// References returns the segments that name an object, in the order of their bodies.
func References(ctx context.Context, db *pg.DB, object string) ([]Segment, error) {
	return pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[Segment], sql("references"), object)
}

// Replacement is one transaction's references to an uploaded object.
type Replacement struct {
	// Object is what the references name.
	Object Object
	// Segments have the references as their bodies.
	Segments []Segment
	// IsLast says that the object will get no further references.
	IsLast bool
	// IsCopy says that the rows are references already, so the queue need not be tiered.
	IsCopy bool
}

// Replace writes references, and returns the segments that it has changed.
func Replace(ctx context.Context, w Writer, r Replacement) (changed []Key, err error) {
	err = write(ctx, w, func(ctx context.Context, tx pg.Tx) error {
		changed = nil
		isTiered, hasFormat, err := lockQueue(ctx, tx, r.Object.Queue)
		if err != nil {
			return err
		}

		var id int64
		err = tx.QueryRow(ctx, sql("claim_object"), r.Object.Name, r.IsLast).Scan(&id)
		if errors.Is(err, pgx.ErrNoRows) {
			return ErrMarked
		}
		if err != nil {
			return err
		}

		if r.IsCopy || isTiered && hasFormat {
			changed, err = rewrite(ctx, tx, r.Segments, &id)
		}
		return err
	})
	return changed, err
}

// Return writes bodies in place of their references, unless the queue is tiered again.
func Return(ctx context.Context, w Writer, queue int64, segments []Segment) (changed []Key, err error) {
	err = write(ctx, w, func(ctx context.Context, tx pg.Tx) error {
		changed = nil
		isTiered, _, err := lockQueue(ctx, tx, queue)
		if err != nil || isTiered {
			return err
		}

		changed, err = rewrite(ctx, tx, segments, nil)
		if err != nil {
			return err
		}
		partitions, _ := keyColumns(segments)
		_, err = tx.Exec(ctx, sql("reset_progress"), partitions)
		return err
	})
	return changed, err
}

// FinishReturn removes the marker of a queue that is not tiered and has no reference.
func FinishReturn(ctx context.Context, w Writer, queue int64) error {
	return write(ctx, w, func(ctx context.Context, tx pg.Tx) error {
		locked, err := tx.Exec(ctx, sql("lock_returned_queue"), queue)
		if err != nil || locked.RowsAffected() == 0 {
			return err
		}

		_, err = tx.Exec(ctx, sql("finish_return"), queue)
		return err
	})
}

// Sizes are the bytes of a queue's bodies.
type Sizes struct {
	// Database and Tiered are those in each place.
	Database, Tiered int64
}

// Measure reads all segment rows of a queue.
func Measure(ctx context.Context, db *pg.DB, queue int64) (Sizes, error) {
	return only(pg.Read(ctx, db, pgx.RowToStructByPos[Sizes], sql("measure"), queue))
}

// Place describes a partition.
type Place struct {
	// ID is the partition's.
	ID int64
	// Tenant, Queue and Partition name it.
	Tenant           uuid.UUID
	Queue, Partition string
	// Start is its lowest retained offset.
	Start int64
}

// Places returns the partitions of segments by ID, except for deleted ones.
func Places(ctx context.Context, db *pg.DB, segments []Segment) (map[int64]Place, error) {
	partitions, _ := keyColumns(segments)
	rows, err := pg.Read(ctx, db, pgx.RowToStructByPos[Place], sql("places"), partitions)
	if err != nil {
		return nil, err
	}

	places := map[int64]Place{}
	for _, row := range rows {
		places[row.ID] = row
	}
	return places, nil
}

func lockQueue(ctx context.Context, tx pg.Tx, queue int64) (isTiered, hasFormat bool, err error) {
	err = tx.QueryRow(ctx, sql("lock_queue"), queue).Scan(&isTiered, &hasFormat)
	if errors.Is(err, pgx.ErrNoRows) {
		return false, false, nil
	}
	return isTiered, hasFormat, err
}

func rewrite(ctx context.Context, tx pg.Tx, segments []Segment, object *int64) ([]Key, error) {
	var versions, sizes []int64
	var formats []int16
	var bodies [][]byte
	for _, s := range segments {
		versions = append(versions, s.Version)
		formats = append(formats, s.Format)
		bodies = append(bodies, s.Body)
		sizes = append(sizes, s.StoredBytes)
	}

	partitions, offsets := keyColumns(segments)
	return pg.Collect(ctx, tx, pgx.RowToStructByPos[Key], sql("rewrite"),
		partitions, offsets, versions, formats, bodies, sizes, object)
}

func keyColumns(segments []Segment) (partitions, offsets []int64) {
	for _, s := range segments {
		partitions = append(partitions, s.Partition)
		offsets = append(offsets, s.Base)
	}
	return partitions, offsets
}

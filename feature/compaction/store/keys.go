package store

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// ErrOvertaken means that what a step has read is outdated. Its transaction must be rolled back.
var ErrOvertaken = errors.New("another transaction has changed the key index or its queue")

// Place identifies a segment.
type Place struct {
	// Partition is the partition's ID, and Base the offset of the segment's first record.
	Partition, Base int64
}

// Header is a segment without its body. All but the place is zero if the row is gone.
type Header struct {
	Place
	// CreatedAt, Count, Size and Format are as stored.
	CreatedAt   time.Time
	Count, Size int
	Format      int16
	// Bytes is the length of the body, or 0 without one.
	Bytes int
	// HasIDs says that the row still has its transaction ID hashes.
	HasIDs bool
}

// Unindexed is a segment that an index does not cover.
type Unindexed struct {
	Header
	// Indexed is the offset up to which its partition is indexed.
	Indexed int64
}

// UnindexedSegments returns up to limit segments to index next. Those of one partition are adjacent and in order.
func UnindexedSegments(ctx context.Context, db *pg.DB, index int64, limit int) ([]Unindexed, error) {
	scan := func(row pgx.CollectableRow) (Unindexed, error) {
		var u Unindexed
		err := row.Scan(&u.Partition, &u.Indexed, &u.Base,
			&u.CreatedAt, &u.Count, &u.Size, &u.Format, &u.Bytes, &u.HasIDs)
		return u, err
	}
	return pg.ReadIndexed(ctx, db, scan, sql("unindexed_segments"), index, limit)
}

// ReadBodies returns the bodies of segments. A segment that has none is nil in the result.
func ReadBodies(ctx context.Context, db *pg.DB, places []Place) (map[Place][]byte, error) {
	if len(places) == 0 {
		return nil, nil
	}

	partitions, bases := placeColumns(places)
	found, err := pg.Read(ctx, db, pgx.RowTo[[]byte], sql("read_bodies"), partitions, bases)
	if err != nil {
		return nil, err
	}

	bodies := make(map[Place][]byte, len(places))
	for i, body := range found {
		bodies[places[i]] = body
	}
	return bodies, nil
}

func placeColumns(places []Place) (partitions, bases []int64) {
	partitions = column(places, func(p *Place) int64 { return p.Partition })
	bases = column(places, func(p *Place) int64 { return p.Base })
	return partitions, bases
}

// Advance is the progress of one partition.
type Advance struct {
	// Partition is the partition's ID. Its offsets From up to, but not including, To were read.
	Partition, From, To int64
}

// Key is the place of a key's latest record in a partition.
type Key struct {
	Place
	// Hash identifies the key.
	Hash Hash
	// CreatedAt is that of the segment, and Position the record's number in it.
	CreatedAt time.Time
	Position  int
	// Tombstone says that the record deletes the key.
	Tombstone bool
}

// Superseded is a run of records in one segment that later records replace.
type Superseded struct {
	Place
	// Since is the creation time of the earliest of those later records.
	Since time.Time
	// Low is the first position, and High the one after the last.
	Low, High int
}

// Changes is what one step has found in unindexed segments.
type Changes struct {
	// Advances has one entry for each partition that was read.
	Advances []Advance
	// Keys has one entry for each key and partition.
	Keys []Key
	// Superseded lists the records that are replaced by others among those read.
	Superseded []Superseded
}

// Record stores the changes in an index. It returns ErrOvertaken if another step has indexed the same segments.
func Record(ctx context.Context, tx pg.Tx, index int64, c *Changes) error {
	advanced, err := tx.Exec(ctx, sql("advance"), index,
		column(c.Advances, func(a *Advance) int64 { return a.Partition }),
		column(c.Advances, func(a *Advance) int64 { return a.From }),
		column(c.Advances, func(a *Advance) int64 { return a.To }))
	if err != nil {
		return err
	}
	if advanced.RowsAffected() != int64(len(c.Advances)) {
		return ErrOvertaken
	}

	_, err = tx.Exec(ctx, sql("record_keys"), index,
		column(c.Keys, func(k *Key) Hash { return k.Hash }),
		column(c.Keys, func(k *Key) int64 { return k.Partition }),
		column(c.Keys, func(k *Key) int64 { return k.Base }),
		column(c.Keys, func(k *Key) time.Time { return k.CreatedAt }),
		column(c.Keys, func(k *Key) int { return k.Position }),
		column(c.Keys, func(k *Key) bool { return k.Tombstone }),
		column(c.Superseded, func(s *Superseded) int64 { return s.Partition }),
		column(c.Superseded, func(s *Superseded) int64 { return s.Base }),
		column(c.Superseded, func(s *Superseded) time.Time { return s.Since }),
		column(c.Superseded, func(s *Superseded) int { return s.Low }),
		column(c.Superseded, func(s *Superseded) int { return s.High }))
	return err
}

// ClearTombstones starts the clock of tombstones from before a time whose older values are gone, and counts them.
func ClearTombstones(ctx context.Context, tx pg.Tx, index int64, before time.Time, limit int) (int64, error) {
	tag, err := tx.Exec(ctx, sql("clear_tombstones"), index, before, limit)
	return tag.RowsAffected(), err
}

// ExpireTombstones notes for removal the tombstones that were cleared before a time, and counts them.
// With keepLast, it holds those that end their partitions.
func ExpireTombstones(ctx context.Context, tx pg.Tx, index int64, before time.Time, limit int, keepLast bool,
) (int64, error) {
	return count(ctx, tx, "expire_tombstones", index, before, limit, keepLast)
}

// Sweep deletes outdated rows among the next limit ones of a listed index, and counts them. If it finds none, the next
// sweep is due after pause. keepLast is as for ExpireTombstones.
func Sweep(ctx context.Context, tx pg.Tx, index int64, limit int, pause time.Duration, keepLast bool) (int64, error) {
	return count(ctx, tx, "sweep", index, limit, pause.Seconds(), keepLast)
}

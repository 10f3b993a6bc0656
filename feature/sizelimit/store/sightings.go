package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// timelineLength bounds the segments of a Timeline.
const timelineLength = 5000

// Sightings is a partition's row of package sighting, with what has happened since it was written.
type Sightings struct {
	// Partition is its row ID.
	Partition int64
	// Document is the row's JSON.
	Document []byte
	// Start is the first retained offset.
	Start int64
	// Newest is the last append time.
	Newest time.Time
	// Ends has the offset that follows each new segment with a future time, in order.
	Ends []int64
	// Writers has the ID of the transaction that wrote each.
	Writers []uint32
}

// Timeline relates transaction IDs to times.
type Timeline struct {
	// Now is the database's time.
	Now time.Time
	// NextWriter is above the IDs of all finished transactions.
	NextWriter uint32
	// Times has the append times of recent segments, newest first.
	Times []time.Time
	// Writers has the ID of the transaction that wrote each.
	Writers []uint32
}

// DueSightings returns the partitions whose sightings must be extended or deleted.
func DueSightings(ctx context.Context, db *pg.DB) ([]int64, error) {
	return pg.Read(ctx, db, pgx.RowTo[int64], sql("sightings_due"))
}

// ReadSightings returns an entry for each partition, with up to limit of its newest segments.
func ReadSightings(ctx context.Context, db *pg.DB, partitions []int64, limit int) ([]Sightings, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Sightings], sql("sightings_read"), partitions, limit)
}

// ReadTimeline reads the clock and the recent segments of all queues.
func ReadTimeline(ctx context.Context, db *pg.DB) (Timeline, error) {
	rows, err := pg.Read(ctx, db, pgx.RowToStructByPos[Timeline], sql("sightings_timeline"), timelineLength)
	if err != nil {
		return Timeline{}, err
	}
	return rows[0], nil
}

// WriteSightings stores the documents, and deletes the rows of entries that have none.
func WriteSightings(ctx context.Context, fenced *pg.Fenced, entries []Sightings) error {
	var kept, gone []int64
	var documents []string
	var newest []time.Time
	for _, entry := range entries {
		if entry.Document == nil {
			gone = append(gone, entry.Partition)
			continue
		}
		kept = append(kept, entry.Partition)
		documents = append(documents, string(entry.Document))
		newest = append(newest, entry.Newest)
	}

	_, err := fenced.Exec(ctx, sql("sightings_write"), kept, documents, newest, gone)
	return err
}

package sighting

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"waggle/feature/sizelimit/store"
	"waggle/pg"
)

// batchSize is the partitions of one transaction.
const batchSize = 100

// Record stores the sightings of new segments, and deletes the rows whose segments are gone.
func Record(ctx context.Context, db *pg.DB, fenced *pg.Fenced) error {
	partitions, err := store.DueSightings(ctx, db)
	if err != nil {
		return err
	}

	for batch := range slices.Chunk(partitions, batchSize) {
		if err := recordBatch(ctx, db, fenced, batch); err != nil {
			return err
		}
	}
	return nil
}

func recordBatch(ctx context.Context, db *pg.DB, fenced *pg.Fenced, partitions []int64) error {
	entries, err := store.ReadSightings(ctx, db, partitions, maxSightings)
	if err != nil {
		return err
	}
	// The time is read after the segments, so that none is seen before it was written.
	recent, err := store.ReadTimeline(ctx, db)
	if err != nil {
		return err
	}

	for i, entry := range entries {
		entries[i].Document, err = update(entry, recent)
		if err != nil {
			return fmt.Errorf("update the sightings of partition %d: %w", entry.Partition, err)
		}
	}
	return store.WriteSightings(ctx, fenced, entries)
}

// update returns a partition's new document, or nil if no sighting is left.
func update(entry store.Sightings, recent store.Timeline) ([]byte, error) {
	var l log
	if err := json.Unmarshal(entry.Document, &l); err != nil {
		return nil, err
	}

	for i, end := range entry.Ends {
		l.add(end, recent.Now, estimate(recent, entry.Writers[i]))
	}
	l.trim(entry.Start, recent.Now)
	if len(l.Ends) == 0 {
		return nil, nil
	}
	return json.Marshal(l)
}

// estimate returns a time just before that of the first segment that followed a transaction. Transaction IDs do not
// depend on the clock, but tiering, compaction and restores replace them, so they serve only while they are recent.
func estimate(recent store.Timeline, writer uint32) time.Time {
	// The IDs wrap around, so only their signed difference counts.
	next, distance := recent.Now, int32(recent.NextWriter-writer)
	for i, other := range recent.Writers {
		if int32(other-writer) < 0 {
			break
		}
		next, distance = recent.Times[i], int32(other-writer)
	}

	// The distance orders the segments that precede the same one.
	return next.Add(-time.Duration(max(distance, 0)) * time.Microsecond)
}

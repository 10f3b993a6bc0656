package compaction

import (
	"context"
	"fmt"
	"time"

	"waggle/broker/segment"
	"waggle/feature/compaction/store"
	"waggle/pg"
)

// indexSegments adds the next segments of a queue to its index, and notes the records that they supersede.
func (j *Job) indexSegments(ctx context.Context, q *queue) (int64, error) {
	hasher, err := newHasher(j.env.Keys, q.Index)
	if err != nil {
		return 0, err
	}
	segments, err := store.UnindexedSegments(ctx, j.env.DB, q.ID, j.limit(maxSegments))
	if err != nil || len(segments) == 0 {
		return 0, err
	}

	segments, places := chooseUnindexed(segments, j.newBudget())
	bodies, err := store.ReadBodies(ctx, j.env.DB, places)
	if err != nil {
		return 0, err
	}

	scan := keyScan{hasher: hasher, latest: map[partitionKey]int{}}
	for i := range segments {
		s := &segments[i]
		scan.pass(s)
		if bodies[s.Place] == nil {
			continue
		}

		records, err := j.open(q, &s.Header, bodies[s.Place])
		if err != nil {
			return 0, err
		}
		scan.read(&s.Header, records)
	}

	changed, err := j.change(ctx, q, func(ctx context.Context, tx pg.Tx) (int64, error) {
		return int64(len(segments)), store.Record(ctx, tx, q.ID, &scan.changes)
	})
	if err != nil {
		return 0, err
	}
	j.metrics.indexed.Add(float64(scan.records))
	return changed, nil
}

// chooseUnindexed returns the first segments that fit the budget, and the places of those that may hold keys.
func chooseUnindexed(segments []store.Unindexed, left budget) ([]store.Unindexed, []store.Place) {
	var places []store.Place
	for i := range segments {
		s := &segments[i]
		if s.Bytes == 0 || s.Format < segment.WithMetadata {
			continue
		}
		if !left.take(s.Count, max(s.Size, s.Bytes)) {
			return segments[:i], places
		}
		places = append(places, s.Place)
	}
	return segments, places
}

// open decodes, and if necessary decrypts, a stored body.
func (j *Job) open(q *queue, h *store.Header, body []byte) (segment.Segment, error) {
	records, err := segment.Open(h.Format, h.Count, body, j.env.Keys.Segment(q.Queue, h.Partition))
	if err != nil {
		return records, fmt.Errorf("open segment %d of partition %d: %w", h.Base, h.Partition, err)
	}
	return records, nil
}

type partitionKey struct {
	partition int64
	hash      store.Hash
}

// keyScan collects the changes that consecutive segments make to an index.
type keyScan struct {
	hasher  *hasher
	changes store.Changes
	// latest holds each key's position in changes.Keys.
	latest  map[partitionKey]int
	records int
}

// pass moves the partition's progress past a segment.
func (k *keyScan) pass(s *store.Unindexed) {
	advances := k.changes.Advances
	if len(advances) == 0 || advances[len(advances)-1].Partition != s.Partition {
		advances = append(advances, store.Advance{Partition: s.Partition, From: s.Indexed})
	}
	advances[len(advances)-1].To = s.Base + int64(s.Count)
	k.changes.Advances = advances

	// An earlier index emptied this segment, and was dropped before it could merge it.
	if s.Bytes == 0 && s.HasIDs {
		whole := store.Superseded{Place: s.Place, Since: s.CreatedAt, High: s.Count}
		k.changes.Superseded = append(k.changes.Superseded, whole)
	}
}

// read makes each keyed record of a segment the latest of its key.
func (k *keyScan) read(h *store.Header, records segment.Segment) {
	k.records += records.Len()
	for i := range records.Len() {
		record := records.Record(i)
		key, hasKey := record.Metadata.RawKey()
		if record.Removed || !hasKey {
			continue
		}

		entry := store.Key{
			Place:     h.Place,
			Hash:      k.hasher.hash(key),
			CreatedAt: h.CreatedAt,
			Position:  i,
			Tombstone: isTombstone(&record),
		}
		id := partitionKey{h.Partition, entry.Hash}
		if at, seen := k.latest[id]; seen {
			k.supersede(&k.changes.Keys[at], h.CreatedAt)
			k.changes.Keys[at] = entry
			continue
		}

		k.latest[id] = len(k.changes.Keys)
		k.changes.Keys = append(k.changes.Keys, entry)
	}
}

// supersede notes a record for removal. Times rise within a partition, so a run keeps the time of its first record.
func (k *keyScan) supersede(old *store.Key, since time.Time) {
	runs := k.changes.Superseded
	if last := len(runs) - 1; last >= 0 && runs[last].Place == old.Place && runs[last].High == old.Position {
		runs[last].High++
		return
	}

	run := store.Superseded{Place: old.Place, Since: since, Low: old.Position, High: old.Position + 1}
	k.changes.Superseded = append(runs, run)
}

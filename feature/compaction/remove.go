package compaction

import (
	"context"
	"time"

	"waggle/broker/segment"
	"waggle/feature/compaction/store"
	"waggle/pg"
)

// maxRun bounds the count of a merged row, which is a 32-bit column.
const maxRun = 1 << 30

// removeRecords rewrites the segments whose superseded records have waited for the queue's delay.
func (j *Job) removeRecords(ctx context.Context, q *queue) (int64, error) {
	ctx = pg.OneHistory(ctx)
	removals, err := store.DueRemovals(ctx, j.env.DB, q.ID, q.removeBefore(), j.limit(maxSegments))
	if err != nil || len(removals) == 0 {
		return 0, err
	}

	removals, places := chooseRemovals(removals, j.newBudget())
	bodies, err := store.ReadBodies(ctx, j.env.DB, places)
	if err != nil {
		return 0, err
	}

	replacements := make([]store.Replacement, len(removals))
	for i := range removals {
		replacements[i], err = j.replace(q, &removals[i], bodies[removals[i].Place])
		if err != nil {
			return 0, err
		}
	}

	var written []int
	changed, err := j.change(ctx, q, func(ctx context.Context, tx pg.Tx) (int64, error) {
		var err error
		written, err = store.Rewrite(ctx, tx, q.ID, replacements)
		return int64(len(replacements)), err
	})
	if err != nil {
		return 0, err
	}

	for _, i := range written {
		r := &replacements[i]
		rewritten := pg.Place{Partition: r.Partition, Base: r.Base}
		j.env.Broker.NoteCompacted(pg.HistoryOf(ctx), q.Queue, rewritten, r.Lows, r.Highs)
		j.metrics.removed.Add(float64(countPositions(&r.Removal)))
		j.metrics.freed.Add(float64(max(r.Bytes-len(r.NewBody), 0)))
	}
	return changed, nil
}

// chooseRemovals returns the first removals that fit the budget, and the places of those whose body must be read.
func chooseRemovals(removals []store.Removal, left budget) ([]store.Removal, []store.Place) {
	var places []store.Place
	for i := range removals {
		r := &removals[i]
		if !left.take(0, max(r.Size, r.Bytes)) {
			return removals[:i], places
		}
		if r.Bytes > 0 && countPositions(r) < r.Count {
			places = append(places, r.Place)
		}
	}
	return removals, places
}

func countPositions(r *store.Removal) int {
	count := 0
	for i := range r.Lows {
		count += r.Highs[i] - r.Lows[i]
	}
	return count
}

// replace returns what a segment becomes after a removal. body is nil if no record survives, or if retention has taken
// the body since the header was read; store.Rewrite then leaves the segment alone.
func (j *Job) replace(q *queue, r *store.Removal, body []byte) (store.Replacement, error) {
	replacement := store.Replacement{Removal: *r}
	var survivors *segment.Builder
	if body != nil {
		records, err := j.open(q, &r.Header, body)
		if err != nil {
			return replacement, err
		}
		survivors = withoutPositions(records, r)
	}

	if survivors == nil {
		replacement.MergeAt = mergeTime(q, &r.Header)
		return replacement, nil
	}

	var packer segment.Packer
	replacement.NewSize = survivors.Size()
	replacement.MaxTimestamp = survivors.MaxTimestamp(r.Format)
	if !segment.IsSealed(body) {
		replacement.NewBody = packer.Body(survivors, r.Format)
		return replacement, nil
	}

	var err error
	replacement.NewBody, err = packer.Sealed(survivors, j.env.Keys.Segment(q.Queue, r.Partition))
	return replacement, err
}

// withoutPositions returns the records with placeholders at the removal's positions, or nil if none survives.
func withoutPositions(records segment.Segment, r *store.Removal) *segment.Builder {
	var builder segment.Builder
	var encoded []byte
	survives, run := false, 0
	for i := range records.Len() {
		for run < len(r.Highs) && r.Highs[run] <= i {
			run++
		}

		record := segment.Record{Removed: true}
		if run == len(r.Lows) || i < r.Lows[run] {
			record = records.Record(i)
		}
		survives = survives || !record.Removed

		// The row keeps its ID hashes, so those of the builder are not used.
		encoded = segment.AppendRecord(encoded[:0], &record)
		builder.AppendEncoded(encoded, segment.Hash{})
	}

	if !survives {
		return nil
	}
	return &builder
}

// mergeTime returns when a segment without survivors may lose its ID hashes, or nil if it has none. Until caches have
// dropped the segment, a pop can still lease its records, and their acks need the hashes.
func mergeTime(q *queue, h *store.Header) *time.Time {
	if !h.HasIDs {
		return nil
	}

	at := h.CreatedAt.Add(q.hashWindow())
	if earliest := q.Now.Add(cacheGrace); at.Before(earliest) {
		at = earliest
	}
	return &at
}

// mergeSegments drops the ID hashes of segments without survivors, and joins adjacent ones into one row.
func (j *Job) mergeSegments(ctx context.Context, q *queue) (int64, error) {
	return j.change(ctx, q, func(ctx context.Context, tx pg.Tx) (int64, error) {
		places, err := store.TakeEmpty(ctx, tx, q.ID, j.limit(maxSegments))
		if err != nil {
			return 0, err
		}
		rows, err := store.Mergeable(ctx, tx, q.ID, places, q.hashWindow())
		if err != nil {
			return 0, err
		}
		return int64(len(places)), store.Merge(ctx, tx, joinRuns(rows))
	})
}

// joinRuns joins the adjacent ones among rows, which are in order.
func joinRuns(rows []store.Run) []store.Run {
	var runs []store.Run
	for _, row := range rows {
		if len(runs) == 0 {
			runs = append(runs, row)
			continue
		}

		last := &runs[len(runs)-1]
		adjacent := last.Partition == row.Partition && last.Base+int64(last.Count) == row.Base
		if !adjacent || row.Count > maxRun-last.Count {
			runs = append(runs, row)
			continue
		}

		last.Count += row.Count
		last.CreatedAt = row.CreatedAt
	}
	return runs
}

// clearTombstones starts the clock of the tombstones whose older values are gone.
func (j *Job) clearTombstones(ctx context.Context, q *queue) (int64, error) {
	return j.change(ctx, q, func(ctx context.Context, tx pg.Tx) (int64, error) {
		return store.ClearTombstones(ctx, tx, q.ID, q.removeBefore(), j.limit(maxRows))
	})
}

// expireTombstones hands the tombstones whose time is over to removeRecords.
func (j *Job) expireTombstones(ctx context.Context, q *queue) (int64, error) {
	return j.change(ctx, q, func(ctx context.Context, tx pg.Tx) (int64, error) {
		return store.ExpireTombstones(ctx, tx, q.ID, q.expireBefore(), j.limit(maxRows), q.IsTopic)
	})
}

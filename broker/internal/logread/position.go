package logread

import (
	"context"
	"time"

	"waggle/broker/internal/logread/store"
	"waggle/pg"
)

// checkPositions takes the state of each log from the first statement, and finds the entries that cannot be read.
func (f *fetch) checkPositions(ctx context.Context, pages []store.LogPage) error {
	var verified []int
	var partitions, offsets []int64
	for i := range pages {
		entry, log := &f.request.Entries[i], &f.logs[i]
		log.LogState = pages[i].LogState
		if !entry.accepts(log.Queue) {
			log.Problem = NoQueue
			continue
		}

		if log.Next < log.Start || log.Next > log.High {
			log.Problem = OutOfRange
		}
		if entry.Verify {
			verified = append(verified, i)
			partitions = append(partitions, log.Partition)
			offsets = append(offsets, entry.Offset)
		}
	}
	if len(verified) == 0 {
		return nil
	}

	marks, err := f.config.DB.FetchMarksAt(ctx, partitions, offsets)
	if err != nil {
		return err
	}
	for k, i := range verified {
		if err := f.verifyPosition(ctx, marks[k], &f.request.Entries[i], &f.logs[i]); err != nil {
			return err
		}
	}
	return nil
}

// verifyPosition sets the log's LastMillis, or Diverged and the offset to go back to.
//
// Append times do not fall within a partition. So a record below the reader's offset that is newer than the last one
// that it read was appended after the log had lost its end.
func (r *Reader) verifyPosition(ctx context.Context, marks pg.Marks, entry *Entry, log *Log) error {
	if entry.Offset <= marks.Start { // no retained record can be skipped
		log.LastMillis = entry.LastMillis
		if entry.LastMillis == 0 && entry.Offset == marks.Start {
			log.LastMillis = unixMillis(marks.Before)
		}
		return nil
	}

	stored, isBeyond := unixMillis(marks.Before), entry.Offset > marks.High
	if !isBeyond && (entry.LastMillis == 0 || entry.LastMillis == stored) {
		log.LastMillis = stored
		return nil
	}
	if entry.LastMillis == 0 {
		return nil // OutOfRange, because nothing tells how far to go back
	}

	// An older record in the place of the last one means that the new server's clock is behind, so times are no guide.
	rewind := marks.Start
	if isBeyond || stored > entry.LastMillis {
		var err error
		end, since := min(entry.Offset, marks.High), time.UnixMilli(entry.LastMillis+1)
		rewind, err = store.FetchRewind(ctx, r.config.DB, log.Partition, marks.Start, end, since)
		if err != nil {
			return err
		}
	}

	if rewind == entry.Offset { // only removed records are newer, as after a merge by compaction
		log.LastMillis = stored
		return nil
	}

	log.Problem, log.Next = Diverged, rewind
	if rewind > marks.Start {
		there, err := r.config.DB.FetchMarksAt(ctx, []int64{log.Partition}, []int64{rewind})
		if err != nil {
			return err
		}
		log.LastMillis = unixMillis(there[0].Before)
	}
	return nil
}

// unixMillis returns zero for the zero time.
func unixMillis(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

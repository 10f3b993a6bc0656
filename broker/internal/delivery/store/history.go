package store

import (
	"time"

	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

var insertHistory = statements.Text("insert_history")

// Happening is what the members of a history row have in common. It is zero for progress.
type Happening struct {
	// Attempt is the number of the attempt that has ended, or 0.
	Attempt int32
	// Started and Ended are its times in Unix microseconds, or 0.
	Started, Ended int64
	// Outcome is how it has ended.
	Outcome jobinfo.Outcome
	// State is empty unless the messages were settled.
	State jobinfo.State
}

// HistoryRow is a new row of waggle.message_history. Schema step 23 describes the columns.
type HistoryRow struct {
	Happening
	// Partition, FirstOffset and Members name the messages, as in a Row.
	Partition, FirstOffset, Members int64
	// Ordinal is negative for progress. The database numbers the other rows.
	Ordinal int64
	// Hashes and Body must not be nil.
	Hashes, Body []byte
	// Sealed says that Body is encrypted.
	Sealed bool
}

// QueueHistory writes the rows of a locked group when the bundle commits. It then deletes the attempts of the messages
// at trimmed that no status lists any more.
func QueueHistory(tx *pg.BundleTx, group int64, now time.Time, rows []HistoryRow, trimmed []Place) {
	tx.Queue(insertHistory, historyArguments(group, &now, rows, 0)...)
	if len(trimmed) > 0 {
		partitions, offsets := placeColumns(trimmed)
		tx.Queue(statements.Text("trim_history"), group, partitions, offsets, jobinfo.MaxAttempts+1)
	}
}

// historyArguments takes either the time of a round, or the token of a direct ack.
func historyArguments(group int64, now *time.Time, rows []HistoryRow, token int64) []any {
	var partitions, firstOffsets, ordinals, members []int64
	var started, ended []*time.Time
	var attempts []int32
	var sealed []bool
	var outcomes, states []string
	var hashes, bodies [][]byte
	for i := range rows {
		r := &rows[i]
		partitions = append(partitions, r.Partition)
		firstOffsets = append(firstOffsets, r.FirstOffset)
		ordinals = append(ordinals, r.Ordinal)
		members = append(members, r.Members)
		started = append(started, nullableTime(r.Started))
		ended = append(ended, nullableTime(r.Ended))
		attempts = append(attempts, r.Attempt)
		sealed = append(sealed, r.Sealed)
		outcomes = append(outcomes, string(r.Outcome))
		states = append(states, string(r.State))
		hashes = append(hashes, r.Hashes)
		bodies = append(bodies, r.Body)
	}
	return []any{
		group, now, partitions, firstOffsets, ordinals, members, started, ended, attempts, sealed, outcomes, states,
		hashes, bodies, token,
	}
}

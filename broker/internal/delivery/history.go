package delivery

import (
	"cmp"
	"encoding/binary"
	"slices"

	"waggle/broker/internal/delivery/store"
	"waggle/broker/seal"
	"waggle/broker/segment"
	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

// sharedRowBytes bounds the results in a row of several messages, all of which a status must read.
const sharedRowBytes = 16 << 10

// history is what a transaction adds to its group's history.
type history struct {
	entries  []entry
	progress map[store.Place]entry
}

// entry is the end of an attempt, the settling of a message, or both. With a zero Happening it is progress.
type entry struct {
	store.Place
	store.Happening
	// id is the hash of the transaction ID.
	id uint64
	// task is empty unless the group is routed.
	task      string
	errorText string
	// value is the result or the progress, as JSON text.
	value string
}

// ending returns an entry for the message, which describes its current attempt if it is leased and outcome is set.
func (r *rules) ending(m *message, outcome jobinfo.Outcome) entry {
	e := entry{Place: m.place(), id: m.id, task: m.route.Task}
	if !r.timesAttempts() || !m.leased || outcome == "" {
		return e
	}

	e.Attempt = m.attempts
	e.Outcome = outcome
	e.Started = m.attemptStart()
	e.Ended = min(r.now.UnixMicro(), m.due)
	return e
}

// timesAttempts reports whether the history or the figures of tasks need to know of attempts.
func (r *rules) timesAttempts() bool { return r.jobs.History || r.routed }

// attemptStart returns when the message's latest delivery began, or 0 for a redelivery in a group without history.
func (m *message) attemptStart() int64 {
	if m.attempts == 1 {
		return m.firstDelivered
	}
	return m.redelivered
}

// record adds the entry to the history, if the group has one and the entry says anything.
func (r *rules) record(e entry) {
	if e.Happening == (store.Happening{}) {
		return
	}
	if e.task != "" {
		r.attempts = append(r.attempts, e)
	}
	if !r.jobs.History {
		return
	}

	if r.policy.LacksKey {
		e.errorText = "" // resolve has refused the acks with a result
	}
	if e.Attempt > 0 {
		r.counts.Recorded++
	}
	r.history.entries = append(r.history.entries, e)
}

// complete settles a message that has been processed. The result may be empty.
func (r *rules) complete(m *message, result string) {
	r.recordCompletion(m, result)
	r.settle(m)
	r.freed = true
}

func (r *rules) recordCompletion(m *message, result string) {
	ended := r.ending(m, jobinfo.AttemptCompleted)
	ended.State = jobinfo.Completed
	ended.value = result
	r.record(ended)
}

// drop settles a waiting message that cannot be delivered any more.
func (r *rules) drop(m *message) { r.dropFor(m, "") }

// dropFor is drop with a reason, which is empty for a message that has left the log.
func (r *rules) dropFor(m *message, reason jobinfo.Reason) {
	r.noteDropped(m, reason)
	ended := r.ending(m, "")
	ended.State = jobinfo.Dropped
	if reason != "" { // a seek back deletes the dropped range, and a replay has none
		ended.errorText = reason.Explain()
	}
	r.record(ended)

	r.settle(m)
	r.freed = true
}

// noteDropped keeps a message from looking completed once it is settled.
func (r *rules) noteDropped(m *message, reason jobinfo.Reason) {
	if m.replayed {
		return
	}

	if len(r.dropped) > 0 {
		last := &r.dropped[len(r.dropped)-1]
		if last.Partition == m.partition.id && last.End == m.offset && last.Reason == reason {
			last.End++
			return
		}
	}
	r.dropped = append(r.dropped, store.Dropped{Place: m.place(), End: m.offset + 1, Reason: reason})
}

// finalState returns what a negative ack or an expiry has made of the message, or nothing if it is still open.
func finalState(m *message, deadLettered bool) jobinfo.State {
	switch {
	case !m.settled:
		return ""
	case deadLettered:
		return jobinfo.DeadLettered
	default:
		return jobinfo.Dropped
	}
}

// settled returns the messages that have a final state.
func (h *history) settled(group GroupRef) (jobs []jobinfo.Place) {
	for i := range h.entries {
		if e := &h.entries[i]; e.State != "" {
			jobs = append(jobs, jobinfo.Place{Group: group.ID, Partition: e.Partition, Offset: e.Offset})
		}
	}
	return jobs
}

// rows packs the entries, keeping those of one message in order. It also returns the messages whose older attempts
// should be deleted.
func (h *history) rows() (rows []store.HistoryRow, trimmed []store.Place) {
	slices.SortStableFunc(h.entries, func(a, b entry) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	})
	for rest := h.entries; len(rest) > 0; {
		count := sharing(rest)
		rows = append(rows, historyRow(rest[:count]))
		if attempt := rest[0].Attempt; attempt > jobinfo.MaxAttempts && attempt%jobinfo.MaxAttempts == 0 {
			trimmed = append(trimmed, rest[0].Place)
		}
		rest = rest[count:]
	}

	for _, e := range h.progress {
		row := historyRow([]entry{e})
		row.Ordinal = -1 - e.Offset%rowSpan
		rows = append(rows, row)
	}
	return rows, trimmed
}

// sharing returns how many of the sorted entries go in the first row. An attempt that may be trimmed stays alone.
func sharing(entries []entry) int {
	first := &entries[0]
	if first.Attempt > jobinfo.MaxAttempts {
		return 1
	}

	bytes := len(first.value)
	for i := 1; i < len(entries); i++ {
		e := &entries[i]
		bytes += len(e.value)
		sameSpan := e.Partition == first.Partition && e.Offset/rowSpan == first.Offset/rowSpan
		alike := e.Happening == first.Happening && e.errorText == first.errorText
		if !sameSpan || !alike || e.Offset == entries[i-1].Offset || bytes > sharedRowBytes {
			return i
		}
	}
	return len(entries)
}

func historyRow(entries []entry) store.HistoryRow {
	first := &entries[0]
	row := store.HistoryRow{
		Happening: first.Happening, Partition: first.Partition, FirstOffset: first.Offset - first.Offset%rowSpan,
	}

	values := make([]string, len(entries))
	for i := range entries {
		row.Members |= 1 << (entries[i].Offset - row.FirstOffset)
		row.Hashes = binary.BigEndian.AppendUint64(row.Hashes, entries[i].id)
		values[i] = entries[i].value
	}
	row.Body = jobinfo.EncodeBody(first.errorText, values)
	return row
}

// errNoKey refuses a result that would have to be stored unencrypted.
var errNoKey = &UnreadableError{Cause: &seal.KeyError{}}

// writeHistory queues the transaction's history for the commit.
func (t *Tx) writeHistory(tx *pg.BundleTx) error {
	rows, trimmed := t.rules.history.rows()
	if len(rows) == 0 {
		return nil
	}
	if err := t.group.sealHistory(rows); err != nil {
		return err
	}

	store.QueueHistory(tx, t.group.ID, t.rules.now, rows, trimmed)
	return nil
}

// sealHistory encrypts the bodies if the queue requires that. It is called with stateMu held.
func (g *Group) sealHistory(rows []store.HistoryRow) error {
	for i := range rows {
		row := &rows[i]
		if !g.policy.SealsLetters || len(row.Body) == 0 {
			continue
		}

		cipher := g.engine.config.Keys.JobHistory(g.ID, row.Partition, row.FirstOffset, row.Members)
		body, err := segment.SealPayload(row.Body, cipher)
		if err != nil {
			return err
		}
		row.Body, row.Sealed = body, true
	}
	return nil
}

package delivery

import (
	"cmp"
	"slices"

	"github.com/google/uuid"

	"waggle/broker/internal/delivery/store"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/pg/leasework"
)

// A job with a step to undo does not end when it fails for good or is cancelled. It gets a mark instead, which holds
// that ending, and is delivered again with fresh counts. This file begins that, and undo_end.go continues it.
//
// The functions of both do all that can be unreadable before they change anything.

// completedWhileUndoing is the error of an attempt whose worker has not noticed that its job is undoing.
const completedWhileUndoing = "The handler completed although the job is being undone; upgrade the worker's SDK"

// failure is why the attempts of a job or of an undo have ended for good. That of a job is the body of its mark.
type failure struct {
	// Error is the text of a dead letter.
	Error string `json:"error"`
	// Result is that of the last ack, as JSON text.
	Result string `json:"result,omitempty"`
	// Failures is as in a Letter.
	Failures int `json:"failures"`
}

func needsUndo(job store.Undoable) bool { return job.HasUndos || job.Ending != "" }

// failCompletions returns the acks with a failure in place of each that would complete an undoing job. It also
// announces the other jobs whose undos the acks may need.
func (r *rules) failCompletions(acks []Ack, targets []*message, results []Acked) ([]Ack, error) {
	if r.undos == nil {
		return acks, nil
	}

	var completions []int
	for i, m := range targets {
		switch {
		case results[i].Outcome != Applied:
		case acks[i].Verdict != Completed:
			r.undos.expect(m.place())
		case m.replayed && m.leased && !acks[i].Buried:
			r.undos.expect(m.place())
			completions = append(completions, i)
		}
	}

	acks = slices.Clone(acks) // another attempt of the round may follow
	for _, i := range completions {
		job, err := r.undos.find(targets[i].place())
		if err != nil {
			return nil, err
		}
		if job.Ending != "" {
			acks[i].Verdict, acks[i].Error, acks[i].Result = Failed, completedWhileUndoing, ""
		}
	}
	return acks, nil
}

// rejectUndoable applies an ack that gives up on a job for which needsUndo is true.
func (r *rules) rejectUndoable(m *message, job store.Undoable, ack *Ack, result *Acked) error {
	if r.log.exhausted() {
		result.Outcome = Deferred
		return nil
	}

	ending := jobinfo.DeadLettered
	if ack.Verdict == Failed && !r.policy.KeepsLetters {
		ending = jobinfo.Dropped
	}
	cause := failure{
		Error:  cmp.Or(ack.Error, r.undos.errorText(m.lastError), retriesExhausted),
		Result: r.resultOf(ack), Failures: int(m.failures),
	}
	attempt := r.ending(m, outcomes[ack.Verdict])
	attempt.errorText = shorten(ack.Error)

	wasLeased, letters := m.leased, r.counts.DeadLetters
	err := r.giveUp(m, job, attempt, ending, cause)
	if isUnreadable(err) {
		*result = Acked{Outcome: Unreadable, Err: err}
		return nil
	}

	if wasLeased {
		r.counts.Failed++
	}
	result.DeadLettered = r.counts.DeadLetters > letters
	result.ResultStored = cause.Result != "" && job.Ending == ""
	return err
}

// giveUp makes a job undoing, or fails its next undo if it is. The entry is that of the attempt, if one has ended.
func (r *rules) giveUp(m *message, job store.Undoable, attempt entry, ending jobinfo.State, cause failure) error {
	record, err := r.log.content(m)
	if err != nil {
		return err
	}
	if record == nil { // no worker can receive it again
		attempt.State = jobinfo.Dropped
		r.record(attempt)
		r.noteDropped(m, "")
		r.settle(m)
		r.freed = true
		return nil
	}
	if job.Ending != "" {
		return r.failUndo(m, job, attempt, cause.Error)
	}

	mark, err := r.undos.encode(job.Key, leasework.MarkName, stepinfo.State(ending), cause)
	if err != nil {
		return err
	}
	if err := r.keepBody(m, record, job.Key); err != nil {
		return err
	}

	r.undos.begin(job, mark)
	r.record(attempt)
	r.redeliver(m, cause.Error)
	return nil
}

// undoCancelled makes a cancelled open job undoing, and reports false if it must end instead. A cancellation cannot
// wait for a body, so that stays in the log if it is unreadable, or if the transaction has read enough.
func (r *rules) undoCancelled(m *message) (isUndoing bool, _ error) {
	job, err := r.undos.find(m.place())
	if err != nil || !needsUndo(job) {
		return false, err
	}

	if !m.replayed && !r.log.exhausted() {
		record, err := r.log.content(m)
		if record == nil && err == nil {
			return false, nil
		}
		if err == nil {
			err = r.keepBody(m, record, job.Key)
		}
		if err != nil && !isUnreadable(err) {
			return false, err
		}
	}

	if job.Ending == "" {
		r.undos.begin(job, cancelledMark)
	}
	r.redeliver(m, "")
	return true, nil
}

// cancelledMark needs no key, because it has no body.
var cancelledMark = store.UndoRow{Name: leasework.MarkName, State: stepinfo.State(jobinfo.Cancelled)}

// undoNotOpen is undoCancelled for a job in the given state that is not open.
func (r *rules) undoNotOpen(at store.Place, state jobinfo.State) (isUndoing bool, _ error) {
	job, err := r.undos.find(at)
	if err != nil || !job.HasUndos {
		return false, err
	}

	if state == jobinfo.Unread {
		return r.undoUnread(job)
	}
	store.QueueResume(r.tx, r.undos.group.Queue, r.undos.group.Name, at)
	r.undos.begin(job, cancelledMark)
	r.flowMarks = append(r.flowMarks, at)
	r.cursor(at.Partition) // makes the round commit
	r.resumed = true
	return true, nil
}

// undoUnread opens a job that has run before a seek, ahead of its turn. Its partition is passed there as for any other
// cancellation.
func (r *rules) undoUnread(job store.Undoable) (isUndoing bool, _ error) {
	unopened := &message{partition: &partition{id: job.Partition}, offset: job.Offset}
	record, err := r.log.content(unopened)
	if record == nil {
		return false, err
	}

	unopened.key, unopened.id = record.key, record.id
	if err := r.undos.keepBody(unopened, record, job.Key); err != nil {
		return false, err
	}

	r.undos.begin(job, cancelledMark)
	r.flowMarks = append(r.flowMarks, job.Place)
	r.redeliver(r.admit(record, status{replayed: true, route: r.routeOf(record)}), "")
	return true, nil
}

// keepForRetry gives a job its own body if its undos are from before a seek, a replay or a copy.
func (r *rules) keepForRetry(m *message) error {
	if m.replayed || r.log.exhausted() {
		return nil
	}
	job, err := r.undos.find(m.place())
	if err != nil || !needsUndo(job) {
		return err
	}
	return r.keepIfReadable(m, job.Key)
}

// keepIfReadable is keepBody, unless the message has been removed or is unreadable.
func (r *rules) keepIfReadable(m *message, key uuid.UUID) error {
	if m.replayed {
		return nil
	}

	record, err := r.log.content(m)
	if record != nil {
		err = r.keepBody(m, record, key)
	}
	if isUnreadable(err) {
		return nil
	}
	return err
}

// keepBody makes an open message a replay, which retention cannot remove and no direct round completes. Replays do not
// count towards maxOpen, so it does nothing once the group has its limit of them.
func (r *rules) keepBody(m *message, record *Record, key uuid.UUID) error {
	if m.replayed || r.replays >= r.replayLimit() {
		return nil
	}
	if err := r.undos.keepBody(m, record, key); err != nil {
		return err
	}

	// A cancellation in this round has meant the replay of a suspension, which this one replaces.
	r.edits.settledReplays = slices.DeleteFunc(r.edits.settledReplays, func(at store.Place) bool {
		return at == m.place()
	})
	r.flowMarks = append(r.flowMarks, m.place())

	next := m.status
	next.replayed = true
	r.update(m, next)
	return nil
}

// redeliver ends the lease of an undoing job, and lets it go again at once, with fresh counts.
func (r *rules) redeliver(m *message, errorText string) {
	next := m.status
	next.leased, next.lease = false, uuid.Nil
	next.cancelled = false
	next.rejected = true // the later jobs of its key must not share its lease
	next.failures, next.expiries = 0, 0
	next.due, next.stamp = 0, 0
	if m.replayed {
		next.stamp = r.nextTurn()
	}
	if errorText != "" {
		next.lastError = r.storedError(shorten(errorText))
	}

	r.update(m, next)
	r.freed = true
}

// addUndoing completes the standing of a job in a group with undos.
func (r *rules) addUndoing(at store.Place, standing jobinfo.Standing) (jobinfo.Standing, error) {
	if standing.State == "" || standing.State == jobinfo.Settled {
		return standing, nil
	}
	job, err := r.undos.find(at)

	switch {
	case standing.State == jobinfo.Cancelled && job.HasFailed:
		standing.State = jobinfo.Settled // it was cancelled while unread, and has become a dead letter
	case standing.State == jobinfo.Cancelled, job.Ending == "":
	case standing.State == jobinfo.Suspended: // this round has made it due
		standing = jobinfo.Standing{State: jobinfo.Ready, Undoing: true}
	default:
		standing.Undoing = true
	}
	return standing, err
}

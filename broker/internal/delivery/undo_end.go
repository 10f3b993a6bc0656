package delivery

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"waggle/broker/internal/delivery/store"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/pg/leasework"
)

// undoFailureType is the type of a failed undo's value. An ack has only the text of an error.
const undoFailureType = "UndoFailed"

// applyUndone stores that the worker of a leased job has undone a step. Its results are those of applyLeased.
func (r *rules) applyUndone(m *message, undone *leasework.Undone) (refusal, _ error) {
	if r.log.exhausted() {
		return errDeferred, nil
	}
	job, err := r.undos.find(m.place())
	if err != nil {
		return nil, err
	}
	if job.Ending == "" || job.Key != undone.Job {
		return leasework.ErrNotUndoing, nil
	}

	p, err := r.undos.read(job)
	if err != nil {
		return nil, err
	}
	i := p.index(leasework.UndoPrefix + undone.Step)
	if i < 0 {
		return leasework.ErrNoUndo, nil
	}

	if p.undos[i].State == stepinfo.Waiting {
		err = r.completeUndo(m, p, i, undone.Duration)
	}
	if isUnreadable(err) {
		return err, nil
	}
	undone.Pending = len(p.pending())
	return nil, err
}

// completeUndo gives the next undo fresh counts, within the same lease.
func (r *rules) completeUndo(m *message, p *progress, i int, ran time.Duration) error {
	p.undos[i].State = stepinfo.Completed
	if err := r.endUndo(m, p, i, ran, entry{}); err != nil || m.settled {
		return err
	}

	next := m.status
	next.failures, next.expiries = 0, 0
	r.update(m, next)
	return nil
}

// failUndo gives up on a job's next undo, and delivers the job again for the others.
func (r *rules) failUndo(m *message, job store.Undoable, attempt entry, errorText string) error {
	p, err := r.undos.read(job)
	if err != nil {
		return err
	}
	pending := p.pending()
	if len(pending) == 0 { // a copy from another deployment can have none
		return r.endUndoing(m, p, attempt, func() {})
	}

	i := p.index(pending[0])
	value := stepinfo.Failure{Type: undoFailureType, Message: shorten(errorText)}
	if p.undos[i], err = r.undos.encode(job.Key, pending[0], stepinfo.Failed, value); err != nil {
		return err
	}
	if err := r.endUndo(m, p, i, 0, attempt); err != nil || m.settled {
		return err
	}

	r.redeliver(m, errorText)
	return nil
}

// endUndo stores an undo whose row has been changed, and the attempt if one has ended. After the last it ends the job.
func (r *rules) endUndo(m *message, p *progress, i int, ran time.Duration, attempt entry) error {
	storeUndo := func() { r.undos.endUndo(p.Undoable, p.undos[i], ran) }
	if len(p.pending()) == 0 {
		return r.endUndoing(m, p, attempt, storeUndo)
	}

	storeUndo()
	r.record(attempt)
	return nil
}

// endUndoing settles a job as its mark says, or as a dead letter if an undo has failed. It calls storeUndo once nothing
// can be unreadable any more.
func (r *rules) endUndoing(m *message, p *progress, attempt entry, storeUndo func()) error {
	state, cause, err := r.endingOf(p)
	if err != nil {
		return err
	}
	if r.policy.LacksKey && cause.Result != "" {
		return errNoKey
	}

	letters := r.counts.DeadLetters
	switch state {
	case jobinfo.DeadLettered:
		if err := r.deadLetterAfter(m, r.storedError(cause.Error), cause.Failures); err != nil {
			return err
		}
		state = finalState(m, r.counts.DeadLetters > letters)
	case jobinfo.Cancelled:
		r.counts.Cancelled++
		r.settle(m)
	default:
		r.settle(m)
	}
	r.freed = true

	storeUndo()
	r.undos.end(p.Undoable)

	ended := r.ending(m, "")
	ended.State, ended.errorText, ended.value = state, shorten(cause.Error), cause.Result
	r.record(attempt)
	r.record(ended)
	return nil
}

// endingOf returns how a job ends whose undos have all ended. The failed ones come first in its error, because lists
// show only the start of that.
func (r *rules) endingOf(p *progress) (state jobinfo.State, cause failure, _ error) {
	if err := r.undos.decode(p.Key, p.mark, &cause); err != nil {
		return "", cause, err
	}

	var lines []string
	for _, undo := range p.undos {
		if undo.State != stepinfo.Failed {
			continue
		}
		var value stepinfo.Failure
		if err := r.undos.decode(p.Key, undo, &value); err != nil {
			return "", cause, err
		}
		step := strings.TrimPrefix(undo.Name, leasework.UndoPrefix)
		lines = append(lines, fmt.Sprintf("The undo of step %q failed: %s", step, value.Message))
	}
	if len(lines) == 0 {
		return p.Ending, cause, nil
	}

	origin := "The job had failed: " + cmp.Or(cause.Error, retriesExhausted)
	if p.Ending == jobinfo.Cancelled {
		origin = "The job had been cancelled"
	}
	cause.Error = strings.Join(append(lines, origin), "\n")
	return jobinfo.DeadLettered, cause, nil
}

package delivery

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/delivery/store"
	"waggle/broker/segment"
	"waggle/internal/domain/stepinfo"
	"waggle/pg"
	"waggle/pg/leasework"
)

// undoLog is the rules' view of the stored undos during one transaction. It is nil for a group that has had none, and
// then finds no job. Any error but *UnreadableError ends the transaction.
type undoLog struct {
	group  *Group
	reader *reader
	tx     *pg.BundleTx

	found map[store.Place]store.Undoable
	// expected are the places that the next query reads too.
	expected map[store.Place]struct{}
	// unsent are the places whose undos a queued statement changes.
	unsent map[store.Place]struct{}
}

func newUndoLog(group *Group, reader *reader, tx *pg.BundleTx) *undoLog {
	if !group.jobs.Undoes {
		return nil
	}
	return &undoLog{
		group: group, reader: reader, tx: tx, found: map[store.Place]store.Undoable{},
		expected: map[store.Place]struct{}{}, unsent: map[store.Place]struct{}{},
	}
}

// expect announces possible calls of find, so that they can share a query. It sends none itself.
func (u *undoLog) expect(places ...store.Place) {
	if u == nil {
		return
	}
	for _, at := range places {
		if _, known := u.found[at]; !known {
			u.expected[at] = struct{}{}
		}
	}
}

// expectCancelled is expect for the cancelled ones among the messages.
func (u *undoLog) expectCancelled(messages []*message) {
	for _, m := range messages {
		if m.cancelled {
			u.expect(m.place())
		}
	}
}

// noteWrite follows a queued statement that changes the undos of the job at a place.
func (u *undoLog) noteWrite(at store.Place) {
	delete(u.found, at)
	u.unsent[at] = struct{}{}
}

// find sees all that the transaction has done to the job.
func (u *undoLog) find(at store.Place) (store.Undoable, error) {
	if u == nil {
		return store.Undoable{}, nil
	}
	if job, known := u.found[at]; known {
		return job, nil
	}

	if _, isUnsent := u.unsent[at]; isUnsent {
		u.reader.queries++
		if err := store.SendQueued(u.reader.ctx, u.tx); err != nil {
			return store.Undoable{}, err
		}
		clear(u.unsent)
	}

	u.expected[at] = struct{}{}
	err := u.readExpected()
	return u.found[at], err
}

// readExpected leaves out the places with unsent statements.
func (u *undoLog) readExpected() error {
	places := slices.DeleteFunc(slices.Collect(maps.Keys(u.expected)), func(at store.Place) bool {
		_, isUnsent := u.unsent[at]
		return isUnsent
	})
	u.reader.queries++
	jobs, err := store.FindUndoable(u.reader.ctx, u.reader.tx, u.group.Queue, places)
	if err != nil {
		return err
	}

	for _, at := range places {
		delete(u.expected, at)
		u.found[at] = store.Undoable{Place: at}
	}
	for _, job := range jobs {
		u.found[job.Place] = job
	}
	return nil
}

// progress is the rows of an undoing job.
type progress struct {
	store.Undoable
	// undos are in the order in which they run.
	undos []store.UndoRow
	mark  store.UndoRow
}

// pending returns the names of the undos that have not ended, in order.
func (p *progress) pending() (names []string) {
	for _, undo := range p.undos {
		if undo.State == stepinfo.Waiting {
			names = append(names, undo.Name)
		}
	}
	return names
}

// index returns -1 if the job has no undo of that name.
func (p *progress) index(name string) int {
	return slices.IndexFunc(p.undos, func(undo store.UndoRow) bool { return undo.Name == name })
}

// read takes an undoing job that find has just returned.
func (u *undoLog) read(job store.Undoable) (*progress, error) {
	u.reader.queries++
	rows, err := store.ReadUndos(u.reader.ctx, u.reader.tx, u.group.Queue, job.Key)
	if err != nil {
		return nil, err
	}

	p := &progress{Undoable: job}
	for _, row := range rows {
		u.reader.bytes += len(row.Body)
		if row.Name == leasework.MarkName {
			p.mark = row
		} else {
			p.undos = append(p.undos, row)
		}
	}
	return p, nil
}

// encode returns a row of a job with a value as its body.
func (u *undoLog) encode(job uuid.UUID, name string, state stepinfo.State, value any) (store.UndoRow, error) {
	row := store.UndoRow{Name: name, State: state, Sealed: u.group.policy.SealsLetters}

	var err error
	row.Body, err = json.Marshal(value)
	if err == nil && row.Sealed {
		row.Body, err = segment.SealPayload(row.Body, u.reader.config.Keys.Step(u.group.Queue, job, name))
	}
	if err != nil {
		return row, &UnreadableError{Cause: err}
	}
	return row, nil
}

// decode reverses encode. An empty body leaves the value alone.
func (u *undoLog) decode(job uuid.UUID, row store.UndoRow, value any) (err error) {
	text := row.Body
	if row.Sealed {
		text, err = segment.OpenPayload(text, u.reader.config.Keys.Step(u.group.Queue, job, row.Name))
	}
	if err == nil && len(text) > 0 {
		err = json.Unmarshal(text, value)
	}
	if err != nil {
		return &UnreadableError{Cause: err}
	}
	return nil
}

// begin makes a job undoing.
func (u *undoLog) begin(job store.Undoable, mark store.UndoRow) {
	store.QueueUndoing(u.tx, u.group.Queue, job, mark)
	u.noteWrite(job.Place)
}

// endUndo stores an undo that has completed or failed.
func (u *undoLog) endUndo(job store.Undoable, undo store.UndoRow, ran time.Duration) {
	store.QueueUndoEnd(u.tx, u.group.Queue, job.Key, undo, ran)
	u.noteWrite(job.Place)
}

// end forgets that a job is undoing, and the steps that are undone.
func (u *undoLog) end(job store.Undoable) {
	store.QueueUndoingEnd(u.tx, u.group.Queue, job.Key)
	u.noteWrite(job.Place)
}

// keepBody stores the body of an open message as a replay. A claim of this transaction can read it.
func (u *undoLog) keepBody(m *message, record *Record, key uuid.UUID) error {
	job, err := u.group.suspensionOf(m, record, u.group.policy.SealsLetters)
	if err != nil {
		return &UnreadableError{Cause: err}
	}
	job.Attempts = m.attempts
	store.QueueBody(u.tx, key, job)

	letter := &job.Letter
	u.reader.keepReplay(&store.Replay{
		Place: m.place(), MessageID: letter.MessageID, TransactionID: letter.TransactionID,
		ProducerSub: letter.ProducerSub, PushedAt: letter.PushedAt, Sealed: letter.Sealed, Payload: letter.Payload,
	})
	return nil
}

// errorText reverses rules.storedError.
func (u *undoLog) errorText(stored string) string {
	return u.reader.config.Keys.ShowError(u.group.Queue, []byte(stored))
}

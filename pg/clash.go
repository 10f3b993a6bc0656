package pg

import (
	"errors"

	"github.com/jackc/pgx/v5/pgconn"
)

// errClash says that ids of a shared flush stand in what others have appended: it was rolled back.
var errClash = errors.New("transaction ids conflict with a concurrent append")

// recordID is the part of an append that stands for one record.
type recordID [16]byte

// clashes tells whether a partition that is about to be written has got one of the flush's ids meanwhile.
func (f *Flush) clashes(appendings []Appending) bool {
	for i, p := range f.parts() {
		a := &appendings[i]
		if a.Outcome != Appended || len(a.Missed) == 0 {
			continue
		}
		missed := 0
		for _, s := range a.Missed {
			missed += len(s.IDs) / len(recordID{})
		}
		theirs := make(map[recordID]struct{}, missed)
		for _, s := range a.Missed {
			eachID(s.IDs, func(id recordID) bool {
				theirs[id] = struct{}{}
				return true
			})
		}
		for _, ours := range f.Appends[p.first : p.last+1] {
			free := eachID(ours.IDs, func(id recordID) bool {
				_, stands := theirs[id]
				return !stands
			})
			if !free {
				return true
			}
		}
	}
	return false
}

// eachID calls visit with the ids of the records that have one until it returns false, and returns what it returned last.
func eachID(ids []byte, visit func(recordID) bool) bool {
	for ; len(ids) >= len(recordID{}); ids = ids[len(recordID{}):] {
		if id := recordID(ids); id != (recordID{}) && !visit(id) {
			return false
		}
	}
	return true
}

// rollBack ends a flush whose commit was not sent. The connection stays of use when it is the server that refuses.
func rollBack(pipeline *pgconn.Pipeline, send func(preparedName, ...[]byte), cause error) error {
	send("flush_refuse", []byte(errClash.Error()))
	if err := pipeline.Sync(); err != nil {
		return errors.Join(cause, err, pipeline.Close())
	}
	if err := pipeline.Close(); !errors.As(err, new(*pgconn.PgError)) {
		return errors.Join(cause, err)
	}
	return cause
}

package objectread

import (
	"errors"
	"iter"

	"waggle/internal/storage/objectref"
	"waggle/internal/storage/objectstore"
)

// read is one body that is being assembled from pages.
type read struct {
	objectref.Reference
	// index is the body's place in the caller's list.
	index  int
	body   []byte
	copied int
	// pending counts the pages that it waits for. At zero, done is closed and only the caller uses the read.
	pending int
	done    chan struct{}
	err     error
}

func newRead(index int, reference objectref.Reference) *read {
	return &read{Reference: reference, index: index, done: make(chan struct{})}
}

// parse returns a read for each reference.
func parse(bodies []*[]byte) []*read {
	var reads []*read
	for i, body := range bodies {
		if !objectref.Is(*body) {
			continue
		}
		reference, err := objectref.Parse(*body)
		one := newRead(i, reference)
		one.err = err
		reads = append(reads, one)
	}
	return reads
}

func (r *read) firstPage() int64 { return r.Position / pageSize }

func (r *read) lastPage() int64 { return (r.End() - 1) / pageSize }

func (r *read) pages() iter.Seq[pageKey] {
	return func(yield func(pageKey) bool) {
		for number := r.firstPage(); number <= r.lastPage(); number++ {
			if !yield(pageKey{r.Object, number}) {
				return
			}
		}
	}
}

// take copies the body's part of a page, which is short at the end of its object.
func (r *read) take(number int64, data []byte) {
	if r.pending == 0 {
		return
	}

	start := number * pageSize
	skipped := min(max(r.Position-start, 0), int64(len(data)))
	r.copied += copy(r.body[max(start-r.Position, 0):], data[skipped:])

	r.pending--
	if r.pending == 0 {
		close(r.done)
	}
}

// abandon fails a read that is still waiting.
func (r *read) abandon(err error) {
	if r.pending == 0 {
		return
	}

	r.pending = 0
	r.body = nil
	r.err = err
	close(r.done)
}

func (r *read) failure() *Error {
	isDamaged := errors.Is(r.err, objectstore.ErrNotFound) || errors.Is(r.err, errMismatch) ||
		errors.Is(r.err, objectref.ErrMalformed) || errors.Is(r.err, objectstore.ErrArchived)
	return &Error{Object: r.Object, Damaged: isDamaged, Err: r.err}
}

func unfinished(reads []*read) []*read {
	var open []*read
	for _, read := range reads {
		if read.err == nil {
			open = append(open, read)
		}
	}
	return open
}

func failAll(reads []*read, err error) {
	for _, read := range reads {
		read.err = err
	}
}

// fitting returns how many of the first reads fit into limit bytes, at least one, and their size.
func fitting(reads []*read, limit int64) (count int, size int64) {
	for _, read := range reads {
		if count > 0 && size+read.Length > limit {
			break
		}
		count++
		size += read.Length
	}
	return count, size
}

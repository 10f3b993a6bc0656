package spool

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/fault"
)

// maxFileBytes is the size at which a new file is started. Space is freed one file at a time.
const maxFileBytes = 32 << 20

var (
	errLimit    = fault.Cause{Reason: fault.SpoolFull, Detail: "the spool has reached --spool-bytes: retry when it has been replayed, or raise the limit"}
	errDiskFull = fault.Cause{Reason: fault.SpoolFull, Detail: "the spool's disk is full: retry when the spool has been replayed, or free disk space"}
	errWrite    = fault.Cause{Reason: fault.SpoolError, Detail: "cannot write to the spool: see WG0441 in the broker log"}
	errUnknown  = fault.Cause{Reason: fault.OutcomeUnknown}
)

// output is the part of os.File that the writer uses.
type output interface {
	WriteAt([]byte, int64) (int, error)
	Truncate(int64) error
	Sync() error
	Close() error
}

// writer appends frames with group commit: the request that gets the turn writes and syncs all that are waiting.
type writer struct {
	spool *Spool
	// failedAt is the time of the last commit in Unix nanoseconds if it failed, and otherwise 0.
	failedAt atomic.Int64

	mu      sync.Mutex // guards waiting
	waiting []*write

	turn   chan struct{} // a semaphore that guards what follows; taken before Spool.mu
	file   *file
	id     uuid.UUID
	out    output
	closed bool
	logged time.Time
}

type write struct {
	messages []broker.Accepted
	frame    []byte
	done     chan error
}

// append returns nil once the messages are on disk. Its errors are of type fault.Cause.
func (w *writer) append(messages []broker.Accepted, frame []byte) error {
	return w.await(w.enqueue(messages, frame))
}

// enqueue fixes the position of the messages in the spool. The caller must then call await.
func (w *writer) enqueue(messages []broker.Accepted, frame []byte) *write {
	request := &write{messages, frame, make(chan error, 1)}
	w.mu.Lock()
	w.waiting = append(w.waiting, request)
	w.mu.Unlock()
	return request
}

// await returns nil once the request is on disk. Its errors are of type fault.Cause.
func (w *writer) await(request *write) error {
	select {
	case err := <-request.done:
		return err
	case w.turn <- struct{}{}:
	}
	defer func() { <-w.turn }()
	w.mu.Lock()
	batch := w.waiting
	w.waiting = nil
	w.mu.Unlock()
	if batch = w.admit(batch); len(batch) > 0 {
		err := w.commit(batch)
		for _, r := range batch {
			r.done <- err
		}
	}
	return <-request.done
}

// admit fails the writes that exceed the size limit and returns the others.
func (w *writer) admit(batch []*write) []*write {
	free, admitted := w.spool.freeBytes()-fileHeaderSize, batch[:0]
	for _, r := range batch {
		if size := int64(len(r.frame)); size <= min(free, maxFrameBytes) {
			free, admitted = free-size, append(admitted, r)
		} else {
			r.done <- w.failure(errLimit)
		}
	}
	return admitted
}

func (w *writer) commit(batch []*write) error {
	if w.closed {
		return fault.Cause{Reason: fault.Draining}
	}
	if w.file == nil {
		if err := w.create(); err != nil {
			return w.failure(err)
		}
	}
	f := w.file
	if err := w.writeFrames(batch); err != nil {
		// Frames that stay in the file could be replayed after a restart.
		if errors.Join(w.out.Truncate(f.size), w.out.Sync()) != nil {
			w.finish()
			err = errors.Join(errUnknown, err)
		}
		return w.failure(err)
	}
	w.failedAt.Store(0)
	w.spool.update(func() {
		for _, r := range batch {
			f.size, f.messages = f.size+int64(len(r.frame)), f.messages+len(r.messages)
			f.index(r.messages, f.size)
		}
	})
	if f.size >= min(maxFileBytes, w.spool.config.MaxBytes/4) {
		w.finish()
	}
	return nil
}

func (w *writer) writeFrames(batch []*write) error {
	offset, number := w.file.size, w.file.messages
	for _, r := range batch {
		finishFrame(r.frame, w.id, number, len(r.messages))
		if _, err := w.out.WriteAt(r.frame, offset); err != nil {
			return err
		}
		offset, number = offset+int64(len(r.frame)), number+len(r.messages)
	}
	if err := w.out.Sync(); err != nil {
		return err
	}
	if err := w.spool.checkInPlace(); err != nil {
		return err
	}
	if isGone(w.file.path) {
		_ = w.out.Close() // fails the rollback, which makes the next write start a new file
		return fmt.Errorf("%s was deleted while in use", w.file.path)
	}
	_, _ = w.out.WriteAt(encodeSynced(number), syncedOffset) // the previous count remains a lower bound
	return nil
}

func (w *writer) create() error {
	s, id := w.spool, uuid.Must(uuid.NewV7())
	path := filepath.Join(s.dir.own, id.String()+fileSuffix)
	if err := s.restoreDirectory(); err != nil {
		return err
	}
	// The rename makes sure that a crash leaves no spool file without a header.
	out, err := os.OpenFile(filepath.Join(s.dir.own, unfinishedName), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = out.Write(fileHeader{cluster: s.config.Cluster, id: id}.encode())
	if err = errors.Join(err, out.Sync()); err == nil {
		err = errors.Join(os.Rename(out.Name(), path), syncDirectory(s.dir.own))
	}
	if err != nil {
		_ = os.Remove(path) // missing unless the rename succeeded
		return errors.Join(err, out.Close())
	}
	w.file, w.id, w.out = &file{path: path, size: fileHeaderSize, queues: map[queueHash]int64{}}, id, out
	s.update(func() { s.files = append(s.files, w.file) })
	return nil
}

// failure logs an error, at most every 10 s, and returns what clients are told.
func (w *writer) failure(err error) error {
	w.failedAt.Store(time.Now().UnixNano())
	if time.Since(w.logged) > 10*time.Second {
		w.logged = time.Now()
		w.spool.logger.Error("cannot write to the spool", zap.String("code", "WG0441"), zap.Error(err))
	}
	cause := errWrite
	if !errors.As(err, &cause) && isDiskFull(err) {
		return errDiskFull
	}
	return cause
}

// finish closes the current file. The caller has the turn.
func (w *writer) finish() {
	if w.file != nil {
		_ = w.out.Close() // everything acknowledged has been synced
		w.file, w.out = nil, nil
	}
}

// release makes sure that nothing more is appended to f.
func (w *writer) release(f *file) {
	w.turn <- struct{}{}
	defer func() { <-w.turn }()
	if w.file == f {
		w.finish()
	}
}

func (w *writer) close() {
	w.turn <- struct{}{}
	defer func() { <-w.turn }()
	w.finish()
	w.closed = true
}

package directwrite

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"waggle/internal/storage/objectstore"
)

var errStalled = errors.New("a request to the object store made no progress; check the store and the network")

// storeError is a failure of the store, as opposed to one of the database.
type storeError struct{ error }

func (e storeError) Unwrap() error { return e.error }

// watchedStore gives up requests that make no progress. It buffers what it reads, so it is only for small reads.
type watchedStore struct {
	objectstore.Store
	timing *timing

	mu sync.Mutex // guards what follows
	// running has the stall timer of each request, by the order in which they have started.
	running map[int64]*time.Timer
	started int64
}

func (s *watchedStore) Put(ctx context.Context, name string, body []byte) error {
	return s.watch(ctx, func(ctx context.Context) error { return s.Store.Put(ctx, name, body) })
}

func (s *watchedStore) Delete(ctx context.Context, name string) error {
	return s.watch(ctx, func(ctx context.Context) error { return s.Store.Delete(ctx, name) })
}

func (s *watchedStore) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	var data bytes.Buffer
	err := s.watch(ctx, func(ctx context.Context) error {
		stream, err := s.Store.Get(ctx, name, offset, length)
		if err != nil {
			return err
		}
		defer func() { _ = stream.Close() }()

		_, err = data.ReadFrom(io.LimitReader(stream, length))
		return err
	})
	if err != nil {
		return nil, err
	}
	return io.NopCloser(&data), nil
}

func (s *watchedStore) List(ctx context.Context, folder string, visit func(objectstore.Info) error) error {
	var listed []objectstore.Info
	err := s.watch(ctx, func(ctx context.Context) error {
		return s.Store.List(ctx, folder, func(info objectstore.Info) error {
			listed = append(listed, info)
			return nil
		})
	})
	if err != nil {
		return err
	}

	for _, info := range listed {
		if err := visit(info); err != nil {
			return err
		}
	}
	return nil
}

// watch runs a request on a goroutine of its own, because a directory on a hung mount ignores the context.
func (s *watchedStore) watch(ctx context.Context, request func(context.Context) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	stall := time.AfterFunc(s.timing.stall, func() { cancel(errStalled) })
	defer stall.Stop()
	number := s.begin(stall)
	progress := func() { stall.Reset(s.timing.stall) }
	result := make(chan error, 1)
	go func() { result <- request(objectstore.WithProgress(ctx, progress)) }()

	var err error
	select {
	case err = <-result:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	s.end(number, err == nil)
	if err != nil {
		return storeError{err}
	}
	return nil
}

func (s *watchedStore) begin(stall *time.Timer) (number int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.started++
	s.running[s.started] = stall
	return s.started
}

// end counts a request's success as progress of the later ones, which may be queued behind it on a full link.
func (s *watchedStore) end(number int64, succeeded bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	delete(s.running, number)
	for other, stall := range s.running {
		if succeeded && other > number {
			stall.Reset(s.timing.stall)
		}
	}
}

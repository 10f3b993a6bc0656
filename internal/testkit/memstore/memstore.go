// Package memstore is an object store in memory, with faults.
package memstore

import (
	"bytes"
	"context"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"waggle/internal/storage/objectstore"
)

// Hook runs before each request, which fails with its error. operation is "put", "get", "list" or "delete".
type Hook func(ctx context.Context, operation, name string) error

// Store implements objectstore.Store.
type Store struct {
	mu       sync.Mutex // guards what follows
	objects  map[string]object
	requests map[string]int
	hook     Hook
}

type object struct {
	body     []byte
	modified time.Time
}

// New returns an empty store.
func New() *Store { return &Store{objects: map[string]object{}, requests: map[string]int{}} }

// SetHook replaces the hook. Nil removes it.
func (s *Store) SetHook(hook Hook) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hook = hook
}

// Fail makes every request return err. Nil ends that.
func (s *Store) Fail(err error) {
	s.SetHook(func(context.Context, string, string) error { return err })
}

// Hang makes requests wait until release is called, or their context ends.
func (s *Store) Hang() (release func()) {
	released := make(chan struct{})
	s.SetHook(func(ctx context.Context, _, _ string) error {
		select {
		case <-released:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	return sync.OnceFunc(func() { close(released) })
}

// Requests returns how many requests of an operation have begun.
func (s *Store) Requests(operation string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests[operation]
}

// Names returns the names of all objects, sorted.
func (s *Store) Names() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.objects))
}

// Bytes returns a copy of an object, or nil.
func (s *Store) Bytes(name string) []byte {
	found, _ := s.find(name)
	return bytes.Clone(found.body)
}

// Location implements objectstore.Store.
func (*Store) Location() string { return "s3://memory/test" }

// Put implements objectstore.Store.
func (s *Store) Put(ctx context.Context, name string, body []byte) error {
	if err := s.begin(ctx, "put", name); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects[name] = object{body: bytes.Clone(body), modified: time.Now()}
	return nil
}

// Get implements objectstore.Store.
func (s *Store) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	if err := s.begin(ctx, "get", name); err != nil {
		return nil, err
	}

	found, exists := s.find(name)
	if !exists {
		return nil, objectstore.ErrNotFound
	}
	return io.NopCloser(io.NewSectionReader(bytes.NewReader(found.body), offset, length)), nil
}

// List implements objectstore.Store.
func (s *Store) List(ctx context.Context, folder string, visit func(objectstore.Info) error) error {
	if err := s.begin(ctx, "list", folder); err != nil {
		return err
	}

	for _, name := range s.Names() {
		found, exists := s.find(name)
		if !exists || !strings.HasPrefix(name, folder) {
			continue
		}
		info := objectstore.Info{Name: name, Size: int64(len(found.body)), Modified: found.modified}
		if err := visit(info); err != nil {
			return err
		}
	}
	return nil
}

// Delete implements objectstore.Store.
func (s *Store) Delete(ctx context.Context, name string) error {
	if err := s.begin(ctx, "delete", name); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.objects, name)
	return nil
}

func (s *Store) find(name string) (object, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	found, exists := s.objects[name]
	return found, exists
}

func (s *Store) begin(ctx context.Context, operation, name string) error {
	s.mu.Lock()
	s.requests[operation]++
	hook := s.hook
	s.mu.Unlock()

	if hook == nil {
		return ctx.Err()
	}
	return hook(ctx, operation, name)
}

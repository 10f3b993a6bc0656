// Package dirstore keeps objects as files in a directory, so that tiered storage can be tried without a server.
//
// Several processes may share the directory. An object is written under a temporary name, synced and renamed, so it is
// complete or absent after a crash.
package dirstore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"

	"waggle/internal/storage/objectstore"
)

const (
	// uploads is the folder of the files that are being written.
	uploads = ".uploads"
	// abandonedAfter is the age at which such a file is taken for the remains of a crash.
	abandonedAfter = time.Hour
)

type store struct{ dir string }

// Open returns the store in an existing directory.
func Open(dir string) (objectstore.Store, error) {
	absolute, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	resolved, err := filepath.EvalSymlinks(absolute) // every path to it must give the same location
	if err != nil {
		return nil, err
	}
	return &store{dir: resolved}, nil
}

// Location implements objectstore.Store.
func (s *store) Location() string { return "file://" + filepath.ToSlash(s.dir) }

// Put implements objectstore.Store.
func (s *store) Put(ctx context.Context, name string, body []byte) error {
	root, err := s.openRoot(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()

	removeAbandoned(root)
	if err := put(root, name, body); err != nil {
		return fmt.Errorf("write to %s: %w; check its permissions and free space", s.dir, err)
	}
	return nil
}

// Get implements objectstore.Store.
func (s *store) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	root, err := s.openRoot(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = root.Close() }()

	file, err := root.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, objectstore.ErrNotFound
	}
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(file, offset, length), file}, nil
}

// List implements objectstore.Store.
func (s *store) List(ctx context.Context, folder string, visit func(objectstore.Info) error) error {
	root, err := s.openRoot(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()

	return fs.WalkDir(root.FS(), path.Clean(folder), func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return unlessAbsent(err)
		case ctx.Err() != nil:
			return ctx.Err()
		case entry.IsDir() || path.Dir(name) == uploads:
			return nil
		}

		info, err := entry.Info()
		if err != nil {
			return unlessAbsent(err)
		}
		return visit(objectstore.Info{Name: name, Size: info.Size(), Modified: info.ModTime()})
	})
}

// Delete implements objectstore.Store. It leaves empty folders, which another process may be about to use.
func (s *store) Delete(ctx context.Context, name string) error {
	root, err := s.openRoot(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()

	if err := root.Remove(name); err != nil {
		return unlessAbsent(err)
	}
	return syncFolder(root, path.Dir(name))
}

// openRoot runs for each operation, so that a missing directory is an outage and not the loss of every object.
func (s *store) openRoot(ctx context.Context) (*os.Root, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	root, err := os.OpenRoot(s.dir)
	if err != nil {
		return nil, fmt.Errorf("%w; restore the directory, or correct --object-store", err)
	}
	return root, nil
}

func put(root *os.Root, name string, body []byte) error {
	for _, folder := range []string{uploads, path.Dir(name)} {
		if err := root.MkdirAll(folder, 0o700); err != nil {
			return err
		}
	}

	temporary := path.Join(uploads, rand.Text())
	defer func() { _ = root.Remove(temporary) }()
	if err := writeSynced(root, temporary, body); err != nil {
		return err
	}
	if err := root.Rename(temporary, name); err != nil {
		return err
	}

	for folder := name; folder != "."; { // each of them may be new
		folder = path.Dir(folder)
		if err := syncFolder(root, folder); err != nil {
			return err
		}
	}
	return nil
}

func writeSynced(root *os.Root, name string, body []byte) error {
	file, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}

	_, err = file.Write(body)
	return errors.Join(err, file.Sync(), file.Close())
}

func syncFolder(root *os.Root, name string) error {
	folder, err := root.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}

// removeAbandoned ignores failures, because the next upload tries again.
func removeAbandoned(root *os.Root) {
	entries, _ := fs.ReadDir(root.FS(), uploads)
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && time.Since(info.ModTime()) > abandonedAfter {
			_ = root.Remove(path.Join(uploads, entry.Name()))
		}
	}
}

func unlessAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

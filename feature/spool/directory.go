package spool

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/gofrs/flock"
	"github.com/google/uuid"
)

const (
	lockName       = "lock"
	unfinishedName = "new"
	fileSuffix     = ".spool"
	lockTimeout    = 10 * time.Second
)

// directory is a spool directory, which brokers may share. A subdirectory is locked exclusively by the process that writes it, and
// after that process has ended, shared by those that replay it. The root lock serializes changes to these locks.
type directory struct {
	root, own string
	locks     map[string]*flock.Flock // by subdirectory
	// hasOwn is false while the disk is too full to create own. Replay, which frees space, works without it.
	hasOwn atomic.Bool
	// pinned is the root in which own was created, or nil.
	pinned atomic.Pointer[os.Root]
}

func openDirectory(ctx context.Context, root string) (*directory, error) {
	d := &directory{root: root, own: filepath.Join(root, uuid.NewString()), locks: map[string]*flock.Flock{}}
	return d, d.createOwnIfPossible(ctx)
}

// createOwnIfPossible creates the process's subdirectory if it has none yet. A full disk is not an error.
func (d *directory) createOwnIfPossible(ctx context.Context) error {
	if d.hasOwn.Load() {
		return nil
	}

	err := d.createOwn(ctx)
	if isDiskFull(err) {
		return nil
	}
	return err
}

func isDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

func (d *directory) createOwn(ctx context.Context) error {
	if err := os.MkdirAll(d.root, 0o700); err != nil {
		return err
	}
	return d.withRootLock(ctx, func() error {
		if d.hasOwn.Load() && !isGone(d.own) {
			return nil
		}

		err := d.lockOwn()
		if err != nil {
			_ = os.Remove(d.own) // a peer would adopt a subdirectory that is not locked
		}
		d.hasOwn.Store(err == nil)
		return err
	})
}

// lockOwn creates and locks the process's subdirectory. The caller holds the root lock.
func (d *directory) lockOwn() error {
	if deleted := d.locks[d.own]; deleted != nil {
		_ = deleted.Close()
		delete(d.locks, d.own)
	}

	if err := os.MkdirAll(d.own, 0o700); err != nil {
		return err
	}
	// These may be unreadable if the operator created them. A section's root is two levels below the operator's.
	_ = syncDirectory(filepath.Dir(filepath.Dir(d.root)))
	_ = syncDirectory(filepath.Dir(d.root))
	if err := syncDirectory(d.root); err != nil {
		return err
	}

	if err := d.pin(); err != nil {
		return err
	}

	lock := newLock(d.own)
	if err := lock.Lock(); err != nil {
		return err
	}
	d.locks[d.own] = lock
	return nil
}

func newLock(dir string) *flock.Flock {
	return flock.New(filepath.Join(dir, lockName), flock.SetFlag(os.O_CREATE|os.O_RDWR))
}

func (d *directory) withRootLock(ctx context.Context, do func() error) error {
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	lock := newLock(d.root)
	if _, err := lock.TryLockContext(ctx, 5*time.Millisecond); err != nil {
		return fmt.Errorf("lock %s: %w", lock.Path(), err)
	}
	return errors.Join(do(), lock.Close())
}

// adopt returns the files of ended processes that this one should replay. It takes on all
// such files or no new ones, because those of a restarted broker must follow those of its predecessor. Unless forced, it leaves
// them alone if peers already replay them all.
func (d *directory) adopt(ctx context.Context, force bool) (paths []string, err error) {
	if !d.hasOwn.Load() && isGone(newLock(d.root).Path()) { // the disk was full before any broker used the directory
		return nil, nil
	}

	err = d.withRootLock(ctx, func() error {
		entries, err := os.ReadDir(d.root)
		errs := []error{err}
		var others []string
		for _, entry := range entries {
			if dir := filepath.Join(d.root, entry.Name()); entry.IsDir() && uuid.Validate(entry.Name()) == nil && d.locks[dir] == nil {
				others = append(others, dir)
			}
		}
		if force || slices.ContainsFunc(others, isUnlocked) {
			for _, dir := range others {
				lock := newLock(dir)
				locked, err := lock.TryRLock()
				if isDiskFull(err) && isEmpty(dir) { // its process ended before it had created the lock file
					continue
				}
				if errs = append(errs, err); locked {
					d.locks[dir] = lock
				}
			}
		}
		for dir := range d.locks {
			if dir != d.own {
				files, err := listFiles(dir)
				paths, errs = append(paths, files...), append(errs, err)
			}
		}
		return errors.Join(errs...)
	})
	return paths, err
}

func isUnlocked(dir string) bool {
	lock := newLock(dir)
	defer lock.Close()
	locked, _ := lock.TryLock()
	return locked
}

func listFiles(dir string) (paths []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, entry := range entries {
		if entry.Type().IsRegular() && strings.HasSuffix(entry.Name(), fileSuffix) {
			paths = append(paths, filepath.Join(dir, entry.Name()))
		}
	}
	return paths, nil
}

// remove deletes a locked subdirectory that has no spool files. One that holds other files stays, and stays locked.
func (d *directory) remove(ctx context.Context, dir string) error {
	return d.withRootLock(ctx, func() error {
		_ = os.Remove(filepath.Join(dir, unfinishedName)) // a peer may have been first
		if entries, _ := os.ReadDir(dir); len(entries) <= 1 {
			_ = os.Remove(d.locks[dir].Path())
			_ = os.Remove(dir)
			_ = d.locks[dir].Close()
			delete(d.locks, dir)
		}
		return nil
	})
}

func (d *directory) close() {
	for _, lock := range d.locks {
		_ = lock.Close()
	}
	clear(d.locks)
	d.setPinned(nil)
}

// restoreDirectory creates the broker's subdirectory if it is missing.
func (s *Spool) restoreDirectory() error {
	exists := s.dir.hasOwn.Load() && !isGone(s.dir.own)
	if err := s.checkInPlace(); err != nil || exists {
		return err
	}
	s.adopting.Lock()
	defer s.adopting.Unlock()
	return s.dir.createOwn(context.Background())
}

func syncDirectory(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

package spool

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// pin keeps the root open, so that it can be reached after its path has come to name another directory.
func (d *directory) pin() error {
	root, err := os.OpenRoot(d.root)
	if err != nil {
		return err
	}
	d.setPinned(root)
	return nil
}

func (d *directory) setPinned(root *os.Root) {
	if previous := d.pinned.Swap(root); previous != nil {
		_ = previous.Close()
	}
}

// isDisplaced reports whether the process's subdirectory still exists, but no longer at its path. That happens when a
// volume is unmounted or mounted over. Files written at the path would vanish when the change is undone. A deleted
// subdirectory is not displaced: it cannot come back, and is created again.
func (d *directory) isDisplaced() bool {
	pinned := d.pinned.Load()
	if pinned == nil {
		return false
	}

	original, err := pinned.Stat(filepath.Base(d.own))
	if errors.Is(err, fs.ErrNotExist) {
		return false
	}
	if err != nil { // a forced unmount breaks the handle for good
		return isGone(d.own)
	}

	current, err := os.Stat(d.own)
	return err != nil || !os.SameFile(original, current)
}

// openFile opens a spool file for reading, also in a displaced directory.
func (d *directory) openFile(path string) (*os.File, error) {
	if !d.isDisplaced() {
		return os.Open(path)
	}

	file, err := d.pinned.Load().Open(relativeToRoot(path))
	if err != nil {
		return nil, unreadableError{err} // retries would hold up the pushes to the file's queues
	}
	return file, nil
}

// removeFile deletes a spool file, also in a displaced directory.
func (d *directory) removeFile(path string) error {
	if d.isDisplaced() {
		return d.pinned.Load().Remove(relativeToRoot(path))
	}
	return os.Remove(path)
}

func relativeToRoot(file string) string {
	return filepath.Join(filepath.Base(filepath.Dir(file)), filepath.Base(file))
}

// checkInPlace returns an error while the spool's directory is displaced.
func (s *Spool) checkInPlace() error {
	if s.dir.isDisplaced() || s != s.root && s.root.dir.isDisplaced() {
		const text = "%s is no longer the directory that this broker opened; restore the mount, or restart the broker"
		return fmt.Errorf(text, s.config.Dir)
	}
	return nil
}

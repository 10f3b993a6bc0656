package spool

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/google/uuid"

	"waggle/pg"
)

// Registration is the database's record of a subdirectory.
type Registration = pg.SpoolDirectory

// syncRegistry records the locked subdirectories in the database, and removes the adopted ones that are empty. A directory is
// registered before it has files, because the database is unavailable when they are written. Database errors are retried by the next
// call. The caller holds s.adopting.
func (s *Spool) syncRegistry(ctx context.Context) error {
	if s.databaseIsDown() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, dbTimeout)
	defer cancel()
	var errs []error
	for dir := range s.dir.locks {
		if dir != s.dir.own && isEmpty(dir) {
			errs = append(errs, s.release(ctx, dir))
		} else if !s.registered[dir] {
			entry := Registration{ID: directoryID(dir), Broker: s.config.Name, Path: dir}
			s.registered[dir] = s.config.DB.RegisterSpool(ctx, entry, s.config.StartID) == nil
		}
	}
	return errors.Join(errs...)
}

// releaseEmpty runs at shutdown. What it cannot release is left to the next adoption. The caller holds s.adopting.
func (s *Spool) releaseEmpty() {
	if s.databaseIsDown() {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), dbTimeout)
	defer cancel()
	for dir := range s.dir.locks {
		if isEmpty(dir) {
			_ = s.release(ctx, dir)
		}
	}
}

// release removes the record first: no broker could remove it once the directory is gone.
func (s *Spool) release(ctx context.Context, dir string) error {
	if s.dir.isDisplaced() { // it only looks empty
		return nil
	}
	if s.config.DB.UnregisterSpool(ctx, directoryID(dir)) != nil {
		return nil
	}
	delete(s.registered, dir)
	return s.dir.remove(context.WithoutCancel(ctx), dir)
}

func isEmpty(dir string) bool {
	paths, err := listFiles(dir)
	return err == nil && len(paths) == 0
}

func directoryID(dir string) uuid.UUID { return uuid.MustParse(filepath.Base(dir)) }

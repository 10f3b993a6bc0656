package tiering

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"waggle/feature/tiering/store"
	"waggle/internal/storage/objectstore"
)

// confirmedStore is a store that has been recognized as the database's. A mount or an endpoint can change between any
// two requests, so the database relies on a change only after three steps, in this order:
//
//  1. Upload or delete.
//  2. Find the proofs again. This fails while another store is in place.
//  3. Read the result. This fails if step 1 went to another store, and the right one has come back since.
type confirmedStore struct {
	objectstore.Store
	// proofs name the objects by which the store was recognized.
	proofs []string
}

// Put takes the first two steps. The caller must then read or list the object.
func (c *confirmedStore) Put(ctx context.Context, name string, body []byte) error {
	if err := c.Store.Put(ctx, name, body); err != nil {
		return err
	}

	err := requireObjects(ctx, c.Store, c.proofs...)
	if errors.Is(err, ErrWrongStore) {
		_ = c.Store.Delete(ctx, name) // only tidies up: nothing refers to it
	}
	return err
}

// Delete takes all three steps, because deleting from the wrong store succeeds too.
func (c *confirmedStore) Delete(ctx context.Context, name string) error {
	if err := c.Store.Delete(ctx, name); err != nil {
		return err
	}
	if err := requireObjects(ctx, c.Store, c.proofs...); err != nil {
		return err
	}

	// An error is ignored: under some policies, Amazon S3 reports a missing object as AccessDenied.
	if remains, _ := exists(ctx, c.Store, name); remains {
		return errors.New("the store still returns it; check the mount, and that no proxy caches responses")
	}
	return nil
}

// require adds objects to the proofs, or returns ErrWrongStore if one is missing.
func (c *confirmedStore) require(ctx context.Context, names ...string) error {
	if err := requireObjects(ctx, c.Store, names...); err != nil {
		return err
	}
	c.proofs = append(c.proofs, names...)
	return nil
}

func requireObjects(ctx context.Context, bucket objectstore.Store, names ...string) error {
	var requests errgroup.Group
	for _, name := range names {
		requests.Go(func() error { return requireObject(ctx, bucket, name) })
	}
	return requests.Wait()
}

func requireObject(ctx context.Context, bucket objectstore.Store, name string) error {
	found, err := exists(ctx, bucket, name)
	if err != nil {
		return fmt.Errorf("identify the store: %w", err)
	}
	if !found {
		return ErrWrongStore
	}
	return nil
}

// exists reads the first byte of an object.
func exists(ctx context.Context, bucket objectstore.Store, name string) (bool, error) {
	found, err := hasFullLength(ctx, bucket, store.Object{Name: name, Size: 1})
	if errors.Is(err, objectstore.ErrArchived) {
		return true, nil
	}
	return found, err
}

package tiering

import (
	"context"
	"errors"
	"fmt"
	"time"

	"waggle/feature/tiering/store"
	"waggle/internal/storage/objectstore"
	"waggle/pg"
)

// ErrNoIndex means that uploads must wait until the leader has built the index on segment.object_id.
var ErrNoIndex = errors.New("the index segment_object is not built yet")

// Destination is a store that has been recognized as the database's, for brokers that upload before a commit. It is
// safe for concurrent use. Replace it every few seconds, because the objects that identify the store can be deleted.
type Destination struct {
	db     *pg.DB
	bucket *confirmedStore
	state  *store.State
	readAt time.Time
}

// Confirm returns ErrOtherLocation or ErrWrongStore unless the store is the database's.
func Confirm(ctx context.Context, db *pg.DB, bucket objectstore.Store) (*Destination, error) {
	state, err := checkedState(ctx, db, bucket)
	if err != nil {
		return nil, err
	}
	if !state.HasIndex {
		return nil, ErrNoIndex
	}

	d := &Destination{db: db, state: state, readAt: time.Now()}
	d.bucket, err = confirmStore(ctx, db, db, bucket, state)
	if err != nil {
		return nil, err
	}
	return d, nil
}

// Age returns the time since the store was recognized.
func (d *Destination) Age() time.Duration { return time.Since(d.readAt) }

// Register inserts the row of a new object, so that it is deleted in the end even if its broker dies. It
// returns store.ErrQueueChanged unless the queue's options have the version that the object was encoded for.
func (d *Destination) Register(ctx context.Context, queue, version, size int64) (store.Object, error) {
	name := objectName(d.state.Owned[0], queue, d.state.Now.Add(d.Age()))
	object := store.Object{Name: name, Queue: queue, Size: size}

	var err error
	object.ID, err = store.InsertObject(ctx, d.db, object, version, d.bucket.Location())
	if err != nil {
		return object, fmt.Errorf("register an object: %w", err)
	}
	return object, nil
}

// Put uploads a registered object, and makes sure that it has reached the right store.
func (d *Destination) Put(ctx context.Context, name string, data []byte) error {
	return putReadable(ctx, d.bucket, name, data)
}

// Probe uploads a few bytes. All brokers use one name, so that none is left behind, and so they do not read it.
func (d *Destination) Probe(ctx context.Context) error {
	name := objectstore.CheckFolder + d.state.Owned[0] + "-direct"
	if err := d.bucket.Put(ctx, name, []byte("waggle probe\n")); err != nil {
		return err
	}
	_ = d.bucket.Store.Delete(ctx, name) // uploads do not depend on it
	return nil
}

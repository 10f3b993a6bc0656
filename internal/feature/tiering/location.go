package tiering

import (
	"context"
	"errors"
	"fmt"
	"io"

	"waggle/internal/feature/tiering/store"
	"waggle/internal/lib/migration"
	"waggle/internal/lib/objectstore"
	"waggle/pg"
)

var (
	// ErrOtherLocation means that the database has recorded another bucket or prefix.
	ErrOtherLocation = errors.New("WG0970 the database uses another object store")
	// ErrWrongStore means that a store has the recorded name, but not the contents.
	ErrWrongStore = errors.New("WG0974 the object store has neither the beacons nor the newest objects of this " +
		"database; check the endpoint in --object-store, and run `waggle objects verify`")
)

// Location returns the recorded bucket and prefix. It is empty before the first use, and before the migration.
func Location(ctx context.Context, db *pg.DB) (string, error) {
	state, err := store.ReadState(ctx, db)
	if err != nil {
		return "", unlessNotFinalized(err)
	}
	return state.Location, nil
}

// CheckLocation returns ErrOtherLocation if another location is recorded. It changes nothing.
func CheckLocation(ctx context.Context, db *pg.DB, bucket objectstore.Store) error {
	recorded, err := Location(ctx, db)
	if err != nil {
		return err
	}
	return compareLocation(recorded, bucket)
}

// ForgetLocation lets the database use another store. It fails while an object is registered.
func ForgetLocation(ctx context.Context, db *pg.DB) error {
	if err := db.RequireStep(ctx, migration.Objects); err != nil {
		return err
	}
	return store.ForgetLocation(ctx, db)
}

// CheckContents returns ErrWrongStore if the database has references, and the store shows no trace of it, as with a
// bucket of the same name at another endpoint. It changes nothing.
func CheckContents(ctx context.Context, db *pg.DB, bucket objectstore.Store) error {
	const samples = 8
	state, err := store.ReadState(ctx, db)
	if err != nil {
		return unlessNotFinalized(err)
	}
	objects, err := store.NewestObjects(ctx, db, samples)
	if err != nil || len(objects) == 0 {
		return err
	}
	beacons, err := listBeacons(ctx, bucket, state.Owned[0])
	if err != nil || len(beacons) > 0 {
		return err
	}

	for _, object := range objects {
		exists, err := hasFullLength(ctx, bucket, object)
		if err != nil || exists {
			return err
		}
	}
	return ErrWrongStore
}

// hasFullLength reads the last byte of an object.
func hasFullLength(ctx context.Context, bucket objectstore.Store, object store.Object) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	stream, err := bucket.Get(ctx, object.Name, object.Size-1, 1)
	if errors.Is(err, objectstore.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer func() { _ = stream.Close() }()

	length, err := io.Copy(io.Discard, stream)
	return length > 0, err
}

// checkedState is store.ReadState with CheckLocation.
func checkedState(ctx context.Context, db *pg.DB, bucket objectstore.Store) (*store.State, error) {
	state, err := store.ReadState(ctx, db)
	if err != nil {
		return nil, err
	}
	return state, compareLocation(state.Location, bucket)
}

// recordLocation precedes an upload. It tries the first store, so that a mistyped bucket is never recorded.
func recordLocation(ctx context.Context, w store.Writer, bucket objectstore.Store, state *store.State) error {
	if state.Location != "" {
		return nil
	}
	if err := objectstore.Check(ctx, bucket); err != nil {
		return err
	}

	recorded, err := store.RecordLocation(ctx, w, bucket.Location())
	if err != nil {
		return fmt.Errorf("record the object store: %w", err)
	}
	state.Location = recorded
	return compareLocation(recorded, bucket)
}

func compareLocation(recorded string, bucket objectstore.Store) error {
	if recorded == "" || recorded == bucket.Location() {
		return nil
	}
	return fmt.Errorf("%w: it has recorded %s, but --object-store names %s; use the recorded one",
		ErrOtherLocation, recorded, bucket.Location())
}

func unlessNotFinalized(err error) error {
	if errors.Is(err, pg.ErrNotFinalized) {
		return nil
	}
	return err
}

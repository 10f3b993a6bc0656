package tiering

import (
	"context"
	"errors"
	"fmt"
	"io"

	"waggle/feature/tiering/store"
	"waggle/internal/storage/objectstore"
	"waggle/pg"
)

// ErrOtherLocation means that the database has recorded another bucket or prefix.
var ErrOtherLocation = errors.New("WG0970 the database uses another object store")

// Location returns the recorded bucket and prefix. It is empty before the first use.
func Location(ctx context.Context, db *pg.DB) (string, error) {
	state, err := store.ReadState(ctx, db)
	if err != nil {
		return "", err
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
	return store.ForgetLocation(ctx, db)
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

func compareLocation(recorded string, bucket objectstore.Store) error {
	if recorded == "" || recorded == bucket.Location() {
		return nil
	}
	return fmt.Errorf("%w: it has recorded %s, but --object-store names %s; use the recorded one",
		ErrOtherLocation, recorded, bucket.Location())
}

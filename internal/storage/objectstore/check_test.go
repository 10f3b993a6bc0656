package objectstore_test

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/objectstore"
	"waggle/internal/storage/objectstore/dirstore"
)

// ignoresRanges returns each object from its start, as some proxies do.
type ignoresRanges struct{ objectstore.Store }

func (s ignoresRanges) Get(ctx context.Context, name string, _, _ int64) (io.ReadCloser, error) {
	return s.Store.Get(ctx, name, 0, 1000)
}

// ignoresLengths returns each object up to its end.
type ignoresLengths struct{ objectstore.Store }

func (s ignoresLengths) Get(ctx context.Context, name string, offset, _ int64) (io.ReadCloser, error) {
	return s.Store.Get(ctx, name, offset, 1000)
}

type readsLate struct{ objectstore.Store }

func (readsLate) Get(context.Context, string, int64, int64) (io.ReadCloser, error) {
	return nil, objectstore.ErrNotFound
}

type listsLate struct{ objectstore.Store }

func (listsLate) List(context.Context, string, func(objectstore.Info) error) error { return nil }

type hangs struct{ objectstore.Store }

func (hangs) List(ctx context.Context, _ string, _ func(objectstore.Info) error) error {
	<-ctx.Done()
	return ctx.Err()
}

type refusesDeletes struct{ objectstore.Store }

func (refusesDeletes) Delete(context.Context, string) error { return errors.New("access denied") }

func newStore(t *testing.T) objectstore.Store {
	store, err := dirstore.Open(t.TempDir())
	require.NoError(t, err)
	return store
}

func requireEmpty(t *testing.T, store objectstore.Store) {
	t.Helper()
	require.NoError(t, store.List(t.Context(), "", func(info objectstore.Info) error {
		return errors.New("left behind: " + info.Name)
	}))
}

func TestACheckOfAWorkingStoreLeavesNothing(t *testing.T) {
	store := newStore(t)
	require.NoError(t, objectstore.Check(t.Context(), store))
	requireEmpty(t, store)
}

func TestAFailedCheckNamesTheRemedyAndLeavesNothing(t *testing.T) {
	store := newStore(t)
	for faulty, remedy := range map[objectstore.Store]string{
		ignoresRanges{store}:  "check that no proxy changes or caches responses",
		ignoresLengths{store}: "check that no proxy changes or caches responses",
		readsLate{store}:      "use a store with read-after-write consistency",
		listsLate{store}:      "use a store with strongly consistent listings",
	} {
		require.ErrorContains(t, objectstore.Check(t.Context(), faulty), remedy, "%T", faulty)
		requireEmpty(t, store)
	}
}

func TestACheckNeedsTheRightToDelete(t *testing.T) {
	require.EqualError(t, objectstore.Check(t.Context(), refusesDeletes{newStore(t)}), "access denied")
}

func TestACheckGivesUpAndStillRemovesItsProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newStore(t)
		began := time.Now()

		require.ErrorIs(t, objectstore.Check(t.Context(), hangs{store}), context.DeadlineExceeded)
		require.Equal(t, 20*time.Second, time.Since(began))
		requireEmpty(t, store)
	})
}

// Package storetest holds the tests that every objectstore.Store must pass.
package storetest

import (
	"context"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/objectstore"
)

// Run tests an empty store. It lists count objects, which should be more than one page.
func Run(t *testing.T, store objectstore.Store, count int) {
	require.NoError(t, objectstore.Check(t.Context(), store))
	require.Empty(t, Names(t, store, ""), "the check leaves nothing behind")

	t.Run("ranges", func(t *testing.T) { testRanges(t, store) })
	t.Run("deletion", func(t *testing.T) { testDeletion(t, store) })
	t.Run("listing", func(t *testing.T) { testListing(t, store, count) })
}

// Names lists a folder, and sorts the result.
func Names(t testing.TB, store objectstore.Store, folder string) []string {
	t.Helper()
	var names []string
	require.NoError(t, store.List(t.Context(), folder, func(info objectstore.Info) error {
		names = append(names, info.Name)
		return nil
	}))
	slices.Sort(names)
	return names
}

// Read returns a range of an object.
func Read(ctx context.Context, store objectstore.Store, name string, offset, length int64) ([]byte, error) {
	stream, err := store.Get(ctx, name, offset, length)
	if err != nil {
		return nil, err
	}
	defer func() { _ = stream.Close() }()
	return io.ReadAll(stream)
}

func testRanges(t *testing.T, store objectstore.Store) {
	for _, body := range []string{"abc", ""} {
		require.NoError(t, store.Put(t.Context(), "a/b/c", []byte(body)))
		for offset := range 5 {
			for length := range 5 {
				got, err := Read(t.Context(), store, "a/b/c", int64(offset), int64(length))
				require.NoError(t, err, "%d bytes from %d of %q", length, offset, body)
				require.Equal(t, body[min(offset, len(body)):min(offset+length, len(body))], string(got))
			}
		}
	}
}

func testDeletion(t *testing.T, store objectstore.Store) {
	require.NoError(t, store.Put(t.Context(), "deleted/a", []byte("a")))
	for _, name := range []string{"deleted/a", "deleted/a", "never/a"} {
		require.NoError(t, store.Delete(t.Context(), name))
		_, err := store.Get(t.Context(), name, 0, 1)
		require.ErrorIs(t, err, objectstore.ErrNotFound)
	}
	require.Empty(t, Names(t, store, "deleted/"))
	require.Empty(t, Names(t, store, "never/"))
}

func testListing(t *testing.T, store objectstore.Store, count int) {
	names := make([]string, count)
	for i := range names {
		names[i] = fmt.Sprintf("list/%d/%d", i%3, i)
		require.NoError(t, store.Put(t.Context(), names[i], []byte("four")))
	}
	require.NoError(t, store.Put(t.Context(), "list2/a", []byte("a")))
	slices.Sort(names)
	require.Equal(t, names, Names(t, store, "list/"))

	err := store.List(t.Context(), "list/", func(info objectstore.Info) error {
		require.EqualValues(t, 4, info.Size)
		require.WithinDuration(t, time.Now(), info.Modified, time.Hour)
		return io.ErrShortWrite
	})
	require.ErrorIs(t, err, io.ErrShortWrite)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err = store.List(ctx, "list/", func(objectstore.Info) error {
		cancel()
		return nil
	})
	require.ErrorIs(t, err, context.Canceled, "a partial listing must not look complete")
}

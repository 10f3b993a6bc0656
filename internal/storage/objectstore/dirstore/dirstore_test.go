package dirstore

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/objectstore"
	"waggle/internal/testkit/storetest"
)

func newStore(t *testing.T) (objectstore.Store, string) {
	dir := t.TempDir()
	opened, err := Open(dir)
	require.NoError(t, err)
	return opened, dir
}

func TestADirectoryIsAStore(t *testing.T) {
	t.Parallel()
	s, _ := newStore(t)
	storetest.Run(t, s, 4)
}

func TestAMissingDirectoryIsAnOutage(t *testing.T) {
	t.Parallel()
	s, dir := newStore(t)
	require.NoError(t, os.Remove(dir))

	_, err := s.Get(t.Context(), "a", 0, 1)
	require.ErrorContains(t, err, "restore the directory")
	require.NotErrorIs(t, err, objectstore.ErrNotFound)
	require.Error(t, s.Put(t.Context(), "a", nil))
	require.Error(t, s.List(t.Context(), "", nil))
	require.Error(t, s.Delete(t.Context(), "a"))
}

func TestANameCannotLeaveTheDirectory(t *testing.T) {
	t.Parallel()
	s, dir := newStore(t)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "../outside"), []byte("a"), 0o600))

	_, err := s.Get(t.Context(), "../outside", 0, 1)
	require.Error(t, err)
	require.Error(t, s.Put(t.Context(), "../outside", nil))
	require.Error(t, s.Delete(t.Context(), "../outside"))
}

func TestAnUnfinishedUploadIsHiddenAndRemovedLater(t *testing.T) {
	t.Parallel()
	s, dir := newStore(t)
	partial := filepath.Join(dir, uploads, "partial")
	require.NoError(t, os.Mkdir(filepath.Dir(partial), 0o700))
	require.NoError(t, os.WriteFile(partial, nil, 0o600))

	require.NoError(t, s.Put(t.Context(), "a", nil))
	require.Equal(t, []string{"a"}, storetest.Names(t, s, ""))
	require.FileExists(t, partial)

	require.NoError(t, os.Chtimes(partial, time.Time{}, time.Now().Add(-2*abandonedAfter)))
	require.NoError(t, s.Put(t.Context(), "b", nil))
	require.NoFileExists(t, partial)
}

func TestALinkGivesTheSameLocation(t *testing.T) {
	t.Parallel()
	s, dir := newStore(t)
	require.NoError(t, os.Symlink(dir, dir+"-link"))

	linked, err := Open(dir + "-link/")
	require.NoError(t, err)
	require.Equal(t, s.Location(), linked.Location())
}

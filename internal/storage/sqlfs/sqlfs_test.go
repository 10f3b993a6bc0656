package sqlfs_test

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/sqlfs"
)

func TestStatementsAreFoundByBaseName(t *testing.T) {
	t.Parallel()
	index := sqlfs.MustLoad(fstest.MapFS{"a/one.sql": {Data: []byte("select 1")}, "a/notes.md": {}})
	require.Len(t, index, 1)
	require.Equal(t, "select 1", index.Text("one"))
	require.PanicsWithValue(t, "no SQL file named two.sql", func() { index.Text("two") })
}

func TestDuplicateNamesAreRejected(t *testing.T) {
	t.Parallel()
	_, err := sqlfs.Load(fstest.MapFS{"a/one.sql": {}, "b/one.sql": {}})
	require.ErrorContains(t, err, "a/one.sql and b/one.sql")
}

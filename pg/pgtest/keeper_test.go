package pgtest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg/local"
)

func TestSharedServerRunsTheSelectedMajorVersion(t *testing.T) {
	t.Parallel()
	_, major, err := local.FindPrograms(t.Context())
	require.NoError(t, err)
	require.Equal(t, major, one[int](t, open(t, New(t).URL), "select current_setting('server_version_num')::int / 10000"))
}

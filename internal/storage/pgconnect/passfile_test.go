package pgconnect_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/pgconnect"
)

func TestPasswordFileWithAByteOrderMark(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pgpass")
	require.NoError(t, os.WriteFile(path, []byte("\ufeffdb:5432:*:app:secret\r\n"), 0o600))
	t.Setenv("PGPASSFILE", path)
	t.Setenv("PGPASSWORD", "")
	config, err := pgconnect.Parse("postgres://app@db:5432/x")
	require.NoError(t, err)
	require.Equal(t, "secret", config.Password)
}

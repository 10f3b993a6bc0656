// Package faketime runs PostgreSQL with a wrong clock, using libfaketime.
package faketime

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

// Server is a PostgreSQL server whose clock a test can set.
type Server struct {
	*pgtest.Server
	file, library string
}

// Require skips the test unless libfaketime is installed, and returns its path.
func Require(t *testing.T) string {
	t.Helper()
	libraries, err := filepath.Glob("/usr/lib/*/faketime/libfaketime.so.1")
	require.NoError(t, err)
	if len(libraries) == 0 {
		t.Skip("*** LEFT OUT: steps of a real server's clock, which need the Debian package faketime")
	}
	return libraries[0]
}

// NewServer starts a server. It changes the environment, so its test cannot be parallel.
func NewServer(t *testing.T) *Server {
	t.Helper()
	library := Require(t)

	// The server may run as another user, who cannot enter t.TempDir.
	dir, err := os.MkdirTemp("", "waggle-faketime")
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	require.NoError(t, os.Chmod(dir, 0o755))

	s := &Server{file: filepath.Join(dir, "offset"), library: library}
	s.SetClock(t, 0)

	// Only the test itself needs libfaketime, which reads its file at every use of the clock. Migrate without it.
	s.Server = pgtest.NewServer(t, nil)
	pgtest.New(t, pgtest.On(s.Server), pgtest.Finalized())
	s.Stop()

	t.Setenv("FAKETIME_TIMESTAMP_FILE", s.file)
	t.Setenv("FAKETIME_NO_CACHE", "1")
	t.Setenv("FAKETIME_DONT_FAKE_MONOTONIC", "1")
	s.WithClock(t, s.Start)
	return s
}

// WithClock gives this server's clock to the processes that start launches, such as the restarted server or a standby.
func (s *Server) WithClock(t *testing.T, start func()) {
	t.Setenv("LD_PRELOAD", s.library)
	start()
	t.Setenv("LD_PRELOAD", "")
}

// SetClock makes the server's clock differ from this machine's by the offset.
func (s *Server) SetClock(t *testing.T, offset time.Duration) {
	t.Helper()
	require.NoError(t, os.WriteFile(s.file+".new", fmt.Appendf(nil, "%+d\n", int(offset.Seconds())), 0o644))
	require.NoError(t, os.Rename(s.file+".new", s.file))
}

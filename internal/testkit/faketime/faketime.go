// Package faketime runs PostgreSQL with a wrong clock, by preloading the library in testdata/clock.c.
package faketime

import (
	_ "embed" // for the library's source
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

//go:embed testdata/clock.c
var librarySource string

// Server is a PostgreSQL server whose clock a test can set.
type Server struct {
	*pgtest.Server
	file, library string
	offset        *atomic.Int64 // seconds, in memory that the server's processes share
}

// Require skips the test unless the library can be built, and returns the path of the C compiler.
func Require(t *testing.T) string {
	t.Helper()
	compiler, err := exec.LookPath("gcc")
	if err != nil || runtime.GOOS != "linux" {
		t.Skip("*** LEFT OUT: steps of a real server's clock, which need Linux and gcc")
	}
	return compiler
}

// NewServer starts a server. It changes the environment, so its test cannot be parallel.
func NewServer(t *testing.T) *Server {
	t.Helper()
	compiler := Require(t)

	// The server may run as another user, who cannot enter t.TempDir.
	dir, err := os.MkdirTemp("", "waggle-faketime")
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	require.NoError(t, os.Chmod(dir, 0o755))

	s := &Server{file: filepath.Join(dir, "offset"), library: filepath.Join(dir, "clock.so")}
	buildLibrary(t, compiler, s.library)
	s.offset = mapOffset(t, s.file)

	s.Server = pgtest.NewServer(t, nil)
	pgtest.New(t, pgtest.On(s.Server), pgtest.Finalized())
	s.Stop()
	s.WithClock(t, s.Start)
	return s
}

func buildLibrary(t *testing.T, compiler, path string) {
	t.Helper()
	command := exec.CommandContext(t.Context(), compiler, "-shared", "-fPIC", "-o", path, "-x", "c", "-", "-ldl")
	command.Stdin = strings.NewReader(librarySource)
	output, err := command.CombinedOutput()
	require.NoError(t, err, "%s", output)
}

// mapOffset creates the offset's file and maps it, so that no process can read a half-written offset.
func mapOffset(t *testing.T, path string) *atomic.Int64 {
	t.Helper()
	const size = 8
	require.NoError(t, os.WriteFile(path, make([]byte, size), 0o644))

	file, err := os.OpenFile(path, os.O_RDWR, 0)
	require.NoError(t, err)
	defer func() { _ = file.Close() }()

	memory, err := syscall.Mmap(int(file.Fd()), 0, size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	require.NoError(t, err)
	t.Cleanup(func() { _ = syscall.Munmap(memory) })
	return (*atomic.Int64)(unsafe.Pointer(&memory[0]))
}

// WithClock gives this server's clock to the processes that start launches, such as the restarted server or a standby.
func (s *Server) WithClock(t *testing.T, start func()) {
	t.Setenv("FAKETIME_OFFSET_FILE", s.file)
	t.Setenv("LD_PRELOAD", s.library)
	start()
	t.Setenv("LD_PRELOAD", "")
}

// SetClock makes the server's clock differ from this machine's by the offset.
func (s *Server) SetClock(t *testing.T, offset time.Duration) {
	t.Helper()
	s.offset.Store(int64(offset.Seconds()))
}

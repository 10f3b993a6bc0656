// Package natstest runs nats-server as a child process. The program is a tool of the module in test, which pins its
// version and keeps its dependencies out of the main module. The go command builds it on first use, and caches it.
package natstest

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/gofrs/flock"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

// Server is a NATS server with JetStream on a loopback port. It keeps its address and its data across restarts.
type Server struct {
	t       testing.TB
	address string
	folder  string

	process *os.Process   // nil while the server is stopped
	exited  chan struct{} // closed when process has ended
}

// New returns a server that is not running yet, and stops it when the test ends. The settings are lines of a NATS
// configuration file.
func New(t testing.TB, settings string) *Server {
	s := &Server{t: t, address: testkit.FreeAddress(t), folder: t.TempDir()}
	s.Configure(settings)
	t.Cleanup(s.Stop)
	return s
}

// URL returns the address for clients.
func (s *Server) URL() string { return "nats://" + s.address }

// Configure replaces the settings. They apply from the next start or reload.
func (s *Server) Configure(settings string) {
	text := fmt.Sprintf("listen: %q\njetstream {store_dir: %q}\n%s\n", s.address, s.folder, settings)
	require.NoError(s.t, os.WriteFile(s.configFile(), []byte(text), 0o600))
}

// Start returns once the server accepts connections.
func (s *Server) Start() {
	var log bytes.Buffer
	command := exec.Command(program(s.t), "--config", s.configFile())
	command.Stderr = &log
	require.NoError(s.t, command.Start())

	s.process = command.Process
	s.exited = make(chan struct{})
	go func() {
		_ = command.Wait() // the log explains an early exit
		close(s.exited)
	}()

	testkit.Eventually(s.t, "nats-server listens", func() bool {
		select {
		case <-s.exited:
			s.t.Fatalf("nats-server has exited:\n%s", &log)
		default:
		}
		return s.listens()
	})
}

// Stop shuts the server down cleanly, if it is running, and waits for it.
func (s *Server) Stop() {
	if s.process == nil {
		return
	}

	_ = s.process.Signal(os.Interrupt) // it may have exited already
	<-s.exited
	s.process = nil
}

func (s *Server) configFile() string { return filepath.Join(s.folder, "nats.conf") }

func (s *Server) listens() bool {
	conn, err := net.Dial("tcp", s.address)
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}

var (
	programMu   sync.Mutex // guards programPath
	programPath string
)

// program builds nats-server unless it is up to date, and returns its path.
func program(t testing.TB) string {
	programMu.Lock()
	defer programMu.Unlock()
	if programPath != "" {
		return programPath
	}

	// Without the lock, test processes that start together would each compile the server.
	path := filepath.Join(os.TempDir(), fmt.Sprintf("waggle-program-%d-nats", os.Getuid()))
	lock := flock.New(path + ".lock")
	require.NoError(t, lock.Lock())
	defer func() { _ = lock.Unlock() }()

	// Unlike `go tool`, this reuses the packages that were compiled with the flags in GOFLAGS.
	const server = "github.com/nats-io/nats-server/v2"
	build := exec.Command("go", "-C", testkit.Path(t, "test"), "build", "-buildvcs=false", "-o", path, server)
	build.Stderr = t.Output()
	require.NoError(t, build.Run(), "build nats-server")

	programPath = path
	return programPath
}

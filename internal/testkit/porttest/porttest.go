// Package porttest reserves loopback ports for tests.
//
// The kernel may give a closed ephemeral port to the next listener of any process. A client that still calls that port
// then reaches another test's server. So a test needs a reserved port for every address that is called while nothing
// listens on it: a dead address, or that of a server which starts late, stops or restarts.
//
// A reserved port is below the ephemeral range, and a file lock keeps other tests from it until the process ends.
package porttest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"testing"

	"github.com/gofrs/flock"
	"github.com/stretchr/testify/require"
)

var (
	portsMu sync.Mutex // guards ports
	// ports keeps the locks of this process open until it ends.
	ports []*flock.Flock
)

// Address reserves an unused port, and returns it as 127.0.0.1:PORT.
func Address(t testing.TB) string {
	t.Helper()
	return fmt.Sprint("127.0.0.1:", Port(t))
}

// Port reserves an unused TCP port of 127.0.0.1.
func Port(t testing.TB) int {
	t.Helper()
	for range 1000 {
		port := 20000 + rand.IntN(12000)
		if reservePort(t, port) && isUnused(t, port) {
			return port
		}
	}
	require.FailNow(t, "no free port")
	return 0
}

// isUnused reports whether the port can be bound. It delays the start of child processes meanwhile, because a child
// would hold a copy of the socket for a moment, and the caller's listener would fail.
func isUnused(t testing.TB, port int) bool {
	t.Helper()
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()

	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	require.NoError(t, err)
	defer func() { _ = syscall.Close(socket) }()

	return syscall.Bind(socket, &syscall.SockaddrInet4{Port: port, Addr: [4]byte{127, 0, 0, 1}}) == nil
}

// reservePort locks the port's file, and reports false if this or another test process has it already.
func reservePort(t testing.TB, port int) bool {
	t.Helper()
	folder := filepath.Join(os.TempDir(), fmt.Sprint("waggle-ports-", os.Getuid()))
	require.NoError(t, os.MkdirAll(folder, 0o700))

	lock := flock.New(filepath.Join(folder, strconv.Itoa(port)))
	locked, err := lock.TryLock()
	require.NoError(t, err)
	if !locked {
		return false
	}

	portsMu.Lock()
	defer portsMu.Unlock()
	ports = append(ports, lock)
	return true
}

package testkit

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/gofrs/flock"
	"github.com/stretchr/testify/require"
)

var (
	portsMu sync.Mutex // guards ports
	// ports keeps the locks of this process open until it ends.
	ports []*flock.Flock
)

// FreeAddress returns an unused loopback address that no other running test is given. The port is below the range that
// the kernel uses for outgoing connections, so none of those can take it while its broker is down.
func FreeAddress(t testing.TB) string {
	t.Helper()
	for range 1000 {
		port := 20000 + rand.IntN(12000)
		if !reservePort(t, port) {
			continue
		}

		address := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
		if listener, err := net.Listen("tcp", address); err == nil {
			require.NoError(t, listener.Close())
			return address
		}
	}
	t.Fatal("no free port")
	return ""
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

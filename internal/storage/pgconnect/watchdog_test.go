package pgconnect

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"
)

const silentAfter = silentTicks * watchdogTick

// scriptedServer responds to the watchdog's probes as a test says. Its connections send nothing by themselves.
type scriptedServer struct {
	// newest is the server's end of the last connection.
	newest net.Conn

	answersPings, answersHandshakes, recovered atomic.Bool
	probes                                     atomic.Int32

	watchdog *watchdog
	dial     pgconn.DialFunc
}

func startWatchdog(t *testing.T) *scriptedServer {
	s := &scriptedServer{}
	s.watchdog = newWatchdog(s)
	s.dial = s.watchdog.watch(func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		s.newest = server
		return client, nil
	})
	go s.watchdog.run(t.Context())
	return s
}

func (s *scriptedServer) ping(_ context.Context, e *endpoint) {
	s.probes.Add(1)
	if s.answersPings.Load() {
		e.heard.Store(true)
	}
}

func (s *scriptedServer) handshake(ctx context.Context, _ address) {
	s.probes.Add(1)
	if !s.answersHandshakes.Load() {
		<-ctx.Done()
	}
}

func (s *scriptedServer) hangs(ctx context.Context, _ address) bool {
	s.probes.Add(1)
	select {
	case <-ctx.Done():
	case <-time.After(time.Second):
	}
	return !s.recovered.Load()
}

// connect opens a pooled connection.
func (s *scriptedServer) connect(t *testing.T, host string) net.Conn {
	conn, err := s.dial(t.Context(), "tcp", host)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	s.watchdog.established(conn.(*socket))
	return conn
}

// startRead waits for a response.
func startRead(conn net.Conn) <-chan error {
	failed := make(chan error, 1)
	go func() {
		_, err := conn.Read(make([]byte, 1))
		failed <- err
	}()
	return failed
}

func TestASilentServerIsRefusedUntilItRecovers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := startWatchdog(t)
		idle, busy := server.connect(t, "a"), server.connect(t, "a")
		time.Sleep(time.Second)
		began := time.Now()

		require.ErrorIs(t, <-startRead(busy), ErrSilent)
		require.InDelta(t, 4*time.Second, time.Since(began), float64(watchdogTick))
		require.InDelta(t, began.UnixNano(), server.watchdog.silentSince.Load(), float64(watchdogTick))
		_, err := idle.Write([]byte{0})
		require.ErrorIs(t, err, ErrSilent)

		time.Sleep(time.Minute)
		_, err = server.dial(t.Context(), "tcp", "a")
		require.ErrorIs(t, err, ErrSilent)

		server.recovered.Store(true)
		time.Sleep(2 * time.Second)
		require.Zero(t, server.watchdog.silentSince.Load())
		server.connect(t, "a")
	})
}

func TestABlockedWriteCountsAsWaiting(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		conn := startWatchdog(t).connect(t, "a")
		require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))

		_, err := conn.Write([]byte{0})
		require.ErrorIs(t, err, ErrSilent)
	})
}

func TestAServerThatAnswersAProbeIsNotSilent(t *testing.T) {
	t.Parallel()
	for _, probe := range []string{"ping", "handshake"} {
		synctest.Test(t, func(t *testing.T) {
			server := startWatchdog(t)
			server.answersPings.Store(probe == "ping")
			server.answersHandshakes.Store(probe == "handshake")

			failed := startRead(server.connect(t, "a"))
			time.Sleep(time.Minute)
			require.Empty(t, failed, probe)
		})
	}
}

func TestOnlyDataOnAPooledConnectionIsASignOfLife(t *testing.T) {
	t.Parallel()
	for _, pooled := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			server := startWatchdog(t)
			failed := startRead(server.connect(t, "a"))
			other, err := server.dial(t.Context(), "tcp", "a")
			require.NoError(t, err)
			if pooled {
				server.watchdog.established(other.(*socket))
			}

			time.Sleep(silentAfter - time.Second)
			received := startRead(other)
			_, err = server.newest.Write([]byte{0})
			require.NoError(t, err)
			require.NoError(t, <-received)

			time.Sleep(2 * time.Second)
			require.Equal(t, pooled, len(failed) == 0)
		})
	}
}

func TestIdleConnectionsAreNotProbed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := startWatchdog(t)
		server.connect(t, "a")

		time.Sleep(time.Minute)
		require.Zero(t, server.probes.Load())
	})
}

func TestAFormerServerFallsSilentWithoutAffectingTheCurrentOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := startWatchdog(t)
		former := startRead(server.connect(t, "a"))
		current := server.connect(t, "b")

		require.ErrorIs(t, <-former, ErrSilent)
		require.Zero(t, server.watchdog.silentSince.Load())
		require.False(t, current.(*socket).aborted.Load())

		time.Sleep(silentAfter)
		probes := server.probes.Load()
		time.Sleep(time.Minute)
		require.Equal(t, probes, server.probes.Load(), "an address that is no longer dialed is no longer tried")
	})
}

// A frozen server may have two addresses, as localhost does. Requests that have waited for one must not wait again.
func TestOtherAddressesAreRefusedJustAfterTheCurrentOneFallsSilent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := startWatchdog(t)
		require.ErrorIs(t, <-startRead(server.connect(t, "a")), ErrSilent)
		_, err := server.dial(t.Context(), "tcp", "b")
		require.ErrorIs(t, err, ErrSilent)

		time.Sleep(time.Second)
		former := startRead(server.connect(t, "b"))
		server.connect(t, "c")
		require.ErrorIs(t, <-former, ErrSilent)
		server.connect(t, "c")
	})
}

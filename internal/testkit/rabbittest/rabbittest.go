// Package rabbittest runs private RabbitMQ servers on loopback, for the tests of `make test-connectors`.
//
// The start script is $RABBITMQ_SERVER, or else the one that deploy/dev/ensure-rabbitmq.sh has installed.
package rabbittest

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

// Server is a RabbitMQ node that keeps its port and data over a restart. It is killed when its test ends.
type Server struct {
	// URL holds the address and the credentials.
	URL string

	script string
	// plugins is the file that lists the enabled plugins.
	plugins string
	environ []string
}

// New prepares a server, or skips the test unless WAGGLE_TEST_CONNECTORS is set. Each setting is a key of the rabbit
// application and its value, such as "max_message_size 65536".
func New(t testing.TB, settings ...string) *Server {
	t.Helper()
	if os.Getenv("WAGGLE_TEST_CONNECTORS") == "" {
		t.Skip("run `make test-connectors`")
	}

	arguments := "-kernel inet_dist_use_interface {127,0,0,1}"
	for _, setting := range settings {
		arguments += " -rabbit " + setting
	}
	port, dir, script := freePort(t), t.TempDir(), findScript()
	environ := []string{
		"PATH=" + filepath.Dir(script) + ":" + os.Getenv("PATH"),
		"HOME=" + dir,
		"LANG=C.UTF-8",
		"ERL_FLAGS=+sbwt none +sbwtdcpu none +sbwtdio none", // busy waiting makes Erlang very slow on a loaded machine
		"ERL_EPMD_ADDRESS=127.0.0.1",
		"ERL_EPMD_PORT=" + freePort(t),
		"RABBITMQ_MNESIA_BASE=" + dir,
		"RABBITMQ_LOG_BASE=" + dir,
		"RABBITMQ_ENABLED_PLUGINS_FILE=" + filepath.Join(dir, "plugins"),
		"RABBITMQ_NODENAME=test@localhost",
		"RABBITMQ_NODE_IP_ADDRESS=127.0.0.1",
		"RABBITMQ_NODE_PORT=" + port,
		"RABBITMQ_DIST_PORT=" + freePort(t),
		"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=" + arguments,
		"RABBITMQ_CTL_ERL_ARGS=-kernel inet_dist_use_interface {127,0,0,1}",
		"RUNNING_UNDER_SYSTEMD=true", // makes the script exec the server, so that signals reach it
	}

	s := &Server{URL: fmt.Sprintf("amqp://guest:guest@127.0.0.1:%s/", port), script: script, environ: environ}
	s.plugins = filepath.Join(dir, "plugins")
	testkit.StartProgram(t, s.tool("epmd"), environ, io.Discard)
	return s
}

// EnablePlugin makes a plugin the only enabled one, from the next start on.
func (s *Server) EnablePlugin(t testing.TB, name string) {
	t.Helper()
	require.NoError(t, os.WriteFile(s.plugins, []byte("["+name+"].\n"), 0o600))
}

// Start runs the server and waits until it is ready.
func (s *Server) Start(t testing.TB) *testkit.Process {
	t.Helper()
	process := testkit.StartProgram(t, s.script, s.environ, nil)

	for deadline := time.Now().Add(3 * time.Minute); time.Now().Before(deadline); {
		conn, err := amqp.Dial(s.URL)
		if err == nil {
			t.Log("RabbitMQ", conn.Properties["version"])
			require.NoError(t, conn.Close())
			s.Control(t, "await_startup") // until then, RabbitMQ takes its own queues for dead
			return process
		}

		select {
		case <-process.Done:
			t.Fatalf("RabbitMQ has ended:\n%s", process.Log.Tail(20))
		case <-time.After(200 * time.Millisecond):
		}
	}
	t.Fatalf("RabbitMQ has not started:\n%s", process.Log.Tail(20))
	return nil
}

// Channel opens a connection and a channel in confirm mode, which last until the test ends.
func (s *Server) Channel(t testing.TB) *amqp.Channel {
	t.Helper()
	conn, err := amqp.Dial(s.URL)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() }) // the test may have killed the server

	channel, err := conn.Channel()
	require.NoError(t, err)
	require.NoError(t, channel.Confirm(false))
	return channel
}

// Control runs rabbitmqctl.
func (s *Server) Control(t testing.TB, arguments ...string) {
	t.Helper()
	process := testkit.StartProgram(t, s.tool("rabbitmqctl"), s.environ, nil, arguments...)
	code := process.ExitCode(t, testkit.Timeout)
	require.Zero(t, code, "rabbitmqctl %s: %s", strings.Join(arguments, " "), process.Log)
}

// tool prefers the program beside the start script to the one on PATH.
func (s *Server) tool(name string) string {
	path, err := exec.LookPath(filepath.Join(filepath.Dir(s.script), name))
	if err != nil {
		return name
	}
	return path
}

func findScript() string {
	cache := cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache"))
	installed, err := exec.LookPath(filepath.Join(cache, "waggle/rabbitmq/bin/rabbitmq-server"))
	if err != nil {
		installed = "/usr/lib/rabbitmq/bin/rabbitmq-server"
	}
	return cmp.Or(os.Getenv("RABBITMQ_SERVER"), installed)
}

func freePort(t testing.TB) string {
	_, port, err := net.SplitHostPort(testkit.FreeAddress(t))
	require.NoError(t, err)
	return port
}

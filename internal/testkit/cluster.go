package testkit

import (
	"bufio"
	"cmp"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// Member is one broker of a cluster under test. It keeps its address over restarts, as a deployed one does.
type Member struct {
	*Process
	Name    string
	URL     string
	Environ []string
	// Build is the program that it runs; empty for the one under test.
	Build string
}

// Launch starts the broker and does not wait for it.
func (m *Member) Launch(t testing.TB) {
	t.Helper()
	m.Process = StartProgram(t, cmp.Or(m.Build, Program(t)), m.Environ, nil, "serve", "--end-with-stdin")
}

func (m *Member) AwaitListening(t testing.TB) {
	t.Helper()
	m.Log.Await(t, `"msg":"listening"`)
}

func (m *Member) Restart(t testing.TB) {
	t.Helper()
	m.Launch(t)
	m.AwaitListening(t)
}

// Cluster is some brokers on one database.
type Cluster []*Member

// StartCluster starts brokers and waits until each has said that it listens. The settings are variables; they come
// after
// the harness's own and win over them.
func StartCluster(t testing.TB, database string, count int, settings ...string) Cluster {
	t.Helper()
	c := make(Cluster, count)
	for i := range c {
		c[i] = NewMember(t, fmt.Sprintf("broker-%d", i+1), database, settings...)
		c[i].Launch(t)
	}
	for _, m := range c {
		m.AwaitListening(t)
	}
	return c
}

func NewMember(t testing.TB, name, database string, settings ...string) *Member {
	t.Helper()
	address, scheme := FreeAddress(t), "http://"
	if slices.ContainsFunc(settings, func(s string) bool { return strings.HasPrefix(s, "WAGGLE_TLS_CERT=") }) {
		scheme = "https://"
	}
	m := &Member{Name: name, URL: scheme + address, Environ: append([]string{
		"WAGGLE_NAME=" + name, "WAGGLE_DATABASE_URL=" + database, "WAGGLE_LISTEN=" + address,
		"WAGGLE_MESH_LISTEN=127.0.0.1:0", "WAGGLE_DRAIN_DELAY=0s",
	}, settings...)}
	t.Cleanup(func() {
		if m.Process == nil {
			return
		}
		m.Signal(syscall.SIGTERM)
		m.ExitCode(t, Timeout)
		said := m.Log.String()
		for _, alarm := range []string{"panic", "goroutine 1 ["} {
			if strings.Contains(said, alarm) {
				t.Errorf("the log of %s holds %q:\n%s", name, alarm, m.Log.Tail(40))
			}
		}
		if t.Failed() {
			t.Logf("the log of %s ends with:\n%s", name, m.Log.Tail(15))
		}
	})
	return m
}

func (c Cluster) URLs() []string {
	urls := make([]string, len(c))
	for i, m := range c {
		urls[i] = m.URL
	}
	return urls
}

var (
	addressesMu sync.Mutex // guards addresses
	addresses   = map[int]bool{}
)

// FreeAddress lies below the ports that the kernel chooses for outgoing connections: none of those may take it while
// its
// broker is down.
func FreeAddress(t testing.TB) string {
	t.Helper()
	addressesMu.Lock()
	defer addressesMu.Unlock()
	for range 1000 {
		port := 20000 + rand.IntN(12000)
		if addresses[port] {
			continue
		}
		addresses[port] = true
		address := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
		if listener, err := net.Listen("tcp", address); err == nil {
			require.NoError(t, listener.Close())
			return address
		}
	}
	t.Fatal("no free port")
	return ""
}

// Metric is one line of a broker's metrics; a line that is not there is -1.
func (m *Member) Metric(t testing.TB, series string) float64 {
	t.Helper()
	got := Call(t, http.MethodGet, m.URL+"/metrics/prometheus", "")
	require.Equal(t, http.StatusOK, got.Status)
	lines := bufio.NewScanner(strings.NewReader(got.Body))
	for lines.Scan() {
		if value, found := strings.CutPrefix(lines.Text(), series+" "); found {
			number, err := strconv.ParseFloat(value, 64)
			require.NoError(t, err)
			return number
		}
	}
	return -1
}

func (m *Member) AwaitParked(t testing.TB, count int) {
	t.Helper()
	Eventually(t, fmt.Sprintf("%d pops are parked on %s", count, m.Name), func() bool {
		return m.Metric(t, "waggle_broker_parked_pops") >= float64(count)
	})
}

// Others are the brokers beside one.
func (c Cluster) Others(than *Member) (rest Cluster) {
	for _, m := range c {
		if m != than {
			rest = append(rest, m)
		}
	}
	return rest
}

// ConnectorsFile writes a connectors file and returns the setting that names it.
func ConnectorsFile(t testing.TB, format string, args ...any) string {
	path := filepath.Join(t.TempDir(), "connectors.yml")
	require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, format, args...), 0o600))
	return "WAGGLE_CONNECTORS=" + path
}

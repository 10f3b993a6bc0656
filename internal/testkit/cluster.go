package testkit

import (
	"bufio"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Member is one broker of a cluster under test. It keeps its address over restarts, as a deployed one does.
type Member struct {
	*Process
	// Name is the name of the broker, and URL its HTTP address.
	Name, URL string
	// Environ holds the settings of its next start. One that begins with two dashes is passed as a flag.
	Environ []string
	// Build is the program that it runs; empty for the one under test.
	Build string
}

// Launch starts the broker and does not wait for it.
func (m *Member) Launch(t testing.TB) {
	t.Helper()
	program := m.Build
	if program == "" {
		program = Program(t)
	}

	var environ []string
	arguments := []string{"serve", "--end-with-stdin"}
	for _, setting := range m.Environ {
		if strings.HasPrefix(setting, "--") {
			arguments = append(arguments, setting)
		} else {
			environ = append(environ, setting)
		}
	}
	m.Process = StartProgram(t, program, environ, nil, arguments...)
}

// AwaitListening waits until the broker logs that it serves requests.
func (m *Member) AwaitListening(t testing.TB) {
	t.Helper()
	m.Log.Await(t, `"msg":"listening"`)
}

// Restart starts a broker whose process has ended, and waits until it listens.
func (m *Member) Restart(t testing.TB) {
	t.Helper()
	m.Launch(t)
	m.AwaitListening(t)
}

// Cluster is a set of brokers on one database.
type Cluster []*Member

// StartCluster starts brokers and waits until they listen. Settings are environment variables, such as
// "WAGGLE_LANES=2", and override those of the harness.
func StartCluster(t testing.TB, database string, count int, settings ...string) Cluster {
	t.Helper()
	return startWithListener(t, database, count, settings, func(*Member, testing.TB) {})
}

var sqlState = regexp.MustCompile(`SQLSTATE \w{5}`)

// NewMember configures a broker without starting it. When the test ends, the broker is stopped and its log is checked
// for panics.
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
			if states := sqlState.FindAllString(said, -1); len(states) > 0 {
				slices.Sort(states)
				t.Logf("%s logged these database errors: %v", name, slices.Compact(states))
			}
		}
	})
	return m
}

// URLs returns the HTTP addresses of the brokers.
func (c Cluster) URLs() []string {
	urls := make([]string, len(c))
	for i, m := range c {
		urls[i] = m.URL
	}
	return urls
}

// Metric returns the value of one Prometheus series, or -1 if the broker does not export it.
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

// AwaitParked waits until at least count long polls are waiting on the broker.
func (m *Member) AwaitParked(t testing.TB, count int) {
	t.Helper()
	Eventually(t, fmt.Sprintf("%d pops are parked on %s", count, m.Name), func() bool {
		return m.Metric(t, "waggle_broker_parked_pops") >= float64(count)
	})
}

// Others returns all brokers but one.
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

// AwaitShares waits until each broker's share of the database's connections is one of these.
func (c Cluster) AwaitShares(t testing.TB, shares ...float64) {
	t.Helper()
	for _, m := range c {
		what := fmt.Sprintf("%s has a share of %v", m.Name, shares)
		EventuallyEvery(t, 100*time.Millisecond, what, func() bool {
			return slices.Contains(shares, m.Metric(t, "waggle_pg_connection_share"))
		})
	}
}

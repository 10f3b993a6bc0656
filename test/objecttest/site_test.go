package objecttest

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
	"waggle/feature/connector/s3"
	"waggle/internal/storage/objectstore"
	"waggle/internal/testkit"
	"waggle/internal/testkit/s3test"
	"waggle/internal/testkit/storetest"
	"waggle/pg/pgtest"
)

const (
	queue     = "history"
	downloads = "waggle_object_downloads_total"
	noStore   = "WAGGLE_OBJECT_STORE="

	exitProblem, exitUsage, exitRefused = 1, 2, 4

	untieredBodies = "select count(*) from waggle.segment where object_id is null and octet_length(body) >= 256"
	references     = "select count(*) from waggle.segment where object_id is not null"
)

// site is a database and a prefix of a bucket. Its brokers and commands reach the bucket through the proxy.
type site struct {
	t        testing.TB
	database *pgtest.Database
	conn     *pgx.Conn
	proxy    *s3test.Proxy
	// keys is the text of file, which is the brokers' --object-store.
	keys, file string
	// store and directFile bypass the proxy.
	store      objectstore.Store
	directFile string
	// url is that of the newest broker.
	url string
}

func newSite(t testing.TB, endpoint string, options ...pgtest.Option) *site {
	return newSiteOn(t, endpoint, pgtest.New(t, append(options, pgtest.Finalized())...))
}

func newSiteOn(t testing.TB, endpoint string, database *pgtest.Database) *site {
	s := &site{t: t, proxy: s3test.NewProxy(t, endpoint)}
	s.keys = fmt.Sprintf("{%s, prefix: site/%s}", s3test.Keys(s.proxy.URL), rand.Text())
	s.file = s.writeFile(s.keys)
	s.directFile = s.writeFile(strings.Replace(s.keys, s.proxy.URL, endpoint, 1))

	config, errs := connector.LoadObjectStore(s.directFile, os.Getenv)
	require.Empty(t, errs)
	var err error
	s.store, err = s3.OpenStore(&config.Destination)
	require.NoError(t, err)
	return s.on(database)
}

// on returns a site with the same prefix and another database.
func (s *site) on(database *pgtest.Database) *site {
	other := *s
	other.database = database
	other.conn = testkit.ConnectTo(s.t, database.URL)
	return &other
}

func (s *site) writeFile(text string) string {
	path := filepath.Join(s.t.TempDir(), "store.yaml")
	require.NoError(s.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// try runs a command of the program against this site.
func (s *site) try(arguments ...string) (exitCode int, output string) {
	environ := []string{"WAGGLE_DATABASE_URL=" + s.database.URL, "WAGGLE_OBJECT_STORE=" + s.file, s3test.NoMetadata}
	if s.url != "" {
		environ = append(environ, "WAGGLE_URL="+s.url)
	}
	process := testkit.StartProcess(s.t, environ, nil, arguments...)
	return process.ExitCode(s.t, testkit.Timeout), process.Log.String()
}

func (s *site) runExpecting(exitCode int, arguments ...string) string {
	s.t.Helper()
	got, output := s.try(arguments...)
	require.Equal(s.t, exitCode, got, "waggle %v: %s", arguments, output)
	return output
}

func (s *site) run(arguments ...string) string {
	s.t.Helper()
	return s.runExpecting(0, arguments...)
}

// report returns the output of a command whose exit code depends on its findings.
func (s *site) report(arguments ...string) string {
	_, output := s.try(arguments...)
	return output
}

// tier makes the leader move a queue's bodies as early as it can.
func (s *site) tier(name string, options ...string) {
	s.t.Helper()
	s.run(append([]string{"queue", "configure", name, "storage=tiered", "tierAfterSeconds=1"}, options...)...)
}

// startWithHistory starts a leader, and returns once the partitions a and b of the queue are in the bucket.
func (s *site) startWithHistory(options ...string) (*broker, payloads) {
	s.t.Helper()
	leader := s.start()
	s.tier(queue, options...)
	sent := leader.push(queue, nil, "a", "b")
	s.awaitTiered()
	return leader, sent
}

func (s *site) number(query string) (n int) {
	s.t.Helper()
	require.NoError(s.t, s.conn.QueryRow(s.t.Context(), query).Scan(&n))
	return n
}

// await polls less often than testkit.Eventually, because many scenarios wait at once.
func (s *site) await(what string, holds func() bool) {
	s.t.Helper()
	deadline := time.Now().Add(2 * testkit.Timeout)
	for poll := time.Tick(200 * time.Millisecond); !holds(); <-poll {
		require.True(s.t, time.Now().Before(deadline), "timed out waiting until: %s", what)
	}
}

func (s *site) awaitNone(query string) {
	s.t.Helper()
	s.await("zero: "+query, func() bool { return s.number(query) == 0 })
}

func (s *site) awaitTiered() {
	s.t.Helper()
	s.awaitNone(untieredBodies)
	require.Positive(s.t, s.number(references))
}

// objects lists everything below the prefix but beacons and probes.
func (s *site) objects() []string {
	return slices.DeleteFunc(storetest.Names(s.t, s.store, ""), func(name string) bool { return !holdsBodies(name) })
}

func holdsBodies(name string) bool {
	return !strings.Contains(name, "/beacons/") && !strings.Contains(name, objectstore.CheckFolder)
}

func (s *site) shortenDeleteDelay() { s.run("objects", "delete-delay", "10s") }

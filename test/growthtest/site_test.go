package growthtest_test

import (
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/wiretap"
)

// The sizes of an installation. At emptyScale it has only a few empty queues.
const emptyScale, usualScale, largeScale = 0, 1, 10

// site is an installation on its own server, and its brokers.
type site struct {
	scale int
	// url is the database of the brokers, whose statements are counted.
	url string
	// conn is the test's connection. Its statements are not counted.
	conn *pgx.Conn
	// names maps the first line of a statement to its file name.
	names map[string]string

	brokers testkit.Cluster
	// clients has a client for each broker that uses no other.
	clients []*client.Client
}

// newSite returns a site without brokers. It skips the test outside `make test-growth`.
func newSite(t *testing.T, scale int) *site {
	if os.Getenv("WAGGLE_TEST_GROWTH") == "" {
		t.Skip("run `make test-growth`")
	}

	folder, err := os.MkdirTemp(runFolder, "site-")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(folder)) })

	output, err := exec.Command("cp", "-a", template(t, scale)+"/.", folder).CombinedOutput()
	require.NoError(t, err, "%s", output)

	url := startServer(t, folder).URL()
	buildIndexes(t, url) // a kept template may lack the newest

	s := &site{scale: scale, url: url, conn: testkit.ConnectTo(t, url), names: wiretap.FileNames(t)}
	s.exec(t, "set pg_stat_statements.track = none")
	return s
}

// startSites returns a site of each size, with running brokers.
func startSites(t *testing.T, brokers int, settings ...string) (usual, large *site) {
	usual = newSite(t, usualScale)
	large = newSite(t, largeScale)
	usual.start(t, brokers, settings...)
	large.start(t, brokers, settings...)
	return usual, large
}

// start starts brokers that serve all protocols, and waits for their leader.
func (s *site) start(t *testing.T, brokers int, settings ...string) {
	for i := range brokers {
		m := testkit.NewMember(t, fmt.Sprintf("broker-%d", i+1), s.url, settings...)
		m.Build = os.Getenv("WAGGLE_TEST_GROWTH_PROGRAM")
		m.EnableKafka(t)
		m.EnableSQS(t)
		m.Restart(t)
		s.brokers = append(s.brokers, m)
		s.clients = append(s.clients, testkit.NewClient(t, m.URL))
	}
	s.brokers.AwaitLeader(t, s.brokers[0], 0)
}

// exec runs a statement without counting it.
func (s *site) exec(t *testing.T, statement string, args ...any) {
	t.Helper()
	testkit.RunSQL(t, s.conn, statement, args...)
}

// enableJobs lets the leader run all its jobs, as in production. Call it before start.
func (s *site) enableJobs(t *testing.T) { s.exec(t, "update waggle.job set enabled = true") }

// holdSnapshot keeps PostgreSQL from removing dead rows until the test ends, as pg_dump does.
func (s *site) holdSnapshot(t *testing.T) {
	holder := testkit.ConnectTo(t, s.url)
	testkit.RunSQL(t, holder, "begin isolation level repeatable read read only")
	testkit.RunSQL(t, holder, "select from waggle.installation")
}

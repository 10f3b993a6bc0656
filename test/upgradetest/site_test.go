package upgradetest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/feature/upgrade"
	"waggle/internal/testkit"
	"waggle/internal/testkit/releasetest"
	"waggle/internal/testkit/s3test"
	"waggle/pg/pgtest"
)

// buildOf returns the program of an earlier release.
func buildOf(t *testing.T, version string) string {
	if os.Getenv("WAGGLE_TEST_UPGRADE") == "" {
		t.Skip("earlier releases have to be built: make suite NAME=upgrade")
	}
	program, err := releasetest.Named(t, version).Builder(t)()
	require.NoError(t, err)
	return program
}

// site is a database with one broker at a time.
type site struct {
	*testing.T
	database *pgtest.Database
	conn     *pgx.Conn
	broker   *testkit.Member
	// token is sent with every request and command.
	token string
}

func newSite(t *testing.T) *site {
	database := pgtest.New(t, pgtest.Empty())
	return &site{T: t, database: database, conn: testkit.ConnectTo(t, database.URL)}
}

// launch starts a build, or this one for an empty path, with all listeners. It does not wait.
func (s *site) launch(build string, settings ...string) *testkit.Member {
	broker := testkit.NewMember(s, "broker", s.database.URL, append(settings, s3test.NoMetadata)...)
	broker.Build = build
	broker.EnableKafka(s)
	broker.EnableSQS(s)
	broker.Launch(s)
	return broker
}

// start replaces the broker.
func (s *site) start(build string, settings ...string) {
	s.stop()
	s.broker = s.launch(build, settings...)
	s.broker.AwaitListening(s)
}

func (s *site) stop() {
	if s.broker != nil {
		s.broker.Signal(syscall.SIGTERM)
		require.Zero(s, s.broker.ExitCode(s, testkit.Timeout), s.broker.Log.Tail(5))
	}
	s.broker = nil
}

type outcome struct {
	code           int
	stdout, stderr string
}

// try runs a command of a build.
func (s *site) try(build string, arguments ...string) outcome {
	s.Helper()
	environ := []string{"WAGGLE_DATABASE_URL=" + s.database.URL, "WAGGLE_URL=http://" + testkit.FreeAddress(s)}
	if s.broker != nil {
		environ[1] = "WAGGLE_URL=" + s.broker.URL
	}
	if s.token != "" {
		environ = append(environ, "WAGGLE_TOKEN="+s.token)
	}

	var stdout bytes.Buffer
	process := testkit.StartProgram(s, build, environ, &stdout, arguments...)
	code := process.ExitCode(s, testkit.Timeout)
	return outcome{code, stdout.String(), process.Log.String()}
}

// run runs a command of this build, which must succeed.
func (s *site) run(arguments ...string) string {
	s.Helper()
	got := s.try(testkit.Program(s), arguments...)
	require.Zero(s, got.code, "waggle %q: %s", arguments, got.stderr)
	return got.stdout
}

func (s *site) plan(arguments ...string) (plan upgrade.Plan) {
	s.Helper()
	got := s.try(testkit.Program(s), append([]string{"migrate", "plan", "--json"}, arguments...)...)
	require.NoError(s, json.Unmarshal([]byte(got.stdout), &plan), got.stderr)
	require.Equal(s, min(len(plan.Obstacles), 1), got.code, got.stderr)
	return plan
}

func (s *site) request(method, path, format string, args ...any) testkit.Response {
	s.Helper()
	var header []string
	if s.token != "" {
		header = []string{"Authorization", "Bearer " + s.token}
	}
	return testkit.Call(s, method, s.broker.URL+"/api/v1/"+path, fmt.Sprintf(format, args...), header...)
}

// call is a request that must succeed.
func (s *site) call(method, path, format string, args ...any) string {
	s.Helper()
	response := s.request(method, path, format, args...)
	require.Less(s, response.Status, http.StatusMultipleChoices, "%s: %s", path, response.Body)
	return response.Body
}

func (s *site) sql(statement string) { testkit.RunSQL(s, s.conn, statement) }

func (s *site) holds(condition string) (holds bool) {
	require.NoError(s, s.conn.QueryRow(s.Context(), "select "+condition).Scan(&holds))
	return holds
}

func names(notices []upgrade.Notice) (names []string) {
	for _, notice := range notices {
		names = append(names, notice.Name)
	}
	return names
}

func find(notices []upgrade.Notice, name string) upgrade.Notice {
	if index := slices.Index(names(notices), name); index >= 0 {
		return notices[index]
	}
	return upgrade.Notice{}
}

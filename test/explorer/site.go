package explorer

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/faketime"
	"waggle/internal/testkit/s3test"
	"waggle/pg/pgtest"
)

const (
	defaultTenant = "00000000-0000-0000-0000-000000000001"
	otherTenant   = "00000000-0000-0000-0000-000000000002"
	jwtSecret     = "the secret of the explorer's tokens"
	firstKey      = "first 0101010101010101010101010101010101010101010101010101010101010101\n"
	secondKey     = "second 0202020202020202020202020202020202020202020202020202020202020202\n"
)

// copyTenants has the tenant to which each other one copies its queues.
var copyTenants = map[string]string{
	defaultTenant: "00000000-0000-0000-0000-000000000003",
	otherTenant:   "00000000-0000-0000-0000-000000000004",
}

// setup is what a round needs before it starts. The rows of its plan fill it in.
type setup struct {
	// settings are added to the environment of the brokers.
	settings []string
	// meshLoss is the share of datagrams that is dropped.
	meshLoss float64
	// distance delays the database's traffic in each direction.
	distance time.Duration

	pooler, proxy, grants, wrongClock bool
	standby, synchronous              bool
	needsPrevious, startsOnPrevious   bool
}

func setupOf(p plan) setup {
	var c setup
	for _, r := range p.clusterWide() {
		if r.prepare != nil {
			r.prepare(&c)
		}
	}
	return c
}

// site is the cluster of one round, with its own PostgreSQL server and object store. Faults change it, from the test's
// goroutine. Sequences use only its addresses, and the fields that the mutex guards.
type site struct {
	t      *testing.T
	builds *builds
	setup  setup
	began  time.Time

	server  *pgtest.Server
	clock   *faketime.Server
	standby *pgtest.Standby
	// address stands for a service address, which a failover moves. It costs CPU time, so it is nil unless the
	// round needs it. database leads through it.
	address  *pgtest.Proxy
	database *pgtest.Database
	backup   *testkit.Backup

	store                         *s3test.Fake
	storeProxy                    *s3test.Proxy
	storeFile, keysFile, spoolDir string

	brokers              testkit.Cluster
	urls, kafkaAddresses []string
	// logs has the output of every process that each broker has had.
	logs      map[string][]*testkit.Log
	transport *http.Transport
	operator  *client.Client

	// mayRewind says that a fault of the plan takes the database back.
	mayRewind bool
	// atHealing has what must be undone when the faults end.
	atHealing []func()
	isHealed  atomic.Bool
	// isBroken says that a broker does not start, so the round cannot go on.
	isBroken bool

	mu       sync.Mutex // guards what follows
	errors   []errorResponse
	events   []event
	findings []finding
}

func newSite(t *testing.T, b *builds, p plan) *site {
	s := &site{t: t, builds: b, setup: setupOf(p), began: time.Now(), logs: map[string][]*testkit.Log{}}
	s.transport = &http.Transport{MaxIdleConnsPerHost: 1000}
	t.Cleanup(s.transport.CloseIdleConnections)
	s.startDatabase()
	s.startStore()
	s.startBrokers(p.brokers)
	s.operator = testkit.NewClientOf(t, client.Config{URLs: s.urls, Token: s.token("*"), Timeout: stepTimeout})

	if s.setup.standby {
		s.withClock(func() { s.standby = pgtest.NewStandby(t, s.server) })
	}
	if s.setup.synchronous {
		s.standby.Synchronous()
	}
	return s
}

func (s *site) startDatabase() {
	if s.setup.wrongClock {
		s.clock = faketime.NewServer(s.t)
		s.server = s.clock.Server
	} else {
		s.server = pgtest.NewServer(s.t, map[string]string{"fsync": "off"})
	}

	// The brokers create the schema, so that it suits any build. Deadlocks have a check of their own.
	created := pgtest.New(s.t, pgtest.On(s.server), pgtest.Empty(), pgtest.AllowDeadlocks())
	s.database = &pgtest.Database{URL: created.URL, Name: created.Name}
	if s.setup.proxy || s.setup.standby || s.setup.distance > 0 {
		s.address = pgtest.NewProxy(s.t, created.URL)
		s.database.URL = s.address.URL()
	}
}

// withClock starts a server, with the clock that the round sets if there is one.
func (s *site) withClock(start func()) {
	if s.clock == nil {
		start()
		return
	}
	s.clock.WithClock(s.t, start)
}

func (s *site) startStore() {
	s.store = s3test.NewFake(s.t)
	s.storeProxy = s3test.NewProxy(s.t, s.store.URL)

	folder := s.t.TempDir()
	s.storeFile, s.keysFile = filepath.Join(folder, "store.yaml"), filepath.Join(folder, "keys")
	s.spoolDir = filepath.Join(folder, "spool")
	store := fmt.Sprintf("{endpoint: %q, bucket: %s, accessKeyId: %s, secretAccessKey: %s}",
		s.storeProxy.URL, s3test.Bucket, s3test.AccessKey, s3test.SecretKey)
	require.NoError(s.t, os.WriteFile(s.storeFile, []byte(store), 0o600))
	require.NoError(s.t, os.WriteFile(s.keysFile, []byte(firstKey), 0o600))
}

func (s *site) now() moment { return time.Since(s.began) }

func (s *site) note(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.events = append(s.events, event{s.now(), fmt.Sprintf(format, args...)})
}

func (s *site) report(broken rule, format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.findings = append(s.findings, finding{broken, fmt.Sprintf(format, args...), wholeCluster})
}

// token returns that of a tenant's administrator, or one with only these grants. The tenant * is the operator.
func (s *site) token(tenant string, grants ...string) string {
	claims := jwt.MapClaims{"sub": "explorer", "tenant": tenant, "exp": time.Now().Add(time.Hour).Unix()}
	if len(grants) > 0 {
		claims["waggle_grants"] = grants
	} else {
		claims["role"] = "admin"
	}
	token, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(jwtSecret)) // any key suits HS256
	return token
}

// command runs the CLI of the build under test, and returns its standard output.
func (s *site) command(ctx context.Context, environ []string, input string, arguments ...string) (string, error) {
	var output, complaints bytes.Buffer
	process := exec.CommandContext(ctx, s.builds.program, arguments...)
	process.Env = append(environ, "WAGGLE_DATABASE_URL="+s.database.URL, "WAGGLE_OBJECT_STORE="+s.storeFile,
		s3test.NoMetadata)
	process.Stdin, process.Stdout, process.Stderr = strings.NewReader(input), &output, &complaints

	if err := process.Run(); err != nil {
		cause := strings.TrimSpace(complaints.String())
		return output.String(), fmt.Errorf("waggle %s: %w: %s", arguments[0], err, cause)
	}
	return output.String(), nil
}

// operate runs a command as the operator.
func (s *site) operate(arguments ...string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), testkit.Timeout)
	defer cancel()
	environ := []string{"WAGGLE_URL=" + strings.Join(s.urls, ","), "WAGGLE_TOKEN=" + s.token("*")}
	return s.command(ctx, environ, "", arguments...)
}

// tell posts the operator's request once, and reports whether it has succeeded.
func (s *site) tell(broker int, path, body string) bool {
	url := s.urls[broker] + "/api/v1" + path
	response, err := testkit.TryCall(s.t.Context(), http.MethodPost, url, body, "Authorization", "Bearer "+s.token("*"))
	s.note("POST %s %s: %d %v", path, body, response.Status, err)
	return err == nil && response.Status < http.StatusMultipleChoices
}

// insist repeats the operator's request until it succeeds.
func (s *site) insist(path, body string) {
	for range testkit.Polls(testkit.Timeout, time.Second) {
		if s.tell(0, path, body) {
			return
		}
	}
	s.report(failedCommand, "POST %s %s", path, body)
}

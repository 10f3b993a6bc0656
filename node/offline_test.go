package node_test

import (
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

const spoolOnlyLog = "accepting pushes into the spool"

// stoppedWithSpool returns a broker that has run once with a spool, behind a proxy that now leads nowhere.
func stoppedWithSpool(t *testing.T, database string, settings ...string) (*testkit.Member, *pgtest.Proxy) {
	proxy := pgtest.NewProxy(t, database)
	m := testkit.StartCluster(t, proxy.URL(), 1, append(settings, "WAGGLE_SPOOL_DIR="+t.TempDir())...)[0]
	terminate(t, m)
	proxy.Redirect(t, "postgres://"+testkit.FreeAddress(t))
	return m, proxy
}

func terminate(t *testing.T, m *testkit.Member) {
	m.Signal(syscall.SIGTERM)
	require.Zero(t, m.ExitCode(t, testkit.Timeout))
}

func pushPayload(t *testing.T, m *testkit.Member, payload string, header ...string) testkit.Response {
	body := `{"items":[{"queue":"q","payload":` + payload + `}]}`
	return testkit.Call(t, http.MethodPost, m.URL+"/api/v1/push", body, header...)
}

func TestABrokerStartsAndSpoolsDuringAnOutage(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	m, proxy := stoppedWithSpool(t, database,
		testkit.ConnectorsFile(t, "sources: {hooks: {type: http, queue: hooks}}"),
		"WAGGLE_START_PATIENCE=0s", "WAGGLE_ENCRYPTION_KEY="+strings.Repeat("ab", 32))
	get := func(path string) testkit.Response { return testkit.Call(t, http.MethodGet, m.URL+path, "") }
	hook := func(body string) testkit.Response {
		return testkit.Call(t, http.MethodPost, m.URL+"/inbox/hooks", body, "Idempotency-Key", "k")
	}

	m.Launch(t)
	m.Log.Await(t, spoolOnlyLog)
	require.Contains(t, pushPayload(t, m, "1").Body, `"status":"buffered"`)
	require.Equal(t, testkit.Response{Status: 202, Body: `{"status":"buffered"}`, Closes: true}, hook("1"))
	terminate(t, m)

	m.Launch(t)
	m.Log.Await(t, spoolOnlyLog)
	require.Contains(t, pushPayload(t, m, "2").Body, `"status":"buffered"`)
	require.Equal(t, http.StatusAccepted, hook("2").Status)
	require.EqualValues(t, 4, m.Metric(t, "waggle_spool_pending_messages"))
	require.Equal(t, http.StatusOK, get("/health/ready").Status)
	require.Equal(t, http.StatusServiceUnavailable, get("/health").Status)
	require.Contains(t, get("/api/v1/pop/queue/q").Body, `"reason":"database_unreachable"`)

	proxy.Redirect(t, database)
	m.AwaitListening(t)
	require.Equal(t, http.StatusCreated, pushPayload(t, m, "3").Status)
	awaitReplay(t, testkit.Cluster{m})

	c := testkit.NewClient(t, m.URL)
	require.Equal(t, []string{"1", "2", "3"}, testkit.PayloadsByKey(testkit.FiredMessages(t, c, "q"))[""])
	require.Equal(t, []string{"1"}, testkit.PayloadsByKey(testkit.FiredMessages(t, c, "hooks"))[""])
	require.Equal(t, http.StatusOK, hook("3").Status)
}

func TestABrokerThatOnlySpoolsStillAuthenticates(t *testing.T) {
	t.Parallel()
	m, _ := stoppedWithSpool(t, pgtest.New(t).URL,
		"WAGGLE_JWT_ENABLED=true", "WAGGLE_JWT_SECRET="+strings.Repeat("s", 32))

	m.Launch(t)
	m.Log.Await(t, spoolOnlyLog)
	require.Equal(t, http.StatusUnauthorized, pushPayload(t, m, "1").Status)
}

func TestASpoolThatHasNotServedTheDatabaseDoesNotStartABroker(t *testing.T) {
	t.Parallel()
	m, _ := stoppedWithSpool(t, pgtest.New(t).URL)

	m.Environ = append(m.Environ, "WAGGLE_START_PATIENCE=0s",
		"WAGGLE_DATABASE_URL=postgres://waggle@"+testkit.FreeAddress(t)+"/waggle")
	m.Launch(t)
	require.NotZero(t, m.ExitCode(t, testkit.Timeout))
	require.Contains(t, m.Log.String(), "cannot be reached")
}

func TestWrongTLSSettingsAreNoOutage(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t).URL
	m, proxy := stoppedWithSpool(t, database)
	proxy.Redirect(t, database)

	strict := strings.Replace(proxy.URL(), "sslmode=disable", "sslmode=verify-full", 1)
	m.Environ = append(m.Environ, "WAGGLE_START_PATIENCE=0s", "WAGGLE_DATABASE_URL="+strict)
	m.Launch(t)
	require.NotZero(t, m.ExitCode(t, testkit.Timeout))
	require.Contains(t, m.Log.String(), "TLS")
}

func TestPushesSpooledAtStartAreKeptFromAnotherInstallation(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t).URL
	m, proxy := stoppedWithSpool(t, database)
	m.Launch(t)
	m.Log.Await(t, spoolOnlyLog)
	require.Contains(t, pushPayload(t, m, "1").Body, `"status":"buffered"`)

	testkit.RunSQL(t, testkit.ConnectTo(t, database), "update waggle.installation set cluster_id = gen_random_uuid()")
	proxy.Redirect(t, database)
	m.AwaitListening(t)
	require.Contains(t, m.Log.Await(t, "spool file kept"), "another installation")

	c := testkit.NewClient(t, m.URL)
	require.NoError(t, c.Admin().SetPushMaintenance(t.Context(), true))
	require.Contains(t, pushPayload(t, m, "2").Body, `"status":"buffered"`)
	require.NoError(t, c.Admin().SetPushMaintenance(t.Context(), false))
	messages := testkit.ReceiveMessages(t, c, "q", 1)
	require.Equal(t, []string{"2"}, testkit.PayloadsByKey(messages)[""])
}

func TestABrokerThatOnlySpoolsAcceptsItsAdvertisedHost(t *testing.T) {
	t.Parallel()
	m, _ := stoppedWithSpool(t, pgtest.New(t).URL, "WAGGLE_ALLOWED_HOSTS=waggle.example.com")
	m.URL = strings.Replace(m.URL, "127.0.0.1", "localhost", 1)
	m.Environ = append(m.Environ, "WAGGLE_LISTEN="+strings.TrimPrefix(m.URL, "http://"))

	m.Launch(t)
	m.Log.Await(t, spoolOnlyLog)
	require.Contains(t, pushPayload(t, m, "1").Body, `"status":"buffered"`)
}

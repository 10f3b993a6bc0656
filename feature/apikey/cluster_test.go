package apikey_test

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

const (
	acme   = "6f1c2a9e-3b7d-4c55-9a10-2e8f4d6b7c01"
	globex = "6f1c2a9e-3b7d-4c55-9a10-2e8f4d6b7c02"
	signer = "the secret of JWTs"
	item   = `{"items":[{"queue":"plans","payload":1}]}`
)

// site has a broker that accepts only keys, and one that also accepts JWTs from a proxy that sets the tenant.
type site struct {
	database, root    string
	keysOnly, proxied *testkit.Member
}

// expect sends a request such as "GET /path BODY", checks its status and returns the response's body.
func expect(t *testing.T, status int, m *testkit.Member, token, request string, header ...string) string {
	t.Helper()
	parts := append(strings.SplitN(request, " ", 3), "")
	got := testkit.Call(t, parts[0], m.URL+parts[1], parts[2], append(header, "Authorization", token)...)
	require.Equal(t, status, got.Status, "%s: %s", request, got.Body)
	return got.Body
}

// run runs a command, checks its exit code and returns its standard output and error.
func run(t *testing.T, code int, command string, environ ...string) (string, string) {
	t.Helper()
	var out bytes.Buffer
	process := testkit.StartProcess(t, environ, &out, strings.Fields(command)...)
	require.Equal(t, code, process.ExitCode(t, testkit.Timeout), "%s: %s%s", command, &out, process.Log)
	return strings.TrimSpace(out.String()), process.Log.String()
}

func (s site) manage(t *testing.T, command string) string {
	t.Helper()
	out, _ := run(t, 0, "api-key "+command, "WAGGLE_URL="+s.keysOnly.URL, "WAGGLE_TOKEN="+s.root)
	return out
}

func TestKeysInACluster(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	s := site{database: pgtest.New(t, pgtest.Finalized()).URL}
	s.root = testkit.APIKey(t, s.database, "create", "root", "--role=admin")
	s.keysOnly = testkit.StartCluster(t, s.database, 1,
		"--api-keys", "--public-metrics", "WAGGLE_JWT_SECRET="+signer)[0]
	s.proxied = testkit.NewMember(t, "proxied", s.database, "--public-metrics",
		"--api-keys", "--jwt-enabled", "WAGGLE_JWT_SECRET="+signer, "--tenancy-header", "--trusted-proxy")
	s.proxied.Restart(t)
	testkit.Cluster{s.keysOnly, s.proxied}.AwaitMesh(t)

	t.Run("credentials", s.credentials)
	t.Run("tenants", s.tenants)
	t.Run("waiting requests", s.waitingRequests)
	t.Run("rotations under load", s.rotationsUnderLoad)
	t.Run("a slow upload", s.slowUpload)
	t.Run("dashboard", s.dashboard)
	t.Run("a broker without the flag", s.withoutTheFlag)
	require.NotContains(t, s.keysOnly.Log.String()+s.proxied.Log.String(), "wgk_")
}

func (s site) credentials(t *testing.T) {
	token := testkit.SignToken(t, signer, "admin", "")
	expect(t, 401, s.keysOnly, "", "POST /api/v1/push "+item)
	expect(t, 401, s.keysOnly, token, "POST /api/v1/push "+item)
	expect(t, 200, s.proxied, token, "GET /api/v1/cluster")
	expect(t, 401, s.proxied, token, "GET /auth/me")

	reader := s.manage(t, "create reader --role read-only --grant produce:a,b --expires 90d")
	require.Regexp(t, `^wgk_\w{64}$`, reader)
	require.JSONEq(t, `{"user_id":"reader","tenant_id":"00000000-0000-0000-0000-000000000001","is_operator":false,
		"role":"read-only","grants":["produce:a,b"]}`, expect(t, 200, s.proxied, reader, "GET /auth/me"))
	require.Regexp(t, `reader +default +read-only +2\S+Z .* produce:a,b`, s.manage(t, "list"))
	expect(t, 403, s.keysOnly, reader, "GET /api/v1/api-keys")
	expect(t, 200, s.keysOnly, reader, "GET /api/v1/cluster")
	expect(t, 403, s.proxied, reader, "GET /api/v1/cluster")
	local := s.manage(t, "create local --role admin --tenant 00000000-0000-0000-0000-000000000001")
	expect(t, 403, s.keysOnly, local, "POST /api/v1/stats/refresh")
	expect(t, 400, s.keysOnly, s.root, `POST /api/v1/api-keys {"name":"k","role":"admin","expires":5}`)
	run(t, 2, "api-key create k --role admin --tenant=", "WAGGLE_DATABASE_URL="+s.database)

	testkit.Eventually(t, "the change is announced", func() bool {
		return s.keysOnly.Metric(t, `waggle_mesh_frames_out_total{kind="invalidation",version="2"}`) > 0
	})
}

func (s site) tenants(t *testing.T) {
	const create = `POST /api/v1/api-keys {"name":"deputy","role":"admin"}`
	admin := s.manage(t, "create boss --role admin --tenant "+acme)
	expect(t, 201, s.keysOnly, admin, "POST /api/v1/push "+item)
	expect(t, 201, s.keysOnly, admin, `POST /api/v1/ephemeral/push {"queue":"e","messages":[{"payload":"own"}]}`)

	for _, m := range []*testkit.Member{s.keysOnly, s.proxied} {
		expect(t, 404, m, s.root, "GET /api/v1/resources/queues/plans")
		expect(t, 200, m, s.root, "GET /api/v1/resources/queues/plans", client.TenantHeader, acme)
		require.NotContains(t, expect(t, 200, m, s.root, "GET /api/v1/ephemeral/pop?queue=e"), "own")
		expect(t, 403, m, admin, "GET /api/v1/cluster")
		expect(t, 403, m, admin, create, client.TenantHeader, globex)
		expect(t, 403, m, admin, "GET /api/v1/api-keys?tenant="+globex)
		require.NotContains(t, expect(t, 200, m, admin, "GET /api/v1/api-keys"), "root")
	}
	require.Contains(t, expect(t, 200, s.proxied, admin, "GET /api/v1/ephemeral/pop?queue=e"), "own")
	require.Contains(t, expect(t, 200, s.keysOnly, admin, create), acme)

	// Behind the proxy, a JWT without the header belongs to the default tenant's admin.
	token := testkit.SignToken(t, signer, "admin", "")
	expect(t, 403, s.proxied, token, "GET /api/v1/api-keys?tenant="+acme)
	deputy := secretPattern.FindString(expect(t, 200, s.proxied, token, create))
	expect(t, 403, s.keysOnly, deputy, "POST /api/v1/stats/refresh")
}

var secretPattern = regexp.MustCompile(`wgk_\w+`)

func (s site) waitingRequests(t *testing.T) {
	const wait = "wait=true&timeout=300000"
	expect(t, 201, s.keysOnly, s.root, `POST /api/v1/push {"items":[{"queue":"log","payload":1}]}`)
	expect(t, 200, s.keysOnly, s.root,
		"GET /api/v1/pop/queue/log?consumerGroup=g&delivery=message&subscriptionMode=all&leaseSeconds=600")
	requests := [][3]string{
		{"GET", "/api/v1/consumer-groups/g/queues/log/messages/status?partition=Default&offset=0&wait=true"},
		{"GET", "/api/v1/pop/queue/idle?" + wait},
		{"GET", "/api/v1/ephemeral/pop?queue=idle&" + wait},
		{"POST", "/api/v1/fetch", `{"maxWaitMs":30000,"entries":[{"queue":"log","partition":"Default","offset":1}]}`},
		{"POST", "/api/v1/ack/batch", `{"acknowledgments":[],"pop":{"queue":"idle","wait":true,"timeout":300000}}`},
	}

	for name, end := range map[string]string{
		"revoked": "revoke revoked",
		"polled":  "revoke polled --database-url " + s.database,
		"rotated": "rotate rotated --overlap 1s",
	} {
		secret := s.manage(t, "create "+name+" --role read-write")
		responses := make(chan testkit.Response, len(requests))
		for _, r := range requests {
			go func() {
				got, _ := testkit.TryCall(t.Context(), r[0], s.proxied.URL+r[1], r[2], "Authorization", secret)
				responses <- got
			}()
		}
		s.proxied.AwaitParked(t, 2)
		require.Empty(t, responses)

		s.manage(t, end)
		testkit.Eventually(t, "the requests end", func() bool { return len(responses) == len(requests) })
		for range requests {
			got := <-responses
			require.Contains(t, got.Body, "invalid_api_key", name)
			require.True(t, got.Status == 401 || strings.Contains(got.Body, `"popError":{"status":401`), got)
		}
		expect(t, 401, s.proxied, secret, "POST /api/v1/push "+item)
	}
}

func (s site) slowUpload(t *testing.T) {
	secret := s.manage(t, "create slow --role write-only")
	conn, err := net.Dial("tcp", strings.TrimPrefix(s.keysOnly.URL, "http://"))
	require.NoError(t, err)
	defer func() { _ = conn.Close() }()
	responses := bufio.NewReader(conn)
	send := func(text string) int {
		_, err := io.WriteString(conn, text)
		require.NoError(t, err)
		response, err := http.ReadResponse(responses, nil)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		return response.StatusCode
	}

	const head = "POST /api/v1/push HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\n" +
		"Authorization: %s\r\nContent-Length: %d\r\n\r\n"
	require.Equal(t, http.StatusContinue, send(fmt.Sprintf(head, secret, len(item))))
	s.manage(t, "revoke slow")
	testkit.Eventually(t, "the key is refused", func() bool {
		return testkit.Call(t, "GET", s.keysOnly.URL+"/auth/me", "", "Authorization", secret).Status == 401
	})
	require.Equal(t, http.StatusUnauthorized, send(item))
}

func (s site) dashboard(t *testing.T) {
	jar, err := cookiejar.New(nil)
	require.NoError(t, err)
	browser := &http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}}
	read := func(response *http.Response, err error) string {
		require.NoError(t, err)
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		return string(body)
	}
	ui := s.keysOnly.URL + "/ui/"

	read(browser.PostForm(ui+"sign-in", url.Values{"token": {s.manage(t, "create alice --role admin")}}))
	form := url.Values{"name": {"web"}, "tenant": {globex}, "days": {"7"}, "grants": {"inspect:<b>\r\n\r\nkv:n\r\n"}}
	first := secretPattern.FindString(read(browser.PostForm(ui+"do?action=create-api-key", form)))
	require.Contains(t, expect(t, 200, s.keysOnly, first, "GET /auth/me"), globex)
	require.Contains(t, s.keysOnly.Log.Await(t, "dashboard action"), `"subject":"alice"`)

	page := read(browser.Get(ui + "api-keys"))
	require.Contains(t, page, "inspect:&lt;b&gt;, kv:n")
	require.NotContains(t, page, "wgk_")

	page = read(browser.PostForm(ui+"do?action=rotate-api-key&name=web&tenant="+globex, url.Values{"minutes": {"0"}}))
	expect(t, 200, s.keysOnly, secretPattern.FindString(page), "GET /auth/me")
	expect(t, 401, s.keysOnly, first, "GET /auth/me")

	read(browser.PostForm(ui+"do?action=revoke-api-key&name=alice", nil))
	testkit.Eventually(t, "the session ends", func() bool {
		return strings.Contains(read(browser.Get(ui+"queues")), "Paste a JWT or an API key")
	})
}

func (s site) withoutTheFlag(t *testing.T) {
	database := "WAGGLE_DATABASE_URL=" + s.database
	_, complaint := run(t, 2, "serve --listen 127.0.0.1:0 --mesh-listen 127.0.0.1:0", database, "WAGGLE_API_KEYS=true")
	require.Contains(t, complaint, "pass --api-keys")

	open := testkit.NewMember(t, "open", s.database, "--allow-anonymous")
	open.Restart(t)
	open.Log.Await(t, "WG0050")
	expect(t, 409, open, "", `POST /api/v1/api-keys {"name":"door","role":"admin"}`)
	for _, token := range []string{s.root, ""} {
		report, _ := run(t, 1, "doctor --json --url "+s.keysOnly.URL+","+open.URL, "WAGGLE_TOKEN="+token)
		require.Contains(t, report, "authentication-mixed")
	}
}

func TestKeysDuringAnOutage(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	proxy := pgtest.NewProxy(t, database)
	secret := testkit.APIKey(t, database, "create", "producer", "--role=write-only")
	m := testkit.StartCluster(t, proxy.URL(), 1, "--api-keys", "WAGGLE_SPOOL_DIR="+t.TempDir())[0]

	proxy.Blackhole(true)
	proxy.Cut()
	m.Log.Await(t, "WG0049")
	require.Contains(t, expect(t, 201, m, secret, "POST /api/v1/push "+item), "buffered")

	m.Kill()
	m.Launch(t)
	m.Log.Await(t, "accepting pushes into the spool")
	expect(t, 503, m, secret, "POST /api/v1/push "+item)
	expect(t, 401, m, "", "POST /api/v1/push "+item)
	require.Contains(t, expect(t, 503, m, "", "GET /health/ready"), "WG0048")

	proxy.Blackhole(false)
	m.AwaitListening(t)
	expect(t, 201, m, secret, "POST /api/v1/push "+item)
	expect(t, 200, m, "", "GET /health/ready")
}

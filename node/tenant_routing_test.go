package node_test

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestHAProxyRoutesAndMovesATenant(t *testing.T) {
	t.Parallel()
	haproxy, err := exec.LookPath("haproxy")
	if err != nil {
		t.Skip("SKIPPED: haproxy is not installed")
	}
	const tenant = "00000000-0000-4000-8000-00000000000b"
	s, address, urls := testkit.Shell{T: t, Dir: t.TempDir()}, testkit.FreeAddress(t), map[string]string{}
	config, err := os.ReadFile("../deploy/haproxy/tenants.cfg")
	require.NoError(t, err)
	for _, name := range []string{"a", "b"} {
		urls[name] = testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1,
			"WAGGLE_TENANCY_HEADER=true", "WAGGLE_TRUSTED_PROXY=true")[0].URL
		config = regexp.MustCompile(name+`\d\.example\.com:6632`).ReplaceAll(config, []byte(strings.TrimPrefix(urls[name], "http://")))
	}
	s.Write(
		"tenants.cfg",
		strings.NewReplacer("bind :6632", "bind "+address, "/etc/haproxy", s.Dir, "maxconn 4000", "maxconn 100").
			Replace(string(config)),
	)
	route := func(backend string) *testkit.Process {
		s.Write("tenants.map", tenant+" "+backend+"\n")
		p := testkit.StartProgram(t, haproxy, nil, nil, "-db", "-f", filepath.Join(s.Dir, "tenants.cfg"))
		testkit.Eventually(t, "HAProxy listens", func() bool {
			got, _ := testkit.TryCall(t.Context(), "GET", "http://"+address+"/health/live", "")
			return got.Status == http.StatusOK
		})
		return p
	}
	push := func(as string) int {
		return testkit.Call(
			t,
			"POST",
			"http://"+address+"/api/v1/push",
			`{"items":[{"queue":"q","payload":7}]}`,
			"X-Queen-Tenant",
			as,
		).Status
	}

	proxy := route("cluster-b")
	require.Equal(t, http.StatusCreated, push(strings.ToUpper(tenant)))
	require.Equal(t, http.StatusBadRequest, push(strings.ReplaceAll(tenant, "-", "")))
	proxy.Kill()

	proxy = route("hold")
	require.Equal(t, http.StatusServiceUnavailable, push(tenant))
	require.Equal(t, http.StatusCreated, push(strings.Replace(tenant, "b", "c", 1)))
	require.Regexp(
		t,
		`q +1 +1 `,
		s.Run(0, "", "copy --all --from "+urls["b"]+" --to "+urls["a"]+" --from-tenant "+tenant),
	)
	proxy.Kill()

	route("cluster-a")
	require.Equal(t, http.StatusCreated, push(tenant))
	require.Equal(
		t,
		2,
		strings.Count(
			testkit.Call(t, "GET", urls["a"]+"/api/v1/pop/queue/q", "", "X-Queen-Tenant", tenant).Body,
			`"data":7`,
		),
	)
}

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

	"waggle/pg/pgtest"
)

func TestHAProxyRoutesAndMovesATenant(t *testing.T) {
	t.Parallel()
	haproxy, err := exec.LookPath("haproxy")
	if err != nil {
		t.Skip("SKIPPED: haproxy is not installed")
	}
	const tenant = "00000000-0000-4000-8000-00000000000b"
	s, address, urls := shell{T: t, dir: t.TempDir()}, freeAddress(t), map[string]string{}
	config, err := os.ReadFile("../deploy/haproxy/tenants.cfg")
	require.NoError(t, err)
	for _, name := range []string{"a", "b"} {
		urls[name] = startCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1, "WAGGLE_TENANCY_HEADER=true", "WAGGLE_TRUSTED_PROXY=true")[0].url
		config = regexp.MustCompile(name+`\d\.example\.com:6632`).ReplaceAll(config, []byte(strings.TrimPrefix(urls[name], "http://")))
	}
	s.write("tenants.cfg", strings.NewReplacer("bind :6632", "bind "+address, "/etc/haproxy", s.dir, "maxconn 4000", "maxconn 100").Replace(string(config)))
	route := func(backend string) *process {
		s.write("tenants.map", tenant+" "+backend+"\n")
		p := startProgram(t, haproxy, nil, nil, "-db", "-f", filepath.Join(s.dir, "tenants.cfg"))
		eventually(t, "HAProxy listens", func() bool {
			got, _ := tryCall(t.Context(), "GET", "http://"+address+"/health/live", "")
			return got.status == http.StatusOK
		})
		return p
	}
	push := func(as string) int {
		return call(t, "POST", "http://"+address+"/api/v1/push", `{"items":[{"queue":"q","payload":7}]}`, "X-Queen-Tenant", as).status
	}

	proxy := route("cluster-b")
	require.Equal(t, http.StatusCreated, push(strings.ToUpper(tenant)))
	require.Equal(t, http.StatusBadRequest, push(strings.ReplaceAll(tenant, "-", "")))
	proxy.kill()

	proxy = route("hold")
	require.Equal(t, http.StatusServiceUnavailable, push(tenant))
	require.Equal(t, http.StatusCreated, push(strings.Replace(tenant, "b", "c", 1)))
	require.Regexp(t, `q +1 +1 `, s.run(0, "", "copy --all --from "+urls["b"]+" --to "+urls["a"]+" --from-tenant "+tenant))
	proxy.kill()

	route("cluster-a")
	require.Equal(t, http.StatusCreated, push(tenant))
	require.Equal(t, 2, strings.Count(call(t, "GET", urls["a"]+"/api/v1/pop/queue/q", "", "X-Queen-Tenant", tenant).body, `"data":7`))
}

package repotest_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// What a rolling upgrade is judged by: one call that the proxy answers with 502 is one that a client has noticed.
func TestTheWitnessSeesEachFailedCall(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("LEFT OUT: the witness of a rolling upgrade is not tried, because there is no curl")
	}
	c := startDevCluster(t)
	witness := filepath.Join(c.folder, "deploy", "compose", "witness.sh")
	require.NoError(t, os.MkdirAll(filepath.Dir(witness), 0o755))
	require.NoError(t, os.WriteFile(witness, []byte(readFile(t, "deploy/compose/witness.sh")), 0o755))
	broker, err := url.Parse(c.brokers[0])
	require.NoError(t, err)

	for _, row := range []struct {
		name, failing string
		options       []string
		says          string
	}{
		{"none fails", "nothing", nil, ", 0 calls repeated"},
		{"a push fails", "/push", nil, "witness: calls failed: "},
		{"a pop fails", "/pop/", nil, "witness: calls failed: "},
		{"an ack fails", "/ack/", nil, "witness: calls failed: "},
		{"an ack may fail", "/ack/", []string{"--rough"}, ", 1 calls repeated"},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			var failed atomic.Bool
			forward := httputil.NewSingleHostReverseProxy(broker)
			proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if strings.Contains(r.URL.Path, row.failing) && failed.CompareAndSwap(false, true) {
					w.WriteHeader(http.StatusBadGateway)
					return
				}
				forward.ServeHTTP(w, r)
			}))
			defer proxy.Close()

			command := exec.CommandContext(t.Context(), witness, append(row.options, proxy.URL, "sleep", "1")...)
			command.Env = cleanEnvironment()
			out, err := command.CombinedOutput()
			require.Contains(t, string(out), row.says)
			require.Equal(t, strings.HasPrefix(row.says, "witness"), err != nil, "%s", out)
		})
	}
}

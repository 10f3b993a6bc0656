package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/cli/bench"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/tiered"
)

func TestObjectsCommands(t *testing.T) {
	t.Parallel()
	plane, dir := featuretest.New(t), t.TempDir()
	store, err := openObjectStore(dir)
	require.NoError(t, err)
	cluster, err := json.Marshal(bench.Cluster{Postgres: plane.URL, Brokers: make([]bench.Broker, 1), ObjectStore: dir})
	require.NoError(t, err)
	clusterFile := filepath.Join(t.TempDir(), "cluster.json")
	require.NoError(t, os.WriteFile(clusterFile, cluster, 0o600))
	objects := func(code int, command string, flags ...string) string {
		got := run(t, "", append([]string{"objects", command, "--cluster", clusterFile}, flags...)...)
		requireCode(t, code, got)
		return got.stdout + got.stderr
	}

	require.Contains(t, objects(0, "status"), "no queue is tiered")
	require.Contains(t, objects(0, "delete-delay"), "kept for 7d")
	require.Contains(t, objects(ExitUsage, "delete-delay", "0s"), "at least 10s")
	require.Contains(t, objects(0, "delete-delay", "1d"), "keep their longer delay")
	require.JSONEq(t, `{"deleteDelaySeconds": 86400}`, objects(0, "delete-delay", "--json"))
	testkit.RunSQL(t, testkit.ConnectTo(t, plane.URL), `update waggle.object_state set location = 's3://first-try'`)
	objects(0, "forget-store")
	requireCode(t, ExitUsage, run(t, "", "objects", "verify", "--database-url", plane.URL))

	item := broker.PushItem{Queue: "q", Partition: "p", Payload: []byte("1")}
	plane.Env.Broker.Push(t.Context(), defaultTenant, "", []broker.PushItem{item, item})
	name := tiered.Move(t, plane.URL, store, "q")
	require.Regexp(t, `(?s)q +tiered +0 B .*waggle objects adopt`, objects(0, "status"))
	require.Contains(t, objects(0, "adopt"), "adopted 1 object")
	require.Contains(t, objects(0, "status", "--json"), `"findings": []`)
	require.Contains(t, objects(0, "verify", "--read"), "0 missing or damaged")
	require.Contains(t, objects(ExitUsage, "verify", "--object-store", t.TempDir()), "WG0970")

	require.NoError(t, store.Delete(t.Context(), name))
	require.Regexp(t, `q +p +0-1 +missing +`+name, objects(ExitFailed, "verify"))
	require.Contains(t, objects(ExitFailed, "verify", "--json"), `"lastOffset": 1`)

	require.NoError(t, os.RemoveAll(dir))
	require.NoError(t, os.Mkdir(dir, 0o700))
	require.Contains(t, objects(ExitUsage, "adopt"), "WG0974")
	objects(0, "accept-store")
	objects(0, "adopt")

	var actions []string
	const audited = `select array_agg(action) from waggle.audit_entry`
	require.NoError(t, testkit.ConnectTo(t, plane.URL).QueryRow(t.Context(), audited).Scan(&actions))
	require.Subset(t, actions, []string{"objects.delete-delay", "objects.forget-store", "objects.adopt"})
	require.Contains(t, actions, "objects.accept-store")
}

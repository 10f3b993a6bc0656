package spool_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// These settings are those of testdata/0.3.0/write.sh.
const (
	releasedTenant = "11111111-2222-3333-4444-555555555555"
	releasedKey    = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
)

func TestFilesWrittenByARelease(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"0.3.0/plain", "0.3.0/encrypted"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture := filepath.Join("testdata", name)
			c := replayFixture(t, fixture)

			var pushed struct{ Items []client.Item }
			readJSON(t, filepath.Join(fixture, "../items.json"), &pushed)
			var results []client.PushResult
			readJSON(t, filepath.Join(fixture, "response.json"), &results)

			got := testkit.ReceiveMessages(t, c, "plain", 3)
			got = append(got, testkit.ReceiveMessages(t, c, "clés", 2)...)
			require.Len(t, got, len(pushed.Items))
			for i, item := range pushed.Items {
				require.Equal(t, results[i].MessageID, got[i].ID)
				require.Equal(t, results[i].TransactionID, got[i].TransactionID)
				require.Equal(t, string(item.Payload), string(got[i].Data))
				require.Equal(t, item.Key, got[i].Key)
				require.Equal(t, item.Headers, got[i].Headers)
				require.Equal(t, item.SchemaVersion, got[i].SchemaVersion)
			}
			require.Equal(t, "p", got[0].Partition)
		})
	}
}

// replayFixture has a new installation adopt and replay a copy of the fixture. It returns a client of its tenant.
func replayFixture(t *testing.T, fixture string) *client.Client {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(filepath.Join(dir, uuid.NewString()), os.DirFS(fixture)))
	clusterID, err := os.ReadFile(filepath.Join(fixture, "cluster-id"))
	require.NoError(t, err)

	brokers := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1, "WAGGLE_SPOOL_DIR="+dir,
		"WAGGLE_ENCRYPTION_KEY="+releasedKey, "WAGGLE_TENANCY_HEADER=1", "WAGGLE_TRUSTED_PROXY=1")
	c := testkit.NewClientOf(t, client.Config{URLs: brokers.URLs(), Tenant: releasedTenant})
	_, err = c.Admin().ReplaySpool(t.Context(), strings.TrimSpace(string(clusterID)))
	require.NoError(t, err)
	return c
}

func readJSON(t *testing.T, path string, into any) {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, into))
}

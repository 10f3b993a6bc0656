package node_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/client"
	"waggle/engine"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/node"
	"waggle/pg/pgtest"
)

var (
	dumpEncryptionKey = strings.Repeat("ab", 32)
	secretItems       = []client.Item{{Queue: "secrets", Payload: []byte("1")}}
)

// startEncrypting starts a broker with an encrypted queue. Nothing stops it after a failure, as if it drained for ever.
func startEncrypting(t *testing.T, database *pgtest.Database, spoolDir string) *node.Node {
	config := node.DefaultConfig("test")
	config.DatabaseURL = database.URL
	config.Name = "broker"
	config.Embedded = true
	config.MeshOff = true
	config.NeverLead = true
	config.Listen = ""
	config.DrainDelay = 0
	config.EncryptionKey = dumpEncryptionKey
	config.SpoolDir = spoolDir

	n, err := node.New(config, zap.NewNop())
	require.NoError(t, err)
	require.NoError(t, n.Start(t.Context()))
	t.Cleanup(func() { _ = n.Stop(context.Background()) })

	configured := callNode(n, "POST", "/api/v1/configure", `{"queue":"secrets","options":{"encryptionEnabled":true}}`)
	require.Equal(t, http.StatusOK, configured.Code, configured.Body)
	return n
}

func callNode(n *node.Node, method, path, body string) *httptest.ResponseRecorder {
	request := httptest.NewRequest(method, path, strings.NewReader(body))
	request.Host = "localhost"
	request.Header.Set("Content-Type", "application/json")
	response := httptest.NewRecorder()
	n.Handler().ServeHTTP(response, request)
	return response
}

func pushSecret(n *node.Node) string {
	return callNode(n, "POST", "/api/v1/push", `{"items":[{"queue":"secrets","payload":1}]}`).Body.String()
}

func TestABrokerRefusesAnotherClustersDump(t *testing.T) {
	t.Parallel()
	production := pgtest.New(t, pgtest.Finalized())
	require.NoError(t, startEncrypting(t, production, "").Stop(t.Context()))
	restore := testkit.Dump(t, production)

	for name, spoolDir := range map[string]string{"without a spool": "", "with a spool": t.TempDir()} {
		t.Run(name, func(t *testing.T) {
			staging := pgtest.New(t, pgtest.Finalized())
			n := startEncrypting(t, staging, spoolDir)
			require.Contains(t, pushSecret(n), `"queued"`)
			restore(staging)

			for range 20 {
				require.NotRegexp(t, `"queued"|"buffered"`, pushSecret(n))
			}
			const explained = "WG0106.*another cluster.*restart"
			require.Regexp(t, explained, pushSecret(n))
			for _, path := range []string{"/api/v1/pop/queue/secrets", "/api/v1/resources/queues", "/health/ready"} {
				response := callNode(n, "GET", path, "")
				assert.GreaterOrEqual(t, response.Code, http.StatusInternalServerError, path)
				assert.Regexp(t, explained, response.Body.String(), path)
			}
			require.ErrorContains(t, n.Run(t.Context()), "WG0106")

			testkit.AwaitSQL(t, testkit.ConnectTo(t, staging.URL), `not exists (select from waggle.segment)
				and (select count(*) from waggle.kafka_epoch) = 1`)
			records, err := filepath.Glob(filepath.Join(spoolDir, "installation-*"))
			require.NoError(t, err)
			require.Empty(t, records, "a start during an outage would spool for the old cluster")

			restarted := startEncrypting(t, staging, spoolDir)
			require.Contains(t, pushSecret(restarted), `"queued"`)
			require.Len(t, testkit.ReceiveMessages(t, restarted.Client(), "secrets", 1), 1)
		})
	}

	t.Run("pushes that were spooled before can be replayed", func(t *testing.T) {
		staging, spoolDir := pgtest.New(t, pgtest.Finalized()), t.TempDir()
		before, err := featuretest.Open(t, staging.URL, nil).Env.DB.EnsureInstallation(t.Context())
		require.NoError(t, err)
		n := startEncrypting(t, staging, spoolDir)
		require.NoError(t, n.Client().Admin().SetPushMaintenance(t.Context(), true))
		require.Contains(t, pushSecret(n), `"buffered"`)

		restore(staging)
		callNode(n, "GET", "/api/v1/pop/queue/secrets", "")
		require.Contains(t, pushSecret(n), "WG0106")
		require.Error(t, n.Run(t.Context()))

		restarted := startEncrypting(t, staging, spoolDir).Client()
		_, err = restarted.Admin().ReplaySpool(t.Context(), before.ClusterID.String())
		require.NoError(t, err)
		require.Len(t, testkit.ReceiveMessages(t, restarted, "secrets", 1), 1)
	})

	t.Run("an engine stops and says why", func(t *testing.T) {
		staging := pgtest.New(t, pgtest.Finalized())
		e, err := engine.Open(t.Context(), engine.Config{
			DatabaseURL: staging.URL, Logger: slog.New(slog.DiscardHandler),
			Configure: func(c *node.Config) { c.EncryptionKey, c.NeverLead = dumpEncryptionKey, true },
		})
		require.NoError(t, err)
		t.Cleanup(func() { _ = e.Close(context.Background()) })
		restore(staging)

		_, err = e.Client().Push(t.Context(), secretItems)
		require.Error(t, err)
		<-e.Done()
		require.ErrorContains(t, e.Close(t.Context()), "WG0106")

		_, err = e.Client().Push(t.Context(), secretItems)
		require.ErrorIs(t, err, client.ErrClosed)
		require.ErrorContains(t, err, "WG0106")
	})
}

func TestABrokerContinuesOnItsOwnDump(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	n := startEncrypting(t, database, "")
	testkit.Dump(t, database)(database)

	_, err := n.Client().Push(t.Context(), secretItems)
	require.NoError(t, err)
	require.Len(t, testkit.ReceiveMessages(t, n.Client(), "secrets", 1), 1)
}

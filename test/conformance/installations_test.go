package conformance

import (
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// Each kind of server gets one database with two installations. Their brokers have the same names.
func TestTwoInstallationsPassTheSuiteAtOnce(t *testing.T) {
	longtest.Require(t)
	if *urls != "" || *oddSettings {
		t.Skip("the flags already select a deployment")
	}

	flags := map[string][]string{"waggle": nil, "orders": nil}
	plain := map[string][]string{}
	kinds := map[string]*lazyServer{"urls": plainServer, "tenant-urls": tenantServer, "jwt-urls": jwtServer}
	for flag, kind := range kinds {
		database := pgtest.New(lifetime, pgtest.AllowDeadlocks(), pgtest.Empty(), pgtest.InSchema(""))
		for schema := range flags {
			settings := append(slices.Clone(kind.settings), "WAGGLE_SCHEMA="+schema)
			addresses, err := startBrokersOn(database.URL, database.URL, 2, settings)
			require.NoError(t, err)

			flags[schema] = append(flags[schema], "-"+flag+"="+strings.Join(addresses, ","))
			if kind == plainServer {
				plain[schema] = addresses
			}
		}
	}

	var suites sync.WaitGroup
	for schema, arguments := range flags {
		suites.Go(func() {
			suite := exec.CommandContext(t.Context(), os.Args[0], append(arguments, "-test.timeout=10m")...)
			output, err := suite.CombinedOutput()
			assert.NoError(t, err, "schema %s: %s", schema, output)
		})
	}
	suites.Wait()

	first, second := leaderOf(t, plain["waggle"]), leaderOf(t, plain["orders"])
	assert.NotEqual(t, first, second, "each installation has its own leader")
}

// leaderOf waits until the brokers agree on a leader, and returns its start ID.
func leaderOf(t *testing.T, addresses []string) (startID string) {
	t.Helper()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		named := map[string]bool{}
		for _, address := range addresses {
			response, err := http.Get(address + "/api/v1/cluster/leader")
			require.NoError(t, err)

			var leader struct{ StartID string }
			err = json.NewDecoder(response.Body).Decode(&leader)
			require.NoError(t, response.Body.Close())
			require.NoError(t, err)
			startID, named[leader.StartID] = leader.StartID, true
		}

		require.Len(t, named, 1)
		require.NotEmpty(t, startID)
	}, time.Minute, 50*time.Millisecond)
	return startID
}

package e2e_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestConfigureAndApplyOverrideDefaults(t *testing.T) {
	t.Parallel()
	// Each declaration has the maxBytes that results.
	for defaults, declarations := range map[string]map[string]int{
		"maxBytes=4096,retentionEnabled=true,completedRetentionSeconds=60": {
			`{"retryLimit":1}`: 4096, `{"maxBytes":0}`: 0, `{"compaction":true}`: 4096,
			`{"retentionEnabled":false}`: 0, `{"completedRetentionSeconds":0}`: 0,
			`{"retentionEnabled":false,"whenFull":"dropOldest"}`: 4096,
		},
		"maxBytes=4096,whenFull=dropOldest": {
			`{"compaction":true}`: 0, `{"compaction":true,"maxBytes":4096}`: 4096,
			`{"compaction":true,"whenFull":"dropOldest"}`: 4096,
		},
	} {
		database := pgtest.New(t, pgtest.Finalized()).URL
		url := testkit.StartCluster(t, database, 1, "WAGGLE_DEFAULT_QUEUE_OPTIONS="+defaults)[0].URL
		conn := testkit.ConnectTo(t, database)

		for declared, limit := range declarations {
			t.Run(declared, func(t *testing.T) {
				for _, mode := range []string{"merge", "replace"} {
					body := fmt.Sprintf(`{"queue":%q,"mode":%q,"options":%s}`, declared, mode, declared)
					got := testkit.Call(t, "POST", url+"/api/v1/configure", body)
					var answer struct{ Options struct{ MaxBytes int } }
					require.NoError(t, json.Unmarshal([]byte(got.Body), &answer))
					assert.Equal(t, 200, got.Status, got.Body)
					assert.Equal(t, limit, answer.Options.MaxBytes, mode)
				}

				shell := testkit.Shell{T: t, URL: url, Dir: t.TempDir()}
				shell.Write("file.yaml", fmt.Sprintf("queues: {%q: {options: %s}}", "applied"+declared, declared))
				shell.Run(0, "", "apply -f file.yaml")
				var stored int
				const read = `select coalesce(options ->> 'maxBytes', '0')::int from waggle.queue where name = $1`
				require.NoError(t, conn.QueryRow(t.Context(), read, "applied"+declared).Scan(&stored))
				require.Equal(t, limit, stored)
			})
		}
	}
}

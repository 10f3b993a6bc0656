package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/pg/pgtest"
)

func TestRepeatedDeclarationsKeepAPause(t *testing.T) {
	t.Parallel()
	q := serveEngine(t, pgtest.Finalized())

	t.Run("schedule put", func(t *testing.T) {
		const put = "schedule put daily --queue QUEUE --cron "
		require.NotContains(t, q.run(ExitDone, "", put+"@daily").stdout, "paused")
		q.run(ExitDone, "", "schedule pause daily")
		require.Contains(t, q.run(ExitDone, "", put+"@daily").stdout, "paused")
		require.Contains(t, q.run(ExitDone, "", put+"@weekly").stdout, "paused")

		require.NotContains(t, q.run(ExitDone, "", "schedule resume daily").stdout, "paused")
		require.NotContains(t, q.run(ExitDone, "", put+"@daily").stdout, "paused")
	})

	t.Run("replaced options", func(t *testing.T) {
		isPausedAfter := func(options map[string]any) any {
			request := client.Configuration{Queue: q.name, Options: options, Replace: true}
			configured, err := q.client.Configure(t.Context(), request)
			require.NoError(t, err)
			return configured.Options["paused"]
		}
		require.Equal(t, true, isPausedAfter(map[string]any{"paused": true}))
		require.Equal(t, true, isPausedAfter(map[string]any{"retryLimit": 5}))
		require.Equal(t, false, isPausedAfter(map[string]any{"paused": false}))
	})
}

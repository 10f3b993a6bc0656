package cli

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/pg/pgtest"
)

func TestApplyResumesAScheduleOnlyIfTheFileSaysSo(t *testing.T) {
	t.Parallel()
	q := serveEngine(t, pgtest.Finalized())
	q.run(ExitDone, "", "schedule put s --queue QUEUE --cron @daily")

	isPausedAfter := func(settings, commandAfterPreview string) bool {
		d := client.Declaration{Kind: client.DeclaredSchedule, Name: "s"}
		require.NoError(t, json.Unmarshal([]byte(settings), &d.Settings))
		preview, err := q.client.Admin().PreviewDeclaration(t.Context(), d, 0)
		require.NoError(t, err)

		q.run(ExitDone, "", commandAfterPreview)
		require.NoError(t, q.client.Admin().ApplyDeclaration(t.Context(), d, preview))
		schedule, err := q.client.Schedule(t.Context(), "s")
		require.NoError(t, err)
		return schedule.Paused
	}
	require.True(t, isPausedAfter(`{"cron":"@weekly"}`, "schedule pause s"))
	require.True(t, isPausedAfter(`{"cron":"@yearly"}`, "schedule get s"))
	require.False(t, isPausedAfter(`{"paused":false}`, "schedule get s"))
}

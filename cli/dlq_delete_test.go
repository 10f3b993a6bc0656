package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

func TestDeleteTakesOnlyTheMatchingDeadLetters(t *testing.T) {
	t.Parallel()
	q := serveEngine(t, pgtest.Finalized())
	q.configure(ExitDone, "--delivery key --from beginning")
	q.push("a", "b", "c")
	for _, cause := range []string{"timeout", "refused", "timeout"} {
		q.run(ExitDone, q.pop("--delivery key --limit 1"), "ack --status dlq --error "+cause)
	}

	q.run(ExitUsage, "", "dlq delete QUEUE --contains=")
	q.run(ExitUsage, "", "dlq delete QUEUE --task=")
	requireCode(t, ExitUsage, run(t, "", "dlq", "delete", q.name, "--contains", " ", "--url", q.url))
	require.Contains(t, q.run(ExitDone, "", "dlq delete QUEUE --task resize").stdout, "deleted 0 ")
	require.Contains(t, q.run(ExitDone, "", "dlq delete QUEUE --contains timeout").stdout, "deleted 2 ")
	require.Contains(t, q.run(ExitDone, "", "dlq list QUEUE").stdout, "refused")

	for command, code := range map[string]int{"dlq list ": ExitFailed, "dlq delete ": ExitDone} {
		require.Contains(t, q.run(code, "", command+"typo").stderr, "no such queue")
		require.Regexp(t, "no such .*group", q.run(code, "", command+"QUEUE --group typo").stderr)
	}
}

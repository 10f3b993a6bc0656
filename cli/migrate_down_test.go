package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

func TestMigrateDownSaysWhatItDropsAndKeeps(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t, pgtest.Finalized())
	down := func(args ...string) string {
		args = append([]string{"migrate", "down", "--target-version", "13", "--database-url", db.URL}, args...)
		got := run(t, "", args...)
		requireCode(t, ExitDone, got)
		return got.stdout
	}

	db.Administer(t, `grant insert on waggle.outbox to public`)
	output := down()
	require.Contains(t, output, "dropped table waggle.source_key\n")
	require.Contains(t, output, "kept table waggle.outbox: it has grants\nrows in waggle.outbox are not relayed")
	require.JSONEq(t, `{"before": 13, "after": 13, "applied": [], "dropped": [],
		"kept": [{"name": "waggle.outbox", "reason": "it has grants"}]}`, down("--output", "json"))

	db.Administer(t, `revoke insert on waggle.outbox from public`)
	require.Contains(t, down(), "dropped table waggle.outbox\ninserts into waggle.outbox fail")
}

package submission_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/submission"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

func TestAClaimIsHeldUntilItIsFinishedOrReleased(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	ctx, log := t.Context(), submission.NewLog(featuretest.Open(t, database, nil).Env.DB)
	requireOutcome := func(id, want string) {
		t.Helper()
		outcome, err := log.Claim(ctx, id)
		require.NoError(t, err)
		require.Equal(t, want, outcome)
	}

	conn := testkit.Connections(t, database, 1)[0]
	testkit.RunSQL(t, conn, `insert into waggle.kv (tenant, namespace, key, value, version, updated_at)
		select $1, 'submitted forms', key, 'foreign', 1, now() from unnest('{a,b}'::text[]) key`, broker.DefaultTenant)

	requireOutcome("a", "")
	requireOutcome("b", "")
	brief, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, err := log.Claim(brief, "a")
	require.ErrorIs(t, err, submission.ErrUnfinished)

	require.NoError(t, log.Finish(ctx, "a", "done"))
	require.NoError(t, log.Release(ctx, "b"))
	requireOutcome("a", "done")
	requireOutcome("b", "")

	testkit.AwaitSQL(t, conn, `(select count(*) = 2 from waggle.kv where value = 'foreign')`)
	testkit.AwaitSQL(t, conn, `(select count(*) = 2 from waggle.kv where expires_at > now() + interval '23 hours')`)
}

package lockout_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/feature/lockout"
	"waggle/internal/storage/compat"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func TestAFirstUseWaitsForOlderBrokersAndThenLocksThemOut(t *testing.T) {
	t.Parallel()
	url := pgtest.New(t, pgtest.Finalized()).URL
	plane := featuretest.Open(t, url, nil)
	plane.LowerFloor(t)
	flows := compat.Named("flows")
	require.NoError(t, plane.AdmitRelease(t, "0.5.0"))

	err := lockout.Require(t.Context(), plane.Env, flows)
	require.ErrorContains(t, err, "which runs 0.5.0")
	require.NoError(t, plane.AdmitRelease(t, "0.5.0"), "a refused use locks nobody out")

	testkit.RunSQL(t, testkit.ConnectTo(t, url), "update waggle.broker set left_at = now()")
	require.NoError(t, lockout.Require(t.Context(), plane.Env, flows))
	require.ErrorContains(t, plane.AdmitRelease(t, "0.5.0"), schema.CodeDatabaseNewer)
	require.NoError(t, plane.AdmitRelease(t, "0.6.0"))
}

package flow

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg/schema"
)

func TestAFlowLocksOutReleasesWithoutFlows(t *testing.T) {
	f := newFixture(t)
	f.LowerFloor(t)
	f.submit(planOf("a 1"))

	require.ErrorContains(t, f.AdmitRelease(t, "0.5.0"), schema.CodeDatabaseNewer)
	require.NoError(t, f.AdmitRelease(t, "0.6.0"))
}

func TestAFlowIsRefusedBesideAReleaseWithoutFlows(t *testing.T) {
	f := newFixture(t)
	f.LowerFloor(t)
	require.NoError(t, f.AdmitRelease(t, "0.5.0"))

	_, err := f.Submit(t.Context(), tenant, "ana", planOf("a 1"))
	require.ErrorContains(t, err, "upgrade old, which runs 0.5.0")
	require.NoError(t, f.AdmitRelease(t, "0.5.0"))
}

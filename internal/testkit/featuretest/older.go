package featuretest

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/pg"
	"waggle/pg/schema"
)

// AdmitRelease registers a broker of an earlier release, as its start would. The error is that of the version gate.
func (p *Plane) AdmitRelease(t testing.TB, version string) error {
	t.Helper()
	for _, release := range schema.Releases {
		if release.Version == version {
			broker := pg.Registration{StartID: uuid.New(), Name: "old", Build: release.Build}
			return p.Env.DB.Admit(t.Context(), broker)
		}
	}

	require.FailNow(t, "there is no release "+version)
	return nil
}

// LowerFloor admits release 0.5.0 again, as a database does that release 0.6.0 has finalized.
func (p *Plane) LowerFloor(t testing.TB) {
	t.Helper()
	_, err := p.Env.DB.Pool().Exec(t.Context(), "update waggle.gate set system_floor = 26")
	require.NoError(t, err)
}

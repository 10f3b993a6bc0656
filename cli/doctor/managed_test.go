package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

func TestRestrictedDatabase(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	db.SimulateAurora(t)
	require.False(t, examine(t, Config{DirectURL: db.URL}).Has("database-unfit", "database-unreachable", "cannot-terminate-sessions"))
	for setting, remedy := range map[string]string{
		"role = " + pgtest.Role:  "GRANT pg_signal_backend TO " + pgtest.Role,
		"track_activities = off": "SET track_activities = on",
	} {
		_, url := db.NewLogin(t, setting)
		require.Contains(t, requireFinding(t, examine(t, Config{DirectURL: url}), "cannot-terminate-sessions").Remedy, remedy)
	}
	db.Administer(t, "revoke all on pg_locks, pg_settings, pg_stat_activity from public")
	require.Contains(t, requireFinding(t, examine(t, Config{DirectURL: db.URL}), "database-unfit").Remedy,
		"GRANT SELECT ON pg_catalog.pg_locks TO "+pgtest.Role)
}

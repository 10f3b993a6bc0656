package pg_test

import (
	"fmt"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/storage/connshare"
	"waggle/pg"
	"waggle/pg/cluster"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func TestTheCensusCountsBrokersAndTheLowestLimit(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	role, url := database.NewLogin(t)
	db, err := pg.Open(t.Context(), pg.Config{URL: url, Passive: true})
	require.NoError(t, err)
	t.Cleanup(db.Close)

	admit := func(r cluster.Registration) error {
		r.StartID, r.Build = uuid.New(), schema.ThisBuild("test")
		return cluster.Admit(t.Context(), db, r)
	}
	census := func() connshare.Census {
		c, err := db.ConnectionCensus(t.Context())
		require.NoError(t, err)
		return c
	}
	for _, r := range []cluster.Registration{
		{Name: "restarted", HTTP: "http://a"},
		{Name: "restarted", HTTP: "http://a"},
		{Name: "embedded"},
		{Name: "embedded"},
		{Name: "fixed", Connections: 7},
		{Name: "left"},
		{Name: "lost"},
	} {
		require.NoError(t, admit(r))
	}
	database.Administer(t, fmt.Sprintf(`
		update waggle.broker set seen_at = now() + interval '1 hour', started_at = now() - interval '1 hour';
		update waggle.broker set left_at = now() where name = 'left';
		update waggle.broker set seen_at = now() - interval '1 hour' where name = 'lost';
		alter database %q connection limit 60`, database.Name))
	require.Equal(t, 60, census().Allowed)

	database.Administer(t, fmt.Sprintf("alter role %q connection limit 8", role))
	require.Equal(t, connshare.Census{Allowed: 8, Free: 7, Dividing: 3, Fixed: 7, Largest: 7}, census())

	require.NoError(t, admit(cluster.Registration{Name: "first", WaitsForRoom: true}))
	require.ErrorIs(t, admit(cluster.Registration{Name: "second", WaitsForRoom: true}), pg.ErrNoRoom)
	require.NoError(t, admit(cluster.Registration{Name: "second"}))
}

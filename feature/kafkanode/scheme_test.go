package kafkanode

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func TestTheIDsSwitchAfterAQuietPeriod(t *testing.T) {
	t.Parallel()
	url := pgtest.New(t, pgtest.Finalized()).URL
	db := featuretest.Open(t, url, nil).Env.DB
	conn := testkit.ConnectTo(t, url)
	old := pg.Registration{StartID: uuid.New(), Name: "old", Build: schema.ThisBuild("test")}
	require.NoError(t, db.Admit(t.Context(), old))

	for change, switches := range map[string]bool{
		"draining = true":                         false,
		"left_at = now() - interval '10 seconds'": true,
		"left_at = now() + interval '1 hour'":     true,
		"kafka = null":                            true,
		"system_knows = 27":                       true,
	} {
		testkit.RunSQL(t, conn, "update waggle.broker set system_knows = 26, kafka = 'a:1', left_at = now()")
		testkit.RunSQL(t, conn, "update waggle.broker set "+change)
		began := time.Now()

		first, err := FirstScheme(t.Context(), db, true)
		require.NoError(t, err)
		require.Equal(t, switches, first.Assigned, change)

		next, err := Scheme{}.Next(t.Context(), db, true)
		require.NoError(t, err)
		require.Equal(t, switches, next.Assigned, change)
		require.Equal(t, switches, next.AgreedAt.Sub(began) >= Spread, change)
	}

	began := time.Now()
	testkit.RunSQL(t, conn,
		"update waggle.broker set system_knows = 26, kafka = 'a:1', left_at = now() - interval '10s'")
	first, err := FirstScheme(t.Context(), db, true)
	require.NoError(t, err)
	require.GreaterOrEqual(t, first.AgreedAt.Sub(began), Spread, "a broker that starts during the switch waits too")

	testkit.RunSQL(t, conn, "delete from waggle.broker")
	first, err = FirstScheme(t.Context(), db, true)
	require.NoError(t, err)
	require.False(t, first.AgreedAt.After(time.Now()), "an ordinary start does not wait")
}

func TestAnEarlierBrokerSwitchesTheIDsBackAtOnce(t *testing.T) {
	t.Parallel()
	began := time.Now()
	back, err := Scheme{Assigned: true}.Next(t.Context(), nil, false)
	require.NoError(t, err)
	require.False(t, back.Assigned)
	require.GreaterOrEqual(t, back.AgreedAt.Sub(began), Spread)

	same, err := back.Next(t.Context(), nil, false)
	require.NoError(t, err)
	require.Equal(t, back, same)
}

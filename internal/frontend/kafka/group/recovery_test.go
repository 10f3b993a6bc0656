package group_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/frontend/kafka/kafkatest"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

func TestRestartThatNoBrokerNoticedCausesNoRebalance(t *testing.T) {
	t.Parallel()
	server := pgtest.NewServer(t, nil)
	plane := featuretest.New(t, pgtest.On(server))
	f := fixtureOn(t, kafkatest.On(t, []*featuretest.Plane{plane}))
	members := f.stable(2)
	require.Zero(t, members[0].commit(0, 5))

	// The database is away for longer than the sessions. The members' own broker would know that, but a monitor may
	// ask any other.
	f.pass(time.Hour)
	server.Stop()
	server.Start()
	f.db = f.connect()

	require.Equal(t, "Stable", f.describe().State)
	for _, m := range members {
		require.Zero(t, m.heartbeat())
	}
	require.EqualValues(t, 5, f.offset(0).Offset)
}

package group_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/frontend/kafka/kafkatest"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/wiretap"
	"waggle/pg/pgtest"
)

func TestAHeartbeatTakesOneRoundTrip(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	tap := wiretap.New(t, database.URL)
	cluster := kafkatest.On(t, []*featuretest.Plane{featuretest.Open(t, tap.URL(), nil)})
	cluster.URL = database.URL
	f := fixtureOn(t, cluster)
	m := f.stable(1)[0]
	f.exec(`update waggle.kafka_group set check_at = now() + interval '1 hour'`)
	f.exec(`update waggle.kafka_member set seen_at = now() - interval '1 minute'`)

	tap.Take()
	require.Zero(t, m.heartbeat())
	trips := tap.Take().With("heartbeat", "commit")
	require.Equal(t, wiretap.Trips{{"fence", "flush_gate", "heartbeat"}}, trips)
	require.Zero(t, f.number(`select count(*) from waggle.kafka_member where seen_at < now() - interval '59 seconds'`))
}

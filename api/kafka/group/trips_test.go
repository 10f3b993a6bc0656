package group_test

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/api/kafka/group/store"
	"waggle/api/kafka/kafkatest"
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
	members := f.stable(2)
	const checked = `select count(*) from waggle.kafka_group where check_at > now()`
	const renewed = `select count(*) from waggle.kafka_member where seen_at > now() - interval '9 minutes'`
	oneTrip := wiretap.Trips{{"fence", "flush_gate", "heartbeat"}}
	f.exec(`update waggle.kafka_member set session_timeout = '20 minutes', seen_at = now() - interval '10 minutes'`)

	// The check of the group's deadlines is due, and finds that none has passed.
	f.exec(`update waggle.kafka_group set check_at = now()`)
	tap.Take()
	require.Zero(t, members[0].heartbeat())
	require.Equal(t, oneTrip, tap.Take().With("heartbeat", "commit"))
	require.EqualValues(t, 1, f.number(checked))
	require.EqualValues(t, 1, f.number(renewed))

	require.Zero(t, members[0].heartbeat())
	require.Equal(t, oneTrip, tap.Take().With("heartbeat", "commit"))

	f.pass(10 * time.Minute)
	requireCode(t, kerr.RebalanceInProgress, members[0].heartbeat()) // the silent member's session has ended
}

func TestAHeartbeatPostponesNoCheckThatItCannotDecide(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	m := f.stable(1)[0]
	beats := []store.Beat{{Key: store.Key{Tenant: f.tenant, Name: groupID}, MemberID: m.id}}
	due := func() bool {
		renewals, err := store.Heartbeat(t.Context(), f.Brokers[0].Env.DB, beats)
		require.NoError(t, err)
		return renewals[0].Due
	}

	f.exec(`update waggle.kafka_member set session_timeout = '20 minutes'`)
	f.exec(`update waggle.kafka_group set check_at = now(), deadline = now()`)
	require.True(t, due(), "the group awaits a sync")

	f.exec(`update waggle.kafka_group set deadline = null`)
	_, release := f.hold(`select from waggle.kafka_group for share`)
	require.True(t, due(), "a commit holds the group")
	release()

	other := uuid.New()
	f.exec(`insert into waggle.kafka_group (tenant, name) values ($1, $2)`, other, groupID)
	require.False(t, due())
	require.Zero(t, f.number(`select count(*) from waggle.kafka_group where tenant = $1 and check_at > now()`, other))
}

package group_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/api/kafka/kafkatest"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

func TestRestartThatNoBrokerNoticedCausesNoRebalance(t *testing.T) {
	longtest.SkipIfShort(t)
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

func TestWaitingMembersDoNotHoldUpAShutdown(t *testing.T) {
	t.Parallel()
	f := fixtureOn(t, kafkatest.New(t, 3))
	leader := f.stable(1)[0]
	leader.Conn = kafkatest.Dial(t, f.Brokers[0].Address)
	follower := f.member()
	follower.getID()

	follower.Conn = kafkatest.Dial(t, f.Brokers[1].Address)
	follower.Send(follower.joinRequest())
	eventually(t, func() bool { return leader.heartbeat() == kerr.RebalanceInProgress.Code })
	f.Brokers[1].Server.Drain()
	requireCode(t, kerr.CoordinatorNotAvailable, follower.joined().ErrorCode)

	// The member keeps its place, and goes on at another broker.
	require.Len(t, leader.join().Members, 2)
	follower.Conn = kafkatest.Dial(t, f.Brokers[2].Address)
	require.Zero(t, follower.join().ErrorCode)

	follower.Send(follower.syncRequest(leader))
	eventually(t, func() bool { return f.number(`select count(*) from waggle.kafka_member where synced`) == 1 })
	f.Brokers[2].Server.Drain()
	requireCode(t, kerr.CoordinatorNotAvailable, follower.synced().ErrorCode)
}

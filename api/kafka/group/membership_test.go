package group_test

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/group/state"
	"waggle/api/kafka/group/store"
	"waggle/api/kafka/kafkatest"
	"waggle/broker"
	"waggle/internal/testkit/longtest"
)

// counted sums a counter over its labels and the brokers.
func (f *fixture) counted(name string) (sum float64) {
	for _, b := range f.Brokers {
		families, err := b.Env.Registerer.(prometheus.Gatherer).Gather()
		require.NoError(f.t, err)
		for _, family := range families {
			for _, metric := range family.GetMetric() {
				if family.GetName() == name {
					sum += metric.GetCounter().GetValue()
				}
			}
		}
	}
	return sum
}

func TestRebalanceAcrossBrokers(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	leader := f.stable(1)[0]

	// Version 0 needs no member ID, and has no rebalance timeout.
	follower := f.member()
	old := follower.joinRequest()
	old.Version = 0
	follower.Send(old)
	eventually(t, func() bool { return leader.heartbeat() == kerr.RebalanceInProgress.Code })
	require.Equal(t, "PreparingRebalance", f.describe().State)

	led := leader.join()
	followed := follower.Receive(old).(*kmsg.JoinGroupResponse)
	follower.id, follower.generation = followed.MemberID, followed.Generation
	require.Equal(t, leader.id, followed.LeaderID)
	require.Equal(t, led.Generation, followed.Generation)
	require.Empty(t, followed.Members)
	require.Len(t, led.Members, 2)
	require.Equal(t, old.Protocols[0].Metadata, led.Members[1].ProtocolMetadata)

	follower.Send(follower.syncRequest(leader))
	leader.Send(leader.syncRequest(follower))
	require.Empty(t, leader.synced().MemberAssignment)
	require.Equal(t, allPartitions(), follower.synced().MemberAssignment)

	described := f.describe()
	require.Equal(t, "Stable", described.State)
	require.Equal(t, "range", described.Protocol)
	require.Equal(t, "test", described.Members[1].ClientID)
	require.Equal(t, allPartitions(), described.Members[1].MemberAssignment)
	require.EqualValues(t, 2, f.counted("waggle_kafka_rebalances_total"))

	// The loss of a broker is none of the group's business.
	f.Brokers[1].Server.Close()
	follower.Conn = kafkatest.Dial(t, f.Brokers[0].Address)
	require.Zero(t, follower.heartbeat())
	require.Zero(t, follower.leave())
	requireCode(t, kerr.UnknownMemberID, follower.leave())
}

func TestSilentMemberExpires(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	members := f.stable(2)
	live, silent := members[0], members[1]

	f.pass(6 * time.Minute)
	require.Zero(t, live.heartbeat())
	f.pass(6 * time.Minute)
	requireCode(t, kerr.RebalanceInProgress, live.heartbeat())
	requireCode(t, kerr.UnknownMemberID, silent.heartbeat())
	requireCode(t, kerr.UnknownMemberID, silent.commit(0, 1))
	require.EqualValues(t, 1, f.counted("waggle_kafka_members_expired_total"))

	// Once all are gone, a client without a member may commit.
	f.pass(11 * time.Minute)
	require.Zero(t, f.member().commit(0, 1))
}

func TestWaitingJoinStaysAliveUntilTheRebalanceTimesOut(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	stuck := f.stable(1)[0]
	waiting := f.member()
	waiting.session = state.MinSession
	waiting.getID()
	waiting.Send(waiting.joinRequest())
	eventually(t, func() bool { return stuck.heartbeat() == kerr.RebalanceInProgress.Code })

	// The waiter goes on renewing its session as often as it would for a short one.
	f.exec(`update waggle.kafka_member set session_timeout = '1h', seen_at = now() - interval '58m' where id = $1`,
		waiting.id)
	eventually(t, func() bool {
		return f.number(`select count(*) from waggle.kafka_member where seen_at < now() - interval '50m'`) == 0
	})

	f.pass(5 * time.Minute)
	joined := waiting.joined()
	require.Equal(t, waiting.id, joined.LeaderID)
	require.Len(t, joined.Members, 1)
	requireCode(t, kerr.UnknownMemberID, stuck.heartbeat())
}

func TestRestartedStaticMemberFencesItsPredecessor(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	old, restarted := f.member(), f.member()
	old.instance, restarted.instance = new("host"), new("host")
	f.rebalance(old)

	joined := restarted.join()
	require.True(t, joined.SkipAssignment)
	require.Equal(t, old.generation, joined.Generation)
	require.Equal(t, "host", *joined.Members[0].InstanceID)
	restarted.Send(restarted.syncRequest(old))
	require.Equal(t, allPartitions(), restarted.synced().MemberAssignment)
	require.Zero(t, restarted.commit(0, 1))

	requireCode(t, kerr.FencedInstanceID, old.heartbeat())
	requireCode(t, kerr.FencedInstanceID, old.commit(0, 2))
	requireCode(t, kerr.FencedInstanceID, old.join().ErrorCode)
	old.Send(old.syncRequest(old))
	requireCode(t, kerr.FencedInstanceID, old.synced().ErrorCode)

	leaving := []kmsg.LeaveGroupRequestMember{{MemberID: old.id, InstanceID: old.instance}, {InstanceID: old.instance}}
	request := &kmsg.LeaveGroupRequest{Version: 5, Group: groupID, Members: leaving}
	left := kafkatest.Do[*kmsg.LeaveGroupResponse](old.Conn, request)
	requireCode(t, kerr.FencedInstanceID, left.Members[0].ErrorCode)
	require.Zero(t, left.Members[1].ErrorCode)
	require.Equal(t, "Empty", f.describe().State)
}

func TestRefusedJoinsAndSyncs(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	leader := f.stable(1)[0]
	_, err := f.broker.ConfigureGroup(t.Context(), broker.ConfigureGroupRequest{
		Tenant: f.tenant, Queue: topic, Group: "jobs", Delivery: new(broker.PerKey),
	})
	require.NoError(t, err)

	type join = kmsg.JoinGroupRequest
	large := make([]byte, state.MaxMemberBytes+1)
	for i, c := range []struct {
		want   *kerr.Error
		change func(*join)
	}{
		{kerr.InvalidGroupID, func(r *join) { r.Group = "" }},
		{kerr.InvalidGroupID, func(r *join) { r.Group = "a\x00" }},
		{kerr.InvalidGroupID, func(r *join) { r.Group = "a\xff" }},
		{kerr.InvalidGroupID, func(r *join) { r.Group = strings.Repeat("a", 1025) }},
		{kerr.InvalidGroupID, func(r *join) { r.Group = broker.QueueMode }},
		{kerr.InvalidSessionTimeout, func(r *join) { r.SessionTimeoutMillis = 5999 }},
		{kerr.InvalidSessionTimeout, func(r *join) { r.SessionTimeoutMillis = 1_800_001 }},
		{kerr.UnknownMemberID, func(r *join) { r.MemberID = "stranger" }},
		{kerr.UnknownMemberID, func(r *join) { r.MemberID = "\x00" }},
		{kerr.UnknownMemberID, func(r *join) { r.Group, r.MemberID = "other", leader.id }},
		{kerr.InvalidRequest, func(r *join) { r.InstanceID = new("\xff") }},
		{kerr.InvalidRequest, func(r *join) { r.Protocols[0].Metadata = large }},
		{kerr.InvalidRequest, func(r *join) { r.Protocols = make([]kmsg.JoinGroupRequestProtocol, 17) }},
		{kerr.InconsistentGroupProtocol, func(r *join) { r.Protocols = nil }},
		{kerr.InconsistentGroupProtocol, func(r *join) { r.Protocols[0].Name = "other" }},
		{kerr.InconsistentGroupProtocol, func(r *join) { r.ProtocolType = "connect" }},
		{kerr.InconsistentGroupProtocol, func(r *join) { r.Group, r.ProtocolType = "other", "\x00" }},
		{kerr.InconsistentGroupProtocol, func(r *join) { r.Group = "jobs" }},
	} {
		request := (&member{session: time.Minute}).joinRequest()
		c.change(request)
		require.Equal(t, c.want.Code, kafkatest.Do[*kmsg.JoinGroupResponse](leader.Conn, request).ErrorCode, i)
	}

	type sync = kmsg.SyncGroupRequest
	for want, change := range map[*kerr.Error]func(*sync){
		kerr.IllegalGeneration:         func(r *sync) { r.Generation++ },
		kerr.UnknownMemberID:           func(r *sync) { r.MemberID = "stranger" },
		kerr.InvalidGroupID:            func(r *sync) { r.Group = "\x00" },
		kerr.InconsistentGroupProtocol: func(r *sync) { r.Protocol = new("other") },
		kerr.InvalidRequest:            func(r *sync) { r.GroupAssignment[0].MemberAssignment = large },
	} {
		request := leader.syncRequest(leader)
		change(request)
		leader.Send(request)
		requireCode(t, want, leader.synced().ErrorCode)
	}
	require.Zero(t, leader.heartbeat())

	commit := f.member().commitRequest(0, 1, "")
	commit.Group = "jobs"
	leader.Send(commit)
	requireCode(t, kerr.InconsistentGroupProtocol, leader.committed())

	f.exec(`insert into waggle.kafka_group (tenant, name) select $1, n::text from generate_series(2, $2::int) n`,
		f.tenant, store.MaxGroups)
	extra := f.member().joinRequest()
	extra.Group = "extra"
	requireCode(t, kerr.PolicyViolation, kafkatest.Do[*kmsg.JoinGroupResponse](leader.Conn, extra).ErrorCode)
}

func TestFindCoordinator(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	single := &kmsg.FindCoordinatorRequest{CoordinatorKey: groupID}
	batched := &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{groupID, "other"}}
	first := kafkatest.Do[*kmsg.FindCoordinatorResponse](f.dial(), single)
	second := kafkatest.Do[*kmsg.FindCoordinatorResponse](f.dial(), batched)
	require.Positive(t, first.Port)
	require.Equal(t, first.Port, second.Coordinators[0].Port)

	single.Version, single.CoordinatorType, batched.CoordinatorType = 3, 1, 1
	first = kafkatest.Do[*kmsg.FindCoordinatorResponse](f.dial(), single)
	second = kafkatest.Do[*kmsg.FindCoordinatorResponse](f.dial(), batched)
	require.Positive(t, first.Port)
	require.Equal(t, first.Port, second.Coordinators[0].Port)
}

func TestLargestGroupRebalances(t *testing.T) {
	longtest.Require(t)
	f := newFixture(t)
	f.stable(state.MaxMembers)
	require.Len(t, f.describe().Members, state.MaxMembers)
	requireCode(t, kerr.GroupMaxSizeReached, f.member().join().ErrorCode)
}

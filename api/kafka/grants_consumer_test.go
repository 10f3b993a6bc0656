package kafka_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/internal/domain/keyset"
	"waggle/internal/testkit/featuretest"
)

func TestGrantsAndTenantsConfineTheConsumerProtocol(t *testing.T) {
	t.Parallel()
	cluster := newSharedCluster(t, featuretest.New(t))
	own, foreign := cluster.newAssets(t, "own"), cluster.newAssets(t, "foreign")
	owner := cluster.team(t, "owner", "consume:own", "inspect:foreign", "consume:foreign@elsewhere")
	team := cluster.team(t, "team", "manage:foreign")
	tenant := cluster.logIn(t, keyset.Key{Role: "admin", Tenant: saslOther})
	tenant.expect(nil, own, kmsg.CreateTopics)

	join := own.request(kmsg.ConsumerGroupHeartbeat).(*kmsg.ConsumerGroupHeartbeatRequest)
	join.SubscribedTopicNames = nil
	join.SubscribedTopicRegex = new(".*")
	joined := owner.do(join).(*kmsg.ConsumerGroupHeartbeatResponse)
	require.Zero(t, joined.ErrorCode)
	require.Len(t, joined.Assignment.Topics, 1, "a pattern matches only what is granted for this group")
	require.EqualValues(t, own.topicID, joined.Assignment.Topics[0].TopicID)

	send := func(conn teamConn, request kmsg.Request) error {
		_, err := outcomeOf(t, conn.do(request))
		return err
	}
	beat := func(epoch int32) *kmsg.ConsumerGroupHeartbeatRequest {
		return &kmsg.ConsumerGroupHeartbeatRequest{
			Group: join.Group, MemberID: join.MemberID, MemberEpoch: epoch, RebalanceTimeoutMillis: -1,
		}
	}
	acknowledge := beat(joined.MemberEpoch)
	acknowledge.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: own.topicID, Partitions: []int32{0}}}
	require.NoError(t, send(owner, acknowledge))
	before, err := owner.run(own, kmsg.ConsumerGroupDescribe)
	require.NoError(t, err)

	resubscribe := beat(joined.MemberEpoch)
	resubscribe.SubscribedTopicNames = []string{foreign.topic}
	require.Equal(t, errTopicDenied, send(owner, resubscribe))

	reader := cluster.logIn(t, keyset.Key{Role: "read-only", Tenant: saslOwn})
	for _, request := range []kmsg.Request{beat(joined.MemberEpoch), beat(-1), resubscribe} {
		require.NoError(t, send(owner, beat(joined.MemberEpoch)), "this keeps the group in the cache")
		require.Equal(t, errGroupDenied, send(team, request))
		require.Equal(t, errGroupDenied, send(reader, request))
		require.Contains(t, []error{kerr.UnknownMemberID, kerr.GroupIDNotFound}, send(tenant, request))
	}

	second := *join
	second.MemberID = "second"
	require.Equal(t, errGroupDenied, send(team, join))
	require.Equal(t, errGroupDenied, send(team, &second))
	team.expect(errGroupDenied, own.on(foreign.topic), kmsg.ConsumerGroupHeartbeat, kmsg.ConsumerGroupDescribe)

	asMember := foreign.on(foreign.topic)
	asMember.group, asMember.member, asMember.generation = join.Group, join.MemberID, joined.MemberEpoch
	team.expect(errGroupDenied, asMember, kmsg.OffsetCommit, kmsg.DescribeGroups)
	owner.expect(nil, asMember.on(own.topic), kmsg.OffsetCommit)

	wanted := kmsg.OffsetFetchRequestGroup{Group: join.Group, MemberID: &join.MemberID, MemberEpoch: joined.MemberEpoch}
	fetch := &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{wanted}}
	for conn, topics := range map[teamConn]int{owner: 1, team: 0, tenant: 0} {
		require.Len(t, conn.do(fetch).(*kmsg.OffsetFetchResponse).Groups[0].Topics, topics)
	}

	// The other tenant gets a group of its own, with its own topic.
	tenant.expect(kerr.GroupIDNotFound, own, kmsg.ConsumerGroupDescribe)
	separate := tenant.do(join).(*kmsg.ConsumerGroupHeartbeatResponse).Assignment.Topics
	require.Len(t, separate, 1)
	require.NotEqualValues(t, own.topicID, separate[0].TopicID)

	after, _ := owner.run(own, kmsg.ConsumerGroupDescribe)
	require.Equal(t, before, after)
}

// A topic that does not exist yet resolves alike for every sender, so nothing else takes this heartbeat past the cache.
func TestGrantsApplyToCachedHeartbeats(t *testing.T) {
	t.Parallel()
	cluster := newSharedCluster(t, featuretest.New(t))
	owner, team := cluster.team(t, "owner", "consume:later"), cluster.team(t, "team", "consume:other")
	a := namedAssets("later")
	joined := owner.do(a.request(kmsg.ConsumerGroupHeartbeat)).(*kmsg.ConsumerGroupHeartbeatResponse)

	beat := &kmsg.ConsumerGroupHeartbeatRequest{
		Group: a.consumerGroup(), MemberID: *joined.MemberID, MemberEpoch: joined.MemberEpoch,
		RebalanceTimeoutMillis: -1,
	}
	require.Zero(t, owner.do(beat).(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode)
	require.Equal(t, errGroupDenied.Code, team.do(beat).(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode)
}

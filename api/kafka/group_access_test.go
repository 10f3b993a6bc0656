package kafka

import (
	"context"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/auth"
	"waggle/broker"
	adminstore "waggle/feature/admin/store"
	"waggle/internal/testkit/featuretest"
)

// groupBench calls the group handlers as any sender. Each tenant has the topic t, and every request is for the group g.
type groupBench struct {
	t     *testing.T
	plane *featuretest.Plane
	apis  map[int16]api
}

func newGroupBench(t *testing.T, tenants ...uuid.UUID) *groupBench {
	plane := featuretest.New(t)
	s := &Server{env: plane.Env, log: plane.Env.Logger, apis: map[int16]api{}}
	ctx, stop := context.WithCancel(t.Context())
	s.add(s.transactionAPIs()...)
	s.add(s.produceAPIs(ctx)...)
	s.add(s.groupAPIs(ctx)...)
	t.Cleanup(s.running.Wait)
	t.Cleanup(stop)

	for _, tenant := range tenants {
		_, err := plane.Env.Broker.CreateTopic(ctx, broker.TopicRequest{Tenant: tenant, Name: "t"})
		require.NoError(t, err)
	}
	return &groupBench{t: t, plane: plane, apis: s.apis}
}

func (b *groupBench) do(c *call, request kmsg.Request) kmsg.Response {
	ctx, cancel := context.WithTimeout(b.t.Context(), time.Minute)
	defer cancel()
	response := b.apis[request.Key()].start(ctx, c, request)().response
	require.NoError(b.t, ctx.Err(), "%T got no response", request)
	return response
}

// code returns the first error code of the response.
func (b *groupBench) code(c *call, request kmsg.Request) int16 {
	switch r := b.do(c, request).(type) {
	case *kmsg.FindCoordinatorResponse:
		return r.ErrorCode
	case *kmsg.JoinGroupResponse:
		return r.ErrorCode
	case *kmsg.SyncGroupResponse:
		return r.ErrorCode
	case *kmsg.HeartbeatResponse:
		return r.ErrorCode
	case *kmsg.LeaveGroupResponse:
		return r.ErrorCode
	case *kmsg.OffsetCommitResponse:
		return r.Topics[0].Partitions[0].ErrorCode
	case *kmsg.OffsetFetchResponse:
		return r.ErrorCode
	case *kmsg.OffsetDeleteResponse:
		return r.ErrorCode
	case *kmsg.DescribeGroupsResponse:
		return r.Groups[0].ErrorCode
	case *kmsg.ConsumerGroupHeartbeatResponse:
		return r.ErrorCode
	case *kmsg.ConsumerGroupDescribeResponse:
		return r.Groups[0].ErrorCode
	case *kmsg.ListGroupsResponse:
		return r.ErrorCode
	case *kmsg.DeleteGroupsResponse:
		return r.Groups[0].ErrorCode
	}
	panic("not a group request")
}

// join makes a stable group of one member, and returns the member's ID.
func (b *groupBench) join(c *call) string {
	joined := b.do(c, groupTestJoin("")).(*kmsg.JoinGroupResponse)
	b.do(c, &kmsg.SyncGroupRequest{Group: "g", MemberID: joined.MemberID, Generation: joined.Generation})
	return joined.MemberID
}

func (b *groupBench) offsets(c *call) []kmsg.OffsetFetchResponseTopic {
	return b.do(c, &kmsg.OffsetFetchRequest{Version: 7, Group: "g"}).(*kmsg.OffsetFetchResponse).Topics
}

func groupTestJoin(memberID string) kmsg.Request {
	return &kmsg.JoinGroupRequest{
		Group: "g", MemberID: memberID, SessionTimeoutMillis: 600_000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
	}
}

func groupTestCommit(memberID string, generation int32) kmsg.Request {
	topic := kmsg.OffsetCommitRequestTopic{Topic: "t"}
	topic.Partitions = []kmsg.OffsetCommitRequestTopicPartition{{Offset: 5}}
	request := &kmsg.OffsetCommitRequest{Group: "g", MemberID: memberID, Generation: generation}
	request.Topics = append(request.Topics, topic)
	return request
}

// groupTestMemberRequests are those of a member of the first generation.
func groupTestMemberRequests(memberID string) []kmsg.Request {
	return []kmsg.Request{
		groupTestJoin(memberID),
		groupTestCommit(memberID, 1),
		&kmsg.SyncGroupRequest{Group: "g", MemberID: memberID, Generation: 1},
		&kmsg.HeartbeatRequest{Group: "g", MemberID: memberID, Generation: 1},
		&kmsg.LeaveGroupRequest{Group: "g", MemberID: memberID},
	}
}

func groupTestDeletions() []kmsg.Request {
	topic := kmsg.OffsetDeleteRequestTopic{Topic: "t", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}
	return []kmsg.Request{
		&kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{topic}},
		&kmsg.DeleteGroupsRequest{Groups: []string{"g"}},
	}
}

func TestTransactionsNeedTheirRoles(t *testing.T) {
	t.Parallel()
	b := newGroupBench(t, uuid.Nil)
	reader, writer := &call{roles: auth.RoleReadOnly}, &call{roles: auth.RoleWriteOnly}
	refused := kerr.TransactionalIDAuthorizationFailed.Code

	begin := &kmsg.InitProducerIDRequest{TransactionalID: new("a"), TransactionTimeoutMillis: 60_000}
	require.Equal(t, refused, b.do(reader, begin).(*kmsg.InitProducerIDResponse).ErrorCode)
	require.Zero(t, b.do(writer, begin).(*kmsg.InitProducerIDResponse).ErrorCode)
	require.Equal(t, refused, b.do(reader, &kmsg.EndTxnRequest{TransactionalID: "a"}).(*kmsg.EndTxnResponse).ErrorCode)

	add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: "a", Group: "g"}
	require.Equal(t, kerr.GroupAuthorizationFailed.Code, b.do(writer, add).(*kmsg.AddOffsetsToTxnResponse).ErrorCode)

	commit := &kmsg.TxnOffsetCommitRequest{TransactionalID: "a", Group: "g"}
	partitions := []kmsg.TxnOffsetCommitRequestTopicPartition{{}}
	commit.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: partitions}}
	result := b.do(writer, commit).(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0]
	require.Equal(t, kerr.GroupAuthorizationFailed.Code, result.ErrorCode)
}

func TestGroupRequestsNeedTheirRoles(t *testing.T) {
	t.Parallel()
	b := newGroupBench(t, uuid.Nil)
	refused := kerr.GroupAuthorizationFailed.Code
	weak := &call{roles: auth.RoleReadOnly | auth.RoleWriteOnly}
	consumer, admin := &call{roles: auth.RoleReadWrite}, &call{roles: auth.RoleAdmin}

	reads := []kmsg.Request{
		&kmsg.FindCoordinatorRequest{}, &kmsg.ListGroupsRequest{}, &kmsg.OffsetFetchRequest{Group: "g"},
		&kmsg.DescribeGroupsRequest{Groups: []string{"g"}}, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g"}},
	}
	for _, request := range reads {
		require.Equal(t, refused, b.code(&call{roles: auth.RoleWriteOnly}, request), "%T", request)
		require.NotEqual(t, refused, b.code(&call{roles: auth.RoleReadOnly}, request), "%T", request)
	}

	requests := append(groupTestMemberRequests("m"), &kmsg.ConsumerGroupHeartbeatRequest{Group: "g"})
	for _, request := range requests {
		require.Equal(t, refused, b.code(weak, request), "%T", request)
		require.NotEqual(t, refused, b.code(consumer, request), "%T", request)
	}
	for _, request := range groupTestDeletions() {
		require.Equal(t, refused, b.code(consumer, request), "%T", request)
		require.NotEqual(t, refused, b.code(admin, request), "%T", request)
	}
	const ofProducers = 9 // Produce, InitProducerId and the requests of transactions
	require.Len(t, b.apis, len(reads)+len(requests)+len(groupTestDeletions())+ofProducers)
}

func TestGroupsOfTenantsAreSeparate(t *testing.T) {
	t.Parallel()
	owner := &call{tenant: uuid.New(), roles: auth.RoleAdmin}
	other := &call{tenant: uuid.New(), roles: auth.RoleAdmin}
	b := newGroupBench(t, owner.tenant, other.tenant)
	member := b.join(owner)
	require.Zero(t, b.code(owner, groupTestCommit(member, 1)))

	describe := &kmsg.DescribeGroupsRequest{Groups: []string{"g"}}
	require.Equal(t, "Dead", b.do(other, describe).(*kmsg.DescribeGroupsResponse).Groups[0].State)
	require.Empty(t, b.do(other, &kmsg.ListGroupsRequest{}).(*kmsg.ListGroupsResponse).Groups)
	require.Empty(t, b.offsets(other))
	for _, request := range groupTestDeletions() {
		require.Equal(t, kerr.GroupIDNotFound.Code, b.code(other, request), "%T", request)
	}

	memberships, err := adminstore.KafkaMemberships(t.Context(), b.plane.Env.DB, other.tenant, "g")
	require.NoError(t, err)
	require.Empty(t, memberships)

	// The other tenant's group of the same name is in the same generation.
	stranger := b.join(other)
	require.Len(t, b.do(other, describe).(*kmsg.DescribeGroupsResponse).Groups[0].Members, 1)
	for _, request := range groupTestMemberRequests(member) {
		require.Equal(t, kerr.UnknownMemberID.Code, b.code(other, request), "%T", request)
	}

	require.Zero(t, b.code(other, groupTestCommit(stranger, 1)))
	_, err = b.plane.Env.Broker.Seek(t.Context(), broker.SeekRequest{Tenant: other.tenant, Queue: "t", Group: "g"})
	require.NoError(t, err)
	for _, request := range groupTestDeletions() {
		require.Zero(t, b.code(other, request), "%T", request)
	}

	require.Len(t, b.offsets(owner), 1)
	require.Zero(t, b.code(owner, &kmsg.HeartbeatRequest{Group: "g", MemberID: member, Generation: 1}))
}

// A seek deletes the members of empty groups only, so the owner's group is made empty while it has a member.
func TestASeekDeletesNoMemberOfAnotherTenant(t *testing.T) {
	t.Parallel()
	owner := &call{tenant: uuid.New(), roles: auth.RoleAdmin}
	other := &call{tenant: uuid.New(), roles: auth.RoleAdmin}
	b := newGroupBench(t, owner.tenant, other.tenant)
	b.join(owner)
	require.Zero(t, b.code(other, groupTestCommit(b.join(other), 1)))
	pool := b.plane.Env.DB.Pool()
	_, err := pool.Exec(t.Context(), "update waggle.kafka_group set phase = 'Empty' where tenant = $1", owner.tenant)
	require.NoError(t, err)

	_, err = b.plane.Env.Broker.Seek(t.Context(), broker.SeekRequest{Tenant: other.tenant, Queue: "t", Group: "g"})
	require.NoError(t, err)

	var tenants []uuid.UUID
	require.NoError(t, pool.QueryRow(t.Context(), "select array_agg(tenant) from waggle.kafka_member").Scan(&tenants))
	require.Equal(t, []uuid.UUID{owner.tenant}, tenants)
}

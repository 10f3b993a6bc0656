package group_test

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/broker"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

const (
	topic      = "orders"
	partitions = 4
	groupID    = "billing"
	// waveSize is how many members send a request at once. It is far more than the brokers have database connections,
	// and few enough for the last to get its turn in time with the race detector.
	waveSize = 200
)

// fixture is two brokers and one topic.
type fixture struct {
	*kafkatest.Cluster
	t      *testing.T
	tenant uuid.UUID
	broker *broker.Broker
	db     *pgx.Conn
	// dialed counts connections, which go to the brokers in turn.
	dialed int
}

func newFixture(t *testing.T) *fixture { return fixtureOn(t, kafkatest.New(t, 2)) }

func fixtureOn(t *testing.T, cluster *kafkatest.Cluster) *fixture {
	f := &fixture{Cluster: cluster, t: t, tenant: broker.DefaultTenant, broker: cluster.Brokers[0].Env.Broker}
	f.db = f.connect()
	f.createTopic(f.tenant, topic)
	return f
}

func (f *fixture) connect() *pgx.Conn {
	db, err := pgtest.Connect(f.t.Context(), f.URL)
	require.NoError(f.t, err)
	f.t.Cleanup(func() { _ = db.Close(context.Background()) })
	return db
}

func (f *fixture) createTopic(tenant uuid.UUID, name string) {
	size := func(broker.Options) (map[string]any, error) { return map[string]any{"keyPartitions": partitions}, nil }
	_, err := f.broker.CreateTopic(f.t.Context(), broker.TopicRequest{Tenant: tenant, Name: name, Change: size})
	require.NoError(f.t, err)
}

func (f *fixture) dial() *kafkatest.Conn {
	f.dialed++
	return kafkatest.Dial(f.t, f.Brokers[(f.dialed-1)%len(f.Brokers)].Address)
}

func (f *fixture) exec(sql string, args ...any) {
	f.t.Helper()
	_, err := f.db.Exec(f.t.Context(), sql, args...)
	require.NoError(f.t, err)
}

func (f *fixture) number(sql string, args ...any) (n int64) {
	f.t.Helper()
	require.NoError(f.t, f.db.QueryRow(f.t.Context(), sql, args...).Scan(&n))
	return n
}

// pass moves the timestamps of all groups and members into the past.
func (f *fixture) pass(d time.Duration) {
	f.exec(`with groups as (
		update waggle.kafka_group
		set check_at = check_at - $1::interval, deadline = deadline - $1, not_before = not_before - $1 returning 1
	) update waggle.kafka_member set seen_at = seen_at - $1 where (select count(*) from groups) > 0`, d)
}

// produce appends n records to a partition.
func (f *fixture) produce(partition int32, n int) {
	client := f.Client(f.t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()

	var records []*kgo.Record
	for i := range n {
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(strconv.Itoa(i))})
	}
	require.NoError(f.t, client.ProduceSync(f.t.Context(), records...).FirstErr())
}

func (f *fixture) seek(request broker.SeekRequest) {
	request.Tenant, request.Queue, request.Group = f.tenant, topic, groupID
	_, err := f.broker.Seek(f.t.Context(), request)
	require.NoError(f.t, err)
}

// cursor returns the last consumed offset of the group in a partition.
func (f *fixture) cursor(partition string) int64 {
	f.t.Helper()
	return f.number(`select c.committed from waggle.cursor c
		join waggle.partition p on p.id = c.partition_id join waggle.consumer_group g on g.id = c.group_id
		where p.name = $1 and g.name = $2`, partition, groupID)
}

// offset returns the group's committed offset in a partition.
func (f *fixture) offset(partition int32) kmsg.OffsetFetchResponseTopicPartition {
	f.t.Helper()
	response := kafkatest.Do[*kmsg.OffsetFetchResponse](f.dial(), fetchRequest(7, partition))
	require.Zero(f.t, response.ErrorCode)
	return response.Topics[0].Partitions[0]
}

func fetchRequest(version int16, partition int32) *kmsg.OffsetFetchRequest {
	topics := []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{partition}}}
	return &kmsg.OffsetFetchRequest{Version: version, Group: groupID, Topics: topics}
}

func (f *fixture) describe() kmsg.DescribeGroupsResponseGroup {
	request := &kmsg.DescribeGroupsRequest{Version: 5, Groups: []string{groupID}}
	return kafkatest.Do[*kmsg.DescribeGroupsResponse](f.dial(), request).Groups[0]
}

func eventually(t *testing.T, holds func() bool) {
	t.Helper()
	testkit.EventuallyEvery(t, 5*time.Millisecond, "the condition holds", holds)
}

func requireCode(t *testing.T, want *kerr.Error, code int16) {
	t.Helper()
	require.Equal(t, error(want), kerr.ErrorForCode(code))
}

// member speaks the group protocol on a connection of its own.
type member struct {
	*kafkatest.Conn
	t          *testing.T
	id         string
	instance   *string
	generation int32
	session    time.Duration
}

// member returns a client that has not joined. Its generation is -1, so it commits as no member.
func (f *fixture) member() *member {
	return &member{Conn: f.dial(), t: f.t, generation: -1, session: 10 * time.Minute}
}

// stable returns the members of a stable group. The first is the leader, and owns all partitions.
func (f *fixture) stable(n int) []*member {
	f.t.Helper()
	var members []*member
	for range n {
		m := f.member()
		m.getID()
		members = append(members, m)
	}
	f.rebalance(members...)
	return members
}

// rebalance takes members through a join and a sync, and skips the initial delay.
func (f *fixture) rebalance(members ...*member) {
	f.t.Helper()
	var sent int64
	for wave := range slices.Chunk(members, waveSize) {
		for _, m := range wave {
			m.Send(m.joinRequest())
			sent++
		}
		eventually(f.t, func() bool {
			return f.number(`select count(*) from waggle.kafka_member where not pending`) >= sent
		})
	}
	f.exec(`update waggle.kafka_group set not_before = now(), check_at = now() where not_before is not null`)

	var leader string
	for _, m := range members {
		response := m.joined()
		require.Zero(f.t, response.ErrorCode)
		leader = response.LeaderID
	}
	for wave := range slices.Chunk(members, waveSize) {
		f.sync(wave, leader, members[0]) // the leader is in the first wave
	}
}

// sync sends the members' syncs at once, and requires them to succeed. The leader assigns all partitions to owner.
func (f *fixture) sync(members []*member, leader string, owner *member) {
	f.t.Helper()
	for _, m := range members {
		request := m.syncRequest(owner)
		if m.id != leader {
			request.GroupAssignment = nil // as with real clients; each request with assignments reads the whole group
		}
		m.Send(request)
	}
	for _, m := range members {
		require.Zero(f.t, m.synced().ErrorCode)
	}
}

func (m *member) joinRequest() *kmsg.JoinGroupRequest {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{topic}}
	return &kmsg.JoinGroupRequest{
		Version: 9, Group: groupID, MemberID: m.id, InstanceID: m.instance, ProtocolType: "consumer",
		SessionTimeoutMillis: int32(m.session.Milliseconds()), RebalanceTimeoutMillis: 300_000,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	}
}

func (m *member) getID() {
	m.t.Helper()
	response := kafkatest.Do[*kmsg.JoinGroupResponse](m.Conn, m.joinRequest())
	requireCode(m.t, kerr.MemberIDRequired, response.ErrorCode)
	m.id = response.MemberID
}

// joined receives the response to a join.
func (m *member) joined() *kmsg.JoinGroupResponse {
	response := m.Receive(m.joinRequest()).(*kmsg.JoinGroupResponse)
	if response.ErrorCode == 0 {
		m.id, m.generation = response.MemberID, response.Generation
	}
	return response
}

func (m *member) join() *kmsg.JoinGroupResponse {
	m.Send(m.joinRequest())
	return m.joined()
}

func allPartitions() []byte {
	topics := []kmsg.ConsumerMemberAssignmentTopic{{Topic: topic, Partitions: []int32{0, 1, 2, 3}}}
	return (&kmsg.ConsumerMemberAssignment{Topics: topics}).AppendTo(nil)
}

// syncRequest assigns all partitions to owner.
func (m *member) syncRequest(owner *member) *kmsg.SyncGroupRequest {
	assignment := kmsg.SyncGroupRequestGroupAssignment{MemberID: owner.id, MemberAssignment: allPartitions()}
	return &kmsg.SyncGroupRequest{
		Version: 5, Group: groupID, MemberID: m.id, InstanceID: m.instance, Generation: m.generation,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{assignment},
	}
}

// synced receives the response to a sync.
func (m *member) synced() *kmsg.SyncGroupResponse {
	return m.Receive(m.syncRequest(m)).(*kmsg.SyncGroupResponse)
}

func (m *member) heartbeat() int16 {
	request := &kmsg.HeartbeatRequest{Version: 4, Group: groupID, MemberID: m.id, InstanceID: m.instance}
	request.Generation = m.generation
	return kafkatest.Do[*kmsg.HeartbeatResponse](m.Conn, request).ErrorCode
}

func (m *member) leave() int16 {
	request := &kmsg.LeaveGroupRequest{Version: 2, Group: groupID, MemberID: m.id}
	return kafkatest.Do[*kmsg.LeaveGroupResponse](m.Conn, request).ErrorCode
}

func (m *member) commitRequest(partition int32, offset int64, metadata string) *kmsg.OffsetCommitRequest {
	offsets := []kmsg.OffsetCommitRequestTopicPartition{{Partition: partition, Offset: offset, Metadata: &metadata}}
	return &kmsg.OffsetCommitRequest{
		Version: 8, Group: groupID, MemberID: m.id, InstanceID: m.instance, Generation: m.generation,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: offsets}},
	}
}

// committed receives the response to a commit.
func (m *member) committed() int16 {
	return m.Receive(m.commitRequest(0, 0, "")).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
}

func (m *member) commit(partition int32, offset int64) int16 {
	m.Send(m.commitRequest(partition, offset, ""))
	return m.committed()
}

package group_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/group"
	"waggle/api/kafka/kafkatest"
	"waggle/broker"
	"waggle/feature/admin"
	adminstore "waggle/feature/admin/store"
	"waggle/pg"
)

func TestOffsetsAreCursors(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.produce(0, 10)
	m := f.stable(1)[0]
	generation := func() int64 { return f.number(`select generation from waggle.consumer_group`) }

	// The assignment has put a cursor at the end of each partition, which is no commit.
	require.EqualValues(t, 9, f.cursor("0"))
	require.EqualValues(t, -1, f.cursor("3"))
	require.EqualValues(t, -1, f.offset(0).Offset)
	require.Zero(t, f.number(`select count(registered_at) from waggle.consumer_group`))

	m.Send(m.commitRequest(0, 4, "any\x00\xff"))
	require.Zero(t, m.committed())
	require.EqualValues(t, 3, f.cursor("0"))
	require.Equal(t, "any\x00\xff", *f.offset(0).Metadata)
	require.EqualValues(t, 1, generation(), "the commit moved the cursor backwards")

	require.Zero(t, m.commit(0, 500))
	require.EqualValues(t, 9, f.cursor("0"))
	require.EqualValues(t, 500, f.offset(0).Offset)
	require.EqualValues(t, 1, generation())

	require.Zero(t, m.commit(0, -1))
	require.EqualValues(t, 9, f.cursor("0"))
	require.EqualValues(t, -1, f.offset(0).Offset)

	require.NoError(t, f.broker.FlushTouched(t.Context()))
	f.exec(`delete from waggle.touched`)
	require.Zero(t, m.commit(0, 4))
	require.NoError(t, f.broker.FlushTouched(t.Context()))
	eventually(t, func() bool { return f.number(`select count(*) from waggle.touched`) > 0 })

	groups, err := adminstore.ListGroups(t.Context(), f.Brokers[0].Env.DB, f.tenant, nil)
	require.NoError(t, err)
	require.EqualValues(t, 6, groups[0].Records, "the lag")
	require.EqualValues(t, 4, f.counted("waggle_kafka_commits_total"))

	// A seek counts even where it moves nothing.
	f.seek(broker.SeekRequest{ToEnd: true})
	require.EqualValues(t, 10, f.offset(0).Offset)
	require.EqualValues(t, 0, f.offset(3).Offset)
}

func TestPopsAndCommitsShareACursor(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.produce(0, 10)
	m := f.member()
	m.Send(m.commitRequest(0, 2, "mine"))
	require.Zero(t, m.committed())

	pop := func(autoAck bool) {
		request := broker.PopRequest{Tenant: f.tenant, Queue: topic, Group: groupID, Batch: 3, AutoAck: autoAck}
		answer, err := f.broker.Pop(t.Context(), request)
		require.NoError(t, err)
		require.Len(t, answer.Parts[0].Messages, 3)
		answer.Release()
	}
	pop(true)
	require.EqualValues(t, 5, f.offset(0).Offset)
	require.Empty(t, *f.offset(0).Metadata)

	pop(false)
	require.EqualValues(t, 1, f.number(`select count(lease) from waggle.cursor`))
	require.Zero(t, m.commit(0, 6))
	require.Zero(t, f.number(`select count(lease) from waggle.cursor`))

	// The pops have registered the group, so it is owed the messages of a new partition.
	f.produce(1, 3)
	f.stable(1)
	require.EqualValues(t, -1, f.cursor("1"))
}

func TestRefusedOffsets(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	m := f.member()
	request := m.commitRequest(0, 1, "")
	large := strings.Repeat("x", group.MaxOffsetMetadata+1)
	request.Topics[0].Partitions = []kmsg.OffsetCommitRequestTopicPartition{
		{Partition: 0, Offset: 7}, {Partition: partitions}, {Partition: -1}, {Partition: 1, Metadata: &large},
	}
	for _, name := range []string{"missing", "bad\x00"} {
		entry := kmsg.OffsetCommitRequestTopic{Topic: name, Partitions: request.Topics[0].Partitions[:1]}
		request.Topics = append(request.Topics, entry)
	}

	var codes []int16
	for _, entry := range kafkatest.Do[*kmsg.OffsetCommitResponse](m.Conn, request).Topics {
		for _, partition := range entry.Partitions {
			codes = append(codes, partition.ErrorCode)
		}
	}
	require.Equal(t, []int16{0, 3, 3, 12, 3, 3}, codes)
	require.EqualValues(t, 1, f.number(`select count(*) from waggle.queue`))

	// Null topics ask for all offsets, and an empty list for none.
	groups := []kmsg.OffsetFetchRequestGroup{
		{Group: groupID},
		{Group: groupID, Topics: []kmsg.OffsetFetchRequestGroupTopic{}},
		{Group: groupID, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "bad\x00", Partitions: []int32{0}}}},
		{Group: "bad\x00"},
	}
	fetched := kafkatest.Do[*kmsg.OffsetFetchResponse](m.Conn, &kmsg.OffsetFetchRequest{Version: 8, Groups: groups})
	require.Len(t, fetched.Groups[0].Topics[0].Partitions, 1)
	require.EqualValues(t, 7, fetched.Groups[0].Topics[0].Partitions[0].Offset)
	require.Empty(t, fetched.Groups[1].Topics)
	require.EqualValues(t, -1, fetched.Groups[2].Topics[0].Partitions[0].Offset)
	requireCode(t, kerr.InvalidGroupID, fetched.Groups[3].ErrorCode)
}

func TestRecreatedTopicHasNoOffsets(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	members := f.stable(2)
	for _, m := range members {
		require.Zero(t, m.commit(0, 5))
	}

	// There is no mesh, so the second broker keeps the deleted queue in its cache.
	_, err := f.broker.DeleteQueue(t.Context(), f.tenant, topic)
	require.NoError(t, err)
	requireCode(t, kerr.UnknownTopicOrPartition, members[0].commit(0, 6))

	f.createTopic(f.tenant, topic)
	require.EqualValues(t, -1, f.offset(0).Offset)
	require.Zero(t, members[1].commit(0, 7))
	require.EqualValues(t, 7, f.offset(0).Offset)
}

func TestACommitTrustsNoQueueIDFromBeforeARestore(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.produce(0, 10)
	m := f.member()
	require.Zero(t, m.commit(0, 5))

	f.exec(`with restored as (update waggle.schema_step set name = name)
		update waggle.queue set tenant = gen_random_uuid()`)
	requireCode(t, kerr.UnknownTopicOrPartition, m.commit(0, 7))
	require.EqualValues(t, 4, f.cursor("0"))
}

func TestAssignmentMarksTheQueue(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	_, err := f.broker.DeleteQueue(t.Context(), f.tenant, topic)
	require.NoError(t, err)
	_, err = f.Brokers[0].Env.DB.EnsureQueues(t.Context(),
		[]pg.NewQueue{{QueueName: pg.QueueName{Tenant: f.tenant, Name: topic}}}, []byte("{}"))
	require.NoError(t, err)

	f.stable(1)
	require.EqualValues(t, 1, f.number(`select count(*) from waggle.queue where options @> '{"kafka":true}'`))
	require.EqualValues(t, partitions, f.number(`select count(*) from waggle.cursor`))
}

func TestGroupAdministration(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	conn := f.dial()
	list := func(states ...string) []kmsg.ListGroupsResponseGroup {
		request := &kmsg.ListGroupsRequest{Version: 4, StatesFilter: states}
		var groups []kmsg.ListGroupsResponseGroup
		for _, b := range f.Brokers {
			response := kafkatest.Do[*kmsg.ListGroupsResponse](kafkatest.Dial(t, b.Address), request)
			groups = append(groups, response.Groups...)
		}
		return groups
	}
	remove := func() int16 {
		request := &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{groupID}}
		return kafkatest.Do[*kmsg.DeleteGroupsResponse](conn, request).Groups[0].ErrorCode
	}
	removeOffset := func(partition int32) *kmsg.OffsetDeleteResponse {
		entry := kmsg.OffsetDeleteRequestTopic{Topic: topic}
		entry.Partitions = []kmsg.OffsetDeleteRequestTopicPartition{{Partition: partition}}
		request := &kmsg.OffsetDeleteRequest{Group: groupID, Topics: []kmsg.OffsetDeleteRequestTopic{entry}}
		return kafkatest.Do[*kmsg.OffsetDeleteResponse](conn, request)
	}

	// The group of the same name on a queue that Kafka clients have never used is none of their business.
	_, err := f.broker.ConfigureGroup(t.Context(),
		broker.ConfigureGroupRequest{Tenant: f.tenant, Queue: "http", Group: groupID, Paused: new(true)})
	require.NoError(t, err)
	require.Empty(t, list())
	require.Equal(t, "Dead", f.describe().State)
	requireCode(t, kerr.GroupIDNotFound, remove())
	requireCode(t, kerr.GroupIDNotFound, removeOffset(0).ErrorCode)

	m := f.stable(1)[0]
	require.Zero(t, m.commit(0, 1))
	require.Zero(t, m.commit(1, 1))
	reader := admin.NewReader(f.Brokers[0].Env.DB, nil, nil)
	queues, err := reader.Group(t.Context(), f.tenant, groupID)
	require.NoError(t, err)
	require.Nil(t, queues[0].Kafka, "the queue http")
	require.Equal(t, &admin.KafkaGroup{State: "Stable", Members: 1, Protocol: "classic"}, queues[1].Kafka)
	require.Len(t, list("stable"), 1)
	require.Empty(t, list("Empty"))
	requireCode(t, kerr.NonEmptyGroup, remove())
	requireCode(t, kerr.GroupSubscribedToTopic, removeOffset(0).Topics[0].Partitions[0].ErrorCode)

	f.pass(11 * time.Minute)
	queues, err = reader.Group(t.Context(), f.tenant, groupID)
	require.NoError(t, err)
	require.Nil(t, queues[1].Kafka)
	require.Len(t, list("Empty"), 1)
	requireCode(t, kerr.UnknownTopicOrPartition, removeOffset(partitions).Topics[0].Partitions[0].ErrorCode)
	require.Zero(t, removeOffset(0).Topics[0].Partitions[0].ErrorCode)
	require.EqualValues(t, -1, f.offset(0).Offset)
	require.EqualValues(t, 1, f.offset(1).Offset)

	require.Zero(t, remove())
	require.Empty(t, list())
	require.EqualValues(t, -1, f.offset(1).Offset)
	require.EqualValues(t, 1, f.number(`select count(*) from waggle.consumer_group`))
}

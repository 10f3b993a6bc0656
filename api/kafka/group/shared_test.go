package group_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/broker"
)

func (f *fixture) deleteGroup() int16 {
	request := &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{groupID}}
	return kafkatest.Do[*kmsg.DeleteGroupsResponse](f.dial(), request).Groups[0].ErrorCode
}

// deleteOffset deletes that of partition 0.
func (f *fixture) deleteOffset(name string) int16 {
	entry := kmsg.OffsetDeleteRequestTopic{Topic: name, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}
	request := &kmsg.OffsetDeleteRequest{Group: groupID, Topics: []kmsg.OffsetDeleteRequestTopic{entry}}
	response := kafkatest.Do[*kmsg.OffsetDeleteResponse](f.dial(), request)
	require.Zero(f.t, response.ErrorCode)
	return response.Topics[0].Partitions[0].ErrorCode
}

func (f *fixture) commitTo(name string, partition int32) {
	m := f.member()
	request := m.commitRequest(partition, 0, "")
	request.Topics[0].Topic = name
	m.Send(request)
	require.Zero(f.t, m.committed())
}

// push appends to partition 0 as an HTTP client does.
func (f *fixture) push(queue string, n int) {
	items := make([]broker.PushItem, n)
	for i := range items {
		items[i] = broker.PushItem{Queue: queue, Partition: "0", Payload: []byte("1")}
	}
	require.Equal(f.t, broker.Queued, f.broker.Push(f.t.Context(), f.tenant, "", items)[0].Status)
}

// popAll returns the number of messages that the group gets.
func (f *fixture) popAll(request broker.PopRequest) int {
	request.Tenant, request.Group = f.tenant, groupID
	request.Batch, request.AutoAck = 100, true
	answer, err := f.broker.Pop(f.t.Context(), request)
	require.NoError(f.t, err)
	if answer == nil {
		return 0
	}
	defer answer.Release()

	count := 0
	for _, part := range answer.Parts {
		count += len(part.Messages)
	}
	return count
}

func TestKafkaDeletionsKeepThePositionsOfOtherConsumers(t *testing.T) {
	t.Parallel()
	pops := []broker.PopRequest{
		{Queue: "unmarked"},
		{Queue: "http"},
		{Queue: "pinned", Pinned: true, Partition: "0"},
		{Queue: "messages", Delivery: broker.PerMessage}, // as SQS consumes
		{Queue: "migrated"},
		{Queue: "migrated-pinned", Pinned: true, Partition: "0"},
		{Queue: "beside", Pinned: true, Partition: "0"},
	}
	for name, remove := range map[string]func(*fixture){
		"DeleteGroups": func(f *fixture) {
			require.Zero(f.t, f.deleteGroup())
			require.EqualValues(f.t, -1, f.offset(0).Offset)
			require.Zero(f.t, f.number(`select count(kafka_offset) from waggle.cursor`))
			requireCode(f.t, kerr.GroupIDNotFound, f.deleteGroup())
		},
		"OffsetDelete": func(f *fixture) {
			for _, pop := range pops {
				requireCode(f.t, kerr.GroupSubscribedToTopic, f.deleteOffset(pop.Queue))
			}
		},
		"expiry": func(f *fixture) {
			f.stable(1)
			f.pass(24 * time.Hour)
			fenced, _ := f.Brokers[0].Lead(f.t)
			deleted, _, err := fenced.CleanKafkaGroups(f.t.Context())
			require.NoError(f.t, err)
			require.EqualValues(f.t, 1, deleted)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			for _, pop := range pops[1:] {
				f.createTopic(f.tenant, pop.Queue)
			}
			f.commitTo(topic, 0)
			f.commitTo("migrated", 0)
			f.commitTo("migrated-pinned", 0)
			f.commitTo("beside", 1)
			for _, pop := range pops {
				f.push(pop.Queue, 2)
				pop.SubscriptionMode = "all"
				require.Equal(t, 2, f.popAll(pop), pop.Queue)
				f.push(pop.Queue, 10)
			}

			remove(f)
			for _, pop := range pops {
				require.Equal(t, 10, f.popAll(pop), pop.Queue)
			}
			require.EqualValues(t, 1, f.number(`select count(*) from waggle.queue where options -> 'kafka' is null`))
		})
	}
}

func TestASharedPositionLosesOnlyItsKafkaOffset(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	require.Zero(t, f.popAll(broker.PopRequest{Queue: topic}))
	f.push(topic, 12)

	for _, remove := range []func() int16{f.deleteGroup, func() int16 { return f.deleteOffset(topic) }} {
		require.Zero(t, f.member().commit(0, 2))
		require.Zero(t, remove())
		require.EqualValues(t, -1, f.offset(0).Offset)
	}
	require.Equal(t, 10, f.popAll(broker.PopRequest{Queue: topic}))
}

func TestAKafkaGroupIsDeletedAfterItsCursorsWereMoved(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.push(topic, 10)
	f.commitTo(topic, 0)
	f.commitTo(topic, 1)
	f.seek(broker.SeekRequest{ToEnd: true, Partition: new("1")})
	_, err := f.broker.DeleteRecords(t.Context(), f.tenant, broker.TopicPartition{Topic: topic}, 5)
	require.NoError(t, err)

	require.Zero(t, f.deleteGroup())
	require.Zero(t, f.number(`select count(*) from waggle.consumer_group`))
	require.Zero(t, f.number(`select count(*) from waggle.cursor`))
}

func TestAMovedPositionStillBelongsToItsHTTPConsumer(t *testing.T) {
	t.Parallel()
	for name, move := range map[string]func(*fixture){
		"seek": func(f *fixture) { f.seek(broker.SeekRequest{ToEnd: true, Partition: new("0")}) },
		"DeleteRecords": func(f *fixture) {
			_, err := f.broker.DeleteRecords(f.t.Context(), f.tenant, broker.TopicPartition{Topic: topic}, -1)
			require.NoError(f.t, err)
		},
		"purge": func(f *fixture) {
			_, err := f.broker.PurgeQueue(f.t.Context(), f.tenant, topic)
			require.NoError(f.t, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			pop := broker.PopRequest{Queue: topic, Pinned: true, Partition: "0"}
			f.commitTo(topic, 0)
			f.push(topic, 2)
			require.Equal(t, 2, f.popAll(pop))
			for range 2 {
				f.push(topic, 3)
				move(f)
			}
			f.push(topic, 10)

			require.Zero(t, f.deleteGroup())
			require.Equal(t, 10, f.popAll(pop))
		})
	}
}

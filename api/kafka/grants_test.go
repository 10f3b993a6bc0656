package kafka_test

import (
	"context"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"waggle/api/kafka/kafkatest"
	adminstore "waggle/feature/admin/store"
	"waggle/internal/domain/keyset"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
)

func TestGrantsKeepGroupsApart(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	cluster := newSharedCluster(t, plane)
	own, foreign := cluster.newAssets(t, "a"), cluster.newAssets(t, "b")
	team, owner := cluster.team(t, "team", "manage:a"), cluster.team(t, "owner", "consume:b")
	tenant := uuid.MustParse(saslOwn)

	// The team names its own topic, and knows the other group's member ID.
	requireClosed := func() {
		t.Helper()
		a := foreign.on("a")
		team.expect(errGroupDenied, a, kmsg.JoinGroup, kmsg.SyncGroup, kmsg.Heartbeat, kmsg.OffsetCommit,
			kmsg.LeaveGroup, kmsg.DescribeGroups, kmsg.OffsetDelete, kmsg.DeleteGroups)
		offsets := team.do(&kmsg.OffsetFetchRequest{Version: 7, Group: "b"}).(*kmsg.OffsetFetchResponse)
		require.Empty(t, offsets.Topics)
	}

	t.Log("a subscription protects a group that has no offsets")
	owner.expect(nil, foreign, kmsg.JoinGroup)
	requireClosed()
	owner.expect(nil, foreign, kmsg.SyncGroup, kmsg.OffsetCommit)

	t.Log("a transaction needs no member, but cannot commit for the group either")
	transaction := foreign.on("a")
	team.expect(nil, transaction, kmsg.InitProducerID, kmsg.AddOffsetsToTxn)
	team.expect(errGroupDenied, transaction, kmsg.TxnOffsetCommit)

	t.Log("a group of the same name in the team's queue, as HTTP makes it, gives no way in")
	_, err := plane.Env.Broker.AddTopicGroup(t.Context(), tenant, "a", "b", []int32{0})
	require.NoError(t, err)
	requireClosed()
	members, err := adminstore.KafkaMembers(t.Context(), plane.Env.DB, pg.QueueName{Tenant: tenant, Name: "a"}, "b", 10)
	require.NoError(t, err)
	require.Nil(t, members[0].ID)
	_, err = plane.Env.Broker.DeleteGroup(t.Context(), tenant, "b", new("a"), false)
	require.NoError(t, err)
	owner.expect(nil, foreign, kmsg.Heartbeat)

	t.Log("offsets protect a group that has no members")
	owner.expect(nil, foreign, kmsg.LeaveGroup)
	requireClosed()

	t.Log("a member can neither subscribe to another topic nor assign it")
	team.expect(errGroupDenied, own.on("b"), kmsg.JoinGroup)
	team.expect(nil, own, kmsg.JoinGroup)
	team.expect(errGroupDenied, own.on("b"), kmsg.SyncGroup)
	team.expect(nil, own, kmsg.SyncGroup, kmsg.LeaveGroup)

	t.Log("a grant for one group holds only in its topic")
	named := cluster.team(t, "named", "consume:a@mailers", "consume:c@a")
	named.expect(errGroupDenied, own, kmsg.JoinGroup)
	named.expect(errTopicDenied, own, kmsg.OffsetCommit, kmsg.OffsetFetch)

	t.Log("a group that spans two teams is deleted by neither")
	cluster.team(t, "both", "consume:*").expect(nil, own.on("b"), kmsg.OffsetCommit)
	team.expect(errGroupDenied, own, kmsg.DeleteGroups)
	team.expect(errTopicDenied, own.on("b"), kmsg.OffsetDelete)

	t.Log("a group without topics must be named")
	workers := namedAssets("workers")
	workers.protocolType = "connect"
	team.expect(errGroupDenied, workers, kmsg.JoinGroup)
	connect := cluster.team(t, "connect", "consume:configs@work*")
	connect.expect(nil, workers, kmsg.JoinGroup, kmsg.SyncGroup)
	team.expect(errGroupDenied, workers, kmsg.DescribeGroups, kmsg.Heartbeat, kmsg.LeaveGroup)
	listed, _ := team.run(own, kmsg.ListGroups)
	require.NotContains(t, listed, "workers")

	t.Log("a group of the same name in the team's queue does not lock its members out")
	_, err = plane.Env.Broker.AddTopicGroup(t.Context(), tenant, "a", "workers", []int32{0})
	require.NoError(t, err)
	connect.expect(nil, workers, kmsg.JoinGroup, kmsg.SyncGroup, kmsg.LeaveGroup)
	team.expect(errGroupDenied, workers, kmsg.DescribeGroups, kmsg.DeleteGroups)
}

func TestGrantsKeepTopicsAndProducersApart(t *testing.T) {
	t.Parallel()
	cluster := newSharedCluster(t, featuretest.New(t))
	own, foreign := cluster.newAssets(t, "t"), cluster.newAssets(t, "foreign")

	t.Run("lists and IDs show no other topic", func(t *testing.T) {
		team := cluster.team(t, "team", "produce:t")
		listed := team.do(&kmsg.MetadataRequest{}).(*kmsg.MetadataResponse).Topics
		require.Len(t, listed, 1)
		require.Equal(t, "t", *listed[0].Topic)

		for id, want := range map[uuid.UUID][2]error{
			own.topicID:     {nil, errTopicDenied},
			foreign.topicID: {kerr.UnknownTopicID, kerr.UnknownTopicID},
		} {
			for i, request := range []kmsg.Request{
				&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: id}}},
				&kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}},
			} {
				response, err := outcomeOf(t, team.do(request))
				require.Equal(t, want[i], err)
				require.NotContains(t, response, "foreign")
			}
		}
	})

	t.Run("only a producer creates a topic, with the defaults", func(t *testing.T) {
		consumer, producer := cluster.team(t, "c", "consume:new*"), cluster.team(t, "p", "produce:new*")
		consumer.expect(kerr.UnknownTopicOrPartition, namedAssets("new"), kmsg.Metadata)
		producer.expect(errTopicDenied, namedAssets("new"), kmsg.CreateTopics)
		producer.expect(nil, namedAssets("new"), kmsg.Metadata)

		plain := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{
			{Topic: "newer", NumPartitions: -1, ReplicationFactor: -1},
		}}
		response, _ := outcomeOf(t, consumer.do(plain))
		require.Contains(t, response, "produce:newer")
		_, err := outcomeOf(t, producer.do(plain))
		require.NoError(t, err)
	})

	t.Run("a producer ID of another subject has no effect on it", func(t *testing.T) {
		first, second := cluster.team(t, "first", "produce:t"), cluster.team(t, "second", "produce:t")
		send := func(team teamConn, request kmsg.Request) string {
			return produced(kafkatest.Do[*kmsg.ProduceResponse](team.Conn, request))
		}
		require.Equal(t, "0", send(first, sequenced(7, 0, 0, "1")))
		require.Equal(t, "1", send(second, sequenced(7, 1, 0, "2")))
		require.Equal(t, "0", send(first, sequenced(7, 0, 0, "1")), "a retry")
		require.Equal(t, "2", send(first, sequenced(7, 0, 1, "3")))
	})

	t.Run("a fetch serves its allowed topics, and refuses the others at once", func(t *testing.T) {
		fetch := foreign.request(kmsg.Fetch).(*kmsg.FetchRequest)
		fetch.Topics = append(fetch.Topics, own.request(kmsg.Fetch).(*kmsg.FetchRequest).Topics...)
		topics := cluster.team(t, "team", "consume:t").do(fetch).(*kmsg.FetchResponse).Topics
		require.Equal(t, errTopicDenied.Code, topics[0].Partitions[0].ErrorCode)
		require.NotEmpty(t, topics[1].Partitions[0].RecordBatches)
	})

	t.Run("a subject fences itself, and roles see its transactional IDs", func(t *testing.T) {
		old := cluster.team(t, "billing", "produce:t")
		old.expect(nil, own, kmsg.InitProducerID, kmsg.AddPartitionsToTxn)
		cluster.team(t, "billing", "produce:t").expect(nil, own.on("t"), kmsg.InitProducerID)
		old.expect(kerr.ProducerFenced, own, kmsg.EndTxn)

		reader := cluster.logIn(t, keyset.Key{Name: "reader", Role: "read-only", Tenant: saslOwn}, "produce:t")
		listed, _ := reader.run(own, kmsg.ListTransactions)
		require.Contains(t, listed, `"subject:billing/t"`)
		reader.expect(nil, namedAssets("subject:billing/t"), kmsg.DescribeTransactions)
		reader.expect(nil, foreign, kmsg.Fetch)
		reader.expect(errTopicDenied, foreign, kmsg.Produce)
	})

	t.Run("reauthentication replaces the grants", func(t *testing.T) {
		team := cluster.team(t, "team", "produce:foreign")
		require.Zero(t, saslLogin(team.Conn, "user", cluster.team(t, "team", "produce:t").secret).ErrorCode)
		cluster.keys.Revoke(team.secret)
		team.expect(nil, own, kmsg.Metadata)
		team.expect(errTopicDenied, foreign, kmsg.Produce)
	})

	t.Run("franz-go consumes and produces in a transaction", func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		login := func(grants ...string) kgo.Opt {
			return kgo.SASL(plain.Auth{User: "app", Pass: cluster.team(t, "app", grants...).secret}.AsMechanism())
		}
		source := cluster.Client(t, login("produce:in"))
		require.NoError(t, source.ProduceSync(ctx, &kgo.Record{Topic: "in", Value: []byte("1")}).FirstErr())

		session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(cluster.Brokers[0].Address),
			login("consume:in@app", "produce:out"), kgo.AllowAutoTopicCreation(),
			kgo.TransactionalID("app-0"), kgo.ConsumerGroup("app"), kgo.ConsumeTopics("in"))
		require.NoError(t, err)
		defer session.Close()
		require.Len(t, session.PollFetches(ctx).Records(), 1)
		require.NoError(t, session.Begin())
		require.NoError(t, session.ProduceSync(ctx, &kgo.Record{Topic: "out", Value: []byte("2")}).FirstErr())
		committed, err := session.End(ctx, kgo.TryCommit)
		require.NoError(t, err)
		require.True(t, committed)

		sink := cluster.Client(t, login("inspect:out"), kgo.ConsumeTopics("out"))
		require.Len(t, sink.PollFetches(ctx).Records(), 1)
	})
}

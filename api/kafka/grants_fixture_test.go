package kafka_test

import (
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/auth"
	"waggle/api/kafka"
	"waggle/api/kafka/kafkatest"
	"waggle/broker"
	"waggle/internal/domain/keyset"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/keytest"
)

// sharedCluster is a broker that accepts API keys. It has no tenant claim, and its keys are for the tenant saslOwn.
type sharedCluster struct {
	*kafkatest.Cluster
	keys *keytest.Keys
	// versions has the highest version of each request type.
	versions map[kmsg.Key]int16
}

func newSharedCluster(t *testing.T, plane *featuretest.Plane) *sharedCluster {
	c := &sharedCluster{keys: keytest.New(), versions: map[kmsg.Key]int16{}}
	c.Cluster = kafkatest.On(t, []*featuretest.Plane{plane}, func(config *kafka.Config) {
		config.Verifier = auth.NewForKeys(c.keys.Set, nil)
	})

	conn := kafkatest.Dial(t, c.Brokers[0].Address)
	for _, served := range kafkatest.Do[*kmsg.ApiVersionsResponse](conn, &kmsg.ApiVersionsRequest{}).ApiKeys {
		c.versions[kmsg.Key(served.ApiKey)] = served.MaxVersion
	}
	return c
}

// teamConn is a connection with an API key.
type teamConn struct {
	*kafkatest.Conn
	t       *testing.T
	cluster *sharedCluster
	secret  string
}

func (c *sharedCluster) team(t *testing.T, name string, grants ...string) teamConn {
	return c.logIn(t, keyset.Key{Name: name, Tenant: saslOwn}, grants...)
}

func (c *sharedCluster) logIn(t *testing.T, key keyset.Key, grants ...string) teamConn {
	conn := teamConn{Conn: kafkatest.Dial(t, c.Brokers[0].Address), t: t, cluster: c}
	conn.secret = c.keys.Create(t, key, grants...)
	require.Zero(t, saslLogin(conn.Conn, "user", conn.secret).ErrorCode)
	return conn
}

// do sends a request in the highest version, unless it has one.
func (c teamConn) do(request kmsg.Request) kmsg.Response {
	if request.GetVersion() == 0 {
		request.SetVersion(c.cluster.versions[kmsg.Key(request.Key())])
	}
	return kafkatest.Do[kmsg.Response](c.Conn, request)
}

// run sends the request of that type for the assets, and notes the IDs that it returns.
func (c teamConn) run(a *assets, key kmsg.Key) (response string, err error) {
	answer := c.do(a.request(key))
	response, err = outcomeOf(c.t, answer)
	if err != nil {
		return response, err
	}

	switch r := answer.(type) {
	case *kmsg.JoinGroupResponse:
		a.member, a.generation = r.MemberID, r.Generation
	case *kmsg.LeaveGroupResponse:
		a.member, a.generation = "", -1
	case *kmsg.InitProducerIDResponse:
		a.producer, a.epoch = r.ProducerID, r.ProducerEpoch
	}
	return response, nil
}

// expect requires the same error, or nil, from each of the requests.
func (c teamConn) expect(want error, a *assets, keys ...kmsg.Key) {
	c.t.Helper()
	for _, key := range keys {
		_, err := c.run(a, key)
		require.Equal(c.t, want, err, key.Name())
	}
}

var firstErrorCode = regexp.MustCompile(`"ErrorCode":(-?[1-9]\d*)`)

// outcomeOf returns a response as JSON, and its first error at any depth.
func outcomeOf(t *testing.T, response kmsg.Response) (string, error) {
	text, err := json.Marshal(response)
	require.NoError(t, err)
	match := firstErrorCode.FindSubmatch(text)
	if match == nil {
		return string(text), nil
	}

	code, err := strconv.Atoi(string(match[1]))
	require.NoError(t, err)
	return string(text), kerr.ErrorForCode(int16(code))
}

// assets are what the requests of a team name.
type assets struct {
	topic, group, transaction string
	topicID                   uuid.UUID
	protocolType              string

	member     string
	generation int32
	producer   int64
	epoch      int16
}

func namedAssets(name string) *assets {
	return &assets{topic: name, group: name, transaction: name, protocolType: "consumer", generation: -1}
}

// newAssets creates the topic, with one partition.
func (c *sharedCluster) newAssets(t *testing.T, name string) *assets {
	created, err := c.Brokers[0].Env.Broker.CreateTopic(t.Context(), broker.TopicRequest{
		Tenant: uuid.MustParse(saslOwn), Name: name,
		Change: func(broker.Options) (map[string]any, error) { return map[string]any{"keyPartitions": 1}, nil },
	})
	require.NoError(t, err)

	a := namedAssets(name)
	a.topicID = created.ID
	return a
}

// on returns a copy that names another topic.
func (a *assets) on(topic string) *assets {
	changed := *a
	changed.topic = topic
	return &changed
}

// consumerGroup names the group that uses the consumer protocol.
func (a *assets) consumerGroup() string { return a.group + "-consumer" }

// request returns a valid request for partition 0.
func (a *assets) request(key kmsg.Key) kmsg.Request {
	for _, request := range slices.Concat(a.topicRequests(), a.groupRequests(), a.transactionRequests()) {
		if request.Key() == key.Int16() {
			return request
		}
	}
	return key.Request()
}

func (a *assets) topicRequests() []kmsg.Request {
	const kind = kmsg.ConfigResourceTypeTopic
	return []kmsg.Request{
		&kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &a.topic}}},
		kafkatest.Produce(a.topic, 0, kafkatest.Encode(kafkatest.Batch(kafkatest.Values("1")...))),
		&kmsg.FetchRequest{MaxBytes: 1 << 20, Topics: []kmsg.FetchRequestTopic{
			{Topic: a.topic, Partitions: []kmsg.FetchRequestTopicPartition{{CurrentLeaderEpoch: -1}}},
		}},
		&kmsg.ListOffsetsRequest{Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic:      a.topic,
			Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -1}},
		}}},
		&kmsg.OffsetForLeaderEpochRequest{Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
			{Topic: a.topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1}}},
		}},
		&kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{
			{Topic: a.topic, Partitions: []int32{0}},
		}},
		&kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{
			{Topic: a.topic, Partitions: []int32{0}},
		}},
		&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kind, ResourceName: a.topic},
		}},
		&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{
			{ResourceType: kind, ResourceName: a.topic},
		}},
		&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
			{ResourceType: kind, ResourceName: a.topic},
		}},
		&kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
			{Topic: a.topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{1}}}},
		}},
		&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: a.topic, Count: 2}}},
		&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{
			{Topic: a.topic, NumPartitions: 1, ReplicationFactor: 1},
		}},
		&kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: a.topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}},
		}},
		&kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &a.topic}}},
	}
}

func (a *assets) groupRequests() []kmsg.Request {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{a.topic}}
	assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{
		{Topic: a.topic, Partitions: []int32{0}},
	}}
	return []kmsg.Request{
		&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{a.group}},
		&kmsg.JoinGroupRequest{
			Group: a.group, InstanceID: new("pod"), SessionTimeoutMillis: 600_000, ProtocolType: a.protocolType,
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
		},
		&kmsg.SyncGroupRequest{
			Group: a.group, MemberID: a.member, Generation: a.generation,
			GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{
				{MemberID: a.member, MemberAssignment: assignment.AppendTo(nil)},
			},
		},
		&kmsg.HeartbeatRequest{Group: a.group, MemberID: a.member, Generation: a.generation},
		&kmsg.LeaveGroupRequest{Group: a.group, Members: []kmsg.LeaveGroupRequestMember{{InstanceID: new("pod")}}},
		&kmsg.OffsetCommitRequest{
			Group: a.group, MemberID: a.member, Generation: a.generation,
			Topics: []kmsg.OffsetCommitRequestTopic{
				{Topic: a.topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}},
			},
		},
		&kmsg.OffsetFetchRequest{Version: 7, Group: a.group, Topics: []kmsg.OffsetFetchRequestTopic{
			{Topic: a.topic, Partitions: []int32{0}},
		}},
		&kmsg.OffsetDeleteRequest{Group: a.group, Topics: []kmsg.OffsetDeleteRequestTopic{
			{Topic: a.topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}},
		}},
		&kmsg.ConsumerGroupHeartbeatRequest{
			Group: a.consumerGroup(), MemberID: "member", RebalanceTimeoutMillis: 600_000,
			SubscribedTopicNames: []string{a.topic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		},
		&kmsg.ConsumerGroupDescribeRequest{Groups: []string{a.consumerGroup()}},
		&kmsg.DescribeGroupsRequest{Groups: []string{a.group}},
		&kmsg.DeleteGroupsRequest{Groups: []string{a.group}},
	}
}

func (a *assets) transactionRequests() []kmsg.Request {
	id := a.transaction
	return []kmsg.Request{
		&kmsg.InitProducerIDRequest{
			TransactionalID: &id, TransactionTimeoutMillis: 600_000, ProducerID: -1, ProducerEpoch: -1,
		},
		&kmsg.AddPartitionsToTxnRequest{
			TransactionalID: id, ProducerID: a.producer, ProducerEpoch: a.epoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: a.topic, Partitions: []int32{0}}},
		},
		&kmsg.AddOffsetsToTxnRequest{
			TransactionalID: id, ProducerID: a.producer, ProducerEpoch: a.epoch, Group: a.group,
		},
		&kmsg.TxnOffsetCommitRequest{
			TransactionalID: id, ProducerID: a.producer, ProducerEpoch: a.epoch, Group: a.group, Generation: -1,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{
				{Topic: a.topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 2}}},
			},
		},
		&kmsg.EndTxnRequest{TransactionalID: id, ProducerID: a.producer, ProducerEpoch: a.epoch, Commit: true},
		&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}},
	}
}

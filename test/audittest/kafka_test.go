package audittest

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
)

// exemptKafka belong to the data plane, or change no state.
var exemptKafka = []string{
	"AddOffsetsToTxn", "AddPartitionsToTxn", "ApiVersions", "DescribeACLs", "DescribeCluster", "DescribeConfigs",
	"DescribeGroups", "DescribeProducers", "DescribeTransactions", "EndTxn", "Fetch", "FindCoordinator", "Heartbeat",
	"InitProducerID", "JoinGroup", "LeaveGroup", "ListGroups", "ListOffsets", "ListPartitionReassignments",
	"ListTransactions", "Metadata", "OffsetFetch", "OffsetForLeaderEpoch", "Produce", "SASLAuthenticate",
	"SASLHandshake", "SyncGroup", "TxnOffsetCommit",
	"ConsumerGroupDescribe", "ConsumerGroupHeartbeat", "DescribeLogDirs",
}

func (f *fixture) dialKafka(t *testing.T) *kafkatest.Conn {
	conn := kafkatest.Dial(t, f.broker.KafkaAddress())
	kafkatest.Do[kmsg.Response](conn, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	login := &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00test\x00" + f.admin)}
	require.Zero(t, kafkatest.Do[*kmsg.SASLAuthenticateResponse](conn, login).ErrorCode)
	return conn
}

func (f *fixture) testKafka(t *testing.T) {
	conn := f.dialKafka(t)
	var audited []string
	// once expects the entries, and none for a repetition.
	once := func(key kmsg.Key, fields, entries string) {
		t.Helper()
		request := key.Request()
		require.NoError(t, json.Unmarshal([]byte("{"+fields+"}"), request))
		for _, want := range []string{entries, ""} {
			kafkatest.Do[kmsg.Response](conn, request)
			f.expect(t, "kafka", want)
		}
		if entries != "" {
			audited = append(audited, key.Name())
		}
	}

	const topic = `"Version":1,"Topics":[{"Topic":"k","NumPartitions":1,"ReplicationFactor":1}]`
	once(kmsg.CreateTopics, topic+`,"ValidateOnly":true`, "")
	once(kmsg.CreateTopics, topic, "queue.create k/k .*keyPartitions: 1[^;]*")
	once(kmsg.AlterPartitionAssignments, `"Topics":[{"Topic":"k","Partitions":[{"Replicas":[1,2]}]}]`,
		"queue.configure k/k kafkaReplicas: 1 -> 2")
	once(kmsg.CreatePartitions, `"Topics":[{"Topic":"k","Count":2}]`, "queue.configure k/k keyPartitions: 1 -> 2")

	const retention = `"Resources":[{"ResourceType":"TOPIC","ResourceName":"k","Configs":[{"Name":"retention.ms",`
	once(kmsg.AlterConfigs, retention+`"Value":"3600000"}]}]`, "queue.configure k/k .*0 -> 3600[^;]*")
	once(kmsg.IncrementalAlterConfigs, retention+`"Value":"7200000"}]}]`, "queue.configure k/k .*3600 -> 7200[^;]*")

	batch := kafkatest.Encode(kafkatest.Batch(kafkatest.Values(private, private, private)...))
	kafkatest.Do[kmsg.Response](conn, kafkatest.Produce("k", 0, batch))
	at := func(offset string) string {
		return `"Group":"kg","Topics":[{"Topic":"k","Partitions":[{"Offset":` + offset + `}]}]`
	}
	once(kmsg.OffsetCommit, at("1"), "group.set-offsets k/kg partition 0: 1")
	once(kmsg.OffsetCommit, at("0"), "") // only a consumer commits again
	conn.ClientID = "consumer-admin-events-1"
	once(kmsg.OffsetCommit, at("2"), "")
	conn.ClientID = "adminclient-1"
	once(kmsg.OffsetCommit, at("3"), "group.set-offsets k/kg partition 0: 2 -> 3")
	conn = f.dialKafka(t)
	once(kmsg.OffsetCommit, at("0"), "group.set-offsets k/kg partition 0: 3 -> 0")

	once(kmsg.DeleteGroups, `"Groups":["kg"]`, "group.delete k/kg [^;]*")
	once(kmsg.OffsetCommit, at("1"), "")
	once(kmsg.OffsetDelete, at("0"), "group.delete-offsets k/kg partitions: 1")
	once(kmsg.DeleteRecords, at("2"), `queue.delete-records k/k before: 2, messages: 2, partition: "0"`)
	once(kmsg.DeleteTopics, `"TopicNames":["k"]`, "queue.delete k/k [^;]*")

	var served []string
	for _, api := range kafkatest.Do[*kmsg.ApiVersionsResponse](conn, kmsg.NewPtrApiVersionsRequest()).ApiKeys {
		served = append(served, kmsg.NameForKey(api.ApiKey))
	}
	requireClassified(t, served, audited, exemptKafka)
}

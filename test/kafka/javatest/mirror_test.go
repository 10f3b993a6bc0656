package javatest_test

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/internal/testkit"
	"waggle/test/kafka/javatest"
)

const mirroredRetention = "2592000000"

var mirrorPropertiesBlock = regexp.MustCompile("(?ms)^```properties\n(.*?)^```$")

// The test follows docs/migrate/from-kafka.md.
func TestMirrorMakerMovesATopicAndItsGroups(t *testing.T) {
	cluster := javatest.StartCluster(t)
	waggle := observe(t, cluster)
	apache := javatest.StartApache(t)
	createMirroredTopic(t, apache)

	yesterday := time.Now().Add(-24 * time.Hour)
	history := datedOrders(0, 300, yesterday.Add(-time.Hour))
	apache.Produce(t, history...)
	consumeOrders(t, apache.Endpoint, "billing", len(history))
	consumeOrders(t, apache.Endpoint, "audit", len(history))

	mirrorMaker := javatest.Program{Module: "mirror", Class: "org.apache.kafka.connect.mirror.MirrorMaker"}
	properties := documentedMirrorProperties(t, apache, cluster)
	first := mirrorMaker.Start(t, properties)
	waggle.awaitRecords(first, "orders", len(history))
	waggle.awaitCommitted(first, "audit", len(history))

	// Only billing keeps up.
	recent := datedOrders(300, 600, yesterday)
	apache.Produce(t, recent[:150]...)
	first.Kill()
	apache.Produce(t, recent[150:]...)
	consumeOrders(t, apache.Endpoint, "billing", len(recent))

	sent := slices.Concat(history, recent)
	second := mirrorMaker.Start(t, properties)
	waggle.awaitCommitted(second, "billing", len(sent))
	require.Equal(t, contentByPartition(sent), contentByPartition(waggle.awaitRecords(second, "orders", len(sent))))
	second.Stop(t)
	require.Equal(t, []string{"orders"}, ordinaryTopics(t, apache), "MirrorMaker creates nothing on Kafka")

	fresh := numberedRecords("orders", 600, 630)
	cluster.Produce(t, fresh...)
	for group, unread := range map[string][]*kgo.Record{"billing": fresh, "audit": slices.Concat(recent, fresh)} {
		received := consumeOrders(t, cluster.Endpoint, group, len(unread))
		require.Equal(t, recordValuesByKey(unread), recordValuesByKey(received), group)
	}
	require.Equal(t, mirroredRetention, retentionOfOrders(t, cluster))
	require.Equal(t, len(history), waggle.offsetsAt("orders", yesterday.UnixMilli()))
}

// documentedMirrorProperties writes the guide's file with the test's addresses, and returns its path.
func documentedMirrorProperties(t *testing.T, apache *javatest.Apache, cluster *javatest.Cluster) string {
	page, err := os.ReadFile(testkit.Path(t, "docs/migrate/from-kafka.md"))
	require.NoError(t, err)
	block := mirrorPropertiesBlock.FindStringSubmatch(string(page))
	require.NotNil(t, block, "the guide has no properties")

	properties := block[1]
	for documented, actual := range map[string]string{
		"kafka.example.com:9092":  apache.Bootstrap(),
		"waggle.example.com:9092": cluster.Bootstrap(),
		"127.0.0.1:8083":          testkit.FreeAddress(t),
	} {
		require.Contains(t, properties, documented)
		properties = strings.ReplaceAll(properties, documented, actual)
	}
	return javatest.Properties(t, properties)
}

// createMirroredTopic creates orders with a setting that waggle refuses. It begins with an aborted transaction, so that
// its offsets differ from those of the copy.
func createMirroredTopic(t *testing.T, apache *javatest.Apache) {
	client := apache.Client(t, kgo.TransactionalID("aborted"))
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: "orders", NumPartitions: frameworkPartitions, ReplicationFactor: 1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{
			{Name: "retention.ms", Value: new(mirroredRetention)},
			{Name: "retention.bytes", Value: new("1073741824")},
		},
	}}
	ctx, cancel := context.WithTimeout(t.Context(), javatest.Timeout)
	defer cancel()
	response, err := request.RequestWith(ctx, client)
	require.NoError(t, err)
	require.NoError(t, kerr.ErrorForCode(response.Topics[0].ErrorCode))

	require.NoError(t, client.BeginTransaction())
	require.NoError(t, client.ProduceSync(ctx, numberedRecords("orders", 1000, 1050)...).FirstErr())
	require.NoError(t, client.EndTransaction(ctx, kgo.TryAbort))
}

func datedOrders(first, end int, start time.Time) []*kgo.Record {
	records := numberedRecords("orders", first, end)
	for i, record := range records {
		record.Timestamp = start.Add(time.Duration(i) * time.Second)
		record.Headers = []kgo.RecordHeader{{Key: "trace", Value: []byte{0xff, byte(i)}}}
	}
	return records
}

// consumeOrders joins a group, reads at least count records, commits them and leaves.
func consumeOrders(t *testing.T, endpoint javatest.Endpoint, group string, count int) []*kgo.Record {
	t.Helper()
	member := endpoint.Client(t,
		kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer member.Close()

	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	var records []*kgo.Record
	for len(records) < count {
		fetches := member.PollFetches(ctx)
		require.NoError(t, fetches.Err(), "%s received %d of %d records", group, len(records), count)
		records = append(records, fetches.Records()...)
	}
	require.NoError(t, member.CommitUncommittedOffsets(ctx))
	return records
}

// contentByPartition describes everything that a copy must preserve.
func contentByPartition(records []*kgo.Record) map[int32][]string {
	content := map[int32][]string{}
	for _, record := range records {
		text := fmt.Sprintf("%s %s %v %d", record.Key, record.Value, record.Headers, record.Timestamp.UnixMilli())
		content[record.Partition] = append(content[record.Partition], text)
	}
	return content
}

func ordinaryTopics(t *testing.T, apache *javatest.Apache) []string {
	response, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), apache.Client(t))
	require.NoError(t, err)

	var names []string
	for _, topic := range response.Topics {
		if !topic.IsInternal {
			names = append(names, *topic.Topic)
		}
	}
	return names
}

func retentionOfOrders(t *testing.T, cluster *javatest.Cluster) string {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders", ConfigNames: []string{"retention.ms"},
	}}
	response, err := request.RequestWith(t.Context(), cluster.Client(t))
	require.NoError(t, err)
	require.Len(t, response.Resources[0].Configs, 1)
	return *response.Resources[0].Configs[0].Value
}

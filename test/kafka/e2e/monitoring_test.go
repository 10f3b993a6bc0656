package e2e_test

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"waggle/api/kafka/kafkatest"
	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func createAPIKey(t *testing.T, database, role string) string {
	var secret bytes.Buffer
	process := testkit.StartProcess(t, []string{"WAGGLE_DATABASE_URL=" + database}, &secret,
		"api-key", "create", role, "--role", role)
	require.Zero(t, process.ExitCode(t, testkit.Timeout), process.Log)
	return strings.TrimSpace(secret.String())
}

func withAPIKey(key string) kgo.Opt {
	return kgo.SASL(plain.Auth{User: "key", Pass: key}.AsMechanism())
}

func TestLagExporter(t *testing.T) {
	requireRealClients(t)
	t.Parallel()
	exporter := testkit.Path(t, "bin/kafka/lagexporter")
	goCommand(t, testkit.Path(t, "deploy/test/kafka/lagexporter"), "build", "-buildvcs=false", "-o", exporter, ".")

	database := pgtest.New(t, pgtest.Finalized()).URL
	adminKey, readerKey := createAPIKey(t, database, "admin"), createAPIKey(t, database, "read-only")
	c := &cluster{brokers: testkit.StartKafkaCluster(t, database, 2, "--api-keys", "WAGGLE_STATS_INTERVAL=1s")}
	c.http = testkit.NewClientOf(t, client.Config{URLs: c.brokers.URLs(), Token: readerKey})
	c.kafka = c.client(t, withAPIKey(adminKey), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	c.awaitBrokers(t)
	c.createTopic(t, "orders", 3, "retention.ms", "3600000")

	// Each round adds 1, 2 and 3 records to the partitions. Each group commits what there is when it joins.
	produced := 0
	produceRound := func() {
		for _, partition := range []int32{0, 1, 1, 2, 2, 2} {
			c.produce(t, &kgo.Record{Topic: "orders", Partition: partition, Value: []byte("1")})
			produced++
		}
	}
	join := func(group string, options ...kgo.Opt) *kgo.Client {
		produceRound()
		options = append(options, kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), withAPIKey(adminKey))
		consumer := c.client(t, options...)
		require.NoError(t, consumer.CommitRecords(bounded(t), poll(t, consumer, produced)...))
		return consumer
	}
	join("stopped", kgo.DisableAutoCommit()).Close()
	join("classic", kgo.DisableAutoCommit())
	join("consumer", kgo.DisableAutoCommit(), kgo.ServerSideBalancer())
	produceRound()

	var output bytes.Buffer
	process := testkit.StartProgram(t, exporter, []string{"KAFKA_PASSWORD=" + readerKey}, &output,
		c.brokers[0].KafkaAddress())
	require.Zero(t, process.ExitCode(t, testkit.Timeout), process.Log)
	t.Log(process.Log, "\n", output.String())
	exported := func(format string, args ...any) {
		require.Contains(t, strings.Split(output.String(), "\n"), fmt.Sprintf(format, args...))
	}

	exported("kafka.brokers 2")
	exported("kafka.topic.log_retention_period topic=orders 3600")
	for group, lag := range map[string]int{"stopped": 18, "classic": 12, "consumer": 6} {
		queues, err := c.http.Admin().Group(t.Context(), group)
		require.NoError(t, err)
		own := queues["orders"]
		require.Len(t, own.Partitions, 3)

		exported("kafka.consumer_group.lag_sum group=%s topic=orders %d", group, lag)
		for _, p := range own.Partitions {
			exported("kafka.consumer_group.lag group=%s partition=%s topic=orders %d", group, p.Partition, p.OffsetLag)
		}
		if group != "stopped" {
			require.Equal(t, group, own.Kafka.Protocol)
			exported("kafka.consumer_group.members group=%s %d", group, own.Kafka.Members)
		}
	}

	queue, err := c.http.Queue(t.Context(), "orders")
	require.NoError(t, err)
	require.Positive(t, queue.RetainedBytes)
	reader := c.client(t, withAPIKey(readerKey))
	eventually(t, "the log directories add up to the queue's size", func() bool {
		return logDirBytes(t, reader) == queue.RetainedBytes
	})
}

// logDirBytes adds up the responses of all brokers, as consoles do.
func logDirBytes(t *testing.T, kafka *kgo.Client) (total int64) {
	response, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(bounded(t), kafka)
	require.NoError(t, err)
	for _, dir := range response.Dirs {
		for _, topic := range dir.Topics {
			for _, partition := range topic.Partitions {
				total += partition.Size
			}
		}
	}
	return total
}

func TestOperatorsSeeGroupsOfTheConsumerProtocol(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.createTopic(t, "sales", 2)
	conn := kafkatest.Dial(t, c.brokers[0].KafkaAddress())
	shell := testkit.Shell{T: t, URL: c.brokers[0].URL, Dir: t.TempDir()}

	// The first member never releases a partition for the second.
	for i, state := range []string{"Stable", "Reconciling"} {
		join := &kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: "tills", MemberID: fmt.Sprint("till-", i), RebalanceTimeoutMillis: 600_000,
			SubscribedTopicRegex: new("sal.*"), Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		require.Zero(t, kafkatest.Do[*kmsg.ConsumerGroupHeartbeatResponse](conn, join).ErrorCode)
		c.produce(t, &kgo.Record{Topic: "sales", Value: []byte("1")})

		protocols, err := c.http.Admin().GroupProtocols(t.Context(), "tills", "sales")
		require.NoError(t, err)
		require.Equal(t, []int32{0, 1}, protocols.Kafka.Members[0].Partitions)
		require.Regexp(t, fmt.Sprintf(`%s +%d +consumer`, state, i+1), shell.Run(0, "", "group show tills"))

		why := shell.Run(0, "", "why sales --group tills")
		require.Regexp(t, `state:\s+`+state+`,\s+members:\s+\d,\s+protocol:\s+consumer`, why)
		require.Equal(t, state == "Reconciling", strings.Contains(why, "Partitions are moving"))

		page := testkit.Call(t, http.MethodGet, shell.URL+"/ui/group?queue=sales&group=tills", "").Body
		const tags = `(\s|<[^>]*>)*`
		require.Regexp(t, "Kafka state"+tags+state+tags+"Kafka protocol"+tags+"consumer", page)
	}
}

package e2e_test

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// requireRealClients skips the test unless `make test-kafka` runs it.
func requireRealClients(t *testing.T) {
	t.Helper()
	if os.Getenv("WAGGLE_TEST_KAFKA") == "" {
		t.Skip("needs other Kafka clients: run `make test-kafka`")
	}
}

// cluster is some broker processes with Kafka listeners.
type cluster struct {
	database string
	brokers  testkit.Cluster
	http     *client.Client
	// kafka is for administration and for producing.
	kafka *kgo.Client
}

func startCluster(t *testing.T, brokers int, settings ...string) *cluster {
	t.Helper()
	return startClusterOn(t, pgtest.New(t, pgtest.Finalized()).URL, brokers, settings...)
}

// startClusterOn returns when every broker knows all the others.
func startClusterOn(t *testing.T, database string, brokers int, settings ...string) *cluster {
	t.Helper()
	c := &cluster{database: database, brokers: testkit.StartKafkaCluster(t, database, brokers, settings...)}
	c.http = testkit.NewClient(t, c.brokers.URLs()...)
	c.kafka = c.client(t)
	c.awaitBrokers(t)
	return c
}

func (c *cluster) awaitBrokers(t *testing.T) {
	t.Helper()
	for _, seed := range c.kafka.SeedBrokers() {
		eventually(t, "every broker serves", func() bool {
			response, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(t.Context(), seed)
			return err == nil && len(response.Brokers) == len(c.brokers)
		})
	}
}

// options returns the given options after those of a client that retries and rejoins quickly.
func (c *cluster) options(options ...kgo.Opt) []kgo.Opt {
	return append([]kgo.Opt{
		kgo.SeedBrokers(c.brokers.KafkaAddresses()...),
		kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
		kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.HeartbeatInterval(200 * time.Millisecond),
	}, options...)
}

// client returns a franz-go client that closes when the test ends.
func (c *cluster) client(t *testing.T, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	kafka, err := kgo.NewClient(c.options(options...)...)
	require.NoError(t, err)
	t.Cleanup(kafka.Close)
	return kafka
}

// createTopic takes settings as pairs of name and value.
func (c *cluster) createTopic(t *testing.T, name string, partitions int32, settings ...string) {
	t.Helper()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = name
	topic.NumPartitions = partitions
	topic.ReplicationFactor = 1
	for i := 0; i < len(settings); i += 2 {
		config := kmsg.CreateTopicsRequestTopicConfig{Name: settings[i], Value: &settings[i+1]}
		topic.Configs = append(topic.Configs, config)
	}

	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, topic)
	response, err := request.RequestWith(t.Context(), c.kafka)
	require.NoError(t, err)
	require.NoError(t, kerr.ErrorForCode(response.Topics[0].ErrorCode))
}

func (c *cluster) produce(t *testing.T, records ...*kgo.Record) {
	t.Helper()
	require.NoError(t, c.kafka.ProduceSync(bounded(t), records...).FirstErr())
}

func (c *cluster) push(t *testing.T, items ...client.Item) {
	t.Helper()
	_, err := c.http.Push(t.Context(), items)
	require.NoError(t, err)
}

// read returns at least the first count records of a topic, without a group.
func (c *cluster) read(t *testing.T, topic string, count int) []*kgo.Record {
	t.Helper()
	reader := c.client(t, kgo.ConsumeTopics(topic))
	defer reader.Close()
	return poll(t, reader, count)
}

// committed returns a group's committed offsets, by partition.
func (c *cluster) committed(ctx context.Context, group string) (map[int32]commit, error) {
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Group = group
	response, err := request.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}

	commits := map[int32]commit{}
	for _, topic := range response.Topics {
		for _, partition := range topic.Partitions {
			if partition.Offset >= 0 && partition.Metadata != nil {
				commits[partition.Partition] = commit{offset: partition.Offset, metadata: *partition.Metadata}
			} else if partition.Offset >= 0 {
				commits[partition.Partition] = commit{offset: partition.Offset}
			}
		}
	}
	return commits, kerr.ErrorForCode(response.ErrorCode)
}

type commit struct {
	offset   int64
	metadata string
}

// awaitCommitted waits until the committed offsets of a group with one topic add up to total.
func (c *cluster) awaitCommitted(t *testing.T, group string, total int) {
	t.Helper()
	eventually(t, "the group has committed everything", func() bool {
		commits, err := c.committed(t.Context(), group)
		var sum int64
		for _, commit := range commits {
			sum += commit.offset
		}
		return err == nil && sum == int64(total)
	})
}

// assignedMembers returns how many members of a stable group have partitions.
func (c *cluster) assignedMembers(t *testing.T, group string) int {
	t.Helper()
	request := kmsg.NewPtrDescribeGroupsRequest()
	request.Groups = []string{group}
	response, err := request.RequestWith(t.Context(), c.kafka)
	require.NoError(t, err)
	if response.Groups[0].State != "Stable" {
		return 0
	}

	count := 0
	for _, member := range response.Groups[0].Members {
		var assignment kmsg.ConsumerMemberAssignment
		if assignment.ReadFrom(member.MemberAssignment) == nil && len(assignment.Topics) > 0 {
			count++
		}
	}
	return count
}

// poll returns at least count records.
func poll(t *testing.T, consumer *kgo.Client, count int) []*kgo.Record {
	t.Helper()
	ctx := bounded(t)
	var records []*kgo.Record
	for len(records) < count {
		fetches := consumer.PollFetches(ctx)
		require.NoError(t, ctx.Err(), "%d of %d records arrived", len(records), count)
		records = append(records, fetches.Records()...)
	}
	return records
}

// bounded returns a context that turns a hang into a failure.
func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	t.Cleanup(cancel)
	return ctx
}

// eventually is testkit.Eventually with a pause, for conditions that send requests.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	testkit.Eventually(t, what, func() bool {
		if holds() {
			return true
		}
		testkit.BackOff(t.Context())
		return false
	})
}

const jwtSecret = "the secret of the Kafka end-to-end tests"

// startSecuredBroker starts one broker that requires tokens, which name their tenant.
func startSecuredBroker(t *testing.T) *cluster {
	t.Helper()
	database := pgtest.New(t, pgtest.Finalized()).URL
	brokers := testkit.StartKafkaCluster(t, database, 1,
		"WAGGLE_JWT_ENABLED=true", "WAGGLE_JWT_SECRET="+jwtSecret, "WAGGLE_JWT_TENANT_CLAIM=tenant")
	return &cluster{database: database, brokers: brokers}
}

package node_test

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	sqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/sqs/sqstest"
	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/internal/testkit/ledger/kafkaledger"
	"waggle/internal/testkit/ledger/sqsledger"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// protocolStep is the schema version from which a release serves Kafka and SQS clients.
const protocolStep = 19

// protocols rolls a cluster forward, back and forward while Kafka groups, SQS FIFO queues and a key group are working.
// Each of them has to make progress in every mix of the two builds.
func (u upgrade) protocols(t *testing.T) {
	database := pgtest.New(t, pgtest.Empty())
	c := u.start(t, database.URL, 2)
	c.AwaitMesh(t)
	load := startProtocolLoad(t, c)
	roll := func(build string) {
		for _, m := range c {
			replace(t, m, build)
			load.awaitProgress(t)
		}
	}

	load.awaitProgress(t)
	roll(testkit.Program(t))
	roll(u.old)

	// The new build has to take up what it left in its own tables, after the old one has worked without them.
	roll(testkit.Program(t))
	done := migrate(t, testkit.Program(t), database.URL, "finalize")
	require.Zero(t, done.code, done.stderr)

	// Restarted brokers use the finalized schema at once, and give their clients leader epochs.
	roll(testkit.Program(t))

	target := strconv.Itoa(max(u.step, schema.BuildNeeds))
	down := migrate(t, testkit.Program(t), database.URL, "down", "--target-version="+target)
	require.Zero(t, down.code, "%+v", down)
	load.awaitProgress(t)
	load.audit(t, database.URL)
}

// protocolLoad is the audited work of every protocol on one cluster.
type protocolLoad struct {
	kafka  *kafkaledger.Load
	member *committingMember
	sqs    *sqsledger.Load
	jobs   *ledger.Jobs
}

func startProtocolLoad(t *testing.T, c testkit.Cluster) *protocolLoad {
	var clients []*sqs.Client
	for _, url := range c.SQSURLs() {
		clients = append(clients, sqstest.NewClient(t, url))
	}

	topic := kafkaledger.Config{Topic: "records", Interval: 50 * time.Millisecond}
	load := &protocolLoad{kafka: kafkaledger.Start(t, topic, c.KafkaAddresses())}
	load.member = startCommittingMember(t, topic.Topic, c.KafkaAddresses())
	load.sqs = sqsledger.Start(t, clients,
		sqsledger.Queue{Name: "per-queue.fifo", Scope: "queue"},
		sqsledger.Queue{Name: "per-group.fifo", Scope: "messageGroup"},
	)
	load.jobs = ledger.StartJobs(t, ledger.JobGroup{Queue: "keys", Delivery: client.PerKey}, c.URLs())
	return load
}

func (l *protocolLoad) awaitProgress(t *testing.T) {
	commits := l.member.commits.Load()
	l.kafka.AwaitProgress(t)
	l.sqs.AwaitProgress(t)
	l.jobs.AwaitProgress(t, 10)
	testkit.Eventually(t, "the Kafka member commits", func() bool { return l.member.commits.Load() > commits })
}

func (l *protocolLoad) audit(t *testing.T, database string) {
	l.jobs.Drain(t)
	l.kafka.Finish(t)
	l.sqs.Finish(t)

	testkit.AwaitSQL(t, testkit.ConnectTo(t, database), "not exists (select from waggle.open_message)")
	l.jobs.Audit(t)
}

// committingMember is the only member of a Kafka group, and commits after every poll. It fails the test if it skips
// a record, or gets one again that it has committed. The group of kafkaledger may repeat any record.
type committingMember struct {
	t      *testing.T
	client *kgo.Client
	// commits counts the commits that have succeeded.
	commits atomic.Int64
	// next and committed hold an offset for each partition.
	next, committed map[int32]int64
}

func startCommittingMember(t *testing.T, topic string, seeds []string) *committingMember {
	consumer, err := kgo.NewClient(
		kgo.SeedBrokers(seeds...),
		kgo.ConsumerGroup("committing"),
		kgo.ConsumeTopics(topic),
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(),
		kgo.AlwaysRetryEOF(),
		kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
		kgo.FetchMaxWait(500*time.Millisecond),
		kgo.HeartbeatInterval(200*time.Millisecond),
		kgo.SessionTimeout(6*time.Second),
		kgo.RebalanceTimeout(6*time.Second),
	)
	require.NoError(t, err)
	t.Cleanup(consumer.CloseAllowingRebalance)

	m := &committingMember{t: t, client: consumer, next: map[int32]int64{}, committed: map[int32]int64{}}
	var running sync.WaitGroup
	running.Go(func() { m.consume(t.Context()) })
	t.Cleanup(running.Wait)
	return m
}

func (m *committingMember) consume(ctx context.Context) {
	for ctx.Err() == nil && !m.t.Failed() {
		fetches := m.client.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) {
			assert.NotErrorAs(m.t, err, new(*kgo.ErrDataLoss))
		})
		fetches.EachRecord(m.check)

		if fetches.NumRecords() > 0 {
			m.client.CommitOffsetsSync(ctx, m.client.UncommittedOffsets(), m.noteCommit)
		}
		m.client.AllowRebalance()
	}
}

func (m *committingMember) check(record *kgo.Record) {
	partition := record.Partition
	assert.LessOrEqual(m.t, record.Offset, m.next[partition], "partition %d: records were skipped", partition)
	assert.GreaterOrEqual(m.t, record.Offset, m.committed[partition], "partition %d: a commit was undone", partition)
	m.next[partition] = max(m.next[partition], record.Offset+1)
}

// noteCommit records the offsets of a commit, if the broker has accepted all of them.
func (m *committingMember) noteCommit(
	_ *kgo.Client, request *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error,
) {
	if err != nil || len(response.Topics) == 0 {
		return
	}
	for _, partition := range response.Topics[0].Partitions {
		if kerr.ErrorForCode(partition.ErrorCode) != nil {
			return
		}
	}

	for _, partition := range request.Topics[0].Partitions {
		m.committed[partition.Partition] = partition.Offset
	}
	m.commits.Add(1)
}

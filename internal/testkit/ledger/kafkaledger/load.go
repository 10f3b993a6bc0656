// Package kafkaledger runs idempotent Kafka producers and a consumer group against a cluster, and audits what they were
// told.
//
//	load := kafkaledger.Start(t, kafkaledger.Config{Topic: "orders"}, brokers.KafkaAddresses())
//	load.AwaitProgress(t)
//	brokers[0].Kill()
//	load.AwaitProgress(t)
//	load.Finish(t)
//
// The log must hold each acknowledged record once and in order, the group must read all of it, and a fenced member must
// not be able to commit.
package kafkaledger

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/internal/testkit"
)

const (
	partitions = 6
	// reportLimit is the number of violations of one kind that Finish prints.
	reportLimit = 5
)

// Config describes a load.
type Config struct {
	// Topic is created by Start. It is also the name of the group.
	Topic string
	// Interval is about the time between a producer's records for one partition. The default is 5 ms.
	Interval time.Duration
	// Steady leaves out the member that keeps joining and leaving, and the commits of fenced members. The other members
	// have sessions that outlast an outage, so they keep their positions until the brokers make them rejoin.
	Steady bool
	// Failover says that the database will be replaced by a standby. The group may then have read records that were
	// never acknowledged and that the standby lacks.
	Failover bool
}

// Load is three idempotent producers and a consumer group on one topic.
type Load struct {
	// t fails on a response that no fault explains.
	t      testing.TB
	config Config
	seeds  []string
	admin  *kgo.Client
	audit  *audit
	// members has the group's *kgo.Client values as keys.
	members sync.Map

	stopProducing, stopChurning, stopConsuming context.CancelFunc
	producers, consumers                       sync.WaitGroup
}

// Start creates the topic, and starts the producers and the group. The seeds are the addresses of Kafka listeners.
func Start(t testing.TB, config Config, seeds []string) *Load {
	t.Helper()
	config.Interval = cmp.Or(config.Interval, 5*time.Millisecond)
	l := &Load{t: t, config: config, seeds: seeds, audit: newAudit(config.Failover)}

	var err error
	l.admin, err = kgo.NewClient(l.options()...)
	require.NoError(t, err)
	t.Cleanup(l.admin.Close)
	l.createTopic(t)

	var producing, churning, consuming context.Context
	producing, l.stopProducing = context.WithCancel(t.Context())
	churning, l.stopChurning = context.WithCancel(t.Context())
	consuming, l.stopConsuming = context.WithCancel(t.Context())
	t.Cleanup(l.consumers.Wait)
	t.Cleanup(l.producers.Wait)

	codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.SnappyCompression(), kgo.ZstdCompression()}
	for id, codec := range codecs {
		l.producers.Go(func() { l.produce(producing, id, codec) })
	}
	for range 2 {
		l.consumers.Go(func() { l.consume(consuming) })
	}
	if !config.Steady {
		l.consumers.Go(func() { l.churn(churning) })
		l.consumers.Go(func() { l.commitAsFencedMember(consuming) })
	}
	return l
}

// AwaitProgress waits until more records have been produced and consumed. Unless the load is steady, it also waits for
// a rebalance and for the refusal of a fenced member's commit.
func (l *Load) AwaitProgress(t testing.TB) {
	t.Helper()
	before := l.audit.progress()
	testkit.Eventually(t, "records of "+l.config.Topic+" are produced", func() bool {
		return l.audit.progress().producedSince(before)
	})
	testkit.Eventually(t, "records of "+l.config.Topic+" are consumed", func() bool {
		return l.audit.progress().consumed > before.consumed
	})
	if l.config.Steady {
		return
	}

	testkit.Eventually(t, "the group rebalances, and a stale commit is refused", func() bool {
		return l.audit.progress().fencedSince(before)
	})
}

// PauseGroup stops the fetches of a steady group. Its members keep their sessions and their positions.
func (l *Load) PauseGroup() {
	for member := range l.members.Range {
		member.(*kgo.Client).PauseFetchTopics(l.config.Topic)
	}
}

// ResumeGroup ends the pause once the log has grown beyond the members' positions. A position from before a failover
// is then in range, so a fetch does not show that it is wrong.
func (l *Load) ResumeGroup(t testing.TB) {
	t.Helper()
	defer func() {
		for member := range l.members.Range {
			member.(*kgo.Client).ResumeFetchTopics(l.config.Topic)
		}
	}()

	testkit.Eventually(t, "the log grows beyond the group's positions", func() bool {
		return l.audit.progress().groupIsBehind()
	})
}

// Finish stops the producers, waits for the group, and fails the test if a guarantee was broken.
func (l *Load) Finish(t testing.TB) {
	t.Helper()
	l.stopProducing()
	l.stopChurning()
	l.producers.Wait()

	ends := l.logEnds(t)
	deadline := time.Now().Add(testkit.Timeout)
	for l.committedOffsets(t.Context()) != ends {
		if time.Now().After(deadline) {
			committed := l.committedOffsets(t.Context())
			t.Errorf("%s: the group has committed %v, but the log ends at %v", l.config.Topic, committed, ends)
			break
		}
		testkit.BackOff(t.Context())
	}
	l.stopConsuming()
	l.consumers.Wait()

	kinds := map[string]int{}
	for _, violation := range l.audit.check(l.readLog(t, ends)) {
		kind, _, _ := strings.Cut(violation, ":")
		kinds[kind]++
		if kinds[kind] <= reportLimit {
			t.Errorf("%s: %s", l.config.Topic, violation)
		}
	}
	t.Logf("%s: %+v, violations: %v", l.config.Topic, l.audit.progress(), kinds)
}

// options returns the given options after those of a client that retries and rejoins quickly.
func (l *Load) options(options ...kgo.Opt) []kgo.Opt {
	return append([]kgo.Opt{
		kgo.SeedBrokers(l.seeds...),
		kgo.AlwaysRetryEOF(),
		kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
		kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.HeartbeatInterval(200 * time.Millisecond),
	}, options...)
}

func (l *Load) createTopic(t testing.TB) {
	t.Helper()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = l.config.Topic
	topic.NumPartitions = partitions
	topic.ReplicationFactor = 1

	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, topic)
	response, err := request.RequestWith(t.Context(), l.admin)
	require.NoError(t, err)
	require.NoError(t, kerr.ErrorForCode(response.Topics[0].ErrorCode))
}

// logEnds returns the next offset of each partition.
func (l *Load) logEnds(t testing.TB) (ends [partitions]int64) {
	t.Helper()
	topic := kmsg.NewListOffsetsRequestTopic()
	topic.Topic = l.config.Topic
	for number := range int32(partitions) {
		partition := kmsg.NewListOffsetsRequestTopicPartition()
		partition.Partition = number
		partition.Timestamp = -1 // the latest offset
		topic.Partitions = append(topic.Partitions, partition)
	}
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = append(request.Topics, topic)

	testkit.Eventually(t, "the end of the log is known", func() bool {
		testkit.BackOff(t.Context())
		response, err := request.RequestWith(t.Context(), l.admin)
		if err != nil {
			return false
		}

		for _, partition := range response.Topics[0].Partitions {
			if partition.ErrorCode != 0 {
				return false
			}
			ends[partition.Partition] = partition.Offset
		}
		return true
	})
	return ends
}

// committed returns the group's offsets, or none if the request fails.
func (l *Load) committed(ctx context.Context) []kmsg.OffsetFetchResponseTopicPartition {
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Group = l.config.Topic
	response, err := request.RequestWith(ctx, l.admin)
	if err != nil || len(response.Topics) == 0 {
		return nil
	}
	return response.Topics[0].Partitions
}

func (l *Load) committedOffsets(ctx context.Context) (offsets [partitions]int64) {
	for _, commit := range l.committed(ctx) {
		offsets[commit.Partition] = commit.Offset
	}
	return offsets
}

// readLog reads the topic without a group.
func (l *Load) readLog(t testing.TB, ends [partitions]int64) (log []*kgo.Record) {
	t.Helper()
	reader, err := kgo.NewClient(l.options(kgo.ConsumeTopics(l.config.Topic))...)
	require.NoError(t, err)
	defer reader.Close()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()

	var stored int64
	for _, end := range ends {
		stored += end
	}
	for int64(len(log)) < stored {
		fetches := reader.PollFetches(ctx)
		require.NoError(t, ctx.Err(), "%d of %d records arrived", len(log), stored)
		log = append(log, fetches.Records()...)
	}
	return log
}

package kafkaledger

import (
	"context"
	"fmt"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/internal/testkit"
)

// fencedMetadata marks the commits that must be refused.
const fencedMetadata = "from a fenced member"

// produce sends numbered records to all partitions until ctx ends, and waits for their acknowledgements.
func (l *Load) produce(ctx context.Context, id int, codec kgo.CompressionCodec) {
	producer, err := kgo.NewClient(l.options(
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(codec),
		kgo.ProducerLinger(0),
		// Otherwise franz-go hides a sequence error by starting a new epoch.
		kgo.StopProducerOnDataLossDetected(),
	)...)
	if !assert.NoError(l.t, err) {
		return
	}
	defer producer.Close()

	done := func(record *kgo.Record, err error) {
		if err != nil {
			l.audit.fail(record, err)
			return
		}
		l.audit.acknowledge(record)
	}
	for sequence := 0; ctx.Err() == nil; sequence++ {
		for partition := range int32(partitions) {
			value := fmt.Appendf(nil, "%d %d", id, sequence)
			record := &kgo.Record{Topic: l.config.Topic, Partition: partition, Value: value}
			producer.Produce(l.t.Context(), record, done)
		}
		testkit.Pause(l.config.Interval/5, 2*l.config.Interval)
	}

	flushing, cancel := context.WithTimeout(l.t.Context(), testkit.Timeout)
	defer cancel()
	_ = producer.Flush(flushing) // closing the client fails the remaining records
}

// consume is one member of the group until ctx ends.
func (l *Load) consume(ctx context.Context) {
	session, commitInterval := 6*time.Second, 100*time.Millisecond
	if l.config.Steady {
		// In an outage, franz-go queues one commit for each interval, and sends them all before it rejoins.
		session, commitInterval = 5*time.Minute, 3*time.Second
	}

	member, err := kgo.NewClient(l.options(
		kgo.ConsumerGroup(l.config.Topic),
		kgo.ConsumeTopics(l.config.Topic),
		kgo.SessionTimeout(session),
		kgo.RebalanceTimeout(6*time.Second),
		kgo.AutoCommitMarks(),
		kgo.AutoCommitInterval(commitInterval),
		kgo.OnPartitionsAssigned(func(_ context.Context, member *kgo.Client, _ map[string][]int32) {
			l.audit.join(member.GroupMetadata())
		}),
	)...)
	if !assert.NoError(l.t, err) {
		return
	}
	defer member.Close()
	l.members.Store(member, true)
	defer l.members.Delete(member)

	// The client retries every error that a poll reports.
	for ctx.Err() == nil {
		records := member.PollFetches(ctx).Records()
		l.audit.consume(records)
		member.MarkCommitRecords(records...)
	}
}

// churn keeps the group rebalancing, with members that stay for about a second.
func (l *Load) churn(ctx context.Context) {
	for ctx.Err() == nil {
		stay, cancel := context.WithTimeout(ctx, time.Second)
		l.consume(stay)
		cancel()
		testkit.Pause(100*time.Millisecond, 500*time.Millisecond)
	}
}

// commitAsFencedMember keeps trying to rewind the group in the name of a member of an earlier generation, as a
// consumer that was paused during a rebalance would.
func (l *Load) commitAsFencedMember(ctx context.Context) {
	for ctx.Err() == nil {
		testkit.Pause(20*time.Millisecond, 100*time.Millisecond)
		stale, found := l.audit.staleMember()
		if !found {
			continue
		}

		response, err := l.rewind(stale).RequestWith(ctx, l.admin)
		if err == nil {
			refusal := kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
			assert.Error(l.t, refusal, "%+v could commit", stale)
			l.audit.refuse(refusal)
		}

		// A commit without a response must have no effect either.
		for _, commit := range l.committed(ctx) {
			assert.NotEqual(l.t, new(fencedMetadata), commit.Metadata)
		}
	}
}

// rewind returns a commit of offset 0 for every partition.
func (l *Load) rewind(sender membership) *kmsg.OffsetCommitRequest {
	topic := kmsg.NewOffsetCommitRequestTopic()
	topic.Topic = l.config.Topic
	for number := range int32(partitions) {
		partition := kmsg.NewOffsetCommitRequestTopicPartition()
		partition.Partition = number
		partition.Metadata = new(fencedMetadata)
		topic.Partitions = append(topic.Partitions, partition)
	}

	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group = l.config.Topic
	request.MemberID = sender.id
	request.Generation = sender.generation
	request.Topics = append(request.Topics, topic)
	return request
}

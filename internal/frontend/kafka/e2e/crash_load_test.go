package e2e_test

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
func (r *crashRun) produce(ctx context.Context, id int, codec kgo.CompressionCodec) {
	producer, err := kgo.NewClient(r.cluster.options(
		kgo.AlwaysRetryEOF(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(codec),
		kgo.ProducerLinger(0),
		// Otherwise franz-go hides a sequence error by starting a new epoch.
		kgo.StopProducerOnDataLossDetected(),
	)...)
	if !assert.NoError(r, err) {
		return
	}
	defer producer.Close()

	done := func(record *kgo.Record, err error) {
		if r.Context().Err() == nil && assert.NoError(r, err) {
			r.audit.acknowledge(record)
		}
	}
	for sequence := 0; ctx.Err() == nil; sequence++ {
		for partition := range int32(crashPartitions) {
			value := fmt.Appendf(nil, "%d %d", id, sequence)
			producer.Produce(r.Context(), &kgo.Record{Topic: crashTopic, Partition: partition, Value: value}, done)
		}
		testkit.Pause(time.Millisecond, 10*time.Millisecond)
	}

	flushing, cancel := context.WithTimeout(r.Context(), testkit.Timeout)
	defer cancel()
	assert.NoError(r, producer.Flush(flushing))
}

// consume is one member of the group until ctx ends.
func (r *crashRun) consume(ctx context.Context) {
	member, err := kgo.NewClient(r.cluster.options(
		kgo.AlwaysRetryEOF(),
		kgo.ConsumerGroup(crashGroup),
		kgo.ConsumeTopics(crashTopic),
		kgo.SessionTimeout(6*time.Second),
		kgo.RebalanceTimeout(6*time.Second),
		kgo.AutoCommitMarks(),
		kgo.AutoCommitInterval(100*time.Millisecond),
		kgo.OnPartitionsAssigned(func(_ context.Context, member *kgo.Client, _ map[string][]int32) {
			r.audit.join(member.GroupMetadata())
		}),
	)...)
	if !assert.NoError(r, err) {
		return
	}
	defer member.Close()

	// The client retries every error that a poll reports.
	for ctx.Err() == nil {
		records := member.PollFetches(ctx).Records()
		r.audit.consume(records)
		member.MarkCommitRecords(records...)
	}
}

// churn keeps the group rebalancing, with members that stay for about a second.
func (r *crashRun) churn(ctx context.Context) {
	for ctx.Err() == nil {
		stay, cancel := context.WithTimeout(ctx, time.Second)
		r.consume(stay)
		cancel()
		testkit.Pause(100*time.Millisecond, 500*time.Millisecond)
	}
}

// commitAsFencedMember keeps trying to rewind the group in the name of a member of an earlier generation, as a
// consumer that was paused during a rebalance would.
func (r *crashRun) commitAsFencedMember(ctx context.Context) {
	for ctx.Err() == nil {
		testkit.Pause(20*time.Millisecond, 100*time.Millisecond)
		stale, found := r.audit.staleMember()
		if !found {
			continue
		}

		response, err := rewind(stale).RequestWith(ctx, r.cluster.kafka)
		if err == nil {
			refusal := kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
			assert.Error(r, refusal, "%+v could commit", stale)
			r.audit.refuse(refusal)
		}

		// A commit without a response must have no effect either.
		commits, _ := r.cluster.committed(ctx, crashGroup)
		for _, commit := range commits {
			assert.NotEqual(r, fencedMetadata, commit.metadata)
		}
	}
}

// rewind returns a commit of offset 0 for every partition.
func rewind(sender membership) *kmsg.OffsetCommitRequest {
	topic := kmsg.NewOffsetCommitRequestTopic()
	topic.Topic = crashTopic
	for number := range int32(crashPartitions) {
		partition := kmsg.NewOffsetCommitRequestTopicPartition()
		partition.Partition = number
		partition.Metadata = new(fencedMetadata)
		topic.Partitions = append(topic.Partitions, partition)
	}

	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group = crashGroup
	request.MemberID = sender.id
	request.Generation = sender.generation
	request.Topics = append(request.Topics, topic)
	return request
}

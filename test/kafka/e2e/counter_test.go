package e2e_test

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/internal/testkit"
)

const (
	counterName       = "counter"
	counterPartitions = 3
)

// counter writes 0, 1, 2 and so on to every partition, one transaction each. After any error it starts again from the
// group's offset, so each number appears once only if records and offsets commit together.
type counter struct {
	cluster *cluster
	// committed counts the numbers whose commits were acknowledged.
	committed atomic.Int64
	stop      func()
}

func startCounter(t *testing.T, on *cluster) *counter {
	on.createTopic(t, counterName, counterPartitions)
	options := on.options(kgo.TransactionalID(counterName), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	ctx, cancel := context.WithCancel(t.Context())
	stopped := make(chan struct{})
	c := &counter{cluster: on}
	c.stop = func() {
		cancel()
		<-stopped
	}
	t.Cleanup(c.stop)

	go func() {
		defer close(stopped)
		for ctx.Err() == nil {
			t.Log("the counter stopped:", c.run(ctx, options))
			testkit.Pace(100 * time.Millisecond)
		}
	}()
	return c
}

func (c *counter) run(ctx context.Context, options []kgo.Opt) error {
	producer, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer producer.Close()
	if _, _, err := producer.ProducerID(ctx); err != nil {
		return err
	}

	fetch := &kmsg.OffsetFetchRequest{Group: counterName, RequireStable: true}
	fetch.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: counterName, Partitions: []int32{0}}}
	fetched, err := fetch.RequestWith(ctx, producer)
	if err != nil {
		return err
	}
	position := fetched.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(position.ErrorCode); err != nil {
		return err
	}

	for n := max(position.Offset, 0); ; n++ {
		if err := countOnce(ctx, producer, n); err != nil {
			return err
		}
		c.committed.Add(1)
	}
}

func countOnce(ctx context.Context, producer *kgo.Client, n int64) error {
	if err := producer.BeginTransaction(); err != nil {
		return err
	}
	var records []*kgo.Record
	for partition := range int32(counterPartitions) {
		value := strconv.AppendInt(nil, n, 10)
		records = append(records, &kgo.Record{Topic: counterName, Partition: partition, Value: value})
	}
	if err := producer.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	if err := addPosition(ctx, producer, n+1); err != nil {
		return err
	}
	return producer.EndTransaction(ctx, kgo.TryCommit)
}

func addPosition(ctx context.Context, producer *kgo.Client, offset int64) error {
	id, epoch, err := producer.ProducerID(ctx)
	if err != nil {
		return err
	}

	// If this is refused, so is the offset.
	add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: counterName, Group: counterName}
	add.ProducerID, add.ProducerEpoch = id, epoch
	if _, err := add.RequestWith(ctx, producer); err != nil {
		return err
	}

	request := &kmsg.TxnOffsetCommitRequest{TransactionalID: counterName, Group: counterName, Generation: -1}
	request.ProducerID, request.ProducerEpoch = id, epoch
	partitions := []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}
	request.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: counterName, Partitions: partitions}}
	response, err := request.RequestWith(ctx, producer)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

func (c *counter) awaitProgress(t *testing.T) {
	before := c.committed.Load()
	eventually(t, "a transaction to commit", func() bool { return c.committed.Load() > before })
}

func (c *counter) finish(t *testing.T) {
	c.awaitProgress(t)
	c.stop()

	// A new producer decides the last transaction.
	_, _, err := c.cluster.client(t, kgo.TransactionalID(counterName)).ProducerID(bounded(t))
	require.NoError(t, err)
	positions, err := c.cluster.committed(bounded(t), counterName)
	require.NoError(t, err)
	count := positions[0].offset
	require.GreaterOrEqual(t, count, c.committed.Load())

	for _, record := range c.cluster.read(t, counterName, int(count)*counterPartitions) {
		require.Equal(t, strconv.FormatInt(record.Offset, 10), string(record.Value))
		require.Less(t, record.Offset, count)
	}
}

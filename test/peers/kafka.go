package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// kafkaPartitions is waggle's default for keyPartitions.
const kafkaPartitions = 16

// kafkaSettings describes the client side, which is the same for every server.
var kafkaSettings = fmt.Sprintf("%d partitions; one franz-go producer with acks=all, idempotence and no compression; "+
	"one group member that takes up to %d records, commits them, and sleeps %d ms after a short poll",
	kafkaPartitions, sdkBatch, rest.Milliseconds())

// kafkaTopic produces and consumes with franz-go, on any server.
type kafkaTopic struct {
	work           work
	writer, reader *kgo.Client
}

// openKafkaTopic returns once the consumer has its partitions, so that the first rebalance is not measured.
func openKafkaTopic(ctx context.Context, address, name string, task work) (topic, error) {
	writer, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DefaultProduceTopic(name),
		kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return nil, err
	}

	assigned, markAssigned := context.WithCancel(ctx)
	defer markAssigned()
	reader, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics(name), kgo.ConsumerGroup(name),
		kgo.DisableAutoCommit(),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { markAssigned() }))
	if err != nil {
		writer.Close()
		return nil, err
	}

	t := &kafkaTopic{work: task, writer: writer, reader: reader}
	select {
	case <-assigned.Done():
		return t, nil
	case <-time.After(patience):
		t.close()
		return nil, errors.New("the consumer was assigned no partitions")
	}
}

func (t *kafkaTopic) producer(context.Context) (func(context.Context, []message) error, error) {
	return func(ctx context.Context, batch []message) error {
		records := make([]*kgo.Record, len(batch))
		for i, m := range batch {
			records[i] = &kgo.Record{Value: m.payload}
			if t.work.keys > 0 {
				records[i].Key = strconv.AppendInt(nil, int64(m.key), 10)
			}
		}
		return t.writer.ProduceSync(ctx, records...).FirstErr()
	}, nil
}

func (t *kafkaTopic) consume(ctx context.Context, _ int, handle func([][]byte)) error {
	var payloads [][]byte
	for ctx.Err() == nil {
		fetches := t.reader.PollRecords(ctx, sdkBatch)
		if err := fetches.Err(); err != nil {
			return err
		}

		payloads = payloads[:0]
		for record := range fetches.RecordsAll() {
			payloads = append(payloads, record.Value)
		}
		handle(payloads)

		if err := t.reader.CommitUncommittedOffsets(ctx); err != nil {
			return err
		}
		if len(payloads) < sdkBatch {
			sleep(ctx, rest)
		}
	}
	return nil
}

func (t *kafkaTopic) close() {
	t.writer.Close()
	t.reader.Close()
}

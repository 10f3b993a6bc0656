package explorer

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	saslplain "github.com/twmb/franz-go/pkg/sasl/plain"
)

func (t *turn) newRecord() *kgo.Record {
	j := t.newJob(theKey)
	record := &kgo.Record{Topic: t.queue, Key: []byte(j.key), Value: j.payload()}
	for name, value := range j.headers() {
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	return record
}

func produce(t *turn) error {
	producer, err := t.kafka()
	if err != nil {
		return err
	}
	return producer.ProduceSync(t.ctx, t.newRecord(), t.newRecord()).FirstErr()
}

// produceInTransactions aborts one record, and commits another.
func produceInTransactions(t *turn) error {
	committed, aborted := t.newRecord(), t.newRecord()
	t.sending[1].outcome = refused
	producer, err := t.kafka(kgo.TransactionalID(t.name), kgo.TransactionTimeout(stepTimeout))
	if err != nil {
		return err
	}

	transact := func(record *kgo.Record, ending kgo.TransactionEndTry) error {
		if err := producer.BeginTransaction(); err != nil {
			return err
		}
		if err := producer.ProduceSync(t.ctx, record).FirstErr(); err != nil {
			return err
		}
		return producer.EndTransaction(t.ctx, ending)
	}
	if err := transact(aborted, kgo.TryAbort); err != nil {
		return err
	}
	return transact(committed, kgo.TryCommit)
}

// consumeKafka is one member of a group. It leaves without a commit when a handler fails, and after any error.
func consumeKafka(ctx context.Context, q *sequence) {
	options := []kgo.Opt{
		kgo.ConsumerGroup(q.group), kgo.ConsumeTopics(q.queue), kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(), kgo.SessionTimeout(3 * leaseTime), kgo.HeartbeatInterval(time.Second),
		kgo.FetchMaxWait(time.Second), kgo.MetadataMaxAge(3 * time.Second),
	}
	joined := q.site.now()
	member, err := q.access.newKafkaClient(options...)
	if err != nil {
		return
	}
	defer member.CloseAllowingRebalance()

	for ctx.Err() == nil {
		fetches := member.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			q.note("the member leaves: %v", err)
			return
		}

		var handled []*run
		for record := range fetches.RecordsAll() {
			place := fmt.Sprintf("%d/%d", record.Partition, record.Offset)
			_, r := q.receive(record.Value, run{messageID: place, asked: joined})
			handled = append(handled, r)
			if r.verdict == hang {
				wait(ctx, leaseTime)
			}
			if !r.verdict.completes() {
				return
			}
		}
		if err := member.CommitUncommittedOffsets(ctx); err != nil {
			q.note("the member leaves: %v", err)
			return
		}
		q.noteSettled(handled...)
		member.AllowRebalance()
	}
}

// deleteRecords empties the first partition through Kafka.
func deleteRecords(t *turn) error {
	c, err := t.kafka()
	if err != nil {
		return err
	}

	const highWatermark = -1
	request := kmsg.NewPtrDeleteRecordsRequest()
	request.Topics = []kmsg.DeleteRecordsRequestTopic{{
		Topic: t.queue, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: highWatermark}},
	}}
	response, err := request.RequestWith(t.ctx, c)
	if err != nil {
		return err
	}
	if code := response.Topics[0].Partitions[0].ErrorCode; code != 0 {
		return fmt.Errorf("the error code is %d", code)
	}
	return nil
}

// kafka returns a client that closes when the step ends. Nothing else ends the retries of an idempotent producer.
func (t *turn) kafka(options ...kgo.Opt) (*kgo.Client, error) {
	c, err := t.access.newKafkaClient(options...)
	if err == nil {
		context.AfterFunc(t.ctx, c.Close)
	}
	return c, err
}

func (a *access) newKafkaClient(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options,
		kgo.SeedBrokers(a.site.kafkaAddresses...),
		kgo.SASL(saslplain.Auth{User: "explorer", Pass: a.token}.AsMechanism()),
		kgo.AllowAutoTopicCreation(),
		kgo.MetadataMinAge(250*time.Millisecond),
		kgo.DisableClientMetrics(),
	)...)
}

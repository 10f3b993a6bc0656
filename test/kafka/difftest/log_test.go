package difftest

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
)

// The special timestamps of ListOffsets.
const (
	latest   = -1
	earliest = -2
	newest   = -3
)

const readCommitted = 1

type partition struct {
	topic  string
	number int32
}

// producer is an idempotent producer, and a transactional one if it has a name.
type producer struct {
	name  string
	id    int64
	epoch int16
}

func (s *session) batch(records ...kmsg.Record) kmsg.RecordBatch {
	batch := kafkatest.Batch(records...)
	batch.FirstTimestamp = s.past
	for _, record := range records {
		batch.MaxTimestamp = max(batch.MaxTimestamp, s.past+record.TimestampDelta64)
	}
	return batch
}

func production(p partition, batch kmsg.RecordBatch) *kmsg.ProduceRequest {
	request := kafkatest.Produce(p.topic, p.number, kafkatest.Encode(batch))
	request.TimeoutMillis = timeoutMillis
	return request
}

func (s *session) produce(p partition, records ...kmsg.Record) {
	s.do(production(p, s.batch(records...)))
}

func (s *session) produceAs(sender producer, p partition, sequence int32, values ...string) {
	const transactionalBit = 1 << 4
	batch := s.batch(kafkatest.Values(values...)...)
	batch.ProducerID, batch.ProducerEpoch, batch.FirstSequence = sender.id, sender.epoch, sequence
	if sender.name == "" {
		s.do(production(p, batch))
		return
	}

	batch.Attributes = transactionalBit
	request := production(p, batch)
	request.TransactionID = &sender.name
	s.do(request)
}

func fetching(p partition, offset int64) *kmsg.FetchRequest {
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = p.number, offset, 1<<20
	request := kmsg.NewPtrFetchRequest()
	request.Version = 12
	request.IsolationLevel = readCommitted
	request.Topics = []kmsg.FetchRequestTopic{{Topic: p.topic, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	return request
}

func (s *session) fetch(p partition, offset int64) []*kgo.Record {
	return s.fetchWith(fetching(p, offset))
}

// fetchWith records what a consumer would deliver, since batch boundaries have no meaning.
func (s *session) fetchWith(request *kmsg.FetchRequest) []*kgo.Record {
	response := s.do(request).(*kmsg.FetchResponse)
	options := kgo.ProcessFetchPartitionOpts{Offset: request.Topics[0].Partitions[0].FetchOffset}
	if request.IsolationLevel == readCommitted {
		options.IsolationLevel = kgo.ReadCommitted()
	}
	fetched, _ := kgo.ProcessFetchPartition(options, &response.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)

	fields := s.last().fields
	for i, record := range fetched.Records {
		path := fmt.Sprintf("Records[%d]", i)
		fields[path] = show(record.Key) + "=" + show(record.Value)
		fields[path+".Offset"] = fmt.Sprint(record.Offset)
		fields[path+".Timestamp"] = fmt.Sprint(record.Timestamp.UnixMilli())
		fields[path+".TimestampType"] = fmt.Sprint(record.Attrs.TimestampType())
		fields[path+".HasEpoch"] = fmt.Sprint(record.LeaderEpoch >= 0)
		for _, header := range record.Headers {
			fields[path+".Headers"] += header.Key + "=" + show(header.Value)
		}
	}
	return fetched.Records
}

func show(data []byte) string {
	if data == nil {
		return "null"
	}
	return fmt.Sprintf("%q", data)
}

func listing(p partition, timestamp int64) *kmsg.ListOffsetsRequest {
	wanted := kmsg.NewListOffsetsRequestTopicPartition()
	wanted.Partition, wanted.Timestamp = p.number, timestamp
	topic := kmsg.ListOffsetsRequestTopic{Topic: p.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{wanted}}
	return &kmsg.ListOffsetsRequest{
		Version: 7, ReplicaID: -1, IsolationLevel: readCommitted, Topics: []kmsg.ListOffsetsRequestTopic{topic},
	}
}

func (s *session) listOffset(p partition, timestamp int64) kmsg.ListOffsetsResponseTopicPartition {
	return s.do(listing(p, timestamp)).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
}

func (s *session) deleteRecords(p partition, offset int64) {
	request := &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: timeoutMillis}
	request.Topics = []kmsg.DeleteRecordsRequestTopic{{
		Topic: p.topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: p.number, Offset: offset}},
	}}
	s.do(request)
}

func (s *session) endOfEpoch(p partition, current, epoch int32) {
	wanted := []kmsg.OffsetForLeaderEpochRequestTopicPartition{
		{Partition: p.number, CurrentLeaderEpoch: current, LeaderEpoch: epoch},
	}
	topics := []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: p.topic, Partitions: wanted}}
	s.do(&kmsg.OffsetForLeaderEpochRequest{Version: 4, ReplicaID: -1, Topics: topics})
}

// touch sends each request that names a partition.
func (s *session) touch(p partition) {
	s.produce(p, kmsg.Record{})
	s.fetch(p, 0)
	s.listOffset(p, latest)
	s.endOfEpoch(p, -1, 0)
	s.deleteRecords(p, 0)
	s.commit(outsider("touching"), p, 0, "")
	s.committed("touching", p)
}

// survey reads a short partition in every way.
func (s *session) survey(step string, p partition) {
	for offset := int64(-1); offset < 6; offset++ {
		s.at("%s, from %d", step, offset).fetch(p, offset)
	}
	for _, timestamp := range []int64{latest, earliest, newest, 0} {
		s.at("%s, at %d", step, timestamp).listOffset(p, timestamp)
	}
	for _, delta := range []int64{10, 11, 30, 31} {
		s.at("%s, at +%d", step, delta).listOffset(p, s.past+delta)
	}
}

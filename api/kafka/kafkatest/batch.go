package kafkatest

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Batch returns an uncompressed record batch without a producer ID. Change it as needed, and then Encode it.
func Batch(records ...kmsg.Record) kmsg.RecordBatch {
	batch := kmsg.RecordBatch{
		Magic:           2,
		LastOffsetDelta: int32(len(records) - 1),
		ProducerID:      -1,
		ProducerEpoch:   -1,
		FirstSequence:   -1,
		NumRecords:      int32(len(records)),
	}
	for i, record := range records {
		record.OffsetDelta = int32(i)
		record.Length = 0
		record.Length = int32(len(record.AppendTo(nil)) - 1)
		batch.Records = record.AppendTo(batch.Records)
	}
	return batch
}

// Values returns a record for each value.
func Values(values ...string) []kmsg.Record {
	records := make([]kmsg.Record, len(values))
	for i, value := range values {
		records[i].Value = []byte(value)
	}
	return records
}

// Encode returns the bytes of a batch, with the right length and checksum.
func Encode(batch kmsg.RecordBatch) []byte {
	const lengthAt, lengthEnd, checksumAt, checksumEnd = 8, 12, 17, 21
	raw := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[lengthAt:], uint32(len(raw)-lengthEnd))
	binary.BigEndian.PutUint32(raw[checksumAt:], crc32.Checksum(raw[checksumEnd:], crc32.MakeTable(crc32.Castagnoli)))
	return raw
}

// Produce returns a request of the highest version with one batch, which asks for an acknowledgement.
func Produce(topic string, partition int32, batch []byte) *kmsg.ProduceRequest {
	request := kmsg.NewPtrProduceRequest()
	request.Version = 9
	request.Acks = -1
	request.Topics = []kmsg.ProduceRequestTopic{{
		Topic:      topic,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}},
	}}
	return request
}

// MessageTime is the timestamp of a Message of format 1.
const MessageTime = 1_500_000_000_000

// Message returns a message of format 0 or 1, as clients sent before Kafka 0.11. A message set is several in a row.
func Message(magic, codec int8, key, value []byte) []byte {
	const lengthAt, checksumAt, magicAt = 8, 12, 16
	raw := (&kmsg.MessageV0{Attributes: codec, Key: key, Value: value}).AppendTo(nil)
	if magic == 1 {
		message := kmsg.MessageV1{Magic: 1, Attributes: codec, Timestamp: MessageTime, Key: key, Value: value}
		raw = message.AppendTo(nil)
	}
	binary.BigEndian.PutUint32(raw[lengthAt:], uint32(len(raw)-checksumAt))
	binary.BigEndian.PutUint32(raw[checksumAt:], crc32.ChecksumIEEE(raw[magicAt:]))
	return raw
}

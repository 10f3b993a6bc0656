package difftest

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
)

func keyed(key, value string, delta int64) kmsg.Record {
	return kmsg.Record{Key: []byte(key), Value: []byte(value), TimestampDelta64: delta}
}

func (s *session) emptyAndDeleted() {
	p := s.at("empty").create("log", 1)
	s.deleteRecords(p, latest)
	s.survey("empty", p)
	s.at("no partition").touch(partition{p.topic, 1})
	s.touch(partition{p.topic, -1})

	s.at("filled").produce(p, keyed("a", "1", 10), keyed("b", "2", 30), keyed("c", "3", 20))
	s.produce(p, keyed("d", "4", 15))
	s.commit(outsider("log"), p, 2, "")
	s.survey("filled", p)

	small := fetching(p, 0)
	small.Topics[0].Partitions[0].PartitionMaxBytes = 1
	s.at("small fetch").fetchWith(small)
	opening := fetching(p, 0)
	opening.SessionEpoch = 0
	s.at("fetch session").fetchWith(opening)
	repeated := listing(p, latest)
	repeated.Topics[0].Partitions = slices.Repeat(repeated.Topics[0].Partitions, 2)
	s.at("repeated partition").do(repeated)

	for _, offset := range []int64{-2, 5, 2, 1} {
		s.at("delete to %d", offset).deleteRecords(p, offset)
	}
	s.survey("partly deleted", p)
	s.deleteRecords(p, latest)
	s.survey("all deleted", p)
	s.at("offset of deleted records").committed("log", p)
	s.at("refilled").produce(p, keyed("e", "5", 0))

	s.at("recreated").deleteTopic(p.topic)
	s.touch(p)
	s.create(p.topic, 1)
	s.committed("log", p)
	s.produce(p, keyed("f", "6", 10))
	s.survey("recreated", p)
	s.at("group of a deleted topic").describeGroup("log")
}

func (s *session) badBatches() {
	p := s.at("bad batches").create("bad", 1)
	good := s.batch(kafkatest.Values("a", "b")...)
	for _, fault := range []struct {
		name  string
		apply func(*kmsg.RecordBatch)
	}{
		{"no records", func(b *kmsg.RecordBatch) { *b = s.batch() }},
		{"wrong count", func(b *kmsg.RecordBatch) { b.NumRecords++ }},
		{"cut record", func(b *kmsg.RecordBatch) { b.Records = b.Records[:len(b.Records)-1] }},
		{"control batch", func(b *kmsg.RecordBatch) { b.Attributes = 1 << 5 }},
		{"bad gzip", func(b *kmsg.RecordBatch) { b.Attributes = 1 }},
		{"no sequence", func(b *kmsg.RecordBatch) { b.ProducerID, b.ProducerEpoch = 1, 0 }},
	} {
		batch := good
		fault.apply(&batch)
		s.at("%s", fault.name).do(production(p, batch))
	}

	raw := kafkatest.Encode(good)
	s.at("two batches").do(kafkatest.Produce(p.topic, 0, slices.Repeat(raw, 2)))
	s.at("cut batch").do(kafkatest.Produce(p.topic, 0, raw[:len(raw)-1]))
	raw[len(raw)-2]++
	s.at("bad checksum").do(kafkatest.Produce(p.topic, 0, raw))

	request := production(p, good)
	request.Acks = 2
	s.at("bad acks").do(request)

	good.FirstTimestamp, good.MaxTimestamp = -1, -1
	s.at("no timestamp").do(production(p, good))
	s.fetch(p, 0)
}

func (s *session) limits() {
	p := s.at("limits").create("limited", 1, "max.message.bytes=200",
		"message.timestamp.before.max.ms=7200000", "message.timestamp.after.max.ms=7200000")
	for size := 128; size < 133; size++ {
		s.at("value of %d bytes", size).produce(p, kmsg.Record{Value: make([]byte, size)})
	}
	for _, hours := range []int64{-2, 2, 4} {
		s.at("timestamp at %d hours", hours).produce(p, kmsg.Record{}, keyed("", "", hours*time.Hour.Milliseconds()))
	}

	s.at("raised limit").alter(p.topic, kmsg.IncrementalAlterConfigOpSet, "max.message.bytes=8388608")
	s.produce(p, kmsg.Record{Value: make([]byte, 2<<20)})
	s.produce(p, kmsg.Record{Value: make([]byte, 8<<20)})
}

func (s *session) idempotence() {
	p := s.at("idempotence").create("idempotent", 2)
	sender := s.initProducer(newProducer(""), timeoutMillis)
	for i, sequence := range []int32{0, 0, 2, 1, 2, 3, 4, 5, 1, 0} {
		s.at("batch %d with sequence %d", i, sequence).produceAs(sender, p, sequence, "a")
	}
	s.at("overlapping batch").produceAs(sender, p, 5, "a", "b")

	raised := sender
	raised.epoch++
	s.at("new epoch").produceAs(raised, p, 6, "b")
	s.produceAs(raised, p, 0, "b")
	s.at("old epoch").produceAs(sender, p, 6, "c")
	s.fetch(p, 0)
	s.at("idempotent producers").describeProducers(p)

	s.at("retry of deleted records").deleteRecords(p, latest)
	s.produceAs(raised, p, 1, "d")
	s.at("unknown producer").produceAs(s.initProducer(newProducer(""), timeoutMillis), p, 7, "e")
	s.at("unknown producer in a new partition").produceAs(sender, partition{p.topic, 1}, 7, "e")
}

func (s *session) epochs() {
	p := s.at("epochs").create("epochs", 1)
	current := s.metadata(p.topic).Partitions[0].LeaderEpoch
	s.endOfEpoch(p, current, current)
	s.produce(p, kafkatest.Values("a", "b")...)

	// Kafka's first epoch is 0 and -1 means none, so an older one is two less. Its Fetch does not check that one.
	for _, delta := range []int32{-2, 0, 1} {
		s.at("current epoch %+d", delta).endOfEpoch(p, current+delta, current)
		fetch := fetching(p, 0)
		fetch.Topics[0].Partitions[0].CurrentLeaderEpoch = current + delta
		if delta >= 0 {
			s.fetchWith(fetch)
		}
		list := listing(p, latest)
		list.Topics[0].Partitions[0].CurrentLeaderEpoch = current + delta
		s.do(list)
	}
	s.at("end of a future epoch").endOfEpoch(p, -1, current+1)
	s.at("end of no epoch").endOfEpoch(p, -1, -1)

	commit := commitment(outsider("epochs"), p, 1, "")
	commit.Topics[0].Partitions[0].LeaderEpoch = current
	s.at("commit with an epoch").do(commit)
	s.committed("epochs", p)
}

func (s *session) compaction() {
	p := s.at("compaction").create("compacted", 1, "cleanup.policy=compact", "min.compaction.lag.ms=0",
		"min.cleanable.dirty.ratio=0.01", "segment.ms=1000")
	tombstone := kmsg.Record{Key: []byte("b"), TimestampDelta64: 30}
	s.produce(p, keyed("a", "1", 10), keyed("c", "", 5), keyed("b", "2", 11))
	s.produce(p, keyed("a", "3", 20), tombstone)

	// Kafka compacts only closed segments, and a fetch reads one segment. This record closes the first.
	s.produce(p, keyed("last", "", 5000))
	s.await(func() bool {
		superseded := func(record *kgo.Record) bool { return record.Offset == 0 || record.Offset == 2 }
		return !slices.ContainsFunc(s.fetch(p, 0), superseded)
	})
	s.survey("compacted", p)

	s.at("compacted, without a key").produce(p, kmsg.Record{Value: []byte("4")})
	s.at("compacted, deleting records").deleteRecords(p, 1)
}

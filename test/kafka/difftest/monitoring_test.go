package difftest

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
)

const sizedTopic = "sized"

// describeLogDirs records only whether each partition is empty, because the storage formats differ. It leaves out the
// topics of other scenarios, and returns the number of partitions with records.
func (s *session) describeLogDirs(version int16, topics []kmsg.DescribeLogDirsRequestTopic) (filled int64) {
	request := &kmsg.DescribeLogDirsRequest{Version: version, Topics: topics}
	response := kafkatest.Do[*kmsg.DescribeLogDirsResponse](s.conn, request)
	isOther := func(t kmsg.DescribeLogDirsResponseDirTopic) bool { return topics == nil && t.Topic != sizedTopic }

	for i := range response.Dirs {
		dir := &response.Dirs[i]
		dir.Dir = ""
		dir.Topics = slices.DeleteFunc(dir.Topics, isOther)
		for _, topic := range dir.Topics {
			for j := range topic.Partitions {
				topic.Partitions[j].Size = min(topic.Partitions[j].Size, 1)
				filled += topic.Partitions[j].Size
			}
		}
	}
	s.record(response)
	return filled
}

func (s *session) logDirs() {
	p := s.at("log directories").create(sizedTopic, 3)
	s.produce(p, kafkatest.Values("a")...)
	s.await(func() bool { return s.describeLogDirs(4, nil) > 0 })

	for version := int16(1); version <= 4; version++ {
		for i, topics := range [][]kmsg.DescribeLogDirsRequestTopic{
			nil,
			{},
			{{Topic: sizedTopic}},
			{{Topic: sizedTopic, Partitions: []int32{2, 0, 0, 3, -1}}},
			{{Topic: "no-such-topic", Partitions: []int32{0}}, {Topic: "a/b", Partitions: []int32{0}}},
		} {
			s.at("log directories, version %d, case %d", version, i).describeLogDirs(version, topics)
		}
	}
}

func (s *session) committedEpochs() {
	const name = "committed-epochs"
	p := s.at("epoch in a transaction").create(name, 1)
	current := s.metadata(name).Partitions[0].LeaderEpoch
	s.produce(p, kafkatest.Values("a")...)

	sender := s.initProducer(newProducer(name), timeoutMillis)
	s.addGroup(sender, name)
	offsets := []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1, LeaderEpoch: current}}
	s.do(&kmsg.TxnOffsetCommitRequest{
		Version: 3, TransactionalID: name, ProducerID: sender.id, ProducerEpoch: sender.epoch,
		Group: name, Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: name, Partitions: offsets}},
	})
	s.at("after a commit").end(sender, true)
	s.at("epoch of a transaction").committed(name, p)

	s.at("same offset without an epoch").commit(outsider(name), p, 1, "")
	s.committed(name, p)

	commit := commitment(outsider(name), p, 1, "")
	commit.Topics[0].Partitions[0].LeaderEpoch = current + 1
	s.at("commit with another epoch").do(commit)
	s.committed(name, p)
}

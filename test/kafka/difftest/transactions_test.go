package difftest

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
)

func newProducer(name string) producer { return producer{name: name, id: -1, epoch: -1} }

func (s *session) initProducer(p producer, timeout int32) producer {
	request := &kmsg.InitProducerIDRequest{
		Version: 4, ProducerID: p.id, ProducerEpoch: p.epoch, TransactionTimeoutMillis: timeout,
	}
	if p.name != "" {
		request.TransactionalID = &p.name
	}
	response := s.do(request).(*kmsg.InitProducerIDResponse)
	return producer{p.name, response.ProducerID, response.ProducerEpoch}
}

func (s *session) addPartitions(p producer, topic string, numbers ...int32) {
	s.do(&kmsg.AddPartitionsToTxnRequest{
		Version: 3, TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: numbers}},
	})
}

func (s *session) addGroup(p producer, group string) {
	s.do(&kmsg.AddOffsetsToTxnRequest{
		Version: 3, TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Group: group,
	})
}

func (s *session) commitAs(p producer, m member, at partition, offset int64) {
	offsets := []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: at.number, Offset: offset, LeaderEpoch: -1}}
	s.do(&kmsg.TxnOffsetCommitRequest{
		Version: 3, TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch,
		Group: m.group, MemberID: m.id, InstanceID: m.instance, Generation: m.generation,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: at.topic, Partitions: offsets}},
	})
}

// end waits until Kafka has written its markers.
func (s *session) end(p producer, commit bool) {
	s.do(&kmsg.EndTxnRequest{
		Version: 3, TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Commit: commit,
	})
	s.await(func() bool { return !strings.HasPrefix(s.describeTransaction(p), "Prepare") })
	s.describeTransaction(p)
}

func (s *session) describeTransaction(p producer) (state string) {
	request := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{p.name}}
	return s.do(request).(*kmsg.DescribeTransactionsResponse).TransactionStates[0].State
}

func (s *session) describeProducers(p partition) {
	topics := []kmsg.DescribeProducersRequestTopic{{Topic: p.topic, Partitions: []int32{p.number}}}
	s.do(&kmsg.DescribeProducersRequest{Topics: topics})
}

func (s *session) transactions() {
	const group = "ledger"
	p := s.at("before a transaction").create(group, 2)
	sender := s.initProducer(newProducer("ledger"), timeoutMillis)
	s.produceAs(sender, p, 0, "not added")
	s.commitAs(sender, outsider(group), p, 1)
	s.addPartitions(sender, p.topic, 0, 2)
	s.end(sender, true)
	s.end(sender, false)

	s.at("open transaction").addPartitions(sender, p.topic, 0)
	for _, sequence := range []int32{0, 0, 2, 1} {
		s.produceAs(sender, p, sequence, "committed")
	}
	s.describeTransaction(sender)
	s.describeProducers(p)
	s.do(&kmsg.ListTransactionsRequest{StateFilters: []string{"Ongoing", "Unheard"}})
	s.addGroup(sender, group)
	s.commitAs(sender, outsider(group), p, 1)
	s.commitAs(sender, outsider(group), partition{p.topic, 2}, 1)
	s.committed(group, p)
	s.do(&kmsg.OffsetFetchRequest{Version: 7, Group: group, RequireStable: true})
	s.fetch(p, 0)
	s.listOffset(p, latest)

	fetch, list := fetching(p, 0), listing(p, latest)
	fetch.IsolationLevel, list.IsolationLevel = 0, 0
	s.at("read uncommitted").fetchWith(fetch)
	s.do(list)

	s.at("after a commit").end(sender, true)
	s.end(sender, true)
	s.end(sender, false)
	s.committed(group, p)
	s.fetch(p, 0)

	s.at("after an abort").addPartitions(sender, p.topic, 0)
	s.produceAs(sender, p, 2, "aborted")
	s.addGroup(sender, group)
	s.commitAs(sender, outsider(group), p, 2)
	s.end(sender, false)
	s.end(sender, true)
	s.committed(group, p)
	s.fetch(p, 0)

	shared := partition{p.topic, 1}
	s.at("two writers").addPartitions(sender, shared.topic, shared.number)
	s.produceAs(sender, shared, 0, "first")
	s.produce(shared, kafkatest.Values("second")...)
	s.end(sender, true)
	s.fetch(shared, 0)
}

func (s *session) fencing() {
	const group = "fencing"
	p := s.at("fencing").create(group, 1)
	for _, timeout := range []int32{0, 3_600_000, 3_600_001} {
		s.at("timeout of %d", timeout).initProducer(newProducer("timeout"), timeout)
	}

	old := s.at("raised epoch").initProducer(newProducer("fencing"), timeoutMillis)
	current := s.initProducer(old, timeoutMillis)
	s.initProducer(old, timeoutMillis)

	consumer := s.at("member in a transaction").join(s.join(member{group: group}))
	s.addGroup(current, group)
	s.commitAs(current, consumer, p, 1)
	s.commitAs(current, outsider(group), p, 2)
	s.commitAs(current, member{group: group, id: "stranger", generation: consumer.generation}, p, 3)
	consumer.generation++
	s.commitAs(current, consumer, p, 4)
	s.end(current, true)
	s.committed(group, p)

	attempt := func(sender producer) {
		s.addPartitions(sender, p.topic, 0)
		s.produceAs(sender, p, 0, "refused")
		s.addGroup(sender, group)
		s.commitAs(sender, outsider(group), p, 5)
		s.end(sender, true)
	}
	s.at("old producer epoch")
	attempt(old)
	s.at("other producer")
	attempt(producer{current.name, current.id + 1, current.epoch})
	s.at("unknown transactional ID")
	attempt(producer{"unknown", current.id, current.epoch})

	s.at("takeover").addPartitions(current, p.topic, 0)
	s.produceAs(current, p, 0, "abandoned")
	s.initProducer(newProducer(current.name), timeoutMillis)
	attempt(current)
	s.initProducer(current, timeoutMillis)
	s.fetch(p, 0)
}

package difftest

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	walkSteps = 2000
	// trimmedTopic is the only topic whose records are deleted. No group uses it, because that would move its offsets.
	trimmedTopic = "walk-trimmed"
	// anchorTopic is never deleted, and every group has an offset in it. A group would end with its last topic.
	anchorTopic = "walk-anchor"
)

var (
	walkData = [][]byte{nil, {}, []byte("null"), []byte(`{"a": 1}`), []byte(" 1 "), []byte("é"), {0, 0xff}}

	walkSettings = []string{"retention.ms=86400001", "retention.ms=-1", "max.message.bytes=120", "flush.ms=60000"}
)

func pick[T any](s *session, values ...T) T { return values[s.random.IntN(len(values))] }

// randomWalk sends requests that depend only on the seed. Some name partitions and offsets that do not exist.
func (s *session) randomWalk() {
	topics := []string{"walk-a", "walk-b", trimmedTopic}
	s.at("walk").create(anchorTopic, 1)
	for _, topic := range topics {
		s.create(topic, 2)
	}

	for step := range walkSteps {
		p := partition{pick(s, topics...), pick[int32](s, 0, 0, 0, 1, 2)}
		s.at("walk %d", step)
		switch kind := s.random.IntN(100); {
		case kind < 4:
			s.randomChange(p.topic)
		case kind < 65 || p.topic == trimmedTopic:
			s.randomLogRequest(p)
		default:
			s.randomGroupRequest(p)
		}
	}
}

func (s *session) randomChange(topic string) {
	switch s.random.IntN(4) {
	case 0:
		s.deleteTopic(topic)
		s.create(topic, 1+s.random.Int32N(2))
	case 1:
		s.grow(topic, 1+s.random.Int32N(3))
	default:
		op := pick(s, kmsg.IncrementalAlterConfigOpSet, kmsg.IncrementalAlterConfigOpDelete)
		s.alter(topic, op, pick(s, walkSettings...))
	}
	s.metadata(topic)
}

func (s *session) randomLogRequest(p partition) {
	offset := s.random.Int64N(pick[int64](s, 5, 40)) - 1
	switch kind := s.random.IntN(20); {
	case kind < 7:
		s.produce(p, s.randomRecords()...)
	case kind < 13:
		request := fetching(p, offset)
		request.Version = pick[int16](s, 4, 7, 11, 12)
		request.IsolationLevel = pick[int8](s, 0, readCommitted)
		s.fetchWith(request)
	case kind < 15:
		s.listOffset(p, pick[int64](s, latest, earliest))
	case kind < 18 || p.topic != trimmedTopic:
		s.listOffset(p, s.past+s.random.Int64N(110))
	default:
		s.deleteRecords(p, offset)
	}
}

func (s *session) randomRecords() []kmsg.Record {
	records := make([]kmsg.Record, 1+s.random.IntN(4))
	for i := range records {
		record := &records[i]
		record.Key = pick(s, walkData...)
		record.Value = pick(s, walkData...)
		record.TimestampDelta64 = s.random.Int64N(100)
		for range s.random.IntN(3) {
			record.Headers = append(record.Headers, kmsg.Header{Key: pick(s, "", "h"), Value: pick(s, walkData...)})
		}
	}
	return records
}

func (s *session) randomGroupRequest(p partition) {
	group := fmt.Sprint("walk-", s.random.IntN(2))
	switch kind := s.random.IntN(20); {
	case kind < 9:
		s.commit(outsider(group), partition{anchorTopic, 0}, 0, "")
		s.commit(outsider(group), p, s.random.Int64N(40), pick(s, "", s.step))
	case kind < 16:
		s.committed(group, p)
	case kind < 18:
		s.deleteOffset(group, p)
	case kind < 19:
		s.describeGroup(group)
	default:
		s.deleteGroup(group)
	}
}

package e2e_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/removal"
)

func TestRealClients(t *testing.T) {
	requireRealClients(t)
	open := startCluster(t, 3)
	secured := startSecuredBroker(t)
	scenarios := []struct {
		name    string
		cluster *cluster
		run     func(*session)
	}{
		{"resume", open, (*session).producesConsumesAndResumes},
		{"rebalance", open, (*session).sharesPartitions},
		{"seek", open, (*session).followsASeek},
		{"gaps", open, (*session).readsPastGaps},
		{"emptied", open, (*session).readsPastAnEmptiedLog},
		{"transaction", open, (*session).abortsAndCommits},
		{"sasl", secured, (*session).authenticates},
	}

	for _, d := range drivers(t) {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			for _, scenario := range scenarios {
				t.Run(scenario.name, func(t *testing.T) {
					topic := d.name + "." + scenario.name
					scenario.run(&session{T: t, driver: d, cluster: scenario.cluster, topic: topic})
				})
			}
		})
	}
}

func TestLibrdkafkaTransactions(t *testing.T) {
	requireRealClients(t)
	t.Run("debian", func(t *testing.T) { runTransactions(t, testkit.DebianPython) })
	t.Run("current", func(t *testing.T) { runTransactions(t, currentPython(t)) })
}

func runTransactions(t *testing.T, python string) {
	c := startCluster(t, 3)
	script := testkit.Path(t, "deploy/test/kafka/confluent_transactions.py")
	librdkafka := driver{command: []string{python, script}}

	for _, scenario := range []string{"commit", "abort", "offsets", "stale_member", "fencing"} {
		t.Run(scenario, func(t *testing.T) {
			t.Parallel()
			c.createTopic(t, scenario, 1)
			s := &session{T: t, driver: librdkafka, cluster: c, topic: scenario}
			s.feed(nil, scenario)

			records := c.read(t, scenario, 1)
			require.Len(t, records, 1)
			require.Equal(t, "committed", string(records[0].Value))
			require.JSONEq(t, `"committed"`, string(testkit.ReceiveMessages(t, c.http, scenario, 1)[0].Data))
		})
	}
}

// inputLines returns count lines for a producer. The values compress well, because clients send other data as it is.
func inputLines(label string, count int) []string {
	lines := make([]string, count)
	for i := range lines {
		lines[i] = fmt.Sprintf("key-%d %s-%d-%s", i%20, label, i, strings.Repeat("x", 200))
	}
	return lines
}

// valuesByKey keeps the order of each key's values. The last two words of a line are its key and value.
func valuesByKey(lines []string) map[string][]string {
	values := map[string][]string{}
	for _, line := range lines {
		words := strings.Fields(line)
		key := words[len(words)-2]
		values[key] = append(values[key], words[len(words)-1])
	}
	return values
}

func (s *session) producesConsumesAndResumes() {
	s.cluster.createTopic(s.T, s.topic, 6)
	var sent []string
	for _, codec := range s.driver.codecs {
		lines := inputLines(codec, 200)
		s.produce(codec, lines)
		sent = append(sent, lines...)
	}

	first := s.consume()
	received := first.next(len(sent))
	require.Equal(s, valuesByKey(sent), valuesByKey(received))
	s.cluster.awaitCommitted(s.T, s.topic, len(sent))
	first.stop()

	partitions := map[string]string{}
	for _, line := range received {
		words := strings.Fields(line)
		partitions[words[2]] = words[0]
	}
	var items []client.Item
	for key := range partitions {
		items = append(items, client.Item{Queue: s.topic, Key: key, Payload: json.RawMessage("42")})
	}
	s.cluster.push(s.T, items...)

	// The next member receives only what was pushed since, in the partitions that the client chose for the same keys.
	second := s.consume()
	for _, line := range second.next(len(items)) {
		words := strings.Fields(line)
		require.Equal(s, "42", words[3])
		require.Equal(s, partitions[words[2]], words[0], "the partition of %s", words[2])
	}
	s.cluster.awaitCommitted(s.T, s.topic, len(sent)+len(items))
	second.stop()
}

// fill produces one record in each of the topic's first partitions, and returns the lines that a consumer prints.
func (s *session) fill(partitions int32) []string {
	producer := s.cluster.client(s.T, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	var lines []string
	for partition := range partitions {
		record := &kgo.Record{Topic: s.topic, Partition: partition, Key: []byte("k"), Value: []byte("v")}
		require.NoError(s, producer.ProduceSync(bounded(s.T), record).FirstErr())
		lines = append(lines, fmt.Sprintf("%d %d k v", partition, record.Offset))
	}
	return lines
}

// awaitAssigned waits until the group is stable, and each of its members has partitions.
func (s *session) awaitAssigned(members int) {
	eventually(s.T, "every member has partitions", func() bool {
		return s.cluster.assignedMembers(s.T, s.topic) == members
	})
}

func (s *session) sharesPartitions() {
	s.cluster.createTopic(s.T, s.topic, 4)
	first := s.consume()
	require.ElementsMatch(s, s.fill(4), first.next(4))
	s.cluster.awaitCommitted(s.T, s.topic, 4)

	second := s.consume()
	s.awaitAssigned(2)
	require.ElementsMatch(s, s.fill(4), slices.Concat(first.next(2), second.next(2)))
	s.cluster.awaitCommitted(s.T, s.topic, 8)

	first.stop()
	s.awaitAssigned(1) // a record that arrives during the rebalance may be delivered twice
	require.ElementsMatch(s, s.fill(4), second.next(4))
	second.stop()
}

func (s *session) followsASeek() {
	s.cluster.createTopic(s.T, s.topic, 3)
	sent := slices.Concat(s.fill(3), s.fill(3))
	member := s.consume()
	require.ElementsMatch(s, sent, member.next(len(sent)))
	s.cluster.awaitCommitted(s.T, s.topic, len(sent))

	toStart := client.SeekRequest{Group: s.topic, Queue: s.topic, To: new(time.Unix(1, 0))}
	_, err := s.cluster.http.Seek(s.Context(), toStart)
	require.NoError(s, err)
	require.ElementsMatch(s, sent, member.next(len(sent)))
	s.cluster.awaitCommitted(s.T, s.topic, len(sent))
	member.stop()
}

func (s *session) readsPastGaps() {
	s.cluster.createTopic(s.T, s.topic, 1)
	for range 3 {
		items := make([]client.Item, 5)
		for i := range items {
			items[i] = client.Item{Queue: s.topic, Key: "k", Payload: json.RawMessage("1")}
		}
		s.cluster.push(s.T, items...)
	}

	// There are gaps at the start, within a segment, of a whole segment and at the end. Brokers cache the segments of a
	// compacted queue for five seconds.
	log := removal.Open(s, s.cluster.database, s.topic, "0")
	log.Remove(func(offset int64) bool { return !slices.Contains([]int64{2, 4, 11}, offset) })
	log.AppendRun(1000)
	eventually(s.T, "the gaps are visible", func() bool { return len(s.cluster.read(s.T, s.topic, 3)) == 3 })

	first := s.consume()
	require.Equal(s, []string{"0 2 k 1", "0 4 k 1", "0 11 k 1"}, first.next(3))
	eventually(s.T, "the last record is committed", func() bool {
		commits, err := s.cluster.committed(s.Context(), s.topic)
		return err == nil && commits[0].offset >= 12
	})
	first.stop()

	// This member starts in the gap at the end, and has a second to misread it.
	second := s.consume()
	s.awaitAssigned(1)
	testkit.Pause(time.Second, 2*time.Second)
	s.fill(1)
	require.Equal(s, []string{"0 1015 k v"}, second.next(1))
	second.stop()
}

func (s *session) readsPastAnEmptiedLog() {
	s.cluster.createTopic(s.T, s.topic, 1)
	s.cluster.push(s.T, client.Item{Queue: s.topic, Key: "k", Payload: json.RawMessage("1")})
	log := removal.Open(s, s.cluster.database, s.topic, "0")
	log.Remove(func(int64) bool { return true })
	log.AppendRun(9)

	// The member starts at offset 0, where the gap begins, and has a second to misread it.
	member := s.consume()
	s.awaitAssigned(1)
	testkit.Pause(time.Second, 2*time.Second)
	s.fill(1)
	require.Equal(s, []string{"0 10 k v"}, member.next(1))
	member.stop()
}

func (s *session) abortsAndCommits() {
	if s.driver.noTransactions {
		s.Skip("the client has no transactions")
	}
	s.cluster.createTopic(s.T, s.topic, 3)

	// The second process takes over the transactional ID of the first.
	first := inputLines("first", 40)
	second := inputLines("second", 40)
	s.feed(first, "transact")
	s.feed(second, "transact")

	sent := slices.Concat(first, second)
	member := s.consume()
	require.Equal(s, valuesByKey(sent), valuesByKey(member.next(len(sent))))
	s.cluster.awaitCommitted(s.T, s.topic, len(sent))
	member.stop()
}

func (s *session) authenticates() {
	tenant := uuid.NewString()
	s.password = testkit.SignToken(s.T, jwtSecret, "read-write", tenant)
	http := testkit.NewClientOf(s, client.Config{URLs: s.cluster.brokers.URLs(), Token: s.password})
	options := map[string]any{"keyPartitions": 1}
	_, err := http.Configure(s.Context(), client.Configuration{Queue: s.topic, Options: options})
	require.NoError(s, err)

	s.produce("none", []string{"k 1"})
	member := s.consume()
	require.Equal(s, []string{"0 0 k 1"}, member.next(1))
	member.stop()
	require.Equal(s, "test", testkit.ReceiveMessages(s, http, s.topic, 1)[0].ProducerSub)
}

package javatest_test

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/test/kafka/javatest"
)

// frameworkPartitions is the number of partitions of every topic in the tests of frameworks.
const frameworkPartitions = 3

// numberedRecords returns records with the values from first to before end, spread over ten keys.
func numberedRecords(topic string, first, end int) []*kgo.Record {
	var records []*kgo.Record
	for number := first; number < end; number++ {
		record := kgo.KeyStringRecord("key-"+strconv.Itoa(number%10), strconv.Itoa(number))
		record.Topic = topic
		records = append(records, record)
	}
	return records
}

func recordValues(records []*kgo.Record) []string {
	var values []string
	for _, record := range records {
		values = append(values, string(record.Value))
	}
	return values
}

// recordValuesByKey keeps the order of each key's values.
func recordValuesByKey(records []*kgo.Record) map[string][]string {
	values := map[string][]string{}
	for _, record := range records {
		key := string(record.Key)
		values[key] = append(values[key], string(record.Value))
	}
	return values
}

// observer reads the state of a cluster that a framework uses. Its first requests after a broker's crash can fail.
type observer struct {
	t       *testing.T
	cluster *javatest.Cluster
	client  *kgo.Client
}

func observe(t *testing.T, cluster *javatest.Cluster) observer {
	return observer{t: t, cluster: cluster, client: cluster.Client(t)}
}

// offsetsAt returns the sum of a topic's offsets at a timestamp, or -1 if a partition has none yet.
func (o observer) offsetsAt(topic string, timestamp int64) int {
	wanted := kmsg.ListOffsetsRequestTopic{Topic: topic}
	for index := range int32(frameworkPartitions) {
		partition := kmsg.NewListOffsetsRequestTopicPartition()
		partition.Partition = index
		partition.Timestamp = timestamp
		wanted.Partitions = append(wanted.Partitions, partition)
	}

	request := kmsg.NewPtrListOffsetsRequest()
	request.IsolationLevel = 1 // read_committed
	request.Topics = append(request.Topics, wanted)
	response, err := request.RequestWith(o.t.Context(), o.client)
	if err != nil {
		return -1
	}

	sum := 0
	for _, partition := range response.Topics[0].Partitions {
		if partition.ErrorCode != 0 || partition.Offset < 0 {
			return -1
		}
		sum += int(partition.Offset)
	}
	return sum
}

// awaitRecords waits until a process has written at least count records, and returns all records of the topic.
func (o observer) awaitRecords(process *javatest.Process, topic string, count int) []*kgo.Record {
	o.t.Helper()
	const latest = -1
	stored := 0
	process.Until(o.t, topic+" has "+strconv.Itoa(count)+" records", func() bool {
		stored = o.offsetsAt(topic, latest)
		return stored >= count
	})
	return o.cluster.Read(o.t, topic, stored)
}

// committed returns the sum of a group's committed offsets, or -1 if the request fails.
func (o observer) committed(group string) int {
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Group = group
	response, err := request.RequestWith(o.t.Context(), o.client)
	if err != nil || response.ErrorCode != 0 {
		return -1
	}

	sum := 0
	for _, topic := range response.Topics {
		for _, partition := range topic.Partitions {
			sum += max(int(partition.Offset), 0)
		}
	}
	return sum
}

// awaitCommitted waits until a process has brought the sum of a group's offsets to total.
func (o observer) awaitCommitted(process *javatest.Process, group string, total int) {
	o.t.Helper()
	process.Until(o.t, group+" has committed "+strconv.Itoa(total), func() bool { return o.committed(group) >= total })
	require.Equal(o.t, total, o.committed(group))
}

// transactions returns the number of transactional IDs in a state, or -1 if the request fails.
func (o observer) transactions(state string) int {
	request := kmsg.NewPtrListTransactionsRequest()
	request.StateFilters = []string{state}
	response, err := request.RequestWith(o.t.Context(), o.client)
	if err != nil || response.ErrorCode != 0 {
		return -1
	}
	return len(response.TransactionStates)
}

// crashBroker kills a broker and starts it again.
func crashBroker(t *testing.T, cluster *javatest.Cluster, index int) {
	t.Helper()
	cluster.Brokers[index].Kill()
	cluster.Brokers[index].Restart(t)
}

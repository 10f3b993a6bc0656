package kafka_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
)

// as returns the log on a new connection of some client software.
func (l epochLog) as(name, version string) epochLog {
	l.conn = kafkatest.Dial(l.T, l.broker.Address)
	request := &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: name, ClientSoftwareVersion: version}
	kafkatest.Do[kmsg.Response](l.conn, request)
	return l
}

func TestAClientThatSeesNoEpochIsFencedUntilItValidates(t *testing.T) {
	l := newEpochLog(t).as("librdkafka", "2.6.1")

	// The first round is on a new connection after a failover, and the second on an open one.
	for _, next := range []int32{40, 50} {
		require.EqualValues(t, -1, l.current())
		require.Equal(t, kerr.FencedLeaderEpoch.Code, l.fetch(99, -1).ErrorCode)
		require.Equal(t, kerr.FencedLeaderEpoch.Code, l.fetch(8, -1).ErrorCode, "it does not wait for records")

		require.Zero(t, l.end("t", 10, -1).ErrorCode)
		require.Zero(t, l.fetch(0, -1).ErrorCode)
		l.begin(next)
	}
}

func TestAClientThatNamesAnEpochSeesTheCurrentOne(t *testing.T) {
	log := newEpochLog(t)
	partitions := []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: 10}}
	list := &kmsg.ListOffsetsRequest{Version: 7}
	list.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: partitions}}

	for api, name := range map[string]func(epochLog){
		"Fetch":                func(l epochLog) { l.fetch(0, 10) },
		"OffsetForLeaderEpoch": func(l epochLog) { l.end("t", 10, 10) },
		"ListOffsets":          func(l epochLog) { kafkatest.Do[kmsg.Response](l.conn, list) },
	} {
		l := log.as("librdkafka", "2.6.1")
		name(l)
		require.EqualValues(t, 30, l.current(), api)
	}
}

func TestSaramaInheritsNoCommittedEpoch(t *testing.T) {
	l := newEpochLog(t)
	require.Zero(t, l.commit(5, 30))

	for software, want := range map[string]int32{"sarama": -1, "kgo": 30} {
		request := &kmsg.OffsetFetchRequest{Version: 7, Group: "g"}
		response := kafkatest.Do[*kmsg.OffsetFetchResponse](l.as(software, "1").conn, request)
		require.Equal(t, want, response.Topics[0].Partitions[0].LeaderEpoch, software)
	}
}

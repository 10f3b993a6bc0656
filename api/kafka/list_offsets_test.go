package kafka_test

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/broker"
	"waggle/pg"
)

func TestListOffsets(t *testing.T) {
	t.Parallel()
	b := kafkatest.New(t, 1).Brokers[0]
	conn := kafkatest.Dial(t, b.Address)

	// The segment at offset 2n was appended at second 100+2n.
	for range 9 {
		fetchPush(t, b, "times", 0, "1", "2")
	}
	_, err := b.Env.DB.Pool().Exec(t.Context(),
		`update waggle.segment set created_at = to_timestamp(100 + base_offset)`)
	require.NoError(t, err)

	for timestamp, want := range map[int64][2]int64{
		-2: {0, -1}, -1: {18, -1}, 0: {0, 100_000}, 100_000: {0, 100_000}, 100_001: {2, 102_000},
		109_000: {10, 110_000}, 116_000: {16, 116_000}, 116_001: {-1, -1}, math.MaxInt64: {-1, -1},
	} {
		for _, version := range []int16{1, 6} {
			got := fetchListOffset(conn, version, "times", timestamp)
			require.Zero(t, got.ErrorCode)
			require.Equal(t, want, [2]int64{got.Offset, got.Timestamp}, timestamp)
		}
	}
	for timestamp, want := range map[int64]int64{-2: 0, -1: 18, 109_000: 10, 116_001: 18} {
		require.Equal(t, []int64{want}, fetchListOffset(conn, 0, "times", timestamp).OldStyleOffsets)
	}
	require.Equal(t, kerr.UnsupportedVersion.Code, fetchListOffset(conn, 6, "times", -3).ErrorCode)

	_, err = b.Env.Broker.PurgeQueue(t.Context(), broker.DefaultTenant, "times")
	require.NoError(t, err)
	require.EqualValues(t, 18, fetchListOffset(conn, 6, "times", -2).Offset)
	require.EqualValues(t, -1, fetchListOffset(conn, 6, "times", 0).Offset)

	fetchPush(t, b, "unwritten", 1, "1")
	require.Zero(t, fetchListOffset(conn, 6, "unwritten", -1).Offset)
	require.EqualValues(t, -1, fetchListOffset(conn, 6, "unwritten", 0).Offset)
}

// produceAt appends a batch with the given timestamps to partition 0, and creates the topic if necessary.
func produceAt(t *testing.T, conn *kafkatest.Conn, topic string, timestamps ...int64) {
	t.Helper()
	creation := &kmsg.MetadataRequest{Version: 1, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	require.Zero(t, kafkatest.Do[*kmsg.MetadataResponse](conn, creation).Topics[0].ErrorCode)

	records := make([]kmsg.Record, len(timestamps))
	for i, timestamp := range timestamps {
		records[i].TimestampDelta64 = timestamp
	}
	request := kafkatest.Produce(topic, 0, kafkatest.Encode(kafkatest.Batch(records...)))
	require.Zero(t, kafkatest.Do[*kmsg.ProduceResponse](conn, request).Topics[0].Partitions[0].ErrorCode)
}

func TestListOffsetsFindsMirroredHistory(t *testing.T) {
	t.Parallel()
	b := kafkatest.New(t, 1).Brokers[0]
	conn := kafkatest.Dial(t, b.Address)
	produceAt(t, conn, "history", 1000, 3000, 2000)
	produceAt(t, conn, "history", 5000, 5000, 4000)

	for timestamp, want := range map[int64][2]int64{
		0: {0, 1000}, 2000: {1, 3000}, 3001: {3, 5000}, 5001: {-1, -1}, -3: {3, 5000},
	} {
		got := fetchListOffset(conn, 7, "history", timestamp)
		require.Zero(t, got.ErrorCode)
		require.Equal(t, want, [2]int64{got.Offset, got.Timestamp}, timestamp)
	}

	stored, err := pg.ReadValue[[]int64](t.Context(), b.Env.DB,
		"select array_agg(max_timestamp order by base_offset) from waggle.segment")
	require.NoError(t, err)
	require.Equal(t, []int64{3000, 5000}, stored)
}

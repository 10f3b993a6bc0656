package kafka_test

import (
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/broker"
	"waggle/broker/segment"
	"waggle/internal/domain/payload"
	"waggle/internal/testkit/removal"
)

func TestFetch(t *testing.T) {
	t.Parallel()
	cluster := kafkatest.New(t, 2)
	writer, reader := cluster.Brokers[0], cluster.Brokers[1]

	t.Run("returns the original bytes in every version", func(t *testing.T) {
		headers := []segment.Header{{Name: []byte("h"), Value: []byte{0xff}}, {Name: []byte("h")}}
		binary := segment.Metadata{}.WithRawKey([]byte{0xfe, 0}).WithRawHeaders(headers).WithTimestamp(1234)
		fetchPushItems(t, writer, broker.DefaultTenant,
			broker.PushItem{Queue: "bytes", Partition: "0", Metadata: binary.WithEncoding(payload.Null)},
			broker.PushItem{Queue: "bytes", Partition: "0", Metadata: segment.Metadata{}.WithEncoding(payload.Text)})
		fetchPush(t, writer, "bytes", 0, `null`, `{"a":1}`)

		for version := int16(4); version <= 12; version++ {
			request := fetchRequest("bytes", 0)
			request.Version, request.IsolationLevel = version, int8(version%2)
			got := fetchDo(t, kafkatest.Dial(t, cluster.Brokers[version%2].Address), request)[0]
			require.Len(t, got.records, 4)
			require.EqualValues(t, []int64{4, 4, 4}, []int64{got.HighWatermark, got.LastStableOffset, got.next})

			first := got.records[0]
			require.Equal(t, []byte{0xfe, 0}, first.Key)
			require.Nil(t, first.Value)
			require.Equal(t, []kgo.RecordHeader{{Key: "h", Value: []byte{0xff}}, {Key: "h"}}, first.Headers)
			require.EqualValues(t, 1234, first.Timestamp.UnixMilli())
			require.EqualValues(t, -1, first.ProducerID)
			require.Positive(t, first.LeaderEpoch)
			require.Equal(t, []byte{}, got.records[1].Value)
			require.Nil(t, got.records[1].Key)
			require.Nil(t, got.records[2].Value)
			require.Equal(t, `{"a":1}`, string(got.records[3].Value))
			require.Greater(t, got.records[3].Timestamp.Year(), 2020)
		}
	})

	t.Run("answers each partition for itself", func(t *testing.T) {
		fetchPush(t, writer, "parts", 0, "1", "2", "3")
		request := fetchWaiting("parts", 1, 0, 1, -1, 0, 0, 0)
		asked := request.Topics[0].Partitions
		asked[4].Partition, asked[5].Partition, asked[6].Partition = 5000, -1, 0

		got := fetchDo(t, kafkatest.Dial(t, reader.Address), request)
		require.Len(t, got, 6, "a repeated partition is answered once")
		require.Equal(t, []string{"2", "3"}, got[0].values())
		require.Zero(t, got[1].ErrorCode)
		require.Zero(t, got[1].HighWatermark)
		for i, want := range map[int]*kerr.Error{
			2: kerr.OffsetOutOfRange, 3: kerr.OffsetOutOfRange,
			4: kerr.UnknownTopicOrPartition, 5: kerr.UnknownTopicOrPartition,
		} {
			require.Equal(t, want.Code, got[i].ErrorCode, i)
			require.EqualValues(t, -1, got[i].HighWatermark)
		}
	})

	t.Run("hides other tenants and forbidden names", func(t *testing.T) {
		conn := kafkatest.Dial(t, writer.Address)
		for _, name := range []string{"theirs", "both"} {
			fetchPushItems(t, writer, uuid.New(), broker.PushItem{Queue: name, Partition: "0", Payload: []byte("1")})
		}
		fetchPush(t, writer, "both", 0, "2", "3")
		fetchPush(t, writer, "a b", 0, "1")

		require.Equal(t, []string{"2", "3"}, fetchDo(t, conn, fetchRequest("both", 0))[0].values())
		require.EqualValues(t, 2, fetchListOffset(conn, 6, "both", -1).Offset)
		for _, name := range []string{"theirs", "a b", "nul\x00", ""} {
			require.Equal(t, kerr.UnknownTopicOrPartition.Code, fetchDo(t, conn, fetchRequest(name, 0))[0].ErrorCode)
			require.Equal(t, kerr.UnknownTopicOrPartition.Code, fetchListOffset(conn, 6, name, -1).ErrorCode)
		}
	})

	t.Run("keeps to the size limits and starves no partition", func(t *testing.T) {
		conn := kafkatest.Dial(t, reader.Address)
		large := `"` + strings.Repeat("x", 1000) + `"`
		fetchPush(t, writer, "sizes", 0, large, large, large)
		fetchPush(t, writer, "sizes", 1, large, large, large)

		request := fetchRequest("sizes", 0, 0)
		request.Topics[0].Partitions[0].PartitionMaxBytes = 2500
		got := fetchDo(t, conn, request)
		require.Len(t, got[0].records, 2)
		require.EqualValues(t, 2, got[0].next)
		require.Len(t, got[1].records, 3)

		request.MaxBytes = 1
		served := map[int]bool{}
		for try := 0; len(served) < 2; try++ {
			require.Less(t, try, 64)
			got = fetchDo(t, conn, request)
			require.Equal(t, 1, len(got[0].records)+len(got[1].records), "only the first record exceeds the limit")
			require.Zero(t, got[0].next*got[1].next, "the other partition stays where it is")
			served[len(got[0].records)] = true
		}
	})

	t.Run("waits for the minimum, on a broker that gets no hint", func(t *testing.T) {
		conn := kafkatest.Dial(t, reader.Address)
		fetchPush(t, writer, "waits", 0, "1")
		request := fetchWaiting("waits", 0, 0)
		request.MinBytes = 500
		conn.Send(request)

		fetchPush(t, writer, "waits", 1, `"`+strings.Repeat("x", 500)+`"`)
		got := fetchReceive(t, conn, request)
		require.Len(t, got[0].records, 1)
		require.Len(t, got[1].records, 1)

		request = fetchRequest("waits", 0)
		request.MinBytes, request.MaxWaitMillis = 500, 20
		require.Equal(t, []string{"1"}, fetchDo(t, conn, request)[0].values(), "what is there when the wait ends")
	})

	t.Run("never answers from an outdated end of the log", func(t *testing.T) {
		conn := kafkatest.Dial(t, reader.Address)
		fetchPush(t, writer, "ends", 0, "0")
		for offset := int64(1); offset < 5; offset++ {
			require.Equal(t, offset, fetchDo(t, conn, fetchRequest("ends", offset))[0].HighWatermark)
			fetchPush(t, writer, "ends", 0, "1")
			require.Equal(t, offset+1, fetchDo(t, conn, fetchRequest("ends", offset))[0].HighWatermark)
		}
	})

	t.Run("serves nothing of a purged, deleted or recreated queue from the cache", func(t *testing.T) {
		conn := kafkatest.Dial(t, reader.Address)
		fetchPush(t, writer, "gone", 0, "1", "2")
		require.Len(t, fetchDo(t, conn, fetchRequest("gone", 0))[0].records, 2)

		_, err := writer.Env.Broker.PurgeQueue(t.Context(), broker.DefaultTenant, "gone")
		require.NoError(t, err)
		require.Equal(t, kerr.OffsetOutOfRange.Code, fetchDo(t, conn, fetchRequest("gone", 0))[0].ErrorCode)
		require.EqualValues(t, 2, fetchDo(t, conn, fetchRequest("gone", 2))[0].LogStartOffset)

		_, err = writer.Env.Broker.DeleteQueue(t.Context(), broker.DefaultTenant, "gone")
		require.NoError(t, err)
		fetchPush(t, writer, "gone", 0, "3")
		require.Equal(t, kerr.NotLeaderForPartition.Code, fetchDo(t, conn, fetchRequest("gone", 0))[0].ErrorCode)
		require.Equal(t, []string{"3"}, fetchDo(t, conn, fetchRequest("gone", 0))[0].values())

		waiting := fetchWaiting("gone", 1)
		conn.Send(waiting)
		_, err = writer.Env.Broker.DeleteQueue(t.Context(), broker.DefaultTenant, "gone")
		require.NoError(t, err)
		require.Equal(t, kerr.UnknownTopicOrPartition.Code, fetchReceive(t, conn, waiting)[0].ErrorCode)
	})

	t.Run("passes removed records", func(t *testing.T) {
		conn := kafkatest.Dial(t, reader.Address)
		fetchPush(t, writer, "gaps", 0, "0", "1", "2", "3")
		fetchPush(t, writer, "gaps", 0, "4", "5")
		log := removal.Open(t, cluster.URL, "gaps", "0")
		log.Remove(func(offset int64) bool { return offset != 1 })
		log.AppendRun(1_000_000)

		for _, version := range []int16{4, 12} {
			request := fetchRequest("gaps", 0)
			request.Version = version
			got := fetchDo(t, conn, request)[0]
			require.Equal(t, []string{"1"}, got.values())
			require.EqualValues(t, 4, got.next)

			request.Topics[0].Partitions[0].FetchOffset = 2
			got = fetchDo(t, conn, request)[0]
			require.Empty(t, got.records)
			require.EqualValues(t, 1_000_006, got.next)
		}

		fetchPush(t, writer, "gaps", 0, "6")
		request := fetchWaiting("gaps", 2)
		request.Topics[0].Partitions[0].PartitionMaxBytes = 1
		got := fetchDo(t, conn, request)[0]
		require.Equal(t, []string{"6"}, got.values())
		require.EqualValues(t, 1_000_006, got.records[0].Offset)
	})

	t.Run("refuses a session", func(t *testing.T) {
		request := fetchRequest("bytes", 0)
		request.SessionID, request.SessionEpoch = 7, 1
		response := kafkatest.Do[*kmsg.FetchResponse](kafkatest.Dial(t, reader.Address), request)
		require.Equal(t, kerr.FetchSessionIDNotFound.Code, response.ErrorCode)
	})
}

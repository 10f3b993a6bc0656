package kafka_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/removal"
	"waggle/pg"
	"waggle/pg/pgtest"
)

// epochLog is the topic "t" with offsets 0 to 3 in epoch 10, none in epoch 20, and 4 to 7 in epoch 30.
type epochLog struct {
	*testing.T
	broker *kafkatest.Broker
	conn   *kafkatest.Conn
}

func newEpochLog(t *testing.T, options ...pgtest.Option) epochLog {
	t.Parallel()
	b := kafkatest.On(t, []*featuretest.Plane{featuretest.New(t, options...)}).Brokers[0]
	l := epochLog{T: t, broker: b, conn: kafkatest.Dial(t, b.Address)}

	fetchPush(t, b, "t", 0, "0", "1")
	l.exec("update waggle.kafka_epoch set epoch = 10, started_at = now()")
	fetchPush(t, b, "t", 0, "2", "3")
	l.begin(20)
	l.begin(30)
	fetchPush(t, b, "t", 0, "4", "5")
	fetchPush(t, b, "t", 0, "6", "7")
	return l
}

func (l epochLog) exec(statement string, args ...any) {
	_, err := l.broker.Env.DB.Pool().Exec(l.Context(), statement, args...)
	require.NoError(l, err)
}

// begin adds an epoch, as another broker would.
func (l epochLog) begin(epoch int32) {
	l.exec("insert into waggle.kafka_epoch select $1, now(), server from waggle.kafka_epoch limit 1", epoch)
}

func (l epochLog) fetch(offset int64, current int32) fetched {
	request := fetchWaiting("t", offset)
	request.Topics[0].Partitions[0].CurrentLeaderEpoch = current
	return fetchDo(l.T, l.conn, request)[0]
}

func (l epochLog) end(topic string, epoch, current int32) kmsg.OffsetForLeaderEpochResponseTopicPartition {
	partitions := []kmsg.OffsetForLeaderEpochRequestTopicPartition{{LeaderEpoch: epoch, CurrentLeaderEpoch: current}}
	request := &kmsg.OffsetForLeaderEpochRequest{Version: 4}
	request.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: topic, Partitions: partitions}}
	return kafkatest.Do[*kmsg.OffsetForLeaderEpochResponse](l.conn, request).Topics[0].Partitions[0]
}

func (l epochLog) current() int32 {
	response := kafkatest.Do[*kmsg.MetadataResponse](l.conn, &kmsg.MetadataRequest{Version: 9})
	return response.Topics[0].Partitions[0].LeaderEpoch
}

func (l epochLog) commit(offset int64, epoch int32) int16 {
	partitions := []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: epoch}}
	request := &kmsg.OffsetCommitRequest{Version: 8, Group: "g", Generation: -1}
	request.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: partitions}}
	return kafkatest.Do[*kmsg.OffsetCommitResponse](l.conn, request).Topics[0].Partitions[0].ErrorCode
}

func (l epochLog) committed() int64 {
	response := kafkatest.Do[*kmsg.OffsetFetchResponse](l.conn, &kmsg.OffsetFetchRequest{Version: 7, Group: "g"})
	return response.Topics[0].Partitions[0].Offset
}

func TestEpochsOfBatchesAndOffsets(t *testing.T) {
	l := newEpochLog(t)
	first := l.fetch(1, 30)
	require.Equal(t, []string{"1", "2", "3"}, first.values())
	require.EqualValues(t, 10, first.records[0].LeaderEpoch)
	second := l.fetch(first.next, 30)
	require.Equal(t, []string{"4", "5", "6", "7"}, second.values())
	require.EqualValues(t, 30, second.records[0].LeaderEpoch)

	for timestamp, epoch := range map[int64]int32{-2: 10, -1: 30, 0: 10, 1 << 60: -1} {
		require.Equal(t, epoch, fetchListOffset(l.conn, 7, "t", timestamp).LeaderEpoch, timestamp)
	}

	removal.Open(t, l.broker.URL, "t", "0").Remove(func(offset int64) bool { return offset >= 4 })
	require.EqualValues(t, 4, l.fetch(0, 30).next, "removed records of a later epoch are not part of the batch")
	require.EqualValues(t, 8, fetchDo(t, l.conn, fetchRequest("t", 4))[0].next)
}

func TestEpochsFenceRequests(t *testing.T) {
	l := newEpochLog(t)
	fenced, unknown := kerr.FencedLeaderEpoch.Code, kerr.UnknownLeaderEpoch.Code
	for named, code := range map[int32]int16{-1: 0, 0: 0, 10: fenced, 29: fenced, 30: 0, 31: unknown} {
		require.Equal(t, code, l.fetch(0, named).ErrorCode, named)
		require.Equal(t, code, l.end("t", 10, named).ErrorCode, named)

		partitions := []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: named}}
		list := &kmsg.ListOffsetsRequest{Version: 7}
		list.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: partitions}}
		require.Equal(t, code, kafkatest.Do[*kmsg.ListOffsetsResponse](l.conn, list).Topics[0].Partitions[0].ErrorCode)
	}
	require.Empty(t, l.fetch(0, 10).RecordBatches)
	require.Equal(t, fenced, l.fetch(8, 10).ErrorCode)
	require.Equal(t, fenced, l.fetch(99, 10).ErrorCode, "not out of range")
	require.Equal(t, kerr.UnknownTopicOrPartition.Code, l.end("missing", 10, 10).ErrorCode)

	l.begin(40)
	require.Zero(t, l.fetch(0, 40).ErrorCode)
	l.begin(50)
	require.EqualValues(t, 50, l.current())
}

func TestEpochEnds(t *testing.T) {
	l := newEpochLog(t)
	expect := func(ends map[int32][2]int64) {
		t.Helper()
		for epoch, want := range ends {
			got := l.end("t", epoch, l.current())
			require.Zero(t, got.ErrorCode)
			require.Equal(t, want, [2]int64{int64(got.LeaderEpoch), got.EndOffset}, epoch)
		}
	}
	expect(map[int32][2]int64{
		-1: {-1, -1}, 5: {5, 2}, 10: {10, 4}, 15: {10, 4}, 20: {20, 4}, 30: {30, 8}, 31: {-1, -1},
	})

	l.begin(40)
	expect(map[int32][2]int64{30: {30, 8}, 40: {40, 8}})

	// The server of epoch 20 had a clock that was ahead.
	l.exec("update waggle.kafka_epoch set started_at = now() + '1 day' where epoch = 20")
	expect(map[int32][2]int64{10: {10, 4}})

	deletion := &kmsg.DeleteTopicsRequest{Version: 4, TopicNames: []string{"t"}, TimeoutMillis: 30_000}
	require.Zero(t, kafkatest.Do[*kmsg.DeleteTopicsResponse](l.conn, deletion).Topics[0].ErrorCode)
	fetchPush(t, l.broker, "t", 0, "0")
	expect(map[int32][2]int64{10: {10, 0}, 40: {40, 1}})
}

func TestEpochsCapCommits(t *testing.T) {
	l := newEpochLog(t)
	for epoch, want := range map[int32]int64{-1: 7, 0: 7, 5: 7, 10: 4, 25: 4, 30: 7, 31: 7} {
		require.Zero(t, l.commit(7, epoch))
		require.Equal(t, want, l.committed(), epoch)
	}
	require.Zero(t, l.commit(3, 10))
	require.EqualValues(t, 3, l.committed())
}

func TestEpochsApplyToTheRequestThatFindsACrash(t *testing.T) {
	server := pgtest.NewServer(t, nil)
	l := newEpochLog(t, pgtest.On(server))
	crash := func() (before int32) {
		before = l.current()
		server.StopImmediately()
		server.Start()
		return before
	}

	require.NotZero(t, l.fetch(0, crash()).ErrorCode)
	require.Equal(t, kerr.FencedLeaderEpoch.Code, l.fetch(0, 30).ErrorCode)

	before := crash()
	require.NotZero(t, l.end("t", before, before).ErrorCode)

	before = crash()
	require.NotZero(t, l.commit(50, before))
	require.Zero(t, l.commit(50, before))
	require.EqualValues(t, 8, l.committed())
}

func TestEpochsNeedTheirPrivilege(t *testing.T) {
	l := newEpochLog(t)
	l.exec("revoke select on waggle.kafka_epoch from current_user")
	require.EqualValues(t, -1, l.current())
	require.Len(t, l.fetch(0, 30).records, 8)
}

func TestEpochsAndTimestampsInATransaction(t *testing.T) {
	l := newEpochLog(t)
	cluster := kafkatest.Cluster{Brokers: []*kafkatest.Broker{l.broker}}
	client := cluster.Client(t, kgo.TransactionalID("copy"))
	require.NoError(t, client.BeginTransaction())
	record := &kgo.Record{Topic: "out", Timestamp: time.UnixMilli(1234)}
	require.NoError(t, client.ProduceSync(t.Context(), record).FirstErr())

	add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: "copy", Group: "g", ProducerID: record.ProducerID}
	require.Zero(t, kafkatest.Do[*kmsg.AddOffsetsToTxnResponse](l.conn, add).ErrorCode)
	partitions := []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 7, LeaderEpoch: 10}}
	commit := &kmsg.TxnOffsetCommitRequest{
		Version: 2, TransactionalID: "copy", Group: "g", ProducerID: record.ProducerID,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: partitions}},
	}
	require.Zero(t, kafkatest.Do[*kmsg.TxnOffsetCommitResponse](l.conn, commit).Topics[0].Partitions[0].ErrorCode)
	require.NoError(t, client.EndTransaction(t.Context(), kgo.TryCommit))

	require.EqualValues(t, 4, l.committed())
	stored, err := pg.ReadValue[int](t.Context(), l.broker.Env.DB, "select max(max_timestamp) from waggle.segment")
	require.NoError(t, err)
	require.Equal(t, 1234, stored)
}

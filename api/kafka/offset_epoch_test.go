package kafka_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
)

func (l epochLog) committedEpoch() int32 {
	response := kafkatest.Do[*kmsg.OffsetFetchResponse](l.conn, &kmsg.OffsetFetchRequest{Version: 7, Group: "g"})
	return response.Topics[0].Partitions[0].LeaderEpoch
}

func TestOffsetFetchReturnsOnlyTheCurrentEpoch(t *testing.T) {
	l := newEpochLog(t)
	for _, other := range []int32{-1 << 31, -1, 0, 5, 10, 31, 1<<31 - 1} {
		require.Zero(t, l.commit(7, 30))
		require.EqualValues(t, 30, l.committedEpoch())
		require.Zero(t, l.commit(7, other))
		require.EqualValues(t, -1, l.committedEpoch(), other)
	}

	// After a failover, sarama joins again and commits with the epoch that it has fetched.
	require.Zero(t, l.commit(7, 30))
	l.begin(40)
	require.EqualValues(t, 40, l.current())
	fetchPush(t, l.broker, "t", 0, "8", "9")
	require.Zero(t, l.commit(10, l.committedEpoch()))
	require.EqualValues(t, 10, l.committed())
}

func TestOffsetFetchReturnsTheEpochOfATransaction(t *testing.T) {
	l := newEpochLog(t)
	a := namedAssets("g").on("t")
	conn := teamConn{Conn: l.conn, t: t, cluster: &sharedCluster{}}
	conn.expect(nil, a, kmsg.InitProducerID)

	for _, epochs := range [][]int32{{30}, {30, -1}, {-1, 30}} {
		conn.expect(nil, a, kmsg.AddOffsetsToTxn)
		for _, epoch := range epochs {
			commit := a.request(kmsg.TxnOffsetCommit).(*kmsg.TxnOffsetCommitRequest)
			commit.Version = 3
			commit.Topics[0].Partitions[0].LeaderEpoch = epoch
			_, err := outcomeOf(t, conn.do(commit))
			require.NoError(t, err)
		}

		conn.expect(nil, a, kmsg.EndTxn)
		require.EqualValues(t, 2, l.committed())
		require.Equal(t, epochs[len(epochs)-1], l.committedEpoch())
	}
}

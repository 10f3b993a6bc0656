package kafkatxn_test

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/broker"
	"waggle/feature/kafkatxn"
	"waggle/pg"
)

func TestOffsetsAreUnstableUntilTheirTransactionEnds(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	p := f.producer("a")
	require.Equal(t, kerr.InvalidTxnState, p.offsetAs("", -1, 1))
	p.sendOffset(1)
	p.sendOffset(2)
	require.NoError(t, p.end(true))
	f.requireCommitted(2)

	p.sendOffset(3)
	_, err := f.committed(true)
	require.Equal(t, kerr.UnstableOffsetCommit, err)
	offset, err := f.committed(false)
	require.NoError(t, err)
	require.EqualValues(t, 2, offset)

	require.NoError(t, p.end(false))
	f.requireCommitted(2)
}

func TestOnlyCurrentMembersAddOffsets(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	join := &kmsg.JoinGroupRequest{Group: "g", SessionTimeoutMillis: 600_000, ProtocolType: "consumer"}
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
	member := do[*kmsg.JoinGroupResponse](f, join)

	p := f.producer("a")
	p.sendOffset(1)
	require.NoError(t, p.offsetAs(member.MemberID, member.Generation, 2), "the rebalance need not be complete")
	require.Equal(t, kerr.IllegalGeneration, p.offsetAs(member.MemberID, member.Generation-1, 3))
	require.Equal(t, kerr.UnknownMemberID, p.offsetAs("other", member.Generation, 4))

	do[*kmsg.LeaveGroupResponse](f, &kmsg.LeaveGroupRequest{Group: "g", MemberID: member.MemberID})
	require.NoError(t, p.end(true))
	f.requireCommitted(2)
}

func TestASeekDiscardsThePendingOffsetsOfItsPartitions(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	p := f.producer("a")
	f.produce(kafkatest.Produce("in", 1, kafkatest.Encode(kafkatest.Batch(kafkatest.Values("0")...))), nil)
	for partition, want := range []int64{0, 7} {
		p.sendOffset(7)
		queue := pg.QueueName{Tenant: broker.DefaultTenant, Name: "in"}
		seek := pg.Seek{Queue: queue, Group: "g", Partition: new(strconv.Itoa(partition)), ToEnd: true}
		_, err := f.Env.DB.SeekGroup(t.Context(), seek, pg.SeekPageSize)
		require.NoError(t, err)
		require.NoError(t, p.end(true))
		f.requireCommitted(want)
	}

	// This stands for a seek that has not committed yet.
	p.sendOffset(8)
	f.age("1 minute") // so that a long wait does not make the commit look late
	release := f.hold("delete from waggle.kafka_transaction_offset")
	f.conns[0].Send(p.endRequest(true))
	release(1)
	require.Zero(t, f.conns[0].Receive(p.endRequest(true)).(*kmsg.EndTxnResponse).ErrorCode)
	f.requireCommitted(7)
}

// logEnd asks for the end of partition 0 of "out".
func (f *fixture) logEnd(isolation int8) kmsg.ListOffsetsResponseTopicPartition {
	request := &kmsg.ListOffsetsRequest{Version: 6, IsolationLevel: isolation}
	partitions := []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1, CurrentLeaderEpoch: -1}}
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "out", Partitions: partitions}}
	return do[*kmsg.ListOffsetsResponse](f, request).Topics[0].Partitions[0]
}

func TestTheEndOfALogWaitsForTransactionsWithOffsets(t *testing.T) {
	const readUncommitted, readCommitted = 0, 1
	f := newFixture(t, kafkatxn.Limits{})
	p := f.producer("a")
	p.send("1")
	require.Zero(t, f.logEnd(readUncommitted).Offset)

	p.sendOffset(1)
	require.Zero(t, f.logEnd(readCommitted).Offset)
	require.Equal(t, kerr.OffsetNotAvailable.Code, f.logEnd(readUncommitted).ErrorCode)
	require.NoError(t, p.end(true))
	require.EqualValues(t, 1, f.logEnd(readUncommitted).Offset)
}

package group_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/broker"
	"waggle/internal/testkit/featuretest"
)

func TestNoCommitIsAcceptedBeforeTheEvictionAfterAFailover(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	stale := f.stable(1)[0]
	require.Zero(t, stale.commit(0, 0))

	// A broker starts on a promoted standby, where it can commit offsets but cannot evict yet.
	f.exec(`update waggle.kafka_epoch set server = server || '{"timeline": "earlier"}'`)
	f.exec("revoke delete on waggle.kafka_member from current_user")
	started := kafkatest.On(t, []*featuretest.Plane{featuretest.Open(t, f.URL, nil)})
	stale.Conn = kafkatest.Dial(t, started.Brokers[0].Address)
	requireCode(t, kerr.CoordinatorNotAvailable, stale.commit(0, 50))

	f.exec("grant delete on waggle.kafka_member to current_user")
	requireCode(t, kerr.UnknownMemberID, stale.commit(0, 50))
	requireCode(t, kerr.UnknownMemberID, stale.heartbeat())
	require.Zero(t, f.offset(0).Offset)

	require.Zero(t, f.member().commit(0, 1), "the group is empty, so a client that is no member may commit")
}

func TestAnEvictedMemberThatClaimsPartitionsIsRefusedAtItsSync(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	evicted := f.stable(1)[0]
	f.seek(broker.SeekRequest{Offset: new(int64(0))})
	requireCode(t, kerr.UnknownMemberID, evicted.join().ErrorCode)

	owned := []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: topic, Partitions: []int32{0}}}
	claim := kmsg.ConsumerMemberMetadata{Version: 1, Topics: []string{topic}, OwnedPartitions: owned}
	request := evicted.joinRequest()
	request.Protocols = append(request.Protocols,
		kmsg.JoinGroupRequestProtocol{Name: "cooperative-sticky", Metadata: claim.AppendTo(nil)})
	evicted.Send(request)
	joined := evicted.joined()
	require.Zero(t, joined.ErrorCode)
	require.Equal(t, "cooperative-sticky", *joined.Protocol)
	require.NotEqual(t, joined.MemberID, joined.LeaderID)

	evicted.Send(evicted.syncRequest(evicted))
	requireCode(t, kerr.UnknownMemberID, evicted.synced().ErrorCode)
	requireCode(t, kerr.UnknownMemberID, evicted.commit(0, 50))
	require.Empty(t, f.describe().Members)
}

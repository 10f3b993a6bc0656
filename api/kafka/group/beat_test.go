package group_test

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/broker"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/wiretap"
	"waggle/pg/pgtest"
)

// beater speaks the consumer protocol. Its generation is its epoch.
type beater struct {
	*member
	regex *string
	// owned is its last assignment, which its next heartbeat confirms.
	owned []kmsg.ConsumerGroupHeartbeatRequestTopic
	// refusal is the error message of the last response.
	refusal *string
}

func (f *fixture) beater() *beater {
	return &beater{member: &member{Conn: f.dial(), t: f.t, id: rand.Text()}}
}

func (b *beater) beat() int16 {
	request := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	request.Version, request.Group, request.MemberID, request.MemberEpoch = 1, groupID, b.id, b.generation
	request.InstanceID = b.instance
	request.Topics = append([]kmsg.ConsumerGroupHeartbeatRequestTopic{}, b.owned...)
	if b.generation == 0 {
		request.RebalanceTimeoutMillis = 300_000
		request.SubscribedTopicNames = []string{topic, "later"}
		request.SubscribedTopicRegex = b.regex
	}

	response := kafkatest.Do[*kmsg.ConsumerGroupHeartbeatResponse](b.Conn, request)
	b.refusal = response.ErrorMessage
	if response.ErrorCode == 0 {
		b.generation = response.MemberEpoch
	}
	if response.Assignment != nil {
		b.owned = nil
		for _, assigned := range response.Assignment.Topics {
			b.owned = append(b.owned, kmsg.ConsumerGroupHeartbeatRequestTopic(assigned))
		}
	}
	return response.ErrorCode
}

// await sends heartbeats until the member has been told to own so many partitions.
func (b *beater) await(count int) {
	b.t.Helper()
	eventually(b.t, func() bool {
		require.Zero(b.t, b.beat())
		owned := 0
		for _, assigned := range b.owned {
			owned += len(assigned.Partitions)
		}
		return owned == count
	})
}

func (b *beater) commit(partition int32, offset int64) int16 {
	request := b.commitRequest(partition, offset, "")
	request.Version = 9
	return kafkatest.Do[*kmsg.OffsetCommitResponse](b.Conn, request).Topics[0].Partitions[0].ErrorCode
}

func TestAPartitionMovesBetweenBrokersAfterItsRelease(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	first, second := f.beater(), f.beater()
	first.await(4)
	require.EqualValues(t, 4, f.number("select count(*) from waggle.cursor"))

	second.await(0)
	first.await(2)
	second.await(0)
	for partition := range int32(4) {
		require.Zero(t, first.commit(partition, 0))
	}

	before := first.generation
	first.await(2)
	second.await(2)
	moved := second.owned[0].Partitions[0]
	require.Zero(t, second.commit(moved, 0))
	first.generation = before
	requireCode(t, kerr.StaleMemberEpoch, first.commit(moved, 0))
	require.Zero(t, first.commit(first.owned[0].Partitions[0], 0), "it has kept this one")
	requireCode(t, kerr.UnknownMemberID, f.member().commit(moved, 0))
	require.Len(t, f.describe().Members, 2)
}

func TestCachedHeartbeatsRenewSessionsAndNoticeTheirEnd(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	survivor, silent := f.beater(), f.beater()
	survivor.await(4)
	silent.await(0)
	survivor.await(2)
	survivor.await(2)
	silent.await(2)

	f.exec("update waggle.kafka_member set session_timeout = '1 hour'")
	const renewed = "select count(*) from waggle.kafka_member where id = $1 and seen_at > now() - interval '9 min'"
	for range 2 { // the first renewal may come from a transition
		f.exec("update waggle.kafka_member set seen_at = now() - interval '40 minutes'")
		eventually(t, func() bool {
			require.Zero(t, survivor.beat())
			return f.number(renewed, survivor.id) == 1
		})
	}
	f.exec("update waggle.kafka_member set session_timeout = '0' where id = $1", silent.id)
	f.exec("update waggle.kafka_group set check_at = now()")
	survivor.await(4)

	f.seek(broker.SeekRequest{Offset: new(int64(0))})
	requireCode(t, kerr.UnknownMemberID, survivor.commit(0, 0))
	eventually(t, func() bool { return survivor.beat() == kerr.UnknownMemberID.Code })
	survivor.generation = -1
	requireCode(t, kerr.UnknownMemberID, survivor.commit(0, 0))
}

func TestSubscriptionsFollowTheTopicsOfTheirTenant(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	b := f.beater()
	b.regex = new("a)|(b")
	requireCode(t, kerr.InvalidRegularExpression, b.beat())
	b.regex = new("log|log-.")
	b.await(4)

	f.createTopic(uuid.New(), "log-0")
	for _, name := range []string{"log-10", "backlog-1", "log-1", "later"} {
		f.createTopic(f.tenant, name)
	}
	b.await(12)
	require.EqualValues(t, 12, f.number("select count(*) from waggle.cursor"))

	_, err := f.broker.DeleteQueue(t.Context(), f.tenant, "later")
	require.NoError(t, err)
	b.await(8)
}

func TestAPatternThatMatchesAJobQueueOfTheGroupIsRefusedByName(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.createTopic(f.tenant, "log-jobs")
	_, err := f.broker.ConfigureGroup(t.Context(), broker.ConfigureGroupRequest{
		Tenant: f.tenant, Queue: "log-jobs", Group: groupID, Delivery: new(broker.PerKey),
	})
	require.NoError(t, err)

	b := f.beater()
	b.regex = new("log.*")
	requireCode(t, kerr.InconsistentGroupProtocol, b.beat())
	require.Contains(t, *b.refusal, `topic "log-jobs"`)
	require.Contains(t, *b.refusal, "use another group ID")

	b.regex = new("log")
	b.await(4)
}

func TestAGroupChangesItsProtocolOnceItsMembersHaveLeft(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.produce(0, 9)
	standalone := f.beater()
	standalone.generation = -1
	require.Zero(t, standalone.commit(0, 1))

	classic, b := f.stable(1)[0], f.beater()
	b.instance = new("static")
	require.True(t, kerr.IsRetriable(kerr.ErrorForCode(b.beat())))
	require.Zero(t, classic.commit(0, 3))
	require.Zero(t, classic.leave())

	b.await(4)
	require.EqualValues(t, 3, f.offset(0).Offset)
	requireCode(t, kerr.UnknownMemberID, f.member().join().ErrorCode)
	b.generation = -2
	require.Zero(t, b.beat())

	successor := f.beater()
	successor.instance = b.instance
	successor.await(4)
	require.Zero(t, successor.commit(0, 5))
	successor.generation = -2
	require.Zero(t, successor.beat())

	require.Zero(t, f.stable(1)[0].heartbeat())
	require.EqualValues(t, 5, f.offset(0).Offset)
}

// BenchmarkUnchangedHeartbeats counts the statements of 5 and of 500 members, whose heartbeats are spread evenly over
// three intervals. The target of the ratio is 2 at most.
func BenchmarkUnchangedHeartbeats(b *testing.B) {
	few, many := heartbeatStatements(b, 5), heartbeatStatements(b, 500)
	b.ReportMetric(few, "statements-of-5")
	b.ReportMetric(many, "statements-of-500")
	b.ReportMetric(many/few, "ratio")
}

func heartbeatStatements(b *testing.B, members int) float64 {
	tap := wiretap.New(b, pgtest.New(b, pgtest.Finalized()).URL)
	plane := featuretest.Open(b, tap.URL(), nil)
	plane.Configure(b, topic, map[string]any{"keyPartitions": 500})
	conn := kafkatest.Dial(b, kafkatest.On(b, []*featuretest.Plane{plane}).Brokers[0].Address)

	beaters := make([]*beater, members)
	for i := range beaters {
		beaters[i] = &beater{member: &member{Conn: conn, id: rand.Text()}}
	}
	began := time.Now()
	for i := range 4 * members {
		require.Zero(b, beaters[i%members].beat())
	}
	b.Logf("%d members have joined and settled in %v", members, time.Since(began))

	tap.Take()
	pace := time.Tick(5 * time.Second / time.Duration(members))
	for i := range 3 * members {
		<-pace
		require.Zero(b, beaters[i%members].beat())
	}
	return float64(tap.Take().Statements())
}

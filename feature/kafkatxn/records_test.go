package kafkatxn_test

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/broker/seal"
	"waggle/feature/kafkatxn"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

func TestInterleavedTransactionsMatchAModel(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	producers := []*producer{f.producer("a"), f.producer("b"), f.producer("c")}
	staged := map[*producer][]string{}
	var log, popped []string

	random := rand.New(rand.NewPCG(5, 5))
	for step := range 150 {
		p := producers[random.IntN(len(producers))]
		value := strconv.Itoa(step)
		switch action := random.IntN(10); {
		case action == 0:
			require.Equal(t, len(log), f.produce(plain(value), nil))
			log = append(log, value)
		case action < 5 || len(staged[p]) == 0:
			require.Equal(t, len(log)+len(staged[p]), p.send(value, "-"+value))
			staged[p] = append(staged[p], value, "-"+value)
		case action == 5:
			require.NoError(t, p.init(time.Hour))
			staged[p] = nil
		default:
			commit := action > 6
			require.NoError(t, p.end(commit))
			require.NoError(t, p.end(commit))
			require.Equal(t, kerr.InvalidTxnState, p.end(!commit))
			if commit {
				log = append(log, staged[p]...)
			}
			staged[p] = nil
		}
		popped = append(popped, f.popped()...)
		require.Equal(t, log, popped, "step %d", step)
	}

	f.age("2 hours")
	f.requireNothingLeft()
}

func TestSequencesContinueAcrossTransactions(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	p := f.producer("a")
	first, second, third := p.batch(0, "1"), p.batch(0, "2"), p.batch(0, "3")
	f.produce(first, kerr.InvalidTxnState)
	require.NoError(t, p.add(0))
	f.produce(second, kerr.OutOfOrderSequenceNumber)
	f.produce(first, nil)
	require.NoError(t, p.end(false))

	f.produce(second, kerr.InvalidTxnState)
	require.NoError(t, p.add(0))
	f.produce(third, kerr.OutOfOrderSequenceNumber)
	require.Equal(t, 0, f.produce(second, nil))
	require.Equal(t, 1, f.produce(third, nil))
	require.Equal(t, 0, f.produce(second, nil))

	third.TransactionID = nil
	f.produce(third, kerr.TransactionalIDAuthorizationFailed)
	require.NoError(t, p.end(true))
	require.Equal(t, []string{"2", "3"}, f.popped())
}

func TestRequestsThatReachTwoBrokersAtOnceCountOnce(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	p := f.producer("a")
	p.send("1")

	request := p.batch(0, "2")
	release := f.hold("select from waggle.kafka_transaction_partition for update")
	f.conns[0].Send(request)
	f.conns[1].Send(request)
	release(2)
	for _, conn := range f.conns {
		require.EqualValues(t, 1, conn.Receive(request).(*kmsg.ProduceResponse).Topics[0].Partitions[0].BaseOffset)
	}

	commit, abort := p.endRequest(true), p.endRequest(false)
	release = f.hold("select from waggle.kafka_transaction for update")
	f.conns[0].Send(commit)
	f.conns[1].Send(abort)
	release(2)
	committed := f.conns[0].Receive(commit).(*kmsg.EndTxnResponse).ErrorCode == 0
	aborted := f.conns[1].Receive(abort).(*kmsg.EndTxnResponse).ErrorCode == 0
	require.NotEqual(t, committed, aborted)
	require.Equal(t, map[bool][]string{true: {"1", "2"}}[committed], f.popped())
}

func TestACommitFollowsAnAppendInProgress(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	f.produce(plain("0"), nil)
	p := f.producer("a")
	p.send("1")

	release := f.hold(`select from waggle.partition for no key update;
		insert into waggle.segment (partition_id, base_offset, created_at, count, size, format, ids, body)
		select partition_id, 1, now(), count, size, format, ids, body from waggle.segment where partition_id > 0`)
	f.conns[0].Send(p.endRequest(true))
	release(1)
	require.Zero(t, f.conns[0].Receive(p.endRequest(true)).(*kmsg.EndTxnResponse).ErrorCode)
	require.Equal(t, []string{"0", "0", "1"}, f.popped())
}

func TestALargeCommitGivesEachSegmentItsOwnTime(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	p := f.producer("a")
	require.NoError(t, p.add(0))

	want := []string{"0"}
	request := p.batch(0, "0")
	for i := 1; i < 2100; i++ {
		want = append(want, strconv.Itoa(i))
		request.Topics = append(request.Topics, p.batch(0, want[i]).Topics...)
	}
	f.produce(request, nil)
	require.Zero(t, f.count("waggle.segment where created_at >= '0001-01-01'"))

	require.NoError(t, p.end(true))
	require.Equal(t, want, f.popped())
	require.Equal(t, len(want), f.count("(select distinct created_at from waggle.segment) times"))
}

func TestCommitsAdvanceAnAppendTimeThatIsAhead(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	f.produce(plain("ahead"), nil)
	f.exec("update waggle.segment set created_at = created_at + interval '8 hours'")

	p := f.producer("a")
	for range 2 {
		require.NoError(t, p.add(0))
		f.produce(p.batch(0, "later"), nil)
		require.NoError(t, p.end(true))
		f.exec("select pg_sleep(0.1)")
	}
	require.Equal(t, 2, f.count(`(select distinct date_trunc('milliseconds', created_at) from waggle.segment
		where base_offset > 0 and created_at > now() + interval '7 hours') times`))
}

func TestRecordsOfADeletedTopicAreDropped(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	continues, ends := f.producer("a"), f.producer("b")
	continues.send("1")
	f.sent++ // both brokers cache the queue
	ends.send("2")

	deletion := &kmsg.DeleteTopicsRequest{TopicNames: []string{"out"}, TimeoutMillis: 60_000}
	require.Zero(t, do[*kmsg.DeleteTopicsResponse](f, deletion).Topics[0].ErrorCode)
	f.create("out")
	require.Equal(t, 0, f.produce(continues.batch(0, "3"), nil))
	require.Equal(t, 1, f.produce(continues.batch(0, "4"), nil))

	require.NoError(t, ends.end(true))
	require.NoError(t, continues.end(true))
	require.Equal(t, 2, f.count("waggle.segment where partition_id > 0"))
	require.Equal(t, []string{"3", "4"}, f.popped())
	f.requireNothingLeft()
}

func TestStagedRecordsAreEncryptedOnceTheQueueIs(t *testing.T) {
	t.Parallel()
	key, err := seal.ParseKey(strings.Repeat("ab", 32))
	require.NoError(t, err)
	keys, err := seal.NewKeyring([]seal.Key{key}, uuid.New())
	require.NoError(t, err)
	plane := featuretest.Open(t, pgtest.New(t, pgtest.Finalized()).URL, keys)
	f := fixtureOn(t, kafkatest.On(t, []*featuretest.Plane{plane}))
	p := f.producer("a")
	p.send(`"public"`)

	f.exec(`update waggle.queue set options = options || '{"encryptionEnabled":true}', version = version + 1`)
	p.send(`"secret"`)
	require.Equal(t, 1, f.count("waggle.segment where position('public' in body) > 0"))
	require.Zero(t, f.count("waggle.segment where position('secret' in body) > 0"))

	f.produce(plain("0"), nil)
	require.NoError(t, p.end(true))
	require.Equal(t, []string{"0", `"public"`, `"secret"`}, f.popped())
}

func TestLimitsRefuseAdditionsButNoCommit(t *testing.T) {
	limits := kafkatxn.Limits{Open: 1, Segments: 2, Bytes: 500, Partitions: 2, Groups: 1, OffsetBytes: 10}
	f := newFixture(t, limits)
	p, other := f.producer("a"), f.producer("b")
	require.Equal(t, kerr.InvalidTransactionTimeout, p.init(time.Hour+time.Millisecond))
	require.Equal(t, kerr.InvalidTransactionTimeout, p.init(0))
	for _, id := range []string{strings.Repeat("x", 513), "a\x00", "\xff"} {
		require.Equal(t, kerr.InvalidRequest, (&producer{fixture: f, id: id}).init(time.Minute))
	}
	require.Equal(t, kerr.OperationNotAttempted, p.add(0, 99))
	require.Equal(t, kerr.UnknownTopicOrPartition, p.add(99, 0))
	require.Equal(t, kerr.InvalidTxnState, p.end(true))

	require.NoError(t, p.add(0, 1))
	require.Equal(t, kerr.PolicyViolation, p.add(2))
	require.Equal(t, kerr.PolicyViolation, other.add(0))
	require.Equal(t, kerr.PolicyViolation, other.addGroup("g"))

	f.produce(p.batch(1, strings.Repeat("1", 500)), kerr.PolicyViolation)
	p.send("1")
	p.send("2")
	f.produce(p.batch(0, "3"), kerr.PolicyViolation)

	require.NoError(t, p.addGroup("g"))
	require.Equal(t, kerr.PolicyViolation, p.addGroup("h"))
	require.Equal(t, kerr.PolicyViolation, p.offsetAs("", -1, 1))

	require.NoError(t, p.end(true))
	require.Equal(t, []string{"1", "2"}, f.popped())
	f.requireCommitted(-1)
	require.NoError(t, other.add(0))
}

func TestAFirstBatchThatReachesTwoBrokersMakesOneStage(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	p := f.producer("a")
	require.NoError(t, p.add(0))

	request := p.batch(0, "1")
	release := f.hold("select from waggle.kafka_transaction_partition for update")
	f.conns[0].Send(request)
	f.conns[1].Send(request)
	release(2)
	for _, conn := range f.conns {
		require.Zero(t, conn.Receive(request).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
	}

	require.NoError(t, p.end(true))
	require.Equal(t, []string{"1"}, f.popped())
	f.requireNothingLeft()
}

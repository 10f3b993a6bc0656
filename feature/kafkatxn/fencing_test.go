package kafkatxn_test

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/feature/kafkatxn"
	"waggle/feature/kafkatxn/store"
	"waggle/internal/testkit/featuretest"
)

func (p *producer) requireFenced() {
	p.Helper()
	p.produce(p.batch(0, "9"), kerr.InvalidProducerEpoch)
	require.Equal(p, kerr.InvalidProducerEpoch, p.offsetAs("", -1, 9))
	for _, err := range []error{p.add(0), p.addGroup("g"), p.end(true), p.end(false), p.init(time.Minute)} {
		require.Equal(p, kerr.ProducerFenced, err)
	}
}

func TestANewProducerFencesTheOldOne(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	old := f.producer("a")
	require.Zero(t, old.Epoch)
	old.send("1")
	old.sendOffset(1)

	current := f.producer("a")
	current.send("2")
	old.requireFenced()
	stranger := *current
	stranger.ID++
	require.Equal(t, kerr.InvalidProducerIDMapping, stranger.end(true))

	require.NoError(t, current.end(true))
	require.Equal(t, []string{"2"}, f.popped())
	f.requireCommitted(-1)
	f.requireNothingLeft()
}

func TestARepeatedInitGetsTheSameProducer(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	p := f.producer("a")
	f.exec("update waggle.kafka_transaction set epoch = 32765")
	p.Epoch = 32765
	first := p.ID

	for _, want := range []int16{32766, 0, 1} {
		again := *p
		require.NoError(t, p.init(time.Minute))
		require.NoError(t, again.init(time.Minute))
		require.Equal(t, p.Producer, again.Producer)
		require.Equal(t, want, p.Epoch)
		require.Equal(t, want == 32766, p.ID == first)
	}
}

func TestAnOverdueTransactionIsAbortedByWhoeverMeetsIt(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	for name, meet := range map[string]func(*producer){
		"commit":  func(p *producer) { require.Equal(t, kerr.ProducerFenced, p.end(true)) },
		"produce": func(p *producer) { f.produce(p.batch(0, "2"), kerr.InvalidProducerEpoch) },
		"offsets": func(*producer) { f.requireCommitted(-1) },
		"log end": func(*producer) { require.Zero(t, f.logEnd(0).ErrorCode) },
		"leader":  func(*producer) { f.requireNothingLeft() },
	} {
		p := f.producer(name)
		p.send("1")
		f.age("6 minutes")
		p.sendOffset(1)
		f.age("6 minutes")

		meet(p)
		require.Zero(t, f.count("waggle.kafka_transaction where state = 'Ongoing'"), name)
		p.requireFenced()
	}
	require.Empty(t, f.popped())
}

func TestIdleIDsAreDeletedAfterAWeek(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	p := f.producer("a")
	p.send("1")
	require.NoError(t, p.end(true))
	f.age("6 days")
	f.requireNothingLeft()
	require.NoError(t, p.end(true))

	f.age("2 days")
	f.requireNothingLeft()
	require.Equal(t, kerr.InvalidProducerIDMapping, p.add(0))
	require.Zero(t, f.count("waggle.kafka_transaction_partition"))
}

func TestTenantsShareNothing(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	p := f.producer("a")
	p.send("1")
	p.sendOffset(1)

	ctx := t.Context()
	service := kafkatxn.New(featuretest.Open(t, f.URL, nil).Env, kafkatxn.Limits{Open: 1}, nil)
	other := kafkatxn.Sender{Key: kafkatxn.Key{Tenant: uuid.New(), Name: "a"}, Producer: p.Producer}
	require.ErrorIs(t, service.Abort(ctx, other), kafkatxn.ErrUnknownProducer)

	requireEmpty := func(found any, err error) {
		t.Helper()
		require.NoError(t, err)
		require.Empty(t, found)
	}
	out := []store.Partition{{Topic: "out"}}
	requireEmpty(service.List(ctx, other.Tenant, []string{"Ongoing"}, nil))
	requireEmpty(service.Writers(ctx, other.Tenant, out))
	requireEmpty(service.PendingOffsets(ctx, other.Tenant, "g"))
	requireEmpty(service.AwaitCommits(ctx, other.Tenant, out))

	var err error
	other.Producer, err = service.Init(ctx, other, time.Minute)
	require.NoError(t, err)
	require.NoError(t, service.AddGroup(ctx, other, "g"))
	require.NoError(t, p.end(true))
}

func TestOpenTransactionsAreListedOnceAndDescribed(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	f.produce(plain("0"), nil)
	f.producer("idle")
	p := f.producer("a")
	p.send("1", "2")

	var listed []string
	for range f.conns {
		request := &kmsg.ListTransactionsRequest{StateFilters: []string{"Ongoing", "Odd"}}
		response := do[*kmsg.ListTransactionsResponse](f, request)
		require.Equal(t, []string{"Odd"}, response.UnknownStateFilters)
		for _, entry := range response.TransactionStates {
			listed = append(listed, entry.TransactionalID)
		}
	}
	require.Equal(t, []string{"a"}, listed)

	describe := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"a", "none"}}
	described := do[*kmsg.DescribeTransactionsResponse](f, describe).TransactionStates
	require.Equal(t, "Ongoing", described[0].State)
	require.Equal(t, []int32{0}, described[0].Topics[0].Partitions)
	require.Equal(t, kerr.TransactionalIDNotFound.Code, described[1].ErrorCode)

	topics := []kmsg.DescribeProducersRequestTopic{{Topic: "out", Partitions: []int32{0, 99}}}
	found := do[*kmsg.DescribeProducersResponse](f, &kmsg.DescribeProducersRequest{Topics: topics}).Topics[0].Partitions
	require.Equal(t, p.ID, found[0].ActiveProducers[0].ProducerID)
	require.EqualValues(t, 1, found[0].ActiveProducers[0].LastSequence)
	require.EqualValues(t, 1, found[0].ActiveProducers[0].CurrentTxnStartOffset)
	require.Equal(t, kerr.UnknownTopicOrPartition.Code, found[1].ErrorCode)
}

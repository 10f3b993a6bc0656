package kafka

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/feature/connector"
	"waggle/internal/testkit/longtest"
)

func TestAFailedCommitLosesNothing(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	server.produce(kgo.StringRecord("1"))
	server.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetCommit}, Err: kerr.IllegalGeneration})

	source := start(t, server.source("t"))
	first := source.next()
	require.ErrorIs(t, source.failure(), kerr.IllegalGeneration)
	require.Zero(t, server.committed())

	require.Equal(t, first, start(t, server.source("t")).next())
	server.awaitCommit(1)
}

func TestAMemberThatIsExpelledWhileStoreBlocksLosesNothing(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	server.produce(kgo.StringRecord("1"))
	blocked := start(t, server.source("t"))
	held := await(blocked, blocked.received)
	server.produce(kgo.StringRecord("2"))

	member := server.GroupInfo("g").Members[0].MemberID
	expel := kmsg.LeaveGroupRequest{Group: "g", Members: []kmsg.LeaveGroupRequestMember{{MemberID: member}}}
	_, err := expel.RequestWith(t.Context(), server.client())
	require.NoError(t, err)
	require.Zero(t, server.committed())

	successor := start(t, server.source("t"))
	require.Equal(t, held, successor.next())
	require.Equal(t, "2", string(successor.next().Body))
	server.awaitCommit(2)

	blocked.commit <- struct{}{}
	require.ErrorIs(t, blocked.failure(), kerr.UnknownMemberID)
	require.EqualValues(t, 2, server.committed())
}

func TestTombstonesAndHeaders(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	server.produce(
		&kgo.Record{Key: []byte("deleted")},
		&kgo.Record{Key: []byte("empty"), Value: []byte{}, Headers: []kgo.RecordHeader{
			{Key: "null"},
			{Key: "", Value: []byte("unnamed")},
			{Key: "twice", Value: []byte("first")},
			{Key: "Twice", Value: []byte("last")},
		}},
	)

	source := start(t, server.source("t"))
	tombstone := source.next()
	require.Equal(t, "deleted", tombstone.Key)
	require.Nil(t, tombstone.Body)

	empty := source.next()
	require.Equal(t, []byte{}, empty.Body)
	require.Equal(t, http.Header{"Twice": {"last"}}, empty.Header)
}

func TestAbortedTransactionsAreNotRead(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	producer := server.client(kgo.TransactionalID("x"))
	transact := func(body string, outcome kgo.TransactionEndTry) {
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(t.Context(), kgo.StringRecord(body)).FirstErr())
		require.NoError(t, producer.EndTransaction(t.Context(), outcome))
	}
	transact("aborted", kgo.TryAbort)
	transact("committed", kgo.TryCommit)

	require.Equal(t, "committed", string(start(t, server.source("t")).next().Body))
}

// truncatedServer has one record in t, and the group has committed offset 10 of the same leader epoch.
func truncatedServer(t *testing.T) *testServer {
	server := newServer(t)
	server.produce(kgo.StringRecord("1"))

	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group = "g"
	commit.Topics = []kmsg.OffsetCommitRequestTopic{{
		Topic:      "t",
		TopicID:    server.TopicInfo("t").TopicID,
		Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 10}},
	}}
	_, err := commit.RequestWith(t.Context(), server.client())
	require.NoError(t, err)
	require.EqualValues(t, 10, server.committed())
	return server
}

func TestATruncatedLogIsReportedAndTheSourceContinues(t *testing.T) {
	t.Parallel()
	server := truncatedServer(t)

	source := start(t, server.source("t"))
	require.ErrorAs(t, await(source, source.problems), new(*kgo.ErrDataLoss))
	server.awaitCommit(1)

	server.produce(kgo.StringRecord("2"))
	require.Equal(t, "2", string(source.next().Body))
	server.awaitCommit(2)
}

func TestRecordsThatComeWithAnErrorAreStored(t *testing.T) {
	t.Parallel()
	var stored []connector.Message
	c := consumer{source: &connector.Source{}, store: func(_ context.Context, messages []connector.Message) error {
		stored = messages
		return context.Canceled
	}}

	fetches := kgo.Fetches{{Topics: []kgo.FetchTopic{{Topic: "t", Partitions: []kgo.FetchPartition{
		{Partition: 0, Err: &kgo.ErrDataLoss{}},
		{Partition: 1, Err: kerr.CorruptMessage, Records: []*kgo.Record{kgo.StringRecord("1")}},
	}}}}}
	require.ErrorIs(t, c.handle(t.Context(), fetches), context.Canceled)
	require.Len(t, stored, 1)
}

func TestASourceWithoutAReceiverForProblemsReturnsThem(t *testing.T) {
	t.Parallel()
	server := truncatedServer(t)
	store := func(context.Context, []connector.Message) error { return nil }

	require.ErrorAs(t, Driver.Consume(t.Context(), server.source("t"), store), new(*kgo.ErrDataLoss))
	require.EqualValues(t, 1, server.committed())
	require.ErrorContains(t, Driver.Consume(t.Context(), server.source("t", "z"), store), `"z" does not exist`)
}

func TestALostGroupSessionIsReportedForAWhile(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	server.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.JoinGroup}, Err: kerr.GroupAuthorizationFailed})
	server.produce(kgo.StringRecord("1"))

	source := start(t, server.source("t"), func(c *consumer) { c.errorTTL = time.Second })
	require.ErrorIs(t, await(source, source.problems), kerr.GroupAuthorizationFailed)
	require.Equal(t, "1", string(source.next().Body))

	offer(source.cleared, struct{}{})
	<-source.cleared
	await(source, source.cleared)
}

func TestAFailingPartitionHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	server := newServer(t, kfake.SeedTopics(1, "denied"))
	server.Fault(kfake.Fault{
		Keys: []kmsg.Key{kmsg.Fetch}, Topic: "denied", Err: kerr.TopicAuthorizationFailed, Count: -1,
	})
	server.produce(kgo.StringRecord("1"))

	source := start(t, server.source("t", "denied"))
	require.Equal(t, "1", string(source.next().Body))
	require.ErrorContains(t, await(source, source.problems), `"denied": partition 0: TOPIC_AUTHORIZATION_FAILED`)

	server.produce(kgo.StringRecord("2"))
	require.Equal(t, "2", string(source.next().Body))
	server.awaitCommit(2)
}

func TestAFailingPartitionEndsTheSourceEventually(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	server.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "t", Err: kerr.TopicAuthorizationFailed})

	source := start(t, server.source("t"), func(c *consumer) { c.errorTTL = time.Millisecond })
	require.ErrorIs(t, source.failure(), kerr.TopicAuthorizationFailed)
}

func TestAMissingTopicIsReportedUntilItExists(t *testing.T) {
	t.Parallel()
	server := newServer(t, kfake.AllowAutoTopicCreation())
	server.produce(kgo.StringRecord("1"))

	source := start(t, server.source("t", "misspelled"))
	require.Equal(t, "1", string(source.next().Body))
	for range 5 {
		require.ErrorContains(t, await(source, source.problems), `"misspelled" does not exist`)
	}
	require.Empty(t, source.cleared)

	require.NoError(t, server.CreateTopic("misspelled", 1, nil))
	server.produce(&kgo.Record{Topic: "misspelled", Value: []byte("2")})
	require.Equal(t, "2", string(source.next().Body))
	await(source, source.cleared)
}

func TestARecreatedTopicIsReadFromItsStart(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	server := newServer(t)
	server.produce(kgo.StringRecord("1"))
	source := start(t, server.source("t"))
	source.next()
	server.awaitCommit(1)

	require.NoError(t, server.DeleteTopic("t"))
	require.NoError(t, server.CreateTopic("t", 1, nil))
	server.produce(kgo.StringRecord("2"), kgo.StringRecord("3"))

	require.ErrorIs(t, source.failure(), kerr.UnknownTopicID)
	require.Equal(t, "2", string(start(t, server.source("t")).next().Body))
}

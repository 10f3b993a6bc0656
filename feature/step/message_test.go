package step

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/job"
	"waggle/feature/task"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit/featuretest"
)

func receive(name string, topics ...string) Request {
	return Request{Name: name, Kind: stepinfo.KindReceive, Topics: topics, Timeout: time.Hour}
}

func (f *fixture) tell(to job.Name, topic, value string) {
	f.t.Helper()
	duplicate, err := f.SendMessage(f.t.Context(), to, Message{Topic: topic, Value: []byte(value)})
	require.NoError(f.t, err)
	require.False(f.t, duplicate)
}

func (f *fixture) requireReceives(j delivered, wait Request, topic, value string) {
	f.t.Helper()
	step := f.store(j, wait)
	require.Equal(f.t, stepinfo.Completed, step.State)
	require.Equal(f.t, fmt.Sprintf(`{"topic":%q,"value":%s}`, topic, value), string(step.Value))
	require.Equal(f.t, wait.Topics, step.Topics)
}

// submitUnique returns the name of a job that holds the value doc.
func (f *fixture) submitUnique(payload string, delay time.Duration) job.Name {
	f.t.Helper()
	item := itemOf(payload)
	item.TransactionID, item.HasTransactionID = uuid.NewString(), true
	unique := task.Unique{Message: item, Value: "doc", Delay: delay}
	held, err := f.tasks.Submit(f.t.Context(), task.Caller{Tenant: f.tenant}, unique)
	require.NoError(f.t, err)
	return job.Name{
		Tenant: f.tenant, Queue: normal, Group: taskinfo.Group, Partition: held.Partition,
		TransactionID: &held.TransactionID, MessageID: held.MessageID,
	}
}

func TestEachMessageIsReceivedOnceAndInOrder(t *testing.T) {
	f := newFixture(t)
	to := f.submitUnique("1", 0)
	f.tell(to, "comment", `"a"`)
	f.tell(to, "other", `"b"`)
	f.tell(to, "verdict", ``)
	f.tell(to, "comment", `"d"`)

	j := f.pop("1")
	for range 2 { // a later run gets the same
		f.requireReceives(j, receive("0", "verdict", "comment"), "comment", `"a"`)
		f.requireReceives(j, receive("1", "comment", "verdict"), "verdict", `null`)
		f.requireReceives(j, receive("2", "verdict", "comment"), "comment", `"d"`)
		require.Equal(t, stepinfo.Waiting, f.store(j, receive("3", "verdict", "comment")).State)
	}
	require.Equal(t, 1, f.count("job_mailbox where unread = 1 and sent = 4"))
}

func TestAMessageWakesOnlyItsJobAndOnlyForAnAwaitedTopic(t *testing.T) {
	f := newFixture(t)
	first, second := f.start("1"), f.start("2")
	f.await(first, receive("w", "verdict"))
	f.await(second, receive("w", "verdict"))

	f.tell(f.name(first), "comment", "1")
	f.popNothing()
	f.tell(f.name(first), "verdict", "2")
	f.requireReceives(f.pop("1"), receive("w", "verdict"), "verdict", "2")
	f.status(second, jobinfo.Suspended)
}

func TestAJobIsNotSuspendedWhileItHasAMessage(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.store(j, receive("w", "verdict"))
	f.tell(f.name(j), "verdict", "1")

	require.False(t, f.suspend(j, "w"))
	f.requireReceives(f.pop("1"), receive("w", "verdict"), "verdict", "1")
}

func TestAnAbandonedWaitTakesNoMessage(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.store(j, receive("abandoned", "verdict"))
	f.store(j, receive("live", "verdict"))
	f.tell(f.name(j), "verdict", "1")
	f.requireReceives(j, receive("live", "verdict"), "verdict", "1")

	// Once the other has found nothing, it lets the job be suspended again.
	require.Equal(t, stepinfo.Waiting, f.store(j, receive("abandoned", "verdict")).State)
	require.True(t, f.suspend(j, "abandoned"))
}

func TestOnlyAMessageFromBeforeTheDeadlineCounts(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.store(j, receive("in time", "early"))
	f.store(j, receive("too late", "late"))
	f.tell(f.name(j), "early", "1")
	f.age("2 hours")
	f.exec("update waggle.job_message set stored_at = stored_at - interval '2 hours'")
	f.tell(f.name(j), "late", "2")

	f.requireReceives(j, receive("in time", "early"), "early", "1")
	require.Equal(t, stepinfo.TimedOut, f.store(j, receive("too late", "late")).State)
	f.requireReceives(j, receive("next", "late"), "late", "2")
}

func TestAResendIsHarmlessAndAnEndedJobRefusesOthers(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	resend := func() bool {
		duplicate, err := f.SendMessage(t.Context(), f.name(j), Message{Topic: "t", ID: "m"})
		require.NoError(t, err)
		return duplicate
	}

	require.False(t, resend())
	require.True(t, resend())
	f.requireReceives(j, receive("0", "t"), "t", "null")
	require.True(t, resend())
	require.Equal(t, stepinfo.Waiting, f.store(j, receive("1", "t")).State)

	f.ack(j, broker.AckCompleted, "")
	require.True(t, resend())
	_, err := f.SendMessage(t.Context(), f.name(j), Message{Topic: "t"})
	require.ErrorIs(t, err, ErrEnded)
}

func TestAFullMailboxRefusesAndLosesNothing(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	requireFull := func() {
		t.Helper()
		_, err := f.SendMessage(t.Context(), f.name(j), Message{Topic: "t", Value: []byte("9")})
		require.ErrorIs(t, err, ErrMailboxFull)
	}
	f.tell(f.name(j), "t", "1")

	f.exec("update waggle.job_mailbox set unread = " + strconv.Itoa(stepinfo.MaxUnread))
	requireFull()
	f.requireReceives(j, receive("0", "t"), "t", "1")
	f.tell(f.name(j), "t", "2")

	f.exec("update waggle.job_mailbox set unread = 1")
	f.exec("update waggle.stepped_job set bytes = " + strconv.Itoa(stepinfo.MaxBytes-30))
	requireFull()
	f.requireReceives(j, receive("1", "t"), "t", "2")
}

func TestADelayedJobGetsItsMessages(t *testing.T) {
	f := newFixture(t)
	to := f.submitUnique("1", time.Hour)
	f.tell(to, "t", "1")

	fenced, _ := f.Plane.Lead(t)
	f.exec("update waggle.job_mailbox set check_at = now()")
	_, _, err := f.Expire(t.Context(), fenced)
	require.NoError(t, err)

	require.Equal(t, 1, f.count(fmt.Sprintf("job_message where job = '%s'", to.MessageID)))
	f.must(f.jobs.Cancel(t.Context(), to))
	_, err = f.SendMessage(t.Context(), to, Message{Topic: "t"})
	require.ErrorIs(t, err, ErrEnded)
}

func TestMessagesAreKeptForAsLongAsTheirJob(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.tell(f.name(j), "t", "1")
	fenced, _ := f.Plane.Lead(t)
	expire := func() {
		f.age("2 days")
		f.exec("update waggle.job_mailbox set check_at = now()")
		_, _, err := f.Expire(t.Context(), fenced)
		require.NoError(t, err)
	}

	expire()
	f.ack(j, broker.AckDLQ, "")
	expire()
	f.replay(broker.ScopeGroup)
	j = f.pop("1")
	f.requireReceives(j, receive("0", "t"), "t", "1")

	f.ack(j, broker.AckCompleted, "")
	f.exec("delete from waggle.message_history")
	expire()
	require.Zero(t, f.count("job_mailbox")+f.count("job_message"))
}

func TestARestartAndTheQueuesDeletionForgetMessages(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.tell(f.name(j), "t", "1")
	f.ack(j, broker.AckDLQ, "")
	restart := broker.ReplayManyRequest{Tenant: f.tenant, Queue: normal, Scope: broker.ScopeGroup, Restart: true}
	f.must(f.env.Broker.ReplayMany(t.Context(), restart))
	require.Zero(t, f.count("job_mailbox")+f.count("job_message"))

	f.tell(f.name(j), "t", "2")
	f.requireReceives(f.pop("1"), receive("0", "t"), "t", "2")
	f.must(f.env.Broker.DeleteQueue(t.Context(), f.tenant, normal))
	require.Zero(t, f.count("job_mailbox")+f.count("job_message"))
}

func TestAMessageFollowsItsJobToAReplaysCopy(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.ack(j, broker.AckDLQ, "")
	f.replay(broker.ScopeQueue)

	f.tell(f.name(j), "t", "1")
	f.requireReceives(f.pop("1"), receive("0", "t"), "t", "1")
}

func TestMessagesNeedTheTenantAndTheProduceGrant(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	message := Message{Topic: "t"}

	stranger := f.as(uuid.New())
	_, err := f.SendMessage(t.Context(), stranger.name(j), message)
	require.Error(t, err)
	_, err = f.SendMessage(featuretest.Granted(t, "consume:shop.*", "produce:shop.low"), f.name(j), message)
	require.ErrorContains(t, err, "produce")
	require.Zero(t, f.count("job_message"))

	f.must(f.SendMessage(featuretest.Granted(t, "produce:"+normal), f.name(j), message))
	require.Equal(t, 1, f.count("job_message"))
}

func TestLargeAndEncryptedMessagesArriveWhole(t *testing.T) {
	f := newFixture(t).peer(featuretest.Keyring(t))
	f.Configure(t, normal, map[string]any{"encryptionEnabled": true})
	j := f.start("1")

	var random strings.Builder
	for random.Len() < 2<<20 {
		random.WriteString(uuid.NewString())
	}
	value := `"secret` + random.String() + `"`
	f.tell(f.name(j), "t", value)
	require.Equal(t, 1, f.count("job_message where sealed and position('secret' in body) = 0"))

	f.requireReceives(j, receive("0", "t"), "t", value)
	steps, err := f.Read(t.Context(), f.tenant, normal, j.Key)
	require.NoError(t, err)
	require.Contains(t, string(steps[0].Value), value)
	require.True(t, f.status(j, jobinfo.Leased).Steps[0].ValueOmitted)
}

func TestFindReturnsOnlyAnUnfinishedJobThatTheCallerMaySee(t *testing.T) {
	f := newFixture(t)
	to := f.submitUnique("1", 0)
	find := func(tenant uuid.UUID, grant string) *task.Holder {
		found, err := f.tasks.Find(featuretest.Granted(t, grant), tenant, "shop", "checkout", "doc")
		require.NoError(t, err)
		return found
	}

	require.Equal(t, to.MessageID, find(f.tenant, "produce:"+normal).MessageID)
	require.Nil(t, find(f.tenant, "produce:shop.low"))
	require.Nil(t, find(uuid.New(), "produce:"+normal))
	_, err := f.tasks.Find(featuretest.Granted(t, "produce:other.*"), f.tenant, "shop", "checkout", "doc")
	require.ErrorContains(t, err, "produce")

	f.ack(f.pop("1"), broker.AckCompleted, "")
	require.Nil(t, find(f.tenant, "produce:"+normal))
}

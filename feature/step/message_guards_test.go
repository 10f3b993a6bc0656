package step

import (
	"strconv"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/feature/job"
	"waggle/internal/domain/copyinfo"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/pg"
)

// twinOf starts a job of another tenant that has the same idempotency key.
func (f *fixture) twinOf(j delivered) (*fixture, delivered) {
	stranger := f.as(uuid.New())
	twin := stranger.start("1")
	twin.Key = j.Key
	return stranger, twin
}

func (f *fixture) tellWithID(j delivered, id, value string) (duplicate bool) {
	f.t.Helper()
	duplicate, err := f.SendMessage(f.t.Context(), f.name(j), Message{Topic: "t", ID: id, Value: []byte(value)})
	require.NoError(f.t, err)
	return duplicate
}

func (f *fixture) expireMailboxes(fenced *pg.Fenced) (more bool) {
	f.t.Helper()
	_, more, err := f.Expire(f.t.Context(), fenced)
	require.NoError(f.t, err)
	return more
}

func TestAMessageReachesNoOtherJobOrTenant(t *testing.T) {
	f := newFixture(t)
	j, neighbour := f.start("1"), f.start("2")
	stranger, twin := f.twinOf(j)
	wait := receive("w", "t")
	f.store(j, wait)
	stranger.store(twin, wait)

	require.False(t, f.tellWithID(j, "m", "1"))
	require.Empty(t, stranger.over(twin, "w"))
	require.Equal(t, stepinfo.Waiting, stranger.store(twin, wait).State)
	require.Equal(t, stepinfo.Waiting, f.store(neighbour, wait).State)
	require.True(t, stranger.suspend(twin, "w"))

	f.store(j, receive("x", "other"))
	f.tell(f.name(j), "other", "2")
	stranger.status(twin, jobinfo.Suspended)

	require.False(t, f.tellWithID(neighbour, "m", "3"))
	require.False(t, stranger.tellWithID(twin, "m", "4"))
	f.requireReceives(j, wait, "t", "1")
	require.Equal(t, 3, f.count("job_mailbox where unread = 1"))
}

func TestOnlyANewMessageMarksAWait(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.tellWithID(j, "m", "1")
	f.requireReceives(j, receive("first", "t"), "t", "1")
	f.store(j, receive("a", "t"))
	f.store(j, receive("b", "other"))

	require.True(t, f.tellWithID(j, "m", "1"))
	require.Empty(t, f.over(j, "a"))

	for _, topic := range []string{"t", "other", "t"} {
		f.tell(f.name(j), topic, "2")
	}
	require.Equal(t, []string{"a", "b"}, f.over(j, "b", "a"))
}

func TestAWaitWithoutTimeTakesAMessageFromBeforeAStepOfTheClock(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.tell(f.name(j), "t", "1")
	f.exec("update waggle.job_message set stored_at = now() + interval '1 hour'")
	f.requireReceives(j, Request{Name: "w", Kind: stepinfo.KindReceive, Topics: []string{"t"}}, "t", "1")
}

func TestTheBytesOfStepsAndUnreadMessagesShareALimit(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.store(j, stepOf("large", "1"))
	leave := func(room int) {
		f.exec("update waggle.stepped_job set bytes = " + strconv.Itoa(stepinfo.MaxBytes-room))
	}
	send := func() error {
		_, err := f.SendMessage(t.Context(), f.name(j), Message{Topic: "t", Value: []byte("1")})
		return err
	}

	const size = len(`{"topic":"t","value":1}`)
	leave(size - 1)
	require.ErrorIs(t, send(), ErrMailboxFull)
	leave(size)
	require.NoError(t, send())
	require.ErrorIs(t, send(), ErrMailboxFull)
}

func TestAMessageTakesItsPlaceWhenItIsReceived(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.store(j, receive("mail", "t"))
	f.store(j, stepOf("step", "1"))
	f.tell(f.name(j), "t", "1")
	f.store(j, receive("mail", "t"))
	require.Equal(t, []string{"step", "mail"}, f.outcomes(j))
}

func TestOnlyTheEndedWaitsOfTheJobArePostponed(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	stranger, twin := f.twinOf(j)
	stranger.store(twin, Request{Name: "nap", Kind: stepinfo.KindSleep})
	stranger.store(twin, stepOf("after", "1"))

	f.store(j, stepOf("first", "1"))
	f.store(j, sleep("long"))
	f.store(j, stepOf("second", "1"))
	f.store(j, withPending(stepOf("third", "1"), "first", "long", "nap"))
	require.Equal(t, []string{"first", "second", "third"}, f.outcomes(j))
	require.Equal(t, []string{"nap", "after"}, stranger.outcomes(twin))
	require.Empty(t, f.over(j, "long", "nap"))
}

func TestAJobIsNotSuspendedForTheWaitOfAnotherTenant(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	stranger, twin := f.twinOf(j)
	stranger.store(twin, sleep("nap"))
	require.False(t, f.suspend(j, "nap"))
}

func TestAWakeEndsOnlyTheDueSleepsThatTheJobIsSuspendedFor(t *testing.T) {
	f := newFixture(t)
	j, single := f.start("1"), f.start("2")
	f.store(j, Request{Name: "abandoned", Kind: stepinfo.KindSleep, Timeout: time.Minute})
	f.store(j, sleep("due"))
	f.store(j, Request{Name: "later", Kind: stepinfo.KindSleep, Timeout: 24 * time.Hour})
	require.True(t, f.suspend(j, "due", "later"))
	f.await(single, sleep("nap"))

	f.age("2 hours")
	f.lead()
	require.Equal(t, []string{"due"}, f.outcomes(j))
	require.Empty(t, f.outcomes(single))
}

func TestAWatchSeesOnlyTheFlowsOfItsTenant(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	plan := planOf(f.store(j, runWait).Flow, "2")
	plan.Awaited = true
	started := func(tenant uuid.UUID) []string {
		f.must(f.flows.Submit(t.Context(), tenant, "ana", plan))
		waits, err := f.Watch(t.Context(), f.watchOf(j, runWait.Name), job.Wait{})
		require.NoError(t, err)
		return waits.Started
	}

	require.Empty(t, started(f.as(uuid.New()).tenant))
	require.Len(t, started(f.tenant), 1)
}

func TestOnlyTheMailboxesThatAreDueAndUnusedExpire(t *testing.T) {
	f := newFixture(t)
	fenced, _ := f.Plane.Lead(t)
	stranger := f.as(uuid.New())
	running, fired := f.start("1"), uuid.New()
	f.tell(f.name(running), "t", "1")
	delayed := f.submitUnique("2", time.Hour)
	f.tell(delayed, "t", "1")
	f.exec(`insert into waggle.deferred_job (tenant, queue, message_id, ending, expires_at)
		values ('` + f.tenant.String() + `', '` + normal + `', '` + fired.String() + `', 'stored', 'infinity')`)
	f.importMailboxes(copyinfo.Mailbox{Key: fired, Messages: []copyinfo.Mail{mailOf("m")}})

	// The stranger has the same mailboxes, and none of their jobs.
	stranger.importMailboxes(f.exportMailboxes()...)
	f.expireMailboxes(fenced)
	require.Equal(t, 6, f.count("job_message"))

	f.exec("update waggle.job_mailbox set check_at = now()")
	stranger.importMailboxes(copyinfo.Mailbox{Key: uuid.New(), Messages: []copyinfo.Mail{mailOf("young")}})
	f.expireMailboxes(fenced)
	require.Len(t, f.exportMailboxes(), 3)
	require.Len(t, stranger.exportMailboxes(), 1)
	require.Equal(t, 4, f.count("job_message"))
}

func TestAnExpiryDeletesOnlySomeOfManyMessages(t *testing.T) {
	f := newFixture(t)
	fenced, _ := f.Plane.Lead(t)
	for range 3 {
		f.importMailboxes(copyinfo.Mailbox{Key: uuid.New(), Messages: []copyinfo.Mail{mailOf("m")}})
	}
	f.exec("update waggle.job_mailbox set check_at = now(), sent = 1500")

	require.True(t, f.expireMailboxes(fenced))
	require.Equal(t, 1, f.count("job_mailbox"))
}

func mailOf(id string) copyinfo.Mail {
	value := copyinfo.Value{Text: []byte(`{"topic":"t","value":"` + id + `"}`)}
	return copyinfo.Mail{Value: value, ID: id, Topic: "t", StoredAt: time.Now()}
}

func (f *fixture) importMailboxes(mailboxes ...copyinfo.Mailbox) {
	f.t.Helper()
	require.NoError(f.t, f.ImportMailboxes(f.t.Context(), f.tenant, normal, mailboxes))
}

func (f *fixture) exportMailboxes() []copyinfo.Mailbox {
	f.t.Helper()
	mailboxes, _, err := f.ExportMailboxes(f.t.Context(), f.tenant, normal, uuid.Nil)
	require.NoError(f.t, err)
	return mailboxes
}

func TestCopiedMessagesKeepTheirTenantAndOrderAndWakeTheirJob(t *testing.T) {
	f := newFixture(t)
	stranger := f.as(uuid.New())
	j := f.start("1")
	f.await(j, receive("w", "t"))
	stranger.importMailboxes(copyinfo.Mailbox{Key: j.Key, Messages: []copyinfo.Mail{mailOf("foreign")}})
	f.popNothing()

	f.importMailboxes(copyinfo.Mailbox{Key: j.Key, Messages: []copyinfo.Mail{mailOf("z"), mailOf("a")}})
	f.requireReceives(f.pop("1"), receive("w", "t"), "t", `"z"`)

	messages := f.exportMailboxes()[0].Messages
	require.Len(t, messages, 2)
	require.Equal(t, []string{"z", "a"}, []string{messages[0].ID, messages[1].ID})
	require.Empty(t, messages[0].Text)
	require.Equal(t, "foreign", stranger.exportMailboxes()[0].Messages[0].ID)
}

func TestAPageOfMailboxesEndsAtItsBytes(t *testing.T) {
	f := newFixture(t)
	for range 2 {
		f.importMailboxes(copyinfo.Mailbox{Key: uuid.New(), Messages: []copyinfo.Mail{mailOf("m")}})
	}
	f.exec("update waggle.job_mailbox set bytes = " + strconv.Itoa(copyinfo.PageBytes))

	first := f.exportMailboxes()
	require.Len(t, first, 1)
	second, _, err := f.ExportMailboxes(t.Context(), f.tenant, normal, first[0].Key)
	require.NoError(t, err)
	require.Len(t, second, 1)
	require.NotEqual(t, first[0].Key, second[0].Key)
}

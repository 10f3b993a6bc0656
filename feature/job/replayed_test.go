package job

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/timer"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

// delivery is the one job of a pop.
type delivery struct {
	ack     broker.AckItem
	firstID string
	headers map[string]string
}

func (f *fixture) take() delivery { return f.takeFrom("q", "g") }

func (f *fixture) takeFrom(queue, group string) delivery {
	f.t.Helper()
	answer, err := f.env.Broker.Pop(f.t.Context(), broker.PopRequest{
		Tenant: f.tenant, Queue: queue, Group: group, Batch: 1, Delivery: broker.PerKey,
	})
	require.NoError(f.t, err)
	require.NotNil(f.t, answer)
	defer answer.Release()

	part := answer.Parts[0]
	m := part.Messages[0]
	headers := map[string]string{}
	for name, value := range m.Metadata.Headers() {
		headers[string(name)] = string(value)
	}
	ack := broker.AckItem{
		TransactionID: m.TransactionID, PartitionID: part.PartitionID.String(), Offset: new(part.Offsets[0]),
		Lease: answer.Lease.String(),
	}
	return delivery{ack, jobinfo.FirstID(m.ID.String(), m.TransactionID, headers[jobinfo.FirstIDHeader]), headers}
}

// fail dead-letters the next job, and returns its idempotency key.
func (f *fixture) fail() string {
	f.t.Helper()
	job := f.take()
	f.reject(job.ack, broker.AckDLQ, "boom", 0)
	return job.firstID
}

// replay replays the newest dead letter.
func (f *fixture) replay(request broker.ReplayRequest) {
	f.t.Helper()
	var id int64
	require.NoError(f.t, f.env.DB.Pool().QueryRow(f.t.Context(), "select max(id) from waggle.dead_letter").Scan(&id))
	request.Tenant, request.ID = f.tenant, strconv.FormatInt(id, 10)
	f.must(f.env.Broker.Replay(f.t.Context(), request))
}

func (f *fixture) byID(id uuid.UUID) Name {
	return Name{Tenant: f.tenant, Queue: "q", Group: "g", ID: &id}
}

func (f *fixture) requireState(want jobinfo.State, names ...Name) (last *Status) {
	f.t.Helper()
	for i, name := range names {
		status, err := f.Status(f.t.Context(), name, Wait{})
		require.NoError(f.t, err, "name %d", i)
		require.Equal(f.t, want, status.State, "name %d", i)
		last = status
	}
	return last
}

// appendDeferred stores a job as a timer or a spool does, and returns the name in its handle.
func (f *fixture) appendDeferred(item broker.PushItem) Name {
	name := f.name(item.TransactionID)
	name.MessageID = uuid.Must(uuid.NewV7())
	messages := []broker.Accepted{{PushItem: item, Tenant: f.tenant, ID: name.MessageID}}
	request := broker.AppendRequest{Messages: messages, RecordPlaces: true}
	require.NoError(f.t, f.env.Broker.Append(f.t.Context(), request))
	return name
}

// loseLog leaves only dead letters, as retention and the expiry of history do.
func (f *fixture) loseLog() {
	f.exec(`with ends as (select partition_id, max(base_offset + count) as next from waggle.segment group by 1),
		emptied as (update waggle.segment set body = null, ids = ''), forgotten as (delete from waggle.message_history)
		insert into waggle.log_start select * from ends
		on conflict (partition_id) do update set live_offset = excluded.live_offset`)
}

func TestAJobKeepsItsIdentityAndHandlesThroughReplays(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"plain", "deferred", "encrypted", "full headers", "foreign header"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			f := openFixture(t, pgtest.New(t, pgtest.Finalized()).URL, featuretest.Keyring(t))
			require.NoError(t, f.configure(withHistory))
			f.options(map[string]any{"encryptionEnabled": kind == "encrypted"})

			item := f.item("a")
			switch kind {
			case "full headers":
				for i := range 64 {
					item.Metadata = item.Metadata.WithHeader([]byte(strconv.Itoa(i)), nil)
				}
			case "foreign header":
				item.Metadata = item.Metadata.WithHeader([]byte(jobinfo.FirstIDHeader), []byte(uuid.NewString()))
			}

			var handle Name
			var id uuid.UUID
			if kind == "deferred" {
				handle = f.appendDeferred(item)
				id = handle.MessageID
			} else {
				id = f.env.Broker.Push(t.Context(), f.tenant, "", []broker.PushItem{item})[0].MessageID
				handle = f.byID(id)
			}

			scopes := []broker.ReplayScope{broker.ScopeGroup, broker.ScopeQueue, broker.ScopeGroup, broker.ScopeQueue}
			for _, scope := range scopes {
				require.Equal(t, id.String(), f.fail())
				f.requireState(jobinfo.DeadLettered, handle, f.name("a"))
				f.replay(broker.ReplayRequest{Scope: scope})
				status, err := f.Status(t.Context(), handle, Wait{})
				require.NoError(t, err)
				require.False(t, status.State.Final(), scope)
			}

			last := f.take()
			require.Equal(t, id.String(), last.firstID)
			require.LessOrEqual(t, len(last.headers), 64)
			require.Equal(t, "a", jobinfo.OriginalID(last.ack.TransactionID, last.headers[jobinfo.ReplayOfHeader]))
			require.Equal(t, 2, f.count("replayed_job where copy_offset = 2"), "each row names the latest copy")

			f.ack(with(last.ack, "42"))
			require.JSONEq(t, "42", string(f.requireState(jobinfo.Completed, handle, f.name("a")).Result))
			f.requireState(jobinfo.DeadLettered, Name{
				Tenant: f.tenant, Queue: "q", Group: "g", Partition: "p", Offset: new(int64(0)),
			})
		})
	}
}

func TestAWaitAndACancellationReachTheCopy(t *testing.T) {
	f := newFixture(t, withHistory)
	handle := f.byID(f.push("a"))
	f.fail()
	f.must(f.env.Broker.ReplayMany(t.Context(), broker.ReplayManyRequest{
		Tenant: f.tenant, Queue: "q", Scope: broker.ScopeQueue,
	}))

	ended := make(chan *Status, 1)
	go func() {
		status, _ := f.Status(t.Context(), handle, Wait{For: time.Minute})
		ended <- status
	}()
	testkit.Eventually(t, "the request waits", func() bool { return f.waits.Load() == 1 })

	f.cancel("a", jobinfo.Cancelled)
	require.Equal(t, jobinfo.Cancelled, (<-ended).State)
	f.pop()
}

func TestAReplayMovesOnlyTheHandlesOfItsGroupAndQueue(t *testing.T) {
	f := newFixture(t, withHistory)
	f.must(f.env.Broker.ConfigureGroup(t.Context(), broker.ConfigureGroupRequest{
		Tenant: f.tenant, Queue: "q", Group: "other", Delivery: new(broker.PerKey),
	}))
	f.must(f.env.Broker.ConfigureGroup(t.Context(), broker.ConfigureGroupRequest{
		Tenant: f.tenant, Queue: "elsewhere", Group: "g", Delivery: new(broker.PerKey),
	}))
	id := f.push("a")
	handle, others := f.byID(id), f.byID(id)
	others.Group = "other"
	f.env.Broker.Ack(t.Context(), f.tenant, "other", []broker.AckItem{f.takeFrom("q", "other").ack})

	f.fail()
	f.replay(broker.ReplayRequest{Scope: broker.ScopeQueue})
	f.requireState(jobinfo.Unread, handle)
	f.requireState(jobinfo.Settled, others)

	// The other group fails the copy, which is a job of its own there.
	copied := f.takeFrom("q", "other").ack
	copied.Status = broker.AckDLQ
	f.env.Broker.Ack(t.Context(), f.tenant, "other", []broker.AckItem{copied})
	f.replay(broker.ReplayRequest{Scope: broker.ScopeQueue})
	require.EqualValues(t, 1, *f.requireState(jobinfo.Unread, handle).Offset)

	f.fail()
	f.replay(broker.ReplayRequest{Queue: new("elsewhere")})
	f.requireState(jobinfo.DeadLettered, handle)
	require.Equal(t, id.String(), f.takeFrom("elsewhere", "g").firstID)

	handle.Queue = "elsewhere"
	f.requireMissing(handle)
}

func TestAfterASeekAHandleNamesTheOriginalAgain(t *testing.T) {
	f := newFixture(t, withHistory)
	f.push("a")
	f.fail()
	f.replay(broker.ReplayRequest{Scope: broker.ScopeQueue})
	f.ack(f.take().ack)

	f.seekTo(0)
	require.Zero(t, *f.status("a", jobinfo.Unread).Offset)
	f.cancel("a", jobinfo.Cancelled)
	require.EqualValues(t, 1, *f.take().ack.Offset)
}

func TestHandlesFollowADeadLetterThatOutlastedItsMessage(t *testing.T) {
	t.Parallel()
	for _, scope := range []broker.ReplayScope{broker.ScopeGroup, broker.ScopeQueue} {
		t.Run(string(scope), func(t *testing.T) {
			f := newFixture(t, withHistory)
			fenced, _ := f.plane.Lead(t)
			handle := f.appendDeferred(f.item("a"))
			f.fail()
			f.loseLog()
			expire := func() {
				f.exec("update waggle.deferred_job set expires_at = now()")
				_, _, err := f.Expire(t.Context(), fenced)
				require.NoError(t, err)
			}

			expire()
			f.replay(broker.ReplayRequest{Scope: scope})
			expire()
			job := f.take()
			f.requireState(jobinfo.Leased, handle, f.name("a"))

			namesake, stranger := handle, handle
			namesake.MessageID, stranger.Tenant = uuid.New(), uuid.New()
			f.requireMissing(namesake)
			f.requireMissing(stranger)
			f.requireMissing(f.in("another").name("a"))

			f.ack(job.ack)
			f.requireState(jobinfo.Completed, handle, f.name("a"))
		})
	}
}

func TestAHandleFollowsACopyOutOfADeletedPartition(t *testing.T) {
	f := newFixture(t, withHistory)
	id := f.push("a")
	f.fail()
	f.replay(broker.ReplayRequest{Partition: new("another"), Scope: broker.ScopeQueue})
	f.exec("delete from waggle.partition where name = 'p'")
	require.Equal(t, "another", *f.requireState(jobinfo.Unread, f.byID(id), f.name("a")).Partition)

	f.must(f.env.Broker.ConfigureGroup(t.Context(), broker.ConfigureGroupRequest{
		Tenant: uuid.Max, Queue: "q", Group: "g", Delivery: new(broker.PerKey),
	}))
	for _, name := range []Name{f.byID(id), f.name("a")} {
		name.Tenant = uuid.Max
		f.requireMissing(name)
	}
}

func TestThePlaceOfACopyIsKeptWhileAnythingIsKnownOfTheJob(t *testing.T) {
	f := newFixture(t, withHistory)
	fenced, _ := f.plane.Lead(t)
	expire := func(left int) {
		t.Helper()
		f.exec("update waggle.replayed_job set expires_at = now()")
		_, _, err := f.Expire(t.Context(), fenced)
		require.NoError(t, err)
		require.Equal(t, left, f.count("replayed_job"))
	}

	f.push("a")
	f.fail()
	f.replay(broker.ReplayRequest{Scope: broker.ScopeQueue})
	f.exec("delete from waggle.message_history")
	expire(1) // the log
	f.fail()
	f.loseLog()
	expire(1) // the dead letter
	f.replay(broker.ReplayRequest{Scope: broker.ScopeGroup})
	expire(1) // the replay
	f.ack(f.take().ack)
	expire(1) // the history
	f.loseLog()
	expire(0)

	f.push("b")
	f.fail()
	f.replay(broker.ReplayRequest{Scope: broker.ScopeQueue})
	require.Equal(t, 1, f.count("replayed_job"))
	f.must(f.env.DB.DeleteQueue(t.Context(), f.queueName()))
	require.Zero(t, f.count("replayed_job"))
}

func TestAMessageThatImitatesItsCopyDoesNotFollowItself(t *testing.T) {
	f := newFixture(t, withHistory)
	f.exec("select setval(pg_get_serial_sequence('waggle.dead_letter', 'id'), 6)")
	f.push("dlq:7")
	f.fail()
	f.replay(broker.ReplayRequest{Scope: broker.ScopeQueue})
	require.Zero(t, f.count("replayed_job"))
}

func TestAReplayBeforeTheMigrationIsUnchanged(t *testing.T) {
	f := newFixture(t, withHistory)
	f.exec("drop table waggle.replayed_job")
	f.exec("delete from waggle.schema_step where scope = 'system' and version >= 31")
	f = f.peer()

	id := f.push("a")
	f.fail()
	f.replay(broker.ReplayRequest{Scope: broker.ScopeQueue})
	require.Equal(t, map[string]string{jobinfo.ReplayOfHeader: "a"}, f.take().headers)
	f.requireState(jobinfo.DeadLettered, f.byID(id))
	f.requireMissing(f.name("unknown"))
}

func TestDetailsComeFromTheTimerTheLogOrTheDeadLetter(t *testing.T) {
	t.Parallel()
	f := openFixture(t, pgtest.New(t, pgtest.Finalized()).URL, featuretest.Keyring(t))
	require.NoError(t, f.configure(withHistory))
	f.options(map[string]any{"encryptionEnabled": true})
	describe := func(f *fixture, name Name) *Details {
		t.Helper()
		status, err := f.Describe(t.Context(), name, Wait{})
		require.NoError(t, err)
		return status.Details
	}
	taskItem := func(job, arguments string) broker.PushItem {
		item := f.item(job)
		item.Payload = []byte(arguments)
		item.Metadata = item.Metadata.WithHeader([]byte(taskinfo.TaskHeader), []byte("resize")).
			WithHeader([]byte(taskinfo.TagsHeader), []byte(`{"order":"7"}`)).
			WithHeader([]byte(taskinfo.FlowHeader), []byte("album/0/3"))
		return item
	}
	want := &Details{Task: "resize", Arguments: []byte(`{"n":1}`), Tags: map[string]string{"order": "7"}, Flow: "album"}

	f.timers.Push(t.Context(), f.tenant, "", []timer.Push{{Item: taskItem("later", `{"n":1}`), Delay: time.Hour}})
	require.Equal(t, want, describe(f, f.name("later")))
	require.True(t, describe(f.peer(), f.name("later")).ArgumentsOmitted, "that broker has no key")

	handle := f.appendDeferred(taskItem("now", `{"n":1}`))
	require.Equal(t, want, describe(f, handle))
	require.Nil(t, f.requireState(jobinfo.Unread, handle).Details)
	require.True(t, describe(f.peer(), handle).ArgumentsOmitted)

	f.fail()
	f.loseLog()
	restarted := openFixture(t, f.plane.URL, featuretest.Keyring(t))
	require.Equal(t, want, describe(restarted, handle))

	large := f.appendDeferred(taskItem("large", `"`+strings.Repeat("a", maxStatusArguments)+`"`))
	require.True(t, describe(f, large).ArgumentsOmitted)
	require.Nil(t, describe(f, f.byID(f.push("no task"))))
}

package joblist

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/job"
	"waggle/feature/timer"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/memstore"
	"waggle/internal/testkit/tiered"
)

// nameOf returns what a row's handle names.
func (f *fixture) nameOf(row *Row) job.Name {
	content, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(row.Job, "wj1."))
	require.NoError(f.t, err)
	var h job.Handle
	require.NoError(f.t, json.Unmarshal(content, &h))

	name := job.Name{Tenant: f.tenant, Queue: h.Queue, Group: h.Group, Partition: h.Partition, MessageID: h.MessageID}
	if h.ID != uuid.Nil {
		name.ID = &h.ID
		return name
	}
	name.TransactionID = &h.TransactionID
	if h.Key != "" {
		name.Key = &h.Key
	}
	return name
}

// requireStatuses checks that each row's handle gives the state that the row shows.
func (f *fixture) requireStatuses(rows []*Row) {
	f.t.Helper()
	for _, row := range rows {
		status, err := f.jobs.Status(f.t.Context(), f.nameOf(row), job.Wait{})
		require.NoError(f.t, err)
		require.Equal(f.t, row.State, status.State, string(row.Arguments))
	}
}

func TestDelayedJobsComeByDueTimeAndTheOthersNewestFirst(t *testing.T) {
	f := newFixture(t)
	f.push(spec{name: "a"}, spec{name: "b"})
	f.delay(spec{name: "last", priority: "low"}, 3*time.Hour)
	f.pushEach(spec{name: "c", priority: "high"}, spec{name: "d", key: "k"}, spec{name: "e", priority: "low"})
	f.delay(spec{name: "first", key: "k"}, time.Hour)
	f.fire(spec{name: "fired"}, f.delay(spec{name: "fired"}, time.Hour))
	f.delay(spec{name: "second", priority: "high"}, 2*time.Hour)
	id := f.push(spec{name: "f", task: "mail", key: "ann", tags: `{"order":"7"}`})
	foreign := spec{name: "foreign"}.item()
	foreign.Queue = "other.normal"
	f.timers.Push(t.Context(), f.tenant, "", []timer.Push{{Item: foreign, Delay: 90 * time.Minute}})

	rows := f.require(Query{}, "first second last f fired e d c b a")
	f.requireStatuses(rows)
	require.WithinDuration(t, time.Now().Add(time.Hour), rows[0].DueAt, 10*time.Minute)
	require.Equal(t, &Row{
		Job: rows[3].Job, ID: id, Queue: "shop.normal", Priority: "normal", State: jobinfo.Unread,
		CreatedAt: rows[3].CreatedAt, Key: "ann",
		Details: job.Details{Task: "mail", Arguments: []byte(`"f"`), Tags: map[string]string{"order": "7"}},
	}, rows[3])

	f.require(Query{Since: rows[5].CreatedAt}, "first second f fired e")
}

func TestFiltersCompareTheTaskTagsAndArguments(t *testing.T) {
	f := newFixture(t)
	f.pushEach(
		spec{name: "plain", tags: `{"order":"12","shop":"eu"}`},
		spec{name: "longer", tags: `{"order":"123"}`},
		spec{name: "swapped", tags: `{"12":"order","x":"12"}`},
		spec{name: "escaped", task: "mail", key: "k", tags: `{ "order": "\u00312" }`},
		spec{name: "invalid", tags: `{"order":"12","n":1}`},
		spec{name: `caf\u00e9`, task: "mail"},
	)
	f.delay(spec{name: "later", task: "mail", tags: `{"order":"12"}`}, time.Hour)

	order := Tag{"order", "12"}
	f.require(Query{Tags: []Tag{order}}, "later escaped plain")
	f.require(Query{Tags: []Tag{order, {"shop", "eu"}}}, "plain")
	f.require(Query{Tags: []Tag{{"shop", ""}}}, "")
	f.require(Query{Task: "mail"}, "later café escaped")
	f.require(Query{Task: "resize", Tags: []Tag{order}}, "plain")
	f.require(Query{Contains: []byte("é")}, "café")
	require.Empty(t, f.require(Query{Contains: []byte("inval")}, "invalid")[0].Tags)

	f.push(spec{name: strings.Repeat("x", maxArguments), task: "large"})
	require.True(t, f.require(Query{Task: "large", Contains: []byte("xx")}, "?")[0].ArgumentsOmitted)
}

func TestEachStateFilterFindsItsJobs(t *testing.T) {
	f := newFixture(t)
	f.push(spec{name: "completed"}, spec{name: "dead"}, spec{name: "retry"}, spec{name: "cancelling"})
	acks := f.pop("completed", "dead", "retry", "cancelling")
	f.plane.AckTasks(t, broker.AckCompleted, "1", acks[0])
	f.plane.AckTasks(t, broker.AckDLQ, "boom", acks[1])
	acks[2].Delay = new(time.Hour)
	f.plane.AckTasks(t, broker.AckFailed, "later", acks[2])

	f.push(spec{name: "leased", key: "k"}, spec{name: "behind", key: "k"})
	f.pop("leased")
	f.push(spec{name: "ready"})
	ready := f.pop("ready")[0]
	ready.Delay = new(time.Duration(0))
	f.plane.AckTasks(t, broker.AckRetry, "", ready)
	f.push(spec{name: "purged", priority: "low"})
	f.must(f.plane.Env.Broker.PurgeQueue(t.Context(), f.tenant, "shop.low"))
	f.pushEach(spec{name: "unread"}, spec{name: "cancelled"})
	f.delay(spec{name: "delayed"}, time.Hour)
	f.exec("update waggle.timer set due_at = null, last_error = 'full' where message_id = $1",
		f.delay(spec{name: "dropped"}, time.Hour))
	for _, name := range []string{"cancelled", "cancelling"} {
		f.must(f.jobs.Cancel(t.Context(), f.nameOf(f.request(Query{Contains: []byte(name)}).Rows[0])))
	}

	const everything = "delayed dropped cancelled unread ready behind leased cancelling retry dead completed"
	f.requireStatuses(f.require(Query{}, everything))
	for state, want := range map[string]string{
		"queued": "unread ready behind", "running": "leased cancelling", "failed": "dead",
		"delayed": "delayed", "unread": "unread", "ready": "ready", "behind_key": "behind", "retry_wait": "retry",
		"leased": "leased cancelling", "cancelling": "cancelling", "completed": "completed", "dead_lettered": "dead",
		"dropped": "dropped", "cancelled": "cancelled", "settled": "",
	} {
		f.require(Query{State: state}, want)
	}
	for state, lastError := range map[string]string{"failed": "boom", "retry_wait": "later", "dropped": "full"} {
		require.Equal(t, lastError, f.request(Query{State: state}).Rows[0].LastError)
	}

	f.exec("delete from waggle.message_history")
	f.require(Query{State: "settled"}, "completed")
	f.require(Query{State: "failed"}, "dead")
}

func TestAJobIsListedOnceWhileItsMessageOrDeadLetterIsKept(t *testing.T) {
	f := newFixture(t)
	f.pushEach(spec{name: "copied"}, spec{name: "again"}, spec{name: "dead"}, spec{name: "done"})
	acks := f.pop("copied", "again", "dead", "done")
	f.plane.AckTasks(t, broker.AckDLQ, "boom", acks[:3]...)
	f.plane.AckTasks(t, broker.AckCompleted, "1", acks[3])
	f.require(Query{}, "done dead again copied")

	f.replay(broker.ScopeQueue)
	f.replay(broker.ScopeGroup)
	f.requireStatuses(f.require(Query{}, "copied done dead again"))
	f.require(Query{State: "failed"}, "dead")
	f.require(Query{State: "queued"}, "copied again")

	f.loseLog()
	f.push(spec{name: "new"})
	f.requireStatuses(f.require(Query{}, "new dead again"))
	f.require(Query{State: "queued"}, "new again")
}

func TestSinceIsTheTimeOfTheFailureInAListOfFailedJobs(t *testing.T) {
	f := newFixture(t)
	f.pushEach(spec{name: "oldest"}, spec{name: "forgotten"}, spec{name: "old"})
	f.fail("oldest", "forgotten", "old")
	f.exec(`update waggle.segment set created_at = created_at - interval '1 day';
		update waggle.dead_letter set pushed_at = pushed_at - interval '1 day';
		update waggle.dead_letter set failed_at = pushed_at where record_offset = 1`)
	f.push(spec{name: "new"})
	f.fail("new")

	since := time.Now().Add(-2 * time.Hour)
	f.require(Query{State: "failed", Since: since}, "new old oldest")
	f.require(Query{State: "dead_lettered", Since: since, Contains: []byte("old")}, "old oldest")
	f.require(Query{State: "failed"}, "new old forgotten oldest")
	f.require(Query{Since: since}, "new")
}

func TestAJobThatBecomesDueDuringAListIsNotRepeated(t *testing.T) {
	f := newFixture(t)
	f.push(spec{name: "old"})
	id := f.delay(spec{name: "due"}, time.Hour)
	first := f.request(Query{Limit: 1})
	require.Equal(t, "due", namesOf(first.Rows))

	f.fire(spec{name: "due"}, id)
	f.require(Query{After: first.NextAfter}, "old")

	// After the clock was set back, segments are from the future.
	f.delay(spec{name: "later"}, time.Hour)
	f.exec("update waggle.segment set created_at = created_at + interval '1 day'")
	f.require(Query{}, "later due old")
}

func TestFiltersDoNotReadWhatTheyExclude(t *testing.T) {
	f := newFixture(t)
	f.push(spec{name: "running"}, spec{name: "dead"})
	f.plane.AckTasks(t, broker.AckDLQ, "boom", f.pop("running", "dead")[1])
	many := slices.Repeat([]spec{{name: "done"}}, 50)
	f.push(many...)
	f.plane.AckTasks(t, broker.AckCompleted, "1", f.pop(slices.Repeat([]string{"done"}, 50)...)...)
	f.push(spec{name: "mail", task: "mail"})

	f.limits.jobs = 5
	for _, query := range []Query{{Task: "mail"}, {State: "running"}, {State: "failed"}, {State: "queued"}} {
		rows, requests := f.all(query)
		require.Len(t, rows, 1, query)
		require.Equal(t, 1, requests, query)
	}

	absent := Query{Contains: []byte("absent")}
	_, requests := f.all(absent)
	require.Equal(t, 11, requests)

	f.limits.jobs, f.limits.bytes = 1000, 100
	require.True(t, f.request(absent).Truncated)
	f.limits.bytes, f.limits.duration = 1<<20, 0
	require.True(t, f.request(absent).Truncated)
}

func TestRandomLogsAreMergedInOrder(t *testing.T) {
	f := newFixture(t)
	random := rand.New(rand.NewPCG(7, 1))
	var pushed int
	for range 120 {
		batch := make([]spec, 1+random.IntN(3)*random.IntN(20))
		partition, priority := strconv.Itoa(random.IntN(3)*random.IntN(4)), taskinfo.Priorities[random.IntN(2)]
		for i := range batch {
			pushed++
			batch[i] = spec{name: strconv.Itoa(pushed), partition: partition, priority: priority}
		}
		f.push(batch...)
	}

	// A random third of the normal queue stays leased, so that its offsets have gaps.
	answer, err := f.plane.Env.Broker.Pop(t.Context(), broker.PopRequest{
		Tenant: f.tenant, Queue: "shop.normal", Group: taskinfo.Group, Batch: 10_000, Delivery: broker.PerKey,
	})
	require.NoError(t, err)
	leased := map[string]bool{}
	var done []broker.AckItem
	for _, part := range answer.Parts {
		for i, m := range part.Messages {
			if random.IntN(3) == 0 {
				leased[strings.Trim(string(m.Payload), `"`)] = true
				continue
			}
			done = append(done, broker.AckItem{
				TransactionID: m.TransactionID, PartitionID: part.PartitionID.String(), Offset: new(part.Offsets[i]),
				Lease: answer.Lease.String(),
			})
		}
	}
	answer.Release()
	f.plane.AckTasks(t, broker.AckCompleted, "1", done...)

	var everything, running []string
	for n := pushed; n > 0; n-- {
		everything = append(everything, strconv.Itoa(n))
		if leased[strconv.Itoa(n)] {
			running = append(running, strconv.Itoa(n))
		}
	}
	require.NotEmpty(t, running)
	list := func(state string, limit int) []string {
		rows, _ := f.all(Query{State: state, Limit: limit})
		return strings.Fields(namesOf(rows))
	}
	for _, limit := range []int{37, MaxLimit} {
		require.Equal(t, everything, list("", limit))
		require.Equal(t, running, list("running", limit))
	}

	// Segments of one time are ordered by their places.
	f.exec("update waggle.segment set created_at = date_trunc('day', now())")
	require.ElementsMatch(t, everything, list("", 37))
	require.Equal(t, list("", MaxLimit), list("", 37))
}

func TestAListHasOnlyTheTenantsGrantedQueues(t *testing.T) {
	f := newFixture(t)
	stranger := *f
	stranger.tenant = uuid.New()
	stranger.require(Query{}, "")
	stranger.declare()
	stranger.push(spec{name: "theirs"})
	stranger.delay(spec{name: "their-timer"}, time.Hour)
	deadTimer := stranger.delay(spec{name: "their-dead"}, time.Hour)
	f.exec("update waggle.timer set due_at = null where message_id = $1", deadTimer)

	f.push(spec{name: "dead"})
	f.fail("dead")
	f.delay(spec{name: "timer"}, time.Hour)
	f.push(spec{name: "high", priority: "high"})
	f.require(Query{}, "timer high dead")
	stranger.require(Query{}, "their-timer their-dead theirs")

	for _, few := range []int{0, 100} {
		f.limits.fewTimers = few
		require.Equal(t, "high", namesOf(f.requestAs(featuretest.Granted(t, "inspect:shop.high"), Query{}).Rows))
	}
	_, err := f.List(featuretest.Granted(t, "produce:shop.*", "inspect:other"), f.tenant, Query{App: "shop", Limit: 1})
	require.ErrorAs(t, err, new(*grant.MissingError))
}

func TestEncryptedJobsAreSearchedOnlyWithTheirKey(t *testing.T) {
	t.Parallel()
	f := declared(t, featuretest.Keyring(t))
	f.plane.Configure(t, "shop.normal", map[string]any{"encryptionEnabled": true})
	const tags = `{"order":"7"}`
	f.push(spec{name: "dead", tags: tags})
	f.fail("dead")
	f.push(spec{name: "unread", tags: tags})
	f.delay(spec{name: "delayed", tags: tags}, time.Hour)
	byTag := Query{Tags: []Tag{{"order", "7"}}}
	f.require(byTag, "delayed unread dead")

	keyless := openFixture(t, f.plane.URL, nil)
	rows := keyless.require(Query{}, "? ? ?")
	require.True(t, rows[1].ArgumentsOmitted)
	require.Equal(t, "resize", rows[1].Task, "its partition names it")
	require.Equal(t, &Page{Rows: []*Row{}, Unreadable: 3}, keyless.request(byTag))
}

func TestTieredJobsAreDownloaded(t *testing.T) {
	f := newFixture(t)
	f.pushEach(spec{name: "a", tags: `{"order":"7"}`}, spec{name: "b"})
	objects := memstore.New()
	tiered.Move(t, f.plane.URL, objects, "shop.normal")
	f.push(spec{name: "c"})

	byTag := Query{Tags: []Tag{{"order", "7"}}}
	require.Equal(t, 2, f.request(byTag).Unreadable)
	f.require(Query{Task: "resize"}, "c ? ?")

	f.objects = tiered.NewReader(t, objects)
	f.require(byTag, "a")
}

func TestAListWorksBeforeTheMigrationOfReplays(t *testing.T) {
	f := newFixture(t)
	f.exec("drop table waggle.replayed_job")
	f.exec("delete from waggle.schema_step where scope = 'system' and version >= 31")
	f = openFixture(t, f.plane.URL, nil)

	f.push(spec{name: "a"})
	f.fail("a")
	f.require(Query{}, "a")
}

func TestABadQueryNamesItsField(t *testing.T) {
	for i, row := range []struct {
		field  string
		change func(*Query)
	}{
		{"app", func(q *Query) { q.App = "a b" }},
		{"task", func(q *Query) { q.Task = "a b" }},
		{"state", func(q *Query) { q.State = "done" }},
		{"tag", func(q *Query) { q.Tags = []Tag{{"", "1"}} }},
		{"tag", func(q *Query) { q.Tags = slices.Repeat([]Tag{{"a", "1"}}, taskinfo.MaxTags+1) }},
		{"contains", func(q *Query) { q.Contains = make([]byte, maxContains+1) }},
		{"limit", func(q *Query) { q.Limit = 0 }},
		{"limit", func(q *Query) { q.Limit = MaxLimit + 1 }},
		{"after", func(q *Query) { q.After = "x" }},
		{"after", func(q *Query) { q.After = "3.0.0.0.0." + uuid.Nil.String() }},
		{"after", func(q *Query) { q.After = fmt.Sprintf("2.0.%d.0.0.%s", endOfTime+1, uuid.Nil) }},
		{"after", func(q *Query) { q.After = "2.0.0.-1.0." + uuid.Nil.String() }},
	} {
		query := Query{App: "shop", Limit: 1}
		row.change(&query)
		_, err := query.check()
		require.Error(t, err, i)
		require.Regexp(t, "^"+row.field+" ", err.Error())
	}
}

func TestRandomCursorsSurviveTheirText(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 1000 {
		want := cursor{pastDelayed: random.IntN(2) == 0, began: random.Int64N(endOfTime)}
		want.position = position{at: random.Int64N(endOfTime), partition: random.Int64(), offset: random.Int64()}
		want.timer[random.IntN(len(want.timer))] = byte(random.IntN(256))
		got, err := parseCursor(want.String())
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func FuzzParseCursor(f *testing.F) {
	f.Add(cursor{pastDelayed: true, began: 5}.String())
	f.Fuzz(func(t *testing.T, text string) {
		if c, err := parseCursor(text); err == nil && text != "" {
			require.Equal(t, text, c.String())
		}
	})
}

package outbox_test

import (
	"context"
	"math/rand/v2"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/feature"
	"waggle/feature/outbox"
	"waggle/internal/lib/topicpattern"
	"waggle/internal/testkit"
)

func replayOfAll() client.OutboxReplay { return client.OutboxReplay{Topic: "**", ReplayID: uuid.New()} }

func (f *fixture) replay(request client.OutboxReplay) client.OutboxReplayResult {
	f.Helper()
	result, err := f.relay.Replay(f.Context(), request)
	require.NoError(f, err)
	return result
}

// newSentRows returns a fixture whose rows have been relayed and consumed.
func newSentRows(t *testing.T, payloads ...string) *fixture {
	f := newFixture(t, ownTable)
	f.insert(payloads...)
	require.Equal(t, payloads, f.poll())
	return f
}

func TestEachReplayDeliversARowOnce(t *testing.T) {
	t.Parallel()
	f := newSentRows(t, "1", "2")
	const expireClaims = `update outbox set state = 'processing', lease_expires_at = now()`

	for range 2 {
		request := replayOfAll()
		require.EqualValues(t, 2, f.replay(request).Replayed)
		require.Equal(t, []string{"1", "2"}, f.poll())

		f.exec(expireClaims) // as a relay leaves them that has appended but not marked
		f.newTerm()
		require.Empty(t, f.poll())
		require.Equal(t, "sent sent", f.states())

		require.Zero(t, f.replay(request).Matched, "the request is repeated")
	}
}

func TestAReplaySurvivesAFailedRow(t *testing.T) {
	t.Parallel()
	f := newSentRows(t, "1")
	f.replay(replayOfAll())
	f.exec(`update outbox set topic = ''`)
	require.Empty(t, f.poll())

	f.exec(`update outbox set topic = 'q'`)
	_, err := f.relay.Table.Retry(t.Context(), "")
	require.NoError(t, err)
	require.Equal(t, []string{"1"}, f.poll())
}

func TestAReplaySelectsSentRowsThatMeetAllFilters(t *testing.T) {
	t.Parallel()
	f := newFixture(t, ownTable)
	f.exec(`alter table outbox alter id drop default, alter id type bigint using 0`)
	f.exec(`insert into outbox (id, topic, state, payload, created_at)
		select n, topic, state, '1', make_timestamptz(2020, 1, n, 0, 0, 0, 'UTC')
		from (values (1, 'a.b', 'sent'), (2, 'a.b.c', 'sent'), (3, 'a.c', 'sent'), (4, 'a.b', 'dead'),
			(5, 'a.b', 'processing')) v (n, topic, state)`)
	day := func(n int) time.Time { return time.Date(2020, 1, n, 0, 0, 0, 0, time.UTC) }

	for want, request := range map[string]client.OutboxReplay{
		"pending sent pending":    {Topic: "a.*"},
		"pending pending pending": {Topic: "a.**"},
		"sent pending pending":    {Since: day(2)},
		"pending sent sent":       {Until: day(2)},
		"sent pending sent":       {IDs: []string{"2", "4"}},
		"sent sent pending":       {Topic: "a.*", Since: day(2)},
		"sent sent sent":          {Topic: "a"},
	} {
		f.exec(`update outbox set state = 'sent' where state = 'pending'`)
		request.DryRun = true
		require.EqualValues(t, strings.Count(want, "pending"), f.replay(request).Matched, want)
		require.NotContains(t, f.states(), "pending")

		request.DryRun, request.ReplayID = false, uuid.New()
		f.replay(request)
		require.Equal(t, want+" dead processing", f.states())
	}
}

func TestAReplayEndsAlthoughRowsBecomeSentMeanwhile(t *testing.T) {
	t.Parallel()
	f := newFixture(t, ownTable)
	type part func(context.Context, client.OutboxReplay) (client.OutboxReplayResult, error)

	for calls, replay := range map[int]part{3: f.relay.ReplayTwo, 5: f.relay.ReplayOne} {
		f.exec(`delete from outbox`)
		f.insert("1", "2", "3", "4", "5")
		f.poll()

		request := replayOfAll()
		var delivered []string
		for call := 1; call <= calls; call++ {
			result, err := replay(t.Context(), request)
			require.NoError(t, err)
			require.Equal(t, call == calls, result.Cursor == "", "call %d of %d", call, calls)
			request.Cursor = result.Cursor

			delivered = append(delivered, f.poll()...)
			f.insert("0")
			require.Equal(t, []string{"0"}, f.poll())
		}
		require.Equal(t, []string{"1", "2", "3", "4", "5"}, delivered)
	}
}

func TestALaterBatchOfAReplayDoesNotOvertake(t *testing.T) {
	t.Parallel()
	f := newSentRows(t, "1", "2", "3", "4")
	request := replayOfAll()
	first, err := f.relay.ReplayTwo(t.Context(), request)
	require.NoError(t, err)

	// A poll ran between the start of the first batch and its commit.
	var now time.Time
	require.NoError(t, f.conn.QueryRow(t.Context(), `select now()`).Scan(&now))
	f.term.SkipTo(4, now)

	request.Cursor = first.Cursor
	f.replay(request)
	require.Equal(t, []string{"1", "2", "3", "4"}, f.poll())
}

func TestAReplayWaitsForALockedRowAndRunsAlone(t *testing.T) {
	t.Parallel()
	f := newSentRows(t, "1", "2", "3")
	request := replayOfAll()

	// Another broker is resetting a row for the same replay, and the row becomes sent again at once.
	f.exec(`begin`)
	f.exec(`update outbox set headers = jsonb_build_object('waggle-outbox-replay', $1::text) where sequence = 1`,
		request.ReplayID.String())
	f.exec(`update outbox set state = 'dead' where sequence = 2`)
	done := make(chan error, 1)
	go func() {
		_, err := f.relay.Replay(t.Context(), request)
		done <- err
	}()
	testkit.AwaitSQL(t, testkit.ConnectTo(t, f.plane.URL),
		`exists (select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock')`)

	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	_, err := f.relay.Replay(ctx, replayOfAll())
	require.ErrorContains(t, err, "another replay")

	f.exec(`commit`)
	require.NoError(t, <-done)
	require.Equal(t, "sent dead pending", f.states())
}

func TestAReplayKeepsHeadersAndSkipsThoseThatAreNoObject(t *testing.T) {
	t.Parallel()
	f := newFixture(t, ownTable)
	f.exec(`alter table outbox alter headers drop default, alter headers drop not null, alter headers type text;
		insert into outbox (topic, payload, state, headers) select 'q', '1', 'sent', h
		from unnest(array['{"a":"b"}', null, '', 'null', '[1]', '{', '{}' || repeat(' ', 65536)]) h`)

	result := f.replay(replayOfAll())
	require.EqualValues(t, 3, result.Skipped)
	require.Equal(t, "pending pending pending pending sent sent sent", f.states())
	testkit.AwaitSQL(t, f.conn, `headers::json->>'a' = 'b' from outbox where sequence = 1`)
	require.Len(t, f.poll(), 4)
}

func TestInvalidReplaysAreRefused(t *testing.T) {
	t.Parallel()
	f := newFixture(t, ownTable)
	f.exec(`insert into outbox (topic, payload, state) values ('q', '1', 'sent')`)
	requireRefused := func(request client.OutboxReplay, status int, want string) {
		_, err := f.relay.Replay(t.Context(), request)
		var refusal *feature.Error
		require.ErrorAs(t, err, &refusal, want)
		require.Equal(t, status, refusal.Status, want)
		require.Contains(t, refusal.Detail, want)
	}

	for want, request := range map[string]client.OutboxReplay{
		"select rows":        {},
		"ids is empty":       {Topic: "q", IDs: []string{}},
		"before until":       {Since: time.Unix(2, 0), Until: time.Unix(1, 0)},
		"more than 1000":     {IDs: make([]string, 1001)},
		"control characters": {Topic: "\x00"},
		"at most 1024 bytes": {IDs: []string{strings.Repeat("1", 1025)}},
		"wildcards":          {Topic: strings.Repeat("*.", 17)},
		"cursor is invalid":  {Topic: "q", Cursor: "1"},
		"takes no cursor":    {Topic: "q", Cursor: "1:1", DryRun: true},
		"does not fit":       {IDs: []string{"no UUID"}},
	} {
		request.ReplayID = uuid.New()
		requireRefused(request, http.StatusBadRequest, want)
	}
	requireRefused(client.OutboxReplay{Topic: "q"}, http.StatusBadRequest, "replayId is missing")
	require.Equal(t, "sent", f.states())

	f.relay.Config.After = "delete"
	requireRefused(replayOfAll(), http.StatusConflict, "set `after: mark`")
	f.relay.Table.Own = nil
	requireRefused(replayOfAll(), http.StatusConflict, "use your own table")
}

func TestPostgreSQLMatchesTopicsAsRoutesDo(t *testing.T) {
	t.Parallel()
	f := newFixture(t, builtInTable)
	random := rand.New(rand.NewPCG(1, 2))
	characters := []rune("aaa...***ä\\[(^$+?{|\n")
	text := func() string {
		word := make([]rune, 1+random.IntN(4))
		for i := range word {
			word[i] = characters[random.IntN(len(characters))]
		}
		return string(word)
	}

	var topics, expressions []string
	var want, got []bool
	for i := range 4000 {
		topic, pattern := text(), text()
		if i%4 == 0 {
			topic = strings.ReplaceAll(pattern, "*", topic)
		}
		topics = append(topics, topic)
		expressions = append(expressions, outbox.TopicExpression(pattern))
		want = append(want, topicpattern.Compile(pattern).MatchString(topic))
	}

	const query = `select array_agg(t collate "C" ~ e order by n)
		from unnest($1::text[], $2::text[]) with ordinality v (t, e, n)`
	require.NoError(t, f.conn.QueryRow(t.Context(), query, topics, expressions).Scan(&got))
	require.Equal(t, want, got)
}

func FuzzTopicExpression(f *testing.F) {
	f.Add("a.**.b*", "a.x.y.bc")
	f.Fuzz(func(t *testing.T, pattern, topic string) {
		pattern, topic = strings.ToValidUTF8(pattern, ""), strings.ToValidUTF8(topic, "")
		if pattern == "" {
			return
		}

		expression := regexp.MustCompile("(?s)" + outbox.TopicExpression(pattern))
		require.Equal(t, topicpattern.Compile(pattern).MatchString(topic), expression.MatchString(topic))
	})
}

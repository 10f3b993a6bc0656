package host_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/client"
	"waggle/feature/connector"
	"waggle/feature/connector/host"
	"waggle/internal/storage/usertable"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

// drivenSource is a running source whose driver is the test.
type drivenSource struct {
	host  *host.Host
	store connector.Store
}

func driveSource(t *testing.T, plane *featuretest.Plane, settings string) drivenSource {
	file := loadFile(t, "sources: {s: {type: nats, servers: unused, stream: s, durable: d, %s}}", settings)
	stores := make(chan connector.Store)
	consume := func(ctx context.Context, _ *connector.Source, store connector.Store) error {
		stores <- store
		<-ctx.Done()
		return nil
	}
	file.Drivers = map[string]connector.Driver{"nats": {Consume: consume}}
	h, err := host.New(t.Context(), plane.Env, file, false)
	t.Cleanup(h.Close)
	require.NoError(t, err)

	var running sync.WaitGroup
	running.Go(func() { _ = h.Start(nil)(t.Context()) })
	t.Cleanup(running.Wait)
	return drivenSource{h, <-stores}
}

func (s drivenSource) status(t *testing.T) client.Connector {
	return s.host.List(t.Context()).Connectors[1] // after the built-in outbox
}

// storeUntilItFails starts a store, and returns once the status shows the cause.
func (s drivenSource) storeUntilItFails(
	ctx context.Context, t *testing.T, cause string, messages ...connector.Message,
) <-chan error {
	done := make(chan error, 1)
	go func() { done <- s.store(ctx, messages) }()
	testkit.Eventually(t, "the status shows "+cause, func() bool {
		require.Empty(t, done, "the store gave up")
		return strings.Contains(s.status(t).LastError, cause)
	})
	return done
}

func createInbox(t *testing.T, plane *featuretest.Plane) {
	inbox, err := usertable.New(usertable.Inbox, "", nil)
	require.NoError(t, err)
	testkit.RunSQL(t, testkit.ConnectTo(t, plane.URL), inbox.DDL())
}

func TestAStoreRetriesUntilItSucceedsOrItsContextEnds(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	createInbox(t, plane)
	conn := testkit.ConnectTo(t, plane.URL)

	for _, test := range []struct{ table, settings, body string }{
		{"waggle.source_key", "queue: q", "1"},
		{"waggle.dead_letter", "queue: q", "not JSON"},
		{"inbox", "consumption: pull", "1"},
	} {
		s := driveSource(t, featuretest.Open(t, plane.URL, nil), test.settings)
		m := connector.Message{Body: []byte(test.body)}
		testkit.RunSQL(t, conn, "alter table "+test.table+" add constraint broken check (false)")

		ctx, cancel := context.WithCancel(t.Context())
		done := s.storeUntilItFails(ctx, t, "broken", m)
		cancel()
		require.ErrorIs(t, <-done, context.Canceled)

		done = s.storeUntilItFails(t.Context(), t, "broken", m)
		testkit.RunSQL(t, conn, "alter table "+test.table+" drop constraint broken")
		require.NoError(t, <-done)
		require.NotContains(t, s.status(t).LastError, "broken")
		testkit.AwaitSQL(t, conn, "count(*) = 1 from "+test.table)
	}
	require.Equal(t, []string{"1"}, plane.Consume(t, broker.DefaultTenant, "q"))
}

func TestDuplicatesAndDeadLettersAreNotCountedAsMessages(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	createInbox(t, plane)
	a, b := connector.Message{ID: "a", Body: []byte("1")}, connector.Message{ID: "b", Body: []byte("2")}

	for _, settings := range []string{"queue: q", "consumption: pull"} {
		s := driveSource(t, featuretest.Open(t, plane.URL, nil), settings)
		require.NoError(t, s.store(t.Context(), []connector.Message{a, a}))
		require.NoError(t, s.store(t.Context(), []connector.Message{a, b, a}))
		require.NoError(t, s.store(t.Context(), []connector.Message{{Body: []byte("not JSON")}}))
		require.NoError(t, s.store(t.Context(), nil))

		status := s.status(t)
		require.EqualValues(t, 2, status.Messages, settings)
		require.EqualValues(t, 3, status.Duplicates, settings)
		require.Contains(t, status.LastError, "dead-lettered: not a valid JSON message", settings)
	}
}

func TestADeadLetterKeepsItsKeyAndValidHeaders(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	s := driveSource(t, plane, "queue: q, storeHeaders: [Good, Binary, Long]")
	conn := testkit.ConnectTo(t, plane.URL)
	header := http.Header{"Good": {"v"}, "Binary": {"\xff"}, "Long": {strings.Repeat("x", 20_000)}, "Cookie": {"c"}}

	for _, test := range []struct {
		message             connector.Message
		key, payload, cause string
	}{
		{connector.Message{Key: "user-1"}, "user-1", `{"base64":null}`, "tombstone"},
		{connector.Message{Key: "\x00\x01"}, "sha256:", `{"base64":null,"keyBase64":"AAE="}`, "tombstone"},
		{connector.Message{Key: "user-2", Body: []byte("1")}, "user-2", `{"base64":"MQ=="}`, "UTF-8"},
	} {
		test.message.Header = header
		require.NoError(t, s.store(t.Context(), []connector.Message{test.message}))

		var stored, cause []byte
		const take = "delete from waggle.dead_letter returning payload, error"
		require.NoError(t, conn.QueryRow(t.Context(), take).Scan(&stored, &cause))
		metadata, payload, err := segment.DecodeLetter(stored, nil)
		require.NoError(t, err)
		key, _ := metadata.Key()
		headers := map[string]string{}
		for name, value := range metadata.Headers() {
			headers[string(name)] = string(value)
		}

		require.Contains(t, string(key), test.key)
		require.Equal(t, map[string]string{"Good": "v"}, headers)
		require.JSONEq(t, test.payload, string(payload))
		require.Contains(t, string(cause), test.cause)
	}
}

func TestADeadInboxRowKeepsWhatItsColumnsCanHold(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	createInbox(t, plane)
	conn := testkit.ConnectTo(t, plane.URL)
	testkit.RunSQL(t, conn, "alter table inbox alter aggregate_id type varchar(3)")
	s := driveSource(t, plane, "consumption: pull, storeHeaders: [Good, Nul]")

	require.NoError(t, s.store(t.Context(), []connector.Message{
		{ID: "tombstone", Key: "k", Header: http.Header{"Good": {"v"}, "Nul": {"\x00"}}},
		{ID: "wide", Key: "long", Body: []byte("1")},
	}))

	var rows string
	const query = `select json_agg(json_build_array(state, aggregate_id, headers, payload) order by created_at)
		from inbox`
	require.NoError(t, conn.QueryRow(t.Context(), query).Scan(&rows))
	require.JSONEq(t, `[
		["dead", "k", {"Good": "v"}, {"base64": null}],
		["dead", null, {}, {"base64": "MQ=="}]
	]`, rows)
	testkit.AwaitSQL(t, conn, `count(*) = 1 from inbox where last_error like '%aggregate "long"%'`)
}

func TestARetryDoesNotStoreAMessageWithoutAnIDTwice(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	createInbox(t, plane)
	proxy := pgtest.NewProxy(t, plane.URL)
	s := driveSource(t, plane, fmt.Sprintf("consumption: pull, databaseUrl: %q", proxy.URL()))
	m := connector.Message{Body: []byte("1")}
	require.NoError(t, s.store(t.Context(), []connector.Message{m})) // prepares the statement

	cut := proxy.CutOn(pgtest.BeforeAnswer, func(sql string) bool { return strings.Contains(sql, "insert into") })
	require.NoError(t, s.store(t.Context(), []connector.Message{m}))
	<-cut

	var rows int
	conn := testkit.ConnectTo(t, plane.URL)
	require.NoError(t, conn.QueryRow(t.Context(), "select count(*) from inbox").Scan(&rows))
	require.Equal(t, 2, rows)
	require.EqualValues(t, 1, s.status(t).Duplicates, "the lost response belonged to a commit")
}

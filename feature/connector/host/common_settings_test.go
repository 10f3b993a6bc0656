package host_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/api/inprocess"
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

// The tests in this file try the settings that several types share, on each of those types. They replace the drivers.

// sourceTypes has the required keys of each type of source.
var sourceTypes = map[string]string{
	"http":     "type: http",
	"kafka":    "type: kafka, bootstrapServers: unused, topics: [t], groupId: g",
	"nats":     "type: nats, servers: unused, stream: s, durable: d",
	"rabbitmq": "type: rabbitmq, connectionUrl: 'amqp://unused', queueName: q",
}

// compileFixed stands in for JSONata. The result of an expression is its own text, and the expression "fail" fails.
func compileFixed(expression string, _ connector.Limits) (connector.Program, error) {
	return func(context.Context, []byte, []byte) ([]byte, error) {
		if expression == "fail" {
			return nil, errors.New("on purpose")
		}
		return []byte(expression), nil
	}, nil
}

func TestEachTypeOfSourceShapesMessagesByItsSettings(t *testing.T) {
	t.Parallel()
	const body = `{"id":"i","kind":"k","who":"w","list":[7]}`
	headers := map[string]string{"X-Message-Id": "m", "X-Id": "h", "X-Kind": "a.b"}

	type result = host.Result
	filtered := func(r *result) { *r = result{Outcome: host.OutcomeFiltered} }
	for _, c := range []struct {
		keys string
		// change is what the keys do to the result of a source without them.
		change func(*result)
	}{
		{"idempotencyKeyHeader: x-id", func(r *result) { r.IdempotencyKey = "h" }},
		{"idempotencyKeyPath: $.id", func(r *result) { r.IdempotencyKey = "i" }},
		{"aggregateIdPath: $.who", func(r *result) { r.Key = "w" }},
		{"eventTypeHeader: x-kind", func(r *result) { r.Topic = "a.b" }},
		{"eventTypePath: $.kind", func(r *result) { r.Topic = "k" }},
		{"storeHeaders: [x-id]", func(r *result) { r.Headers = map[string]string{"x-id": "h"} }},
		{"transform: '5'", func(r *result) { r.Payload = []byte("5") }},
		{"transform: {expression: fail, onError: skip}", func(*result) {}},
		{"splitPath: '$.list[*]', idempotencyKeyPath: $", func(r *result) {
			r.Payload, r.IdempotencyKey = []byte("7"), "7"
		}},
		{"filter: {require: [{header: x-id, equals: other}]}", filtered},
		{"filter: {require: [{header: x-id, in: [other]}]}", filtered},
		{"filter: {require: [{header: x-kind, matches: '*'}]}", filtered},
		{"filter: {require: [{header: x-none, exists: true}]}", filtered},
		{"filter: {exclude: [{header: x-id, equals: h}]}", filtered},
		{"filter: {exclude: [{header: x-id, in: [h]}]}", filtered},
		{"filter: {exclude: [{header: x-kind, matches: 'a.*'}]}", filtered},
		{"filter: {exclude: [{header: x-id, exists: true}]}", filtered},
	} {
		for kind, required := range sourceTypes {
			want := result{
				Outcome: host.OutcomeStored, Queue: "q", IdempotencyKey: "m", Headers: map[string]string{},
				Payload: []byte(body),
			}
			c.change(&want)

			got := previewSource(t, required+", "+c.keys, host.Sample{Headers: headers, Body: []byte(body)})
			got.Reason = ""
			assert.Equal(t, want, got, "%s: %s", kind, c.keys)
		}
	}

	for kind, required := range sourceTypes {
		text := host.Sample{Headers: headers, Body: []byte("text")}
		assert.True(t, previewSource(t, required+", payloads: json", text).Outcome.IsFailure(), kind)
		assert.Equal(t, `"text"`, string(previewSource(t, required+", payloads: any", text).Payload), kind)
	}
}

func previewSource(t *testing.T, keys string, sample host.Sample) host.Result {
	file := loadWithCompiler(t, "sources: {s: {queue: q, "+keys+"}}", compileFixed)
	preview, err := host.PreviewSample(t.Context(), file, "source", "s", sample)
	require.NoError(t, err, keys)
	require.Len(t, preview.Results, 1, keys)
	return preview.Results[0]
}

// lead runs a file's connectors in this process, as on the leader.
func lead(t *testing.T, plane *featuretest.Plane, text string, driver connector.Driver) *host.Host {
	file := loadWithCompiler(t, text, compileFixed)
	file.Drivers = map[string]connector.Driver{"kafka": driver, "nats": driver, "rabbitmq": driver, "s3": driver}
	h, err := host.New(t.Context(), plane.Env, file, false)
	t.Cleanup(h.Close)
	require.NoError(t, err)

	withoutAPI := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(withoutAPI.Close)
	run := h.Start(func(tenant uuid.UUID) *client.Client {
		direct := inprocess.Direct{Broker: plane.Env.Broker, Tenant: tenant, Stopped: func() error { return nil }}
		return testkit.NewClientOf(t, client.Config{URLs: []string{withoutAPI.URL}, Rounds: 1, Direct: direct})
	})

	var running sync.WaitGroup
	running.Go(func() { h.Lead(t.Context()) })
	running.Go(func() { _ = run(t.Context()) })
	t.Cleanup(running.Wait)
	return h
}

func TestEachTypeOfSourceStoresWhereItsSettingsSay(t *testing.T) {
	t.Parallel()
	plane, other, tenant := featuretest.New(t), newMailTable(t), uuid.New()
	file := "sources:\n"
	for kind, required := range sourceTypes {
		file += fmt.Sprintf("  %s: {%s, queue: %[1]s, tenant: %[3]s, dedupWindowDays: 30}\n", kind, required, tenant)
		file += fmt.Sprintf("  pull-%s: {%s, consumption: pull, %s}\n", kind, required, other.keys)
		other.addProcessedRows(t, "pull-"+kind)
	}

	h := lead(t, plane, file, connector.Driver{
		Consume: func(ctx context.Context, _ *connector.Source, store connector.Store) error {
			err := store(ctx, []connector.Message{{ID: "m", Body: []byte(`"new"`)}})
			<-ctx.Done()
			return err
		},
	})
	require.True(t, receive(t, h, "http", "m", `"new"`))
	require.True(t, receive(t, h, "pull-http", "m", `"new"`))

	testkit.AwaitSQL(t, testkit.ConnectTo(t, plane.URL),
		`count(*) = 4 from waggle.source_key where expires_at > now() + interval '29 days'`)
	for kind := range sourceTypes {
		require.Equal(t, []string{`"new"`}, plane.Consume(t, tenant, kind))
		other.awaitNewAndRecentRows(t, "pull-"+kind)
	}
}

// mailTable is an inbox that differs from the default one in each setting.
type mailTable struct {
	// keys are its settings, which keep processed rows for two days.
	keys string
	conn *pgx.Conn
}

func newMailTable(t *testing.T) mailTable {
	url := pgtest.New(t).URL
	inbox, err := usertable.New(usertable.Inbox, "mail", map[string]string{"payload": "body"})
	require.NoError(t, err)

	conn := testkit.ConnectTo(t, url)
	testkit.RunSQL(t, conn, inbox.DDL())
	keys := fmt.Sprintf("databaseUrl: %q, table: mail, columnMapping: {payload: body}, retentionDays: 2", url)
	return mailTable{keys: keys, conn: conn}
}

func (m mailTable) addProcessedRows(t *testing.T, source string) {
	testkit.RunSQL(t, m.conn, `
		insert into mail (source, idempotency_key, body, state, created_at, updated_at)
		select $1, age, to_jsonb(age), 'processed', now() - age::interval, now() - age::interval
		from unnest(array['1 day', '3 days']) age`, source)
}

func (m mailTable) awaitNewAndRecentRows(t *testing.T, source string) {
	const condition = `string_agg(body::text, ' ' order by body) = '"1 day" "new"' from mail where source = '%s'`
	testkit.AwaitSQL(t, m.conn, fmt.Sprintf(condition, source))
}

func TestAnInboxDestinationUsesTheTableThatItsSettingsName(t *testing.T) {
	t.Parallel()
	plane, other := featuretest.New(t), newMailTable(t)
	other.addProcessedRows(t, "d")
	lead(t, plane, "destinations: {d: {type: inbox, queue: q, "+other.keys+"}}", connector.Driver{})

	pushTo(t, plane, broker.DefaultTenant, topicItem("q", "p", "t", `"new"`))
	other.awaitNewAndRecentRows(t, "d")
}

func topicItem(queue, partition, topic, payload string) broker.PushItem {
	header := segment.Header{Name: []byte(connector.TopicHeader), Value: []byte(topic)}
	return broker.PushItem{
		Queue: queue, Partition: partition, Payload: []byte(payload),
		Metadata: segment.Metadata{}.WithRawHeaders([]segment.Header{header}),
	}
}

func pushTo(t *testing.T, plane *featuretest.Plane, tenant uuid.UUID, items ...broker.PushItem) {
	for _, result := range plane.Env.Broker.Push(t.Context(), tenant, "", items) {
		require.Equal(t, broker.Queued, result.Status)
	}
}

// silentSender never confirms a message.
type silentSender struct{}

func (silentSender) Send(ctx context.Context, _ connector.Message) error {
	<-ctx.Done()
	return ctx.Err()
}

func (silentSender) Close() {}

// No receiver responds, so the dead letters show which messages each destination has tried, and when.
func TestEachTypeOfDestinationSelectsAndPacesMessagesByItsSettings(t *testing.T) {
	t.Parallel()
	plane, inbox, tenant := featuretest.New(t), newMailTable(t), uuid.New()
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}))
	t.Cleanup(server.Close)
	testkit.RunSQL(t, inbox.conn, "begin; lock table mail in share mode")
	defer testkit.RunSQL(t, inbox.conn, "rollback")

	types := map[string]string{
		"http":     "baseUrl: " + server.URL,
		"kafka":    "bootstrapServers: unused, topic: t",
		"nats":     "servers: unused, subject: s",
		"rabbitmq": "url: 'amqp://unused'",
		"inbox":    strings.TrimSuffix(inbox.keys, ", retentionDays: 2"),
	}
	file := "destinations:\n"
	for kind, required := range types {
		file += fmt.Sprintf(`
  limited-%[1]s: {type: %[1]s, %[2]s, tenant: %[3]s, queue: limited,
    delivery: message, concurrency: 1, timeoutMs: 300, maxAttempts: 1}
  selective-%[1]s: {type: %[1]s, %[2]s, tenant: %[3]s, queue: selective,
    startFrom: new, topics: [a], filter: "@.payload > 0", ratePerSecond: 2,
    transform: {expression: fail, onError: dead}}`, kind, required, tenant)
	}

	pushTo(t, plane, tenant, topicItem("selective", "p", "a", "8"))
	open := func(*connector.Destination) (connector.Sender, error) { return silentSender{}, nil }
	lead(t, plane, file, connector.Driver{Open: open})
	for kind := range types {
		testkit.Eventually(t, "the groups of "+kind+" have their settings", func() bool {
			settingsOf := func(queue string) broker.GroupSettings {
				group := broker.DestinationGroup + queue + "-" + kind
				settings, _ := plane.Env.Broker.GroupSettings(t.Context(), tenant, queue, group) // empty at first
				return settings
			}
			return settingsOf("limited").Delivery == broker.PerMessage && settingsOf("selective").Filter != ""
		})
	}

	items := []broker.PushItem{topicItem("selective", "p", "b", "9"), topicItem("selective", "p", "a", "0")}
	for _, payload := range []string{"1", "2", "3"} {
		items = append(items, topicItem("selective", "p", "a", payload), topicItem("limited", "p", "a", payload))
	}
	pushed := time.Now()
	pushTo(t, plane, tenant, items...)

	conn := testkit.ConnectTo(t, plane.URL)
	testkit.AwaitSQL(t, conn, fmt.Sprintf("count(*) >= %d from waggle.dead_letter", 2*3*len(types)))
	for kind := range types {
		for name, least := range map[string]time.Duration{"limited": 900 * time.Millisecond, "selective": time.Second} {
			const query = `select array_agg(record_offset order by record_offset), max(failed_at)
				from waggle.dead_letter where group_name = $1`
			var offsets []int64
			var last time.Time
			group := broker.DestinationGroup + name + "-" + kind
			require.NoError(t, conn.QueryRow(t.Context(), query, group).Scan(&offsets, &last))

			want := map[string][]int64{"limited": {0, 1, 2}, "selective": {3, 4, 5}}
			assert.Equal(t, want[name], offsets, group)
			assert.GreaterOrEqual(t, last.Sub(pushed), least, group)
		}
	}
}

// upload is an object's name, and the time that its upload may take.
type upload struct {
	name    string
	timeout time.Duration
}

// silentBucket reports uploads, and never confirms one.
type silentBucket chan upload

func (b silentBucket) Put(ctx context.Context, o connector.Object) error {
	deadline, _ := ctx.Deadline()
	select {
	case b <- upload{o.Name, time.Until(deadline)}:
	case <-ctx.Done():
	}
	<-ctx.Done()
	return ctx.Err()
}

func (silentBucket) Close() {}

func TestAnArchiveSelectsAndPacesUploadsByItsSettings(t *testing.T) {
	t.Parallel()
	const aboveTheDefault = 17
	plane, bucket := featuretest.New(t), make(silentBucket)
	pushTo(t, plane, broker.DefaultTenant, topicItem("q", "other", "b", "1"))
	for i := range aboveTheDefault {
		pushTo(t, plane, broker.DefaultTenant, topicItem("q", fmt.Sprint("wanted", i), "a", "1"))
	}

	open := func(*connector.Destination) (connector.Bucket, error) { return bucket, nil }
	lead(t, plane, fmt.Sprintf(`destinations: {d: {type: s3, queue: q, bucket: abc, region: unused,
  accessKeyId: a, secretAccessKey: b, flushSeconds: 0.01, delivery: partition,
  topics: [a], concurrency: %d, timeoutMs: 900000}}`, aboveTheDefault), connector.Driver{OpenBucket: open})

	for range aboveTheDefault {
		running := await(t, bucket)
		require.Contains(t, running.name, "/q/wanted")
		require.Greater(t, running.timeout, 5*time.Minute)
	}
}

func TestAnOutboxDeletesRowsInItsOwnDatabase(t *testing.T) {
	t.Parallel()
	plane, other := featuretest.New(t), pgtest.New(t).URL
	table, err := usertable.New(usertable.Outbox, "", nil)
	require.NoError(t, err)
	conn := testkit.ConnectTo(t, other)
	testkit.RunSQL(t, conn, table.DDL())
	testkit.RunSQL(t, conn, `insert into outbox (topic, payload) values ('q', '1')`)

	lead(t, plane, fmt.Sprintf("outboxes: {o: {databaseUrl: %q, after: delete}}", other), connector.Driver{})
	testkit.AwaitSQL(t, conn, "count(*) = 0 from outbox")
	require.Equal(t, []string{"1"}, plane.Consume(t, broker.DefaultTenant, "q"))
}

package host_test

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/connector"
	"waggle/feature/connector/host"
	"waggle/feature/connector/inbound"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
)

const splitSources = `
sources:
  queued: {type: http, queue: q, splitPath: "$[*]", idempotencyKeyPath: $.id, idempotencyKeyHeader: X-Batch}
  pulled: {type: http, consumption: pull, splitPath: "$[*]", idempotencyKeyPath: $.id, aggregateIdPath: $.user}`

func sendBatch(t *testing.T, h host.Spooling, source, body string, headers ...string) inbound.Counts {
	t.Helper()
	reply, err := h.Accept(t.Context(), requestTo(source, body, headers...))
	require.NoError(t, err)
	return *reply.Counts
}

func newSplitting(t *testing.T) (*featuretest.Plane, host.Spooling) {
	plane := featuretest.New(t)
	createInbox(t, plane)
	return plane, newSpooling(t, plane, t.TempDir(), splitSources)
}

func requireText(t *testing.T, plane *featuretest.Plane, want, query string) {
	t.Helper()
	var got string
	require.NoError(t, testkit.ConnectTo(t, plane.URL).QueryRow(t.Context(), query).Scan(&got))
	require.Equal(t, want, got)
}

func TestAnOverlappingBatchStoresItsNewElements(t *testing.T) {
	t.Parallel()
	plane, h := newSplitting(t)

	for _, source := range []string{"queued", "pulled"} {
		first, second := `[{"id":1,"user":"a"}, {"id":2}]`, `[{"id":2}, {"id": 12345678901234567890,"user":"b"}]`
		require.Equal(t, inbound.Counts{Stored: 2}, sendBatch(t, h, source, first, "X-Batch", "b"))
		require.Equal(t, inbound.Counts{Stored: 1, Duplicates: 1}, sendBatch(t, h, source, second, "X-Batch", "c"))
		require.Equal(t, inbound.Counts{}, sendBatch(t, h, source, `[]`))
	}

	want := []string{`{"id":1,"user":"a"}`, `{"id":2}`, `{"id": 12345678901234567890,"user":"b"}`}
	require.Equal(t, want, plane.Consume(t, broker.DefaultTenant, "q"))
	requireText(t, plane, "1 a,2,12345678901234567890 b",
		`select string_agg(concat_ws(' ', idempotency_key, aggregate_id), ',' order by created_at) from inbox`)
}

func TestWhatABodyBecomesCountsAsMemory(t *testing.T) {
	t.Parallel()
	_, h := newSplitting(t)

	batch := func(n int) string { return "[" + strings.Repeat("1,", n-1) + "1]" }
	for name, request := range map[string]inbound.Request{
		"elements": requestTo("queued", batch(1000), "X-Batch", "b"),
		"headers":  requestTo("queued", batch(100), "X-Batch", "b", "tracestate", strings.Repeat("a", 6000)),
		"form":     requestTo("queued", "a="+strings.Repeat("\x01", 100_000), "Content-Type", formType),
	} {
		var err error
		request.Lease, err = inbound.NewMemory(1 << 20).Lease("queued")
		require.NoError(t, err)

		_, err = h.Accept(t.Context(), request)
		require.ErrorIs(t, err, inbound.ErrBusy, name)
	}
}

func TestASharedIDMakesNoElementADuplicateOfAnother(t *testing.T) {
	t.Parallel()
	plane, h := newSplitting(t)

	for _, name := range []string{"X-Batch", "Idempotency-Key", "X-Message-Id"} {
		require.Equal(t, inbound.Counts{Stored: 3}, sendBatch(t, h, "queued", `[1,2,1]`, name, name))
		require.Equal(t, inbound.Counts{Duplicates: 3}, sendBatch(t, h, "queued", `[1,2,1]`, name, name))
		require.Equal(t, inbound.Counts{Stored: 1, Duplicates: 1}, sendBatch(t, h, "queued", `[3,2]`, name, name))
	}
	require.Equal(t, strings.Repeat("1213", 3), strings.Join(plane.Consume(t, broker.DefaultTenant, "q"), ""))
}

func TestABadElementBecomesADeadLetter(t *testing.T) {
	t.Parallel()
	for _, spooled := range []bool{false, true} {
		plane, h := newSplitting(t)
		h.Spool.SetMaintenance(spooled)
		queued, pulled := inbound.Counts{Stored: 2, Rejected: 1}, inbound.Counts{Stored: 1, Rejected: 2}
		if spooled {
			queued = inbound.Counts{Buffered: 2, Rejected: 1}
			pulled = queued
		}

		const batch = `[{"id":1,"text":"\u0000"}, {"no":"id"}, {"id":2}]`
		require.Equal(t, queued, sendBatch(t, h, "queued", batch))
		require.Equal(t, pulled, sendBatch(t, h, "pulled", batch))
		sendBatch(t, h, "queued", batch)
		require.Empty(t, awaitReplayed(t, h).Kept)

		require.Equal(t, []string{`{"id":1,"text":"\u0000"}`, `{"id":2}`}, plane.Consume(t, broker.DefaultTenant, "q"))
		requireText(t, plane, "1", `select count(*)::text from waggle.dead_letter where error like '%no idempotency%'`)
		requireText(t, plane, "dead,dead,pending", `select string_agg(state, ',' order by state) from inbox`)
		requireText(t, plane, base64.StdEncoding.EncodeToString([]byte(`{"no":"id"}`)),
			`select payload->>'base64' from inbox where last_error like '%no idempotency%'`)
	}
}

func TestABatchWithoutAUsableElementIsRefused(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	h := newHost(t, plane, `sources: {s: {type: http, queue: q, splitPath: "$.events[*]", storeHeaders: [X-Long]}}`)
	batch := func(n int) string { return `{"events":[` + strings.Repeat("0,", n-1) + "0]}" }

	_, err := h.Accept(t.Context(), requestTo("s", batch(2)))
	requireRefusal(t, err, 400, "no element of the batch can be stored; the first: the message has no idempotency key")
	_, err = h.Accept(t.Context(), requestTo("s", `{"type":"ping"}`, "Idempotency-Key", "k"))
	requireRefusal(t, err, 400, "splitPath expects a batch")
	_, err = h.Accept(t.Context(), requestTo("s", batch(connector.MaxElements+1), "Idempotency-Key", "k"))
	requireRefusal(t, err, 413, "more than 10000 elements")
	long := strings.Repeat("x", 15_000)
	_, err = h.Accept(t.Context(), requestTo("s", batch(5000), "Webhook-Id", "k", "X-Long", long))
	requireRefusal(t, err, 413, "exceed 64 MiB")

	require.Empty(t, plane.Consume(t, broker.DefaultTenant, "q"))
	requireText(t, plane, "0", `select count(*)::text from waggle.dead_letter`)
}

func TestALongBatchKeepsItsOrderThroughTheSpool(t *testing.T) {
	t.Parallel()
	plane, h := newSplitting(t)
	var want []string
	for i := range 2200 {
		want = append(want, fmt.Sprintf(`{"id":%d}`, i))
	}

	sendBatch(t, h, "queued", "["+strings.Join(want[:1100], ",")+"]")
	h.Spool.SetMaintenance(true)
	require.Equal(t, inbound.Counts{Buffered: 1200}, sendBatch(t, h, "queued", "["+strings.Join(want[1000:], ",")+"]"))
	require.Empty(t, awaitReplayed(t, h).Kept)
	require.Equal(t, want, plane.Consume(t, broker.DefaultTenant, "q"))
}

func TestABrokerSourceFiltersAndSplits(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	s := driveSource(t, plane, `queue: q, splitPath: "$[*]", filter: {exclude: [{header: x-test, exists: true}]}`)
	messages := []connector.Message{
		{Position: "1", Body: []byte(`[1,1,2]`)},
		{Position: "2", Body: []byte(`[9]`), Header: http.Header{"X-Test": {"yes"}}},
		{Position: "3", Body: []byte(`"no batch"`)},
		{Position: "4", Body: []byte(`[2]`)},
	}

	for range 2 {
		require.NoError(t, s.store(t.Context(), messages))
	}
	require.Equal(t, []string{"1", "1", "2", "2"}, plane.Consume(t, broker.DefaultTenant, "q"))
	requireText(t, plane, "1", `select count(*)::text from waggle.dead_letter where error like '%expects a batch%'`)

	status := s.status(t)
	require.Equal(t, []int64{4, 4, 2}, []int64{status.Messages, status.Duplicates, status.Filtered})
}

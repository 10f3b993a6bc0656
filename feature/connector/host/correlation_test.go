package host_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/feature/connector"
	"waggle/feature/connector/inbound"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
)

func requireCorrelated(t *testing.T, plane *featuretest.Plane, want ...string) {
	t.Helper()
	const query = `select array_agg(state || ' ' || regexp_replace(correlation_id, '^[0-9a-f-]{36}$', 'generated')
		order by created_at) from inbox`
	var rows []string
	require.NoError(t, testkit.ConnectTo(t, plane.URL).QueryRow(t.Context(), query).Scan(&rows))
	require.Equal(t, want, rows)
}

func TestASourceFillsTheCorrelationID(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	createInbox(t, plane)
	s := driveSource(t, plane, "consumption: pull")

	require.NoError(t, s.store(t.Context(), []connector.Message{
		{Body: []byte("1"), Header: http.Header{"X-Correlation-Id": {"a\x00\xff"}}},
		{Body: []byte("not JSON"), Header: http.Header{"X-Correlation-Id": {"b"}}},
		{Body: []byte("2")},
	}))
	requireCorrelated(t, plane, "pending a", "dead b", "pending generated")
}

func TestTheSpoolKeepsTheCorrelationID(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	createInbox(t, plane)
	h := newSpooling(t, plane, t.TempDir(), "sources: {s: {type: http, consumption: pull}}")

	h.Spool.SetMaintenance(true)
	for _, request := range [][2]string{{"a", "1"}, {"b", `"\u0000"`}} {
		header := http.Header{"Idempotency-Key": {request[0]}, "X-Correlation-Id": {request[0]}}
		_, err := h.Accept(t.Context(), inbound.Request{Source: "s", Header: header, Body: []byte(request[1])})
		require.NoError(t, err)
	}
	require.EqualValues(t, 2, h.Spool.Status().PendingMessages)

	awaitReplayed(t, h)
	requireCorrelated(t, plane, "pending a", "dead b")
}

func TestAnInboxDestinationFillsTheCorrelationID(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	createInbox(t, plane)
	file := testkit.ConnectorsFile(t, "destinations: {d: {type: inbox, queue: q}}")
	c := testkit.NewClient(t, testkit.StartCluster(t, plane.URL, 1, file).URLs()...)

	_, err := c.Push(t.Context(), []client.Item{
		{Queue: "q", Payload: []byte("1"), Headers: map[string]string{"x-correlation-id": " a\n"}},
		{Queue: "q", Payload: []byte("2")},
	})
	require.NoError(t, err)
	testkit.AwaitSQL(t, testkit.ConnectTo(t, plane.URL), "count(*) = 2 from inbox")
	requireCorrelated(t, plane, "pending a", "pending generated")
}

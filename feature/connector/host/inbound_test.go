package host_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/connector"
	"waggle/feature/connector/host"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
)

func loadFile(t *testing.T, format string, args ...any) *connector.File {
	path := filepath.Join(t.TempDir(), "connectors.yaml")
	require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, format, args...), 0o600))
	file, errs := connector.Load(path, func(string) string { return "" })
	require.Empty(t, errs)
	return file
}

// newHost returns a host that runs nothing in the background.
func newHost(t *testing.T, plane *featuretest.Plane, format string, args ...any) *host.Host {
	h, err := host.New(t.Context(), plane.Env, loadFile(t, format, args...), false)
	t.Cleanup(h.Close)
	require.NoError(t, err)
	return h
}

// receive reports whether the source took the message for a new one.
func receive(t *testing.T, h *host.Host, source, key, body string) bool {
	t.Helper()
	isNew, err := h.Receive(t.Context(), source, http.Header{"Idempotency-Key": {key}}, []byte(body))
	require.NoError(t, err)
	return isNew
}

func TestIdempotencyKeysBelongToOneTenantAndSource(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	const file = "sources: {a: {type: http, queue: q, tenant: %[1]s}, b: {type: http, queue: q, tenant: %[1]s}}"

	for _, tenant := range []uuid.UUID{uuid.New(), uuid.New()} {
		h := newHost(t, plane, file, tenant)
		require.True(t, receive(t, h, "a", "k", "1"))
		require.True(t, receive(t, h, "b", "k", "2"))
		require.False(t, receive(t, h, "a", "k", "3"))
		require.Equal(t, []string{"1", "2"}, plane.Consume(t, tenant, "q"))
	}
	require.Empty(t, plane.Consume(t, broker.DefaultTenant, "q"))
}

func TestAnIdempotencyKeyLastsForItsWindow(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	conn := testkit.ConnectTo(t, plane.URL)
	h := newHost(t, plane, "sources: {s: {type: http, queue: q, dedupWindowDays: 3}}")
	key := strings.Repeat("k", 5000) // only its hash fits a transaction ID

	for _, isNew := range []bool{true, false, true, false} {
		require.Equal(t, isNew, receive(t, h, "s", key, "1"))
		testkit.RunSQL(t, conn, `update waggle.source_key set expires_at = expires_at - interval '2 days'`)
	}
}

func TestRefusedRequestsStoreNothing(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	h := newHost(t, plane, `
sources:
  open: {type: http, queue: q}
  closed: {type: http, queue: q, auth: {type: bearer, token: secret}}
  stream: {type: nats, queue: q, servers: unused, stream: s, durable: d}`)

	for _, test := range []struct{ source, key, body, want string }{
		{"closed", "k", "1", "credentials"},
		{"stream", "k", "1", "no such HTTP source"},
		{"open", "", "1", "no idempotency key"},
		{"open", "k", "{", "not a valid JSON message"},
		{"open", "k", strings.Repeat("x", 16<<20+1), "exceeds 16 MiB"},
	} {
		_, err := h.Receive(t.Context(), test.source, http.Header{"Idempotency-Key": {test.key}}, []byte(test.body))
		require.ErrorContains(t, err, test.want)
	}
	require.Empty(t, plane.Consume(t, broker.DefaultTenant, "q"))
}

package host_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/feature/connector/host"
	"waggle/feature/connector/inbound"
	"waggle/feature/spool"
	"waggle/internal/storage/usertable"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

// newSpooling returns HTTP sources with a running spool in dir.
func newSpooling(t *testing.T, plane *featuretest.Plane, dir, format string, args ...any) host.Spooling {
	h := newHost(t, plane, format, args...)
	s, err := spool.Open(t.Context(), spool.Config{
		Dir: dir, MaxBytes: 1 << 20, Broker: plane.Env.Broker, DB: plane.Env.DB, Logger: zap.NewNop(),
		Sections: host.SpoolSections(loadFile(t, format, args...)),
	})
	require.NoError(t, err)
	t.Cleanup(s.Close)

	s.SetSink(h.Replay)
	s.Start()
	return host.Spooling{Host: h, Spool: s}
}

func accept(t *testing.T, h host.Spooling, source, key, body string) broker.PushStatus {
	t.Helper()
	header := http.Header{"Idempotency-Key": {key}, "X-Event": {"opened"}, "X-Kept": {"é"}}
	status, err := acceptWith(t, h, source, header, []byte(body))
	require.NoError(t, err)
	return status
}

// acceptWith returns the outcome of a request as that of a push.
func acceptWith(
	t *testing.T, h host.Spooling, source string, header http.Header, body []byte,
) (broker.PushStatus, error) {
	reply, err := h.Accept(t.Context(), inbound.Request{Source: source, Header: header, Body: body})
	status, known := map[inbound.Status]broker.PushStatus{
		inbound.Stored: broker.Queued, inbound.Duplicate: broker.Duplicate, inbound.Buffered: broker.Buffered,
	}[reply.Status]
	if !known {
		return broker.Failed, err
	}
	return status, err
}

func awaitReplayed(t *testing.T, h host.Spooling) spool.Status {
	h.Spool.SetMaintenance(false)
	testkit.Eventually(t, "the spool is replayed", func() bool { return h.Spool.Status().PendingMessages == 0 })
	return h.Spool.Status()
}

func TestSpooledRequestsAreDeduplicatedByTheirSource(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	_, err := plane.Env.Broker.Configure(t.Context(), broker.ConfigureRequest{
		Tenant: broker.DefaultTenant, Queue: "q", Options: map[string]any{"dedupWindowSeconds": 0.0},
	})
	require.NoError(t, err)
	h := newSpooling(t, plane, t.TempDir(), "sources: {s: {type: http, queue: q}}")

	require.Equal(t, broker.Queued, accept(t, h, "s", "before", "1"))
	h.Spool.SetMaintenance(true)
	for _, request := range [][2]string{{"before", "0"}, {"during", "2"}, {"during", "0"}, {"last", "3"}} {
		require.Equal(t, broker.Buffered, accept(t, h, "s", request[0], request[1]))
	}
	awaitReplayed(t, h)

	require.Equal(t, broker.Duplicate, accept(t, h, "s", "during", "0"))
	require.Equal(t, []string{"1", "2", "3"}, plane.Consume(t, broker.DefaultTenant, "q"))
}

func TestAnInboxInAnotherDatabaseIsSpooledDuringItsOwnOutage(t *testing.T) {
	t.Parallel()
	plane, application := featuretest.New(t), pgtest.New(t, pgtest.Empty()).URL
	conn, proxy := testkit.ConnectTo(t, application), pgtest.NewProxy(t, application)
	table, err := usertable.New(usertable.Inbox, "", nil)
	require.NoError(t, err)
	testkit.RunSQL(t, conn, table.DDL())
	h := newSpooling(t, plane, t.TempDir(), `
sources:
  queued: {type: http, queue: q}
  pulled:
    {type: http, consumption: pull, databaseUrl: %q, aggregateIdPath: $.id, eventTypeHeader: X-Event,
     storeHeaders: [X-Kept]}`, proxy.URL())

	proxy.Redirect(t, "postgres://"+testkit.FreeAddress(t))
	proxy.Cut()
	require.Equal(t, broker.Buffered, accept(t, h, "pulled", "a", `{"id":7}`))
	require.Equal(t, broker.Buffered, accept(t, h, "pulled", "b", `"\u0000"`))
	require.Equal(t, broker.Queued, accept(t, h, "queued", "a", "1"))

	proxy.Redirect(t, application)
	require.Empty(t, awaitReplayed(t, h).Kept)
	var rows []string
	require.NoError(t, conn.QueryRow(t.Context(), `
		select array_agg(concat_ws(' ', idempotency_key, state, aggregate_id, event_type, headers->>'X-Kept')
			order by idempotency_key) from inbox`).Scan(&rows))
	require.Equal(t, []string{"a pending 7 opened é", "b dead opened é"}, rows)
}

func TestSpooledRequestsAreKeptFromAnotherTenant(t *testing.T) {
	t.Parallel()
	url, dir := featuretest.New(t).URL, t.TempDir()
	const file = "sources: {s: {type: http, queue: q, tenant: %s}}"
	owner, other := uuid.New(), uuid.New()
	start := func(tenant uuid.UUID) (*featuretest.Plane, host.Spooling) {
		plane := featuretest.Open(t, url, nil)
		return plane, newSpooling(t, plane, dir, file, tenant)
	}

	_, h := start(owner)
	h.Spool.SetMaintenance(true)
	require.Equal(t, broker.Buffered, accept(t, h, "s", "k", "1"))
	h.Spool.Close()

	plane, h := start(other)
	kept := awaitReplayed(t, h).Kept
	require.Len(t, kept, 1)
	require.True(t, strings.HasPrefix(kept[0].Reason, `source "s" refused messages: the connectors file has no such`))
	require.Empty(t, plane.Consume(t, other, "q"))
	h.Spool.Close()

	plane, h = start(owner)
	require.Empty(t, awaitReplayed(t, h).Kept)
	require.Equal(t, []string{"1"}, plane.Consume(t, owner, "q"))
}

func TestAnInboxThatCannotBeWrittenHoldsUpNoOtherSource(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	conn := testkit.ConnectTo(t, plane.URL)
	table, err := usertable.New(usertable.Inbox, "waggle.hooks", nil)
	require.NoError(t, err)
	testkit.RunSQL(t, conn, table.DDL())
	h := newSpooling(t, plane, t.TempDir(), `
sources:
  queued: {type: http, queue: q}
  pulled: {type: http, consumption: pull, table: waggle.hooks}`)
	testkit.RunSQL(t, conn, "revoke insert on waggle.hooks from current_user")

	h.Spool.SetMaintenance(true)
	require.Equal(t, broker.Buffered, accept(t, h, "pulled", "a", "1"))
	require.Equal(t, broker.Buffered, accept(t, h, "queued", "a", "2"))
	h.Spool.SetMaintenance(false)
	testkit.Eventually(t, "only the inbox waits", func() bool { return h.Spool.Status().PendingMessages == 1 })
	require.Equal(t, []string{"2"}, plane.Consume(t, broker.DefaultTenant, "q"))

	testkit.RunSQL(t, conn, "grant insert on waggle.hooks to current_user")
	require.Empty(t, awaitReplayed(t, h).Kept)
	testkit.AwaitSQL(t, conn, "exists (select from waggle.hooks)")
}

func TestASourceSpoolsNothingInClearForANewlyEncryptedQueue(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	h := newSpooling(t, plane, t.TempDir(), "sources: {s: {type: http, queue: q}}")
	require.Equal(t, broker.Queued, accept(t, h, "s", "before", "1"))
	h.Spool.SetMaintenance(true)

	peer := featuretest.Open(t, plane.URL, featuretest.Keyring(t))
	peer.Configure(t, "q", map[string]any{"encryptionEnabled": true})
	_, err := acceptWith(t, h, "s", http.Header{"Idempotency-Key": {"after"}}, []byte(`"a secret"`))
	require.Error(t, err)
	require.Zero(t, h.Spool.Status().PendingMessages)
}

package api_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/node"
	"waggle/pg/pgtest"
)

func TestDelayedItemsAreValidatedAndLimited(t *testing.T) {
	allowed := uuid.New()
	s := newFeatureServer(t, node.FeatureLimits{Timers: 2, Tenants: []uuid.UUID{allowed}}, pgtest.Finalized())
	expect := func(fields, push, transaction string) {
		t.Helper()
		items := `"items":[{"queue":"q","payload":1},` + lastValues(`{"queue":"q","payload":2,`+fields+`}`) + `]`
		s.expect(`POST push {`+items+`}`, push)
		s.expect(`POST transaction {"operations":[{"type":"push",`+items+`}]}`, transaction)
	}

	for _, fields := range []string{
		`"delayMs":"5"`, `"delayMs":true`, `"delayMs":1e999`, `"deliverAt":5`, `"deliverAt":"2020-01-01"`,
		`"deliverAt":""`, `"delayMs":1,"deliverAt":"2020-01-01T00:00:00Z"`,
	} {
		expect(fields, `400 …items[1]: set either delayMs`, `400 …"bad_request"…items[1].set either delayMs`)
	}
	expect(`"delayMs":1,"queue":""`, `400 …queue must not be empty`, `400 …queue must not be empty`)
	expect(`"delayMs":1,"transactionId":"`+strings.Repeat("x", 1025)+`"`, `400 …1024 bytes`, `400 …1024 bytes`)
	expect(`"delayMs":7776000001`, `403 …timer_horizon_exceeded`, `403 …timer_horizon_exceeded`)
	expect(`"deliverAt":"2999-01-01T00:00:00Z"`, `403 …90 days`, `403 …90 days`)
	expect(`"delayMs":1,"payload":"`+strings.Repeat("x", 1<<20)+`"`, `413 …payload_too_large`, `413 …payload_too_large`)
	s.expect(`GET pop/queue/q`, `204 `)

	const later = `"delayMs":7776000000`
	expect(later, `201 …"queued"…"failed"…"tenant_limit"…--feature-tenants`, `403 …feature_gated`)

	s.tenant = allowed.String()
	expect(`"delayMs":null,"deliverAt":null`, `201 …"queued"…"queued"`, `200 …"success":true`)
	expect(later, `201 …"queued"…"scheduled","timerKey":"push:`, `200 …"index":1…"scheduled","timerKey":"push:`)
	expect(later, `201 …"queued"…"failed"…"tenant_limit"…--max-timers`, `403 …timers_quota_exceeded`)

	tooMany := strings.Repeat(`{"queue":"q","delayMs":1},`, 256) + `{"queue":"q","delayMs":1}`
	s.expect(`POST transaction {"operations":[{"type":"push","items":[`+tooMany+`]}]}`, `400 …more than 256`)

	s.expect(`POST system/kv-timers {"timersSchedule":false}`, `200 `)
	expect(later, `201 …"queued"…"failed"…switched off`, `403 …timers_disabled`)
}

func TestAWriteOnlyTokenOwnsTheTimerOfItsDelayedPush(t *testing.T) {
	t.Parallel()
	as := startWithTokens(t)
	alice, bob := as("alice", "write-only"), as("bob", "write-only")
	const body = `{"items":[{"queue":"q","transactionId":"t","payload":1,"delayMs":3600000}]}`

	as("carol", "read-only").call(403, http.MethodPost, "push", body)
	_, key, _ := strings.Cut(alice.call(201, http.MethodPost, "push", body), `"timerKey":"`)
	key = strings.TrimSuffix(key, `"}]`)

	require.Contains(t, bob.call(201, http.MethodPost, "push", body), `"duplicate"`)
	require.Contains(t, bob.timers(200, cancelling(key)), `"absent"`)
	require.Contains(t, alice.timers(200, cancelling(key)), `"cancelled"`)
}

func TestTheGoClientSendsDelayedMessages(t *testing.T) {
	t.Parallel()
	config := node.DefaultConfig("test")
	config.DatabaseURL = pgtest.New(t, pgtest.Finalized()).URL
	config.Listen, config.MeshOff, config.DrainDelay = "127.0.0.1:0", true, 0
	config.SpoolDir = t.TempDir()
	n, err := node.New(config, zap.NewNop())
	require.NoError(t, err)
	require.NoError(t, n.Start(t.Context()))
	t.Cleanup(func() { require.NoError(t, n.Stop(context.Background())) })

	for queue, c := range map[string]*client.Client{"http": testkit.NewClient(t, n.URL()), "embedded": n.Client()} {
		t.Run(queue, func(t *testing.T) { sendDelayed(t, c, queue) })
	}

	t.Run("they bypass the spool", func(t *testing.T) {
		switched := testkit.Call(t, http.MethodPost, n.URL()+"/api/v1/system/maintenance", `{"enabled":true}`)
		require.Equal(t, http.StatusOK, switched.Status, switched.Body)

		results, err := n.Client().Push(t.Context(), []client.Item{{Queue: "q"}, {Queue: "q", Delay: time.Hour}})
		require.NoError(t, err)
		require.Equal(t, client.Buffered, results[0].Status)
		require.Equal(t, client.Scheduled, results[1].Status)
	})
}

func sendDelayed(t *testing.T, c *client.Client, queue string) {
	ctx := t.Context()
	supported, err := c.SupportsDelay(ctx)
	require.NoError(t, err)
	require.True(t, supported)

	stream := client.NewStream[int](c, queue, client.WithDelay(time.Hour), client.WithKey("k"))
	for range 2 {
		require.NoError(t, stream.Send(ctx, 1, client.WithTransactionID("a"), client.WithHeader("h", "v"),
			client.WithDeliverAt(time.Now().Add(-time.Minute))))
	}
	fired := testkit.FiredMessages(t, c, queue)
	require.Len(t, fired, 1)
	require.Equal(t, "k", fired[0].Key)
	require.Equal(t, map[string]string{"h": "v"}, fired[0].Headers)

	later, err := stream.Item(ctx, 2, client.WithTransactionID("b"))
	require.NoError(t, err)
	now, err := stream.Item(ctx, 3, client.WithDelay(0))
	require.NoError(t, err)
	require.NoError(t, stream.SendItems(ctx, later, now))
	popped, err := c.Pop(ctx, client.PopRequest{Queue: queue, AutoAck: true})
	require.NoError(t, err)
	require.Len(t, popped.Messages, 1)

	results, err := c.Push(ctx, []client.Item{now, later})
	require.NoError(t, err)
	require.Equal(t, client.Queued, results[0].Status)
	require.Equal(t, client.Duplicate, results[1].Status)
	pending, err := c.Timer(ctx, queue, results[1].TimerKey)
	require.NoError(t, err)
	require.Equal(t, "2", string(pending.Payload))

	_, err = c.Transact(ctx, client.Transaction{Push: []client.Item{later}})
	require.ErrorIs(t, err, client.ErrDuplicate)
	later.TransactionID = "c"
	committed, err := c.Transact(ctx, client.Transaction{Push: []client.Item{later, now, later}})
	require.NoError(t, err)
	for i, want := range []client.PushStatus{client.Scheduled, client.Queued, client.Duplicate} {
		require.Equal(t, want, committed.Push[i].Status)
	}
	require.Equal(t, committed.Push[0].TimerKey, committed.Push[2].TimerKey)
}

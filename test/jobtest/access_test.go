package jobtest

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestAnEncryptedJobNeedsItsTenantARoleAndTheKey(t *testing.T) {
	t.Parallel()
	const (
		secret   = "a signing secret of at least 32 bytes"
		messages = "/api/v1/consumer-groups/g/queues/q/messages"
	)
	database := pgtest.New(t, pgtest.Finalized()).URL
	settings := []string{"JWT_ENABLED=true", "JWT_SECRET=" + secret, "JWT_TENANT_CLAIM=tenant"}
	key := "WAGGLE_ENCRYPTION_KEY=" + strings.Repeat("0123456789abcdef", 4)
	keyless := testkit.NewMember(t, "keyless", database, settings...)
	broker := testkit.NewMember(t, "keyed", database, append(settings, key)...)
	for _, m := range []*testkit.Member{keyless, broker} {
		m.Launch(t)
		m.AwaitListening(t)
	}

	tenant := uuid.NewString()
	reader := testkit.SignToken(t, secret, "read-only", tenant)
	producer := testkit.SignToken(t, secret, "write-only", tenant)
	owner := testkit.SignToken(t, secret, "read-write", tenant)
	otherTenant := testkit.SignToken(t, secret, "admin", uuid.NewString())

	newEncryptedQueue(t, broker, otherTenant)
	q := newEncryptedQueue(t, broker, owner)
	id := q.push("done")[0].MessageID
	ack := q.pop("done")
	ack.Result = new(json.RawMessage(`"confidential"`))
	q.ack(ack)
	q.push("waiting")

	for _, path := range []string{messages + "/status?id=" + id, "/ui/job?queue=q&group=g&partition=p&offset=0"} {
		for token, want := range map[string]int{reader: 200, producer: 403, otherTenant: 404} {
			got := testkit.Call(t, http.MethodGet, broker.URL+path, "", "Authorization", token)
			require.Equal(t, want, got.Status, "%s: %s", path, got.Body)
			require.Equal(t, token == reader, strings.Contains(got.Body, "confidential"), path)
		}

		require.NotContains(t, testkit.Call(t, http.MethodGet, broker.URL+path, "").Body, "confidential")

		got := testkit.Call(t, http.MethodGet, keyless.URL+path, "", "Authorization", reader)
		require.Equal(t, http.StatusServiceUnavailable, got.Status, got.Body)
		require.Contains(t, got.Body, "--encryption-keys-file")
	}

	const button = "/ui/do?action=cancel-job&queue=q&group=g&partition=p&offset=1"
	for path, body := range map[string]string{messages + "/cancel": `{"partition":"p","offset":1}`, button: ""} {
		for token, want := range map[string]int{reader: 403, producer: 403, otherTenant: 404} {
			got := testkit.Call(t, http.MethodPost, broker.URL+path, body, "Authorization", token)
			require.Equal(t, want, got.Status, "%s: %s", path, got.Body)
		}
	}
	q.status(q.named("waiting"), client.JobUnread)

	testkit.Call(t, http.MethodPost, broker.URL+button, "", "Authorization", owner)
	q.status(q.named("waiting"), client.JobCancelled)
}

// newEncryptedQueue creates the queue q and its group g, with history, for the token's tenant.
func newEncryptedQueue(t *testing.T, m *testkit.Member, token string) jobQueue {
	c := testkit.NewClientOf(t, client.Config{URLs: []string{m.URL}, Token: token})
	q := jobQueue{t: t, client: c, name: "q", group: "g"}
	q.configure(map[string]any{"encryptionEnabled": true})

	_, err := c.ConfigureGroup(t.Context(), client.ConfigureGroupRequest{
		Queue: q.name, Group: q.group, Delivery: client.PerKey, HistorySeconds: new(3600),
	})
	require.NoError(t, err)
	return q
}

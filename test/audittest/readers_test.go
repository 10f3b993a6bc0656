package audittest

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
)

func (f *fixture) testDashboard(t *testing.T) {
	const queue, controls = "<b>bold", "\u009b2J\u202e"
	w := &httpWalk{fixture: f, t: t}
	w.records("POST configure", `{"queue":"`+queue+`"}`, "queue.create [^;]*")

	headers := []string{"Authorization", "Bearer " + f.operator, "X-Forwarded-For", "<i>\xff" + controls}
	testkit.Call(t, http.MethodPost, f.broker.URL+"/ui/do?action=pause&queue="+url.QueryEscape(queue), "", headers...)
	f.expect(t, "dashboard", "queue.configure <b>bold/<b>bold paused: false -> true")

	page := testkit.Call(t, http.MethodGet, f.broker.URL+"/ui/audit?since=1h", "", headers...).Body
	require.Contains(t, page, "dashboard 127.0.0.1 (for &lt;i&gt;")
	require.Contains(t, page, "paused: false -&gt; true")
	require.NotContains(t, page, queue)

	printed := run(t, nil, "audit", "--url", f.broker.URL, "--token", f.admin, "--queue", queue, "--since", "1h")
	require.Regexp(t, `^TIME.*\n.*test +dashboard .*paused: false -> true\n.*queue.create.*\n$`, printed)
	require.NotContains(t, printed+f.broker.Log.String(), "\u009b")
}

func (f *fixture) testReaders(t *testing.T) {
	list := func(c *client.Client, query client.AuditQuery) []client.AuditEntry {
		page, err := c.Audit(t.Context(), query)
		require.NoError(t, err)
		return page.Rows
	}

	for _, role := range []string{"read-only", "read-write"} {
		_, err := f.clientOf(t, testkit.SignToken(t, jwtSecret, role, "*")).Audit(t.Context(), client.AuditQuery{})
		require.ErrorIs(t, err, client.ErrForbidden)
	}

	switches := client.AuditQuery{Action: "cluster.switch"}
	require.NotEmpty(t, list(f.client, switches))
	require.Empty(t, list(f.clientOf(t, f.admin), switches))

	other := f.clientOf(t, testkit.SignToken(t, jwtSecret, "admin", uuid.NewString()))
	_, err := other.Configure(t.Context(), client.Configuration{Queue: "theirs"})
	require.NoError(t, err)
	require.Len(t, list(other, client.AuditQuery{}), 1)
	require.Empty(t, f.fresh(t))

	w := &httpWalk{fixture: f, t: t}
	for _, query := range []string{"after=x", "since=x", "maxAgeSeconds=-1", "limit=x"} {
		require.Equal(t, http.StatusBadRequest, w.send("GET audit?"+query, "").Status, query)
	}
	require.JSONEq(t, `{"rows":[],"truncated":false,"nextAfter":""}`, w.send("GET audit?queue=%00%ff", "").Body)
}

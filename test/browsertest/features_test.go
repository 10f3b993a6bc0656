package browsertest_test

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestDashboardManagesTimersSchedulesAndKeys(t *testing.T) {
	t.Parallel()
	ctx, database := t.Context(), pgtest.New(t, pgtest.Finalized()).URL
	m := testkit.StartCluster(t, database, 1)[0]
	b, c := openTab(t, m.URL+"/ui/"), testkit.NewClient(t, m.URL)
	confirm := func(label string) { b.click(label); b.click(label) }

	_, err := c.Timers(ctx, client.TimerAfter("stuck", time.Hour, client.Item{Queue: "new", TransactionID: "t", Payload: []byte(`{"n":1}`)}))
	require.NoError(t, err)
	require.Equal(t, 409, testkit.PostInbound(t, m.URL+"/ui/do?action=retry-timer&queue=new&key=stuck", ""))
	testkit.RunSQL(
		t,
		testkit.Connections(t, database, 1)[0],
		`update waggle.timer set deliver_at = now(), due_at = null, last_error = 'no room'`,
	)
	b.open("")
	b.click("1 timer could not be fired")
	b.click("1")
	b.click("stuck")
	b.shows(`(?s)"n": 1.*dead.*no room`)
	confirm("Retry timer")
	fired := testkit.ReceiveMessages(t, c, "new", 1)[0]

	// The ID of a timer's message does not encode its position.
	b.open("messages?queue=new")
	b.click(fired.CreatedAt.UTC().Format(time.DateTime))
	b.shows(`(?s)"n": 1.*` + fired.ID)

	_, err = c.PutSchedule(ctx, client.Schedule{Name: "s", Cron: "@yearly", Queue: "q", Payload: []byte(`[7]`), Headers: map[string]string{"h": "v"}})
	require.NoError(t, err)
	b.open("schedules")
	b.click("s")
	confirm("Pause")
	b.shows(`(?s)7.*Next run\s+paused.*Header h\s+v`)
	confirm("Resume")
	b.shows(`Next run\s+\d{4}-01-01`)
	confirm("Delete schedule")
	b.shows("No schedules")

	put := func(value string) {
		_, err := c.KV(ctx, client.KVPut("n", "k", json.RawMessage(`"`+value+`"`)))
		require.NoError(t, err)
	}
	put(strings.Repeat("x", 500) + "end")
	b.open("kv?namespace=n")
	b.click("k")
	b.shows("xend")
	b.click("Delete key")
	put("changed")
	b.click("Delete key")
	b.shows("has changed")
	b.open("key?namespace=n&key=k")
	confirm("Delete key")
	b.shows("No keys found")
	for page, feature := range map[string]client.Feature{"kv": client.FeatureKV, "ephemeral": client.FeatureEphemeral} {
		require.NoError(t, c.Admin().SwitchFeature(ctx, feature, false))
		b.open(page)
		b.shows("Not available: .*switched off")
	}
}

func TestAMessageIDFindsItsMessageWithinTheTenant(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	m := testkit.StartCluster(t, database, 1, "QUEEN_TENANCY_HEADER=true", "QUEEN_KV_TRUSTED_PROXY=true")[0]
	item := client.Item{Queue: "q", Partition: "p", TransactionID: "t", Payload: []byte(`"found it"`)}
	pushed, err := testkit.NewClient(t, m.URL).Push(t.Context(), []client.Item{item})
	require.NoError(t, err)
	route, id := m.URL+"/api/v1/resources/messages/", pushed[0].MessageID
	require.Regexp(
		t,
		`^\{"queue":"q","partition":"p","partitionId":"[0-9a-f-]{36}","transactionId":"t"\}$`,
		string(testkit.Call(t, "GET", route+id, "").Body),
	)
	require.Equal(t, 404, testkit.Call(t, "GET", route+id, "", client.TenantHeader, uuid.NewString()).Status)
	for _, unknown := range []string{"t", uuid.NewString(), uuid.Must(uuid.NewV7()).String()} {
		require.Equal(t, 404, testkit.Call(t, "GET", route+unknown, "").Status)
	}
	b := openTab(t, m.URL+"/ui/")
	b.open("messages?id=" + url.QueryEscape(id))
	b.shows("found it")
}

func TestTheQueuePageLeavesManyPartitionsToTheGroupPage(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	m := testkit.StartCluster(t, database, 1)[0]
	c := testkit.NewClient(t, m.URL)
	_, err := c.Push(t.Context(), []client.Item{{Queue: "q", Partition: "busy"}, {Queue: "q", Partition: "busy"}})
	require.NoError(t, err)
	_, err = c.Pop(t.Context(), client.PopRequest{Queue: "q", Group: "g", Mode: "all", Batch: 1})
	require.NoError(t, err)
	page := func(name string) string { return string(testkit.RawCall(t, m, "GET", "/ui/"+name).Body) }
	require.Contains(t, page("queue?queue=q"), ">busy<")

	testkit.RunSQL(
		t,
		testkit.Connections(t, database, 1)[0],
		`insert into waggle.partition (queue_id, name) select id, i from waggle.queue, generate_series(1, 10000) i`,
	)
	require.Regexp(t, `Pending</dt><dd>2</dd>.*Partitions</dt><dd>10,001</dd>`, page("queue?queue=q"))
	require.NotContains(t, page("queue?queue=q"), ">busy<")
	require.Contains(t, page("group?queue=q&group=g"), ">busy<")
}

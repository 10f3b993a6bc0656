package browsertest_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/golang-jwt/jwt/v5"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// markup adds an element of class "injected" wherever it is not escaped.
const markup = `'"></textarea></title><i class=injected>&?#%/`

func TestDashboardManagesAQueue(t *testing.T) {
	ctx, database := t.Context(), pgtest.New(t, pgtest.Finalized()).URL
	m := testkit.StartCluster(t, database, 1, "METRICS_FLUSH_MS=1s")[0]
	b, c, name := openTab(t, m.URL+"/ui/"), testkit.NewClient(t, m.URL), url.QueryEscape(markup)
	pop := func() *client.PopAnswer {
		got, err := c.Pop(ctx, client.PopRequest{Queue: markup, Group: markup, Mode: "all", Batch: 10, Wait: true})
		require.NoError(t, err)
		return got
	}
	reject := func(got *client.PopAnswer) {
		ack := got.Messages[0].Ack()
		ack.Status, ack.Error = client.DeadLetter, markup
		_, err := c.Ack(ctx, markup, ack)
		require.NoError(t, err)
	}
	confirm := func(label string) { b.click(label); b.click(label); b.shows("(The|1) .* (was|were) ") }
	selectLetters := func() { b.open("dead-letters"); b.evaluate(`document.querySelector("#all").click(); ""`) }

	b.open("../")
	b.shows("waggle push orders")
	b.click("Queues")
	b.click("Push a message")
	for _, field := range []string{"queue", "key", "id", "payload"} {
		b.fill(field, markup)
	}
	b.click("Push a message")
	b.shows("not valid JSON")
	payload := json.RawMessage(fmt.Sprintf(`{"n":12345678901234567890.10,"s":%q}`, markup))
	b.fill("payload", string(payload))
	b.click("Push a message")
	b.open("messages?queue=" + name)
	b.fill("id", markup)
	b.click("Search")
	b.shows(`"n": 12345678901234567890\.10`)
	reject(pop())

	_, err := c.Transact(ctx, client.Transaction{
		Push: []client.Item{{Queue: "other", Partition: markup, TransactionID: "t", Headers: map[string]string{"h": markup}}},
		KV:   []client.KVOp{client.KVPut("n", markup, payload)}, Timers: []client.TimerOp{client.TimerAfter(markup, time.Hour, client.Item{Queue: markup})},
	})
	require.NoError(t, cmp.Or(err, c.Ephemeral(markup).Push(ctx, "", payload)))
	_, err = c.PutSchedule(ctx, client.Schedule{Name: markup, Cron: "@yearly", Queue: markup})
	require.NoError(t, err)
	conn := testkit.Connections(t, database, 1)[0]
	testkit.RunSQL(t, conn, `insert into waggle.outbox (topic, payload, last_error) values ($1, '1', $1)`, markup)
	group := "group?queue=" + name + "&group=" + name
	for i, page := range []string{
		"", "queues", "queue?queue=" + name, "messages", "messages?queue=other&id=t", "groups", group, "dead-letters", "dead-letter?id=1", "do?action=replay&selected=1", "timers?queue=" + name,
		"timers", "timer?queue=" + name + "&key=" + name, "schedule?name=" + name, "key?namespace=n&key=" + name, "schedules", "kv?namespace=n", "ephemeral", "connectors", "do?action=options&queue=" + name,
	} {
		_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
			Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: []string{"light", "dark"}[i%2]}},
		})
		require.NoError(t, err)
		b.open(page)
		require.Empty(t, b.evaluate(`document.querySelector(".injected, #error")?.outerHTML ?? ""`), page)
		b.shows("<i class=injected>")
		b.checkAccessibility()
	}
	b.fill("new.leaseTime", "77")
	b.fill("new.deadLetterRetentionSeconds", "600")
	b.click("Save options")
	m.Log.Await(t, "deadLetterRetentionSeconds:600 leaseTime:77")

	selectLetters()
	b.click("Replay selected")
	b.click("Replay")
	b.shows("No dead letters")
	reject(pop())
	selectLetters()
	b.click("Delete selected")
	b.click("Delete dead letters")
	b.shows("No dead letters")

	b.open(group)
	b.click("Seek")
	b.fill("to", "beginning")
	b.click("Seek")
	require.Len(t, pop().Messages, 1, "a replay for one group appends nothing")

	b.open("timers?queue=" + name)
	confirm("Cancel timer")
	b.open("queue?queue=" + name)
	confirm("Pause")
	confirm("Purge")
	queue, err := c.Queue(ctx, markup)
	require.NoError(t, err)
	require.Equal(t, "77 true 0", fmt.Sprint(queue.Options["leaseTime"], queue.Options["paused"], queue.Totals.Pending))
	confirm("Delete queue")
	b.shows("1 found")
	require.Equal(t, "Up to 1 per minute", b.evaluate(`document.querySelector(".spark title").textContent`))
}

func TestDashboardShowsFailures(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	server := pgtest.NewServer(t, nil)
	c := testkit.StartCluster(t, pgtest.New(t, pgtest.On(server)).URL, 2)
	c.AwaitMesh(t)
	leader, _, _ := c.AwaitLeader(t, c[0], 0)
	survivor := c.Others(leader)[0]
	b := openTab(t, survivor.URL+"/ui/")
	b.open("tasks")
	b.shows("Tasks are listed once the upgrade is finalized")
	b.open("cluster")
	b.shows(leader.Name + ` \(leader\)`)
	b.shows("waggle migrate finalize")
	b.checkAccessibility()
	leader.Kill()
	b.shows(survivor.Name + ` \(leader\)`)
	b.shows(leader.Name + `\s+(suspect|dead)`)
	b.open("queues")
	server.Stop()
	defer server.Start()
	b.shows("data is stale.*database may be down")
}

func TestDashboardEnforcesRolesBehindAProxyWithAPrefix(t *testing.T) {
	t.Parallel()
	const secret = "a long and random secret for this test"
	tenant, database := uuid.NewString(), pgtest.New(t, pgtest.Finalized()).URL
	settings := []string{"JWT_ENABLED=true", "JWT_SECRET=" + secret, "JWT_TENANT_CLAIM=org"}
	urls := testkit.StartCluster(t, database, 2, settings...).URLs()
	token := func(role, tenant string) string {
		signed, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"role": role, "org": tenant}).SignedString([]byte(secret))
		require.NoError(t, err)
		return signed
	}
	for queue, owner := range map[string]string{"mine": tenant, "theirs": uuid.NewString()} {
		_, err := testkit.NewClientOf(t, client.Config{URLs: urls, Token: token("admin", owner)}).
			Push(t.Context(), []client.Item{{Queue: queue}})
		require.NoError(t, err)
	}
	var turn atomic.Int64
	proxy := httptest.NewServer(http.StripPrefix("/tools/waggle", &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		target, _ := url.Parse(urls[turn.Add(1)%2])
		r.SetURL(target)
	}}))
	t.Cleanup(proxy.Close)
	b := openTab(t, proxy.URL+"/tools/waggle/ui/")
	b.open("queues")
	for _, attempt := range []string{"invalid", token("read-only", tenant)} {
		b.fill("token", attempt)
		b.click("Sign in")
	}
	b.shows("1 found")
	require.Equal(t, "401", b.evaluate(`fetch("../api/v1/resources/queues").then(r => r.status + document.cookie)`))
	b.click("mine")
	require.Empty(t, b.evaluate(`document.querySelector("a[href^='./do']")?.href ?? ""`), "no action is offered")
	b.open("do?action=delete-queue&queue=mine")
	b.shows("Not permitted")
	b.click("Cluster")
	b.shows("Not permitted")
	b.click("Overview")
	b.shows(`Overview\s+Queues\s+1`)
	b.click("Sign out")
	b.shows("Paste a JWT")
	require.Equal(
		t,
		403,
		testkit.PostInbound(
			t,
			urls[0]+"/ui/do?action=purge&queue=mine",
			"",
			"Cookie",
			"waggle_dashboard="+token("admin", tenant),
			"Sec-Fetch-Site",
			"same-site",
		),
	)
}

func TestDashboardCanBeTurnedOff(t *testing.T) {
	t.Parallel()
	m := testkit.StartCluster(t, pgtest.New(t).URL, 1, "WAGGLE_DASHBOARD=off")[0]
	for _, path := range []string{"/", "/ui/"} {
		require.Equal(t, 404, testkit.RawCall(t, m, http.MethodGet, path).Status)
	}
}

func TestDashboardActsOnTheSelectedDeadLettersInOrder(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	m := testkit.StartCluster(t, database, 1, "QUEEN_TENANCY_HEADER=true", "QUEEN_KV_TRUSTED_PROXY=true")[0]
	ctx, c := t.Context(), testkit.NewClient(t, m.URL)
	_, err := c.Configure(ctx, client.Configuration{Queue: "q", Options: map[string]any{"dedupWindowSeconds": 0}})
	require.NoError(t, err)
	var want []string
	for i := range 30 {
		want = append(want, fmt.Sprint(i))
		_, err := c.Push(ctx, []client.Item{{Queue: "q", TransactionID: "same", Payload: []byte(want[i])}})
		require.NoError(t, err)
		got, err := c.Pop(ctx, client.PopRequest{Queue: "q", Wait: true})
		require.NoError(t, err)
		ack := got.Messages[0].Ack()
		ack.Status = client.DeadLetter
		_, err = c.Ack(ctx, "", ack)
		require.NoError(t, err)
	}
	for _, method := range []string{http.MethodGet, http.MethodDelete} {
		require.Equal(
			t,
			404,
			testkit.Call(t, method, m.URL+"/api/v1/dlq/1", "", client.TenantHeader, uuid.NewString()).Status,
		)
		require.Equal(t, 404, testkit.Call(t, method, m.URL+"/api/v1/dlq/x", "").Status)
	}
	b := openTab(t, m.URL+"/ui/")
	b.open("dead-letter?id=1")
	b.shows(`Payload\s+0\s`)
	b.click("Delete dead letters")
	b.click("Delete dead letters")
	require.NotContains(t, b.evaluate("document.body.innerText"), "Older")
	b.click("Replay these 29")
	b.click("Replay")
	require.Equal(t, want[1:], testkit.PayloadsByKey(testkit.ReceiveMessages(t, c, "q", 29))[""])
	require.Equal(t, 404, testkit.PostInbound(t, m.URL+"/ui/do?action=replay&selected=2", ""))

	b.open("do?action=pop-maintenance&turn=on")
	b.click("Switch pop maintenance")
	b.shows("All pops are paused")
}

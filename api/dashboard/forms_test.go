package dashboard_test

import (
	"context"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

var (
	hiddenField = regexp.MustCompile(`<input type="hidden" name="([^"]*)" value="([^"]*)">`)
	keySecret   = regexp.MustCompile(`wgk_\w+`)
)

// desk is an admin with an API key, a browser without JavaScript, and three brokers behind one address.
type desk struct {
	operator
	brokers testkit.Cluster
	token   string
}

// filledForm is a form as a browser would submit it.
type filledForm struct {
	page   string
	values url.Values
}

func TestFormsInACluster(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	token := testkit.APIKey(t, database, "create", "root", "--role=admin")
	brokers := testkit.StartCluster(t, database, 3, "--api-keys")

	for name, test := range map[string]func(desk){
		"pushes once": pushesOnce, "runs a schedule once": runsAScheduleOnce, "rotates a key once": rotatesAKeyOnce,
		"creates, purges and deletes once": createsPurgesAndDeletesOnce, "retries a refused form": retriesARefusedForm,
		"finishes an abandoned request": finishesAnAbandonedRequest, "refuses hidden spaces": refusesHiddenSpaces,
		"counts pending replays": countsPendingReplays, "refuses encryption": refusesEncryptionWithoutAKey,
		"reports what is gone": reportsWhatIsGone, "words errors": beginsNoErrorWithACode,
		"ends a revoked key's session": endsTheSessionOfARevokedKey,
	} {
		t.Run(name, func(t *testing.T) {
			c := testkit.NewClientOf(t, client.Config{URLs: brokers.URLs()[:1], Token: token})
			test(desk{operator{T: t, broker: brokers[0], client: c, database: database}, brokers, token})
		})
	}
}

func TestARepeatedPushDuringAnOutageIsStoredOnce(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	proxy := pgtest.NewProxy(t, database)
	brokers := testkit.StartCluster(t, proxy.URL(), 1, "WAGGLE_SPOOL_DIR="+t.TempDir())
	d := desk{operator: operator{T: t, client: testkit.NewClient(t, brokers[0].URL)}, brokers: brokers}
	d.setOptions("orders", nil)
	form, _ := d.openForm("push", "queue", "orders", "payload", "1")
	form.page = "do?action=push&back=./sign-in" // this page needs no database

	proxy.Blackhole(true)
	proxy.Cut()
	d.succeedsEverywhere(form, "The message was accepted.")

	// The spool is drained in order, so the last message arrives after any copy of the first.
	_, err := d.client.Push(t.Context(), []client.Item{{Queue: "orders", TransactionID: "last"}})
	require.NoError(t, err)
	proxy.Blackhole(false)
	proxy.Cut()
	testkit.AwaitSQL(t, testkit.ConnectTo(t, database), `exists (select from waggle.segment)`)
	require.Equal(t, "last", testkit.ReceiveMessages(t, d.client, "orders", 2)[1].TransactionID)
}

func (d desk) request(ctx context.Context, broker int, method, page, body string) (testkit.Response, error) {
	return testkit.TryCall(ctx, method, d.brokers[broker].URL+"/ui/"+page, body,
		"Cookie", "waggle_dashboard="+d.token, "Content-Type", "application/x-www-form-urlencoded")
}

func (d desk) get(broker int, page string) testkit.Response {
	d.Helper()
	got, err := d.request(d.Context(), broker, http.MethodGet, page, "")
	require.NoError(d, err)
	return got
}

// openForm returns an action's form with its hidden fields and the pairs of names and values, and the page's text.
func (d desk) openForm(action string, pairs ...string) (filledForm, string) {
	d.Helper()
	page := "do?back=./api-keys&action=" + action
	got := d.get(0, page)
	require.Equal(d, http.StatusOK, got.Status, got.Body)
	return filledForm{page: page}.with(got.Body, pairs...), textOf(got)
}

// with takes the hidden fields from a page.
func (f filledForm) with(body string, pairs ...string) filledForm {
	f.values = url.Values{}
	for _, field := range hiddenField.FindAllStringSubmatch(body, -1) {
		f.values.Set(field[1], html.UnescapeString(field[2]))
	}
	for pair := range slices.Chunk(pairs, 2) {
		f.values.Set(pair[0], pair[1])
	}
	return f
}

func textOf(got testkit.Response) string {
	return html.UnescapeString(tagsAndSpaces.ReplaceAllString(got.Body, " "))
}

func (d desk) post(broker int, f filledForm) testkit.Response {
	d.Helper()
	got, err := d.request(d.Context(), broker, http.MethodPost, f.page, f.values.Encode())
	assert.NoError(d, err)
	return got
}

// confirm opens and submits a form, and returns the text of the resulting page.
func (d desk) confirm(status int, action string, pairs ...string) string {
	d.Helper()
	form, _ := d.openForm(action, pairs...)
	got := d.post(0, form)
	require.Equal(d, status, got.Status, textOf(got))
	return textOf(got)
}

// postEverywhere submits a form twice to each broker, all at once.
func (d desk) postEverywhere(f filledForm) []string {
	pages := make([]string, 2*len(d.brokers))
	var posts sync.WaitGroup
	for i := range pages {
		posts.Go(func() { pages[i] = textOf(d.post(i%len(d.brokers), f)) })
	}
	posts.Wait()
	return pages
}

func (d desk) succeedsEverywhere(f filledForm, notice string) {
	d.Helper()
	for _, page := range d.postEverywhere(f) {
		require.Contains(d, page, notice)
	}
}

func (d desk) setOptions(queue string, options map[string]any) {
	d.Helper()
	_, err := d.client.Configure(d.Context(), client.Configuration{Queue: queue, Options: options})
	require.NoError(d, err)
}

func (d desk) storedIn(queue string) int64 {
	d.Helper()
	state, err := d.client.Delivery(d.Context(), client.DeliveryQuery{Queue: queue})
	require.NoError(d, err)
	return state.Pending
}

func pushesOnce(d desk) {
	d.setOptions("once", map[string]any{"dedupWindowSeconds": 0})
	form, _ := d.openForm("push", "queue", "once", "payload", "1")
	d.succeedsEverywhere(form, "The message was accepted.")
	require.EqualValues(d, 1, d.storedIn("once"))

	form.values.Set("payload", "2")
	d.succeedsEverywhere(form, "The message was accepted.")
	require.EqualValues(d, 2, d.storedIn("once"), "an edited form is another message")

	d.confirm(200, "push", "queue", "once", "payload", "2")
	require.EqualValues(d, 3, d.storedIn("once"), "so is a form that was opened again")
}

func runsAScheduleOnce(d desk) {
	_, err := d.client.PutSchedule(d.Context(), client.Schedule{Name: "report", Cron: "@yearly", Queue: "reports"})
	require.NoError(d, err)
	form, _ := d.openForm("run-schedule&name=report")
	d.succeedsEverywhere(form, "The message was scheduled.")

	testkit.AwaitSQL(d, testkit.Connections(d.T, d.database, 1)[0], `not exists (select from waggle.timer)`)
	require.EqualValues(d, 1, d.storedIn("reports"))
}

func rotatesAKeyOnce(d desk) {
	d.confirm(200, "create-api-key", "name", "rotated", "role", "read-only")
	form, _ := d.openForm("rotate-api-key&name=rotated", "minutes", "0")
	pages := strings.Join(d.postEverywhere(form), "\n")

	require.Len(d, keySecret.FindAllString(pages, -1), 1)
	require.Equal(d, 5, strings.Count(pages, "already been submitted"))
	d.token = keySecret.FindString(pages)
	testkit.Eventually(d, "the secret that was shown works", func() bool {
		return strings.Contains(d.get(0, "queues").Body, "<h1>Queues</h1>")
	})
}

func createsPurgesAndDeletesOnce(d desk) {
	create, _ := d.openForm("create-queue", "queue", "brief")
	d.succeedsEverywhere(create, "The queue was created.")

	purge, _ := d.openForm("purge&queue=brief")
	d.succeedsEverywhere(purge, "The queue was purged.")
	d.confirm(200, "push", "queue", "brief", "payload", "1")
	d.succeedsEverywhere(purge, "The queue was purged.")
	require.EqualValues(d, 1, d.storedIn("brief"))

	remove, _ := d.openForm("delete-queue&queue=brief")
	d.succeedsEverywhere(remove, "The queue was deleted.")
}

func retriesARefusedForm(d desk) {
	d.setOptions("taken", nil)
	form, _ := d.openForm("create-queue", "queue", "taken")
	require.Equal(d, http.StatusConflict, d.post(0, form).Status)

	d.confirm(200, "delete-queue&queue=taken")
	require.Contains(d, textOf(d.post(1, form)), "The queue was created.")
	require.Zero(d, d.storedIn("taken"))
}

// A browser abandons its first request at the second click.
func finishesAnAbandonedRequest(d desk) {
	form, _ := d.openForm("create-queue", "queue", "abandoned")
	conns := testkit.Connections(d.T, d.database, 2)
	testkit.RunSQL(d, conns[0], `begin`)
	testkit.RunSQL(d, conns[0], `lock waggle.queue in share mode`)

	ctx, abandon := context.WithCancel(d.Context())
	var first sync.WaitGroup
	first.Go(func() {
		_, err := d.request(ctx, 0, http.MethodPost, form.page, form.values.Encode())
		assert.ErrorIs(d, err, context.Canceled)
	})
	testkit.AwaitSQL(d, conns[1], `exists (select from pg_stat_activity
		where datname = current_database() and wait_event = 'relation' and query like '%insert into waggle.queue%')`)
	abandon()
	first.Wait()
	testkit.RunSQL(d, conns[0], `commit`)
	testkit.AwaitSQL(d, conns[1], `exists (select from waggle.queue where name = 'abandoned')`)

	require.Contains(d, textOf(d.post(1, form)), "The queue was created.")
	require.Zero(d, d.storedIn("abandoned"))
}

func refusesHiddenSpaces(d desk) {
	d.setOptions("named", nil)
	valid := []string{"queue", "named", "name", "n", "cron", "@yearly", "payload", "1", "role", "admin"}
	for action, fields := range map[string][]string{
		"push": {"queue", "key", "id"}, "create-queue": {"queue"}, "create-schedule": {"name", "queue", "key"},
		"create-api-key": {"name"}, "options&queue=named": {"new.defaultPartition"}, "seek&group=g": {"partition"},
	} {
		for _, field := range fields {
			for _, name := range []string{"named ", " named", "named\u00a0", "named\u200b"} {
				page := d.confirm(400, action, append(slices.Clone(valid), field, name)...)
				require.Contains(d, page, "begins or ends with a space", "%s %s %q", action, field, name)
			}
		}
	}

	d.setOptions("padded ", nil)
	d.confirm(200, "push&queue=padded+", "queue", "padded ", "payload", "1")
	require.EqualValues(d, 1, d.storedIn("padded "), "the page of such a queue can push to it")
}

// replayPending leaves pending replays in a partition, for group g.
func (d desk) replayPending(queue, partition string, count int) {
	d.Helper()
	items := slices.Repeat([]client.Item{{Queue: queue, Partition: partition, Payload: []byte("1")}}, count)
	_, err := d.client.Push(d.Context(), items)
	require.NoError(d, err)

	got, err := d.client.Pop(d.Context(), client.PopRequest{
		Queue: queue, Partition: partition, Group: "g", Delivery: client.PerMessage, Batch: count, Wait: true,
	})
	require.NoError(d, err)
	require.Len(d, got.Messages, count)
	for _, m := range got.Messages {
		ack := m.Ack()
		ack.Status = client.DeadLetter
		d.ack("g", ack)
	}

	replay := client.ReplayManyRequest{Queue: queue, Scope: client.ScopeGroup}
	_, err = d.client.ReplayDeadLetters(d.Context(), replay)
	require.NoError(d, err)
}

func countsPendingReplays(d desk) {
	d.fill("replayed", "g", client.PerMessage)
	d.fill("replayed", "idle", client.PerMessage)
	d.replayPending("replayed", "a", 30)
	d.replayPending("replayed", "b", 2)
	for action, count := range map[string]string{
		"purge": "32", "delete-queue": "32", "delete-group&group=g": "32", "seek&group=g": "32",
		"seek&group=g&partition=a": "30", "seek-message&group=g&partition=b&offset=0": "2", "seek&group=idle": "0",
	} {
		_, page := d.openForm(action + "&queue=replayed")
		require.Contains(d, page, "Pending replays "+count+" ", action)
	}

	form, _ := d.openForm("purge&queue=replayed")
	d.replayPending("replayed", "c", 1)
	refused := d.post(1, form)
	require.Equal(d, http.StatusConflict, refused.Status)
	require.Contains(d, textOf(refused), "Pending replays 33 ")
	require.Contains(d, textOf(d.post(2, form.with(refused.Body))), "The queue was purged.")
}

func refusesEncryptionWithoutAKey(d desk) {
	d.setOptions("plain", nil)
	form, _ := d.openForm("options&queue=plain")
	for name, values := range form.values {
		if option, isOld := strings.CutPrefix(name, "old."); isOld {
			form.values["new."+option] = values
		}
	}
	form.values.Set("new.encryptionEnabled", "true")
	got := d.post(0, form)
	require.Equal(d, http.StatusBadRequest, got.Status)
	require.Contains(d, textOf(got), "--encryption-keys-file")
	d.confirm(200, "push", "queue", "plain", "payload", "1")

	// A broker with a key has turned it on.
	testkit.RunSQL(d, testkit.Connections(d.T, d.database, 1)[0], `update waggle.queue
		set options = options || '{"encryptionEnabled": true}', version = version + 1 where name = 'plain'`)
	page := d.confirm(503, "push", "queue", "plain", "payload", "1")
	require.Contains(d, page, "this broker has no key")
	require.NotContains(d, page, "database")
	d.setOptions("plain", map[string]any{"encryptionEnabled": true, "leaseTime": 9})
}

func reportsWhatIsGone(d desk) {
	d.fill("gone", "g", client.PerKey, "p")
	var forms []filledForm
	for _, action := range []string{
		"delete-queue", "purge", "pause", "resume", "seek&to=end", "pause-group", "delete-group",
		"retry-message&partition=p&offset=0", "dead-letter-message&partition=p&offset=0", "cancel-timer&key=k",
		"cancel-job&partition=p&offset=0", "retry-timer&key=k", "run-schedule", "pause-schedule", "delete-schedule",
		"revoke-api-key", "cancel-flow&flow=f",
	} {
		form, _ := d.openForm(action + "&queue=gone&group=g&name=gone")
		forms = append(forms, form)
	}
	d.confirm(200, "delete-queue&queue=gone")

	for _, form := range forms {
		assert.Equal(d, http.StatusNotFound, d.post(1, form).Status, form.page)
	}
}

func beginsNoErrorWithACode(d desk) {
	const sentence = `id="error"[^>]*>[A-Z]?[a-z]+ `
	for _, page := range []string{"schedule?name=none", "flow?flow=none", "kv?namespace=%00", "queue?queue=none"} {
		assert.Regexp(d, sentence, pageError.FindString(d.get(0, page).Body), page)
	}

	schedule, _ := d.openForm("create-schedule", "name", "n", "cron", "often", "queue", "q", "payload", "1")
	key, _ := d.openForm("create-api-key", "name", "root", "role", "admin")
	for _, form := range []filledForm{schedule, key} {
		assert.Regexp(d, sentence, pageError.FindString(d.post(0, form).Body), form.page)
	}
}

func endsTheSessionOfARevokedKey(d desk) {
	user := d
	user.token = keySecret.FindString(d.confirm(200, "create-api-key", "name", "leaver", "role", "read-write"))
	for i := range d.brokers {
		testkit.Eventually(d, "the broker accepts the key", func() bool {
			return strings.Contains(user.get(i, "queues").Body, "<h1>Queues</h1>")
		})
	}
	d.setOptions("guarded", nil)
	form, _ := user.openForm("push", "queue", "guarded", "payload", "1")

	d.confirm(200, "revoke-api-key&name=leaver")
	for i, m := range d.brokers {
		testkit.Eventually(d, "the session ends", func() bool {
			return strings.Contains(user.get(i, "queues").Body, "<h1>Sign in</h1>")
		})
		require.Contains(d, textOf(user.get(i, "queues")), "Unknown or revoked API key")
		require.Contains(d, textOf(user.post(i, form)), "Unknown or revoked API key")

		got := testkit.Call(d, http.MethodGet, m.URL+"/api/v1/resources/queues", "", "Authorization", user.token)
		require.Equal(d, http.StatusUnauthorized, got.Status)
	}
	require.Zero(d, d.storedIn("guarded"))

	user.token = ""
	require.NotContains(d, user.get(0, "queues").Body, `id="error"`, "a first visit has no error")
}

package dashboard_test

import (
	"cmp"
	"html"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/api/dashboard"
	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// Two teams each have a queue, a namespace and a schedule of their name.
const ours, theirs = "ours", "zebra"

var (
	pageLink  = regexp.MustCompile(`href="\./([^"]*)"`)
	pageError = regexp.MustCompile(`id="error".*`)

	// needsRole lists the pages and forms that no grant opens.
	needsRole = []string{
		"cluster", "connectors", "api-keys", "audit", "push-maintenance", "pop-maintenance", "retry-outbox",
		"create-api-key", "rotate-api-key", "revoke-api-key",
	}
	// lastForms remove what other forms need, so they are submitted in this order at the end.
	lastForms = []string{
		"dead-letter-message", "replay-all", "cancel-job", "delete-all-letters", "cancel-timer", "seek-message", "seek",
		"purge", "delete-schedule", "delete-group", "delete-queue",
	}
)

// member is signed in with grants and no role.
type member struct {
	*testing.T
	base    string
	browser *http.Client
}

func TestEveryPageAndFormWorksWithGrants(t *testing.T) {
	t.Parallel()
	const secret = "a long and random secret for this test"
	database := pgtest.New(t, pgtest.Finalized()).URL
	m := testkit.StartCluster(t, database, 1, "JWT_ENABLED=true", "JWT_SECRET="+secret, "--api-keys")[0]
	sign := func(claims jwt.MapClaims) string {
		signed, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
		require.NoError(t, err)
		return signed
	}
	signIn := func(grants ...string) member {
		jar, _ := cookiejar.New(nil)
		user := member{t, m.URL + "/ui/", &http.Client{Jar: jar}}
		token := sign(jwt.MapClaims{"sub": "ann", "waggle_grants": grants})
		require.Contains(t, user.send(http.MethodPost, "sign-in", "token="+token).Body, "<h1>Overview</h1>")
		return user
	}

	admin := testkit.NewClientOf(t, client.Config{URLs: []string{m.URL}, Token: sign(jwt.MapClaims{"role": "admin"})})
	o := operator{T: t, broker: m, client: admin, database: database}
	o.equipTeam(ours)
	o.equipTeam(theirs)

	require.NotContains(t, signIn("consume:"+ours).walk(), "queue")

	manager := signIn("manage:"+ours+"*", "kv:"+ours)
	found := manager.walk()
	require.Subset(t, slices.Collect(maps.Keys(found)), dashboard.PageNames())
	manager.seesNothingOf(found)

	inspector := signIn("inspect:" + ours)
	offered := inspector.walk()
	for _, name := range dashboard.FormNames() {
		assert.NotContains(t, offered, name)
		assert.Equal(t, http.StatusForbidden, inspector.submit(name, found).Status, name)
	}

	forms := dashboard.FormNames()
	slices.SortStableFunc(forms, func(a, b string) int {
		return slices.Index(lastForms, a) - slices.Index(lastForms, b)
	})
	for _, name := range forms {
		got := manager.submit(name, found)
		if slices.Contains(needsRole, name) {
			assert.Equal(t, http.StatusForbidden, got.Status, name)
		} else {
			assert.Equal(t, http.StatusOK, got.Status, "%s: %s", name, pageError.FindString(got.Body))
		}
	}
}

// equipTeam creates something for every page.
func (o operator) equipTeam(name string) {
	ctx, payload := o.Context(), []byte(`"`+name+`"`)
	_, err := o.client.Configure(ctx, client.Configuration{Queue: name, Options: map[string]any{"compaction": true}})
	require.NoError(o, err)
	o.fill(name, "g", client.PerKey)
	for _, key := range []string{"a", "b", "c", "d"} {
		o.deadLetter(client.Item{Queue: name, Key: key, Payload: payload}, name)
	}

	_, err = o.client.Transact(ctx, client.Transaction{
		Push: []client.Item{{Queue: name, Key: "k", Payload: payload}},
		KV:   []client.KVOp{client.KVPut(name, "k", payload)},
		Timers: []client.TimerOp{
			client.TimerAfter("k", time.Hour, client.Item{Queue: name, Key: "t", Payload: payload}),
			client.TimerAfter("z", time.Hour, client.Item{Queue: name, Key: "t", Payload: payload}),
		},
	})
	require.NoError(o, err)
	ack := o.pop(name, "g").Messages[0].Ack()
	ack.Status, ack.DelayMs = client.Retry, new(int64(600_000))
	o.ack("g", ack)
	o.age(name)

	testkit.RunSQL(o, testkit.Connections(o.T, o.database, 1)[0],
		`update waggle.timer set deliver_at = now(), due_at = null, last_error = 'no room' where timer_key = 'z'`)
	_, err = o.client.PutSchedule(ctx, client.Schedule{Name: name, Cron: "@yearly", Queue: name, Key: "s"})
	require.NoError(o, err)
	require.NoError(o, o.client.Ephemeral(name).Push(ctx, "", payload))

	// The task's job is delayed, so that it is not pending.
	_, err = o.client.DeclareApp(ctx, name)
	require.NoError(o, err)
	o.register(name, client.RegisteredTask{Name: name + "-task", Limit: &client.TaskRule{Concurrency: 1}})
	job := taskJob(name, name+"-task", name, "team", name)
	job.Delay = time.Hour
	o.push(job)

	// The flow's job is cancelled, so that it is not pending.
	queue := name + "-flow"
	o.fill(queue, "g", client.PerKey)
	stage := client.PlannedStage{Jobs: []client.PlannedJob{{Queue: queue, Group: "g", Partition: "p"}}}
	_, _, err = o.client.SubmitFlow(ctx, client.FlowPlan{ID: name, Stages: []client.PlannedStage{stage}})
	require.NoError(o, err)
	_, err = o.client.CancelJob(ctx, client.JobRef{Queue: queue, Group: "g", Partition: "p", Offset: new(int64(0))})
	require.NoError(o, err)
}

func (m member) send(method, page, form string) testkit.Response {
	m.Helper()
	got, err := testkit.TryCallBy(m.Context(), m.browser, method, m.base+page, form,
		"Content-Type", "application/x-www-form-urlencoded")
	require.NoError(m, err)
	return got
}

// walk follows a link of every kind, and returns the first address of each page and form by its name.
func (m member) walk() map[string]string {
	found, seen := map[string]string{}, map[string]bool{}
	for todo := []string{"", "dead-letters?search=r", "messages?payload=r"}; len(todo) > 0; todo = todo[1:] {
		address, err := url.Parse(todo[0])
		require.NoError(m, err)
		name := cmp.Or(address.Query().Get("action"), address.Path)
		kind := name + strings.Join(slices.Sorted(maps.Keys(address.Query())), ",")
		if seen[kind] {
			continue
		}
		seen[kind] = true
		// A handle hides the names that other checks replace, but a message needs one.
		if !strings.Contains(todo[0], "wj1.") || name == "send-message" {
			found[name] = cmp.Or(found[name], todo[0])
		}

		got := m.send(http.MethodGet, todo[0], "")
		assert.NotContains(m, got.Body, theirs, todo[0])
		if slices.Contains(needsRole, name) {
			assert.Contains(m, pageError.FindString(got.Body), "Not permitted", todo[0])
			continue
		}

		assert.Equal(m, http.StatusOK, got.Status, "%s: %s", todo[0], pageError.FindString(got.Body))
		for _, link := range pageLink.FindAllStringSubmatch(got.Body, -1) {
			todo = append(todo, html.UnescapeString(link[1]))
		}
	}
	return found
}

// seesNothingOf opens the other team's form of each page.
func (m member) seesNothingOf(found map[string]string) {
	pages := []string{"dead-letter?id=5", "dead-letters?search=r&queue=" + theirs}
	names := []string{"queue", "group", "job", "timer", "schedule", "key", "flow", "task", "jobs", "limits"}
	for _, name := range names {
		pages = append(pages, strings.ReplaceAll(found[name], ours, theirs))
	}
	for _, page := range pages {
		assert.Equal(m, http.StatusForbidden, m.send(http.MethodGet, page, "").Status, page)
	}
	assert.Contains(m, m.send(http.MethodGet, "", "").Body, "<dt>Pending</dt><dd>1</dd>")
}

// submit posts a form with valid values, also if no page links to it.
func (m member) submit(name string, found map[string]string) testkit.Response {
	page, form := formFor(name, found)
	return m.send(http.MethodPost, page, form)
}

// formFor returns the address of a form, and valid values.
func formFor(name string, found map[string]string) (page, form string) {
	values := map[string]string{
		"push":            "queue=ours&key=p&payload=1",
		"options":         "new.leaseTime=77",
		"group-settings":  "new.maxInFlight=7",
		"seek":            "to=end",
		"create-queue":    "queue=ours-2",
		"create-schedule": "name=second&cron=@yearly&queue=ours-2&payload=1",
		"create-api-key":  "role=admin",
		"rotate-api-key":  "minutes=60",
		"send-signal":     "value=1",
		"send-message":    "topic=t&value=1",
	}
	// Only the error of the form dead-letter-message has a space, so one dead letter is left to delete.
	values["replay-all"], values["delete-all-letters"] = "contains=+", "counted=1"
	const targets = "queue=ours&group=g&name=ours&namespace=ours&key=k&flow=ours&app=ours&task=t"
	page = cmp.Or(found[name], "do?"+targets+"&action="+name)
	if letter := map[string]string{"replay": "1", "retry-job": "2", "delete-letters": "3"}[name]; letter != "" {
		page = "do?action=" + name + "&selected=" + letter
	}
	return page, values[name]
}

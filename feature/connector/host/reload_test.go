package host_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/connector/host"
	"waggle/internal/storage/usertable"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

// reloadedFile changes every connector with its version, the second argument.
const reloadedFile = `
outboxes:
  shop: {retentionDays: %[2]d}
sources:
  pushed: {type: http, queue: q, aggregateIdPath: $.key, dedupWindowDays: %[2]d}
  pulled: {type: http, consumption: pull, retentionDays: %[2]d}
destinations:
  receiver: {type: http, queue: q, baseUrl: "%[1]s", headers: {X-Version: "%[2]d"}}
`

// deliveries records the bodies that a receiver gets, by their key.
type deliveries struct {
	mu       sync.Mutex // guards what follows
	bodies   map[string][]string
	versions map[string]bool
}

func (d *deliveries) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	testkit.Pace(2 * time.Millisecond) // so that reloads meet running attempts

	d.mu.Lock()
	defer d.mu.Unlock()
	key := r.Header.Get("X-Message-Key")
	d.bodies[key] = append(d.bodies[key], strings.ReplaceAll(string(body), " ", ""))
	d.versions[r.Header.Get("X-Version")] = true
}

func (d *deliveries) of(key string) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.bodies[key]
}

func (d *deliveries) hasVersion(version int) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.versions[strconv.Itoa(version)]
}

func TestReloadsUnderLoadLoseAndRepeatNothing(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	conn := testkit.ConnectTo(t, database.URL)
	for _, kind := range []usertable.Kind{usertable.Inbox, usertable.Outbox} {
		table, err := usertable.New(kind, "", nil)
		require.NoError(t, err)
		_, err = conn.Exec(t.Context(), table.DDL())
		require.NoError(t, err)
	}
	got := &deliveries{bodies: map[string][]string{}, versions: map[string]bool{}}
	receiver := httptest.NewServer(got)
	t.Cleanup(receiver.Close)
	cluster := testkit.StartCluster(t, database.URL, 2, testkit.ConnectorsFile(t, reloadedFile, receiver.URL, 1))

	// No sender retries, so every request must succeed.
	post := func(source string) func(int, string) {
		return func(i int, body string) {
			url := cluster[i%2].URL + "/inbox/" + source
			assert.Equal(t, http.StatusAccepted, testkit.PostInbound(t, url, body, "Idempotency-Key", body))
		}
	}
	senders := map[string]func(int, string){
		"a": post("pushed"), "b": post("pushed"), "inbox": post("pulled"),
		"outbox": func(_ int, body string) {
			const insert = `insert into outbox (topic, key, payload) values ('q', 'outbox', $1)`
			_, err := conn.Exec(t.Context(), insert, body)
			assert.NoError(t, err)
		},
	}
	var stop atomic.Bool
	var sending sync.WaitGroup
	defer sending.Wait()
	defer stop.Store(true)
	sent := map[string]*[]string{}
	for key, send := range senders {
		bodies := new([]string)
		sent[key] = bodies
		sending.Go(func() {
			for i := 0; !stop.Load(); i++ {
				*bodies = append(*bodies, fmt.Sprintf(`{"i":%d,"key":%q}`, i, key))
				send(i, (*bodies)[i])
				testkit.Pace(5 * time.Millisecond)
			}
		})
	}

	for version := 2; version <= 4; version++ {
		testkit.Eventually(t, "the last version delivers", func() bool { return got.hasVersion(version - 1) })
		for _, m := range cluster {
			require.Contains(t, m.ReloadConnectors(t, reloadedFile, receiver.URL, version),
				`"changed":["destinations.receiver","outboxes.shop","sources.pulled","sources.pushed"]`)
		}
	}
	testkit.Eventually(t, "the last version delivers", func() bool { return got.hasVersion(4) })
	stop.Store(true)
	sending.Wait()

	for _, key := range []string{"a", "b", "outbox"} {
		testkit.Eventually(t, "all of "+key+" arrive", func() bool { return len(got.of(key)) >= len(*sent[key]) })
		require.Equal(t, *sent[key], got.of(key))
	}
	var rows int
	require.NoError(t, conn.QueryRow(t.Context(), "select count(*) from inbox").Scan(&rows))
	require.Equal(t, len(*sent["inbox"]), rows)
	for _, m := range cluster {
		require.NotContains(t, m.Log.String(), "context canceled")
	}
}

func TestAReloadLetsASlowAttemptFinish(t *testing.T) {
	t.Parallel()
	arrived, proceed := make(chan string, 10), make(chan struct{})
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		arrived <- r.URL.Path + " " + string(body)
		<-proceed
	}))
	t.Cleanup(receiver.Close)
	const file = `{sources: {s: {type: http, queue: q, aggregateIdPath: "$[0]"}},
destinations: {d: {type: http, queue: q, baseUrl: "%s/%s"}}}`
	m := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1,
		testkit.ConnectorsFile(t, file, receiver.URL, "old"))[0]

	testkit.PostInbound(t, m.URL+"/inbox/s", "[0,1]", "Idempotency-Key", "1")
	require.Equal(t, "/old [0,1]", <-arrived)
	result := m.ReloadConnectors(t, file, receiver.URL, "new")
	testkit.PostInbound(t, m.URL+"/inbox/s", "[0,2]", "Idempotency-Key", "2")
	testkit.Pace(3 * time.Second) // the attempt outlasts the 2 s that a stopped worker would wait
	close(proceed)

	require.Contains(t, result, `"changed":["destinations.d"]`)
	require.Equal(t, "/new [0,2]", <-arrived)
}

func TestARefusedReloadKeepsTheOldFile(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	database.Administer(t, "create table wrong (id int)")
	forbidden, err := usertable.New(usertable.Outbox, "forbidden", nil)
	require.NoError(t, err)
	database.Administer(t, forbidden.DDL())
	secret := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(secret, []byte("first"), 0o600))
	valid := fmt.Sprintf(`sources: {s: {type: http, queue: q, auth: {type: api-key, key: "file:%s"}}}`, secret)
	m := testkit.StartCluster(t, database.URL, 1, testkit.ConnectorsFile(t, "%s", valid))[0]
	c := testkit.NewClient(t, m.URL)
	post := func(key string) int {
		return testkit.PostInbound(t, m.URL+"/inbox/s", "1", "X-API-Key", key, "Idempotency-Key", "k")
	}
	require.Equal(t, http.StatusAccepted, post("first"))

	unreachable := "postgres://user:hunter2@" + testkit.FreeAddress(t) + "/db"
	for file, want := range map[string]string{
		"sources: [":                                          "connectors.yml",
		"sources: {s: {type: http}}":                          "queue",
		"# the editor is still writing":                       "is empty",
		"outboxes: {o: {table: forbidden}}":                   "lacks privileges",
		"outboxes: {o: {table: wrong}}":                       "outbox o",
		`outboxes: {o: {databaseUrl: "` + unreachable + `"}}`: "outbox o",
	} {
		require.Contains(t, m.ReloadConnectors(t, "%s", file), "WG0830", file)
		require.Equal(t, http.StatusOK, post("first"), file)

		list, err := c.Admin().Connectors(t.Context())
		require.NoError(t, err)
		require.Contains(t, list.ReloadError, want)
		require.EqualValues(t, 1, m.Metric(t, "waggle_connector_reload_failed"))
	}
	require.NotContains(t, m.Log.String(), "hunter2")

	require.Contains(t, m.ReloadConnectors(t, "# a comment\n%s", valid), `"added":[],"changed":[],"removed":[]`)
	require.Zero(t, m.Metric(t, "waggle_connector_reload_failed"))

	require.NoError(t, os.WriteFile(secret, []byte("second"), 0o600))
	require.Contains(t, m.ReloadConnectors(t, "%s", valid), `"changed":["sources.s"]`)
	require.Equal(t, http.StatusUnauthorized, post("first"))
	require.Equal(t, http.StatusOK, post("second"))

	require.Contains(t, m.ReloadConnectors(t, "sources: {}"), `"removed":["sources.s"]`)
	require.Equal(t, http.StatusNotFound, post("second"))
}

func TestSpooledRequestsSurviveTheRemovalOfTheirSource(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	h := newSpooling(t, plane, t.TempDir(), "sources: {}")
	reload := func(text string) {
		file := loadFile(t, "%s", text)
		_, err := h.Reload(t.Context(), file, func() error {
			return h.Spool.AddSections(context.Background(), host.SpoolSections(file))
		})
		require.NoError(t, err)
	}

	reload("sources: {s: {type: http, queue: q}}")
	h.Spool.SetMaintenance(true)
	require.Equal(t, broker.Buffered, accept(t, h, "s", "k", "1"))
	reload("sources: {}")

	require.Zero(t, awaitReplayed(t, h).FailedMessages)
	require.Equal(t, []string{"1"}, plane.Consume(t, broker.DefaultTenant, "q"))
}

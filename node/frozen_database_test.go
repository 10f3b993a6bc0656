package node_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// freezeSetup describes a broker and the way to its database.
type freezeSetup struct {
	spool, blackhole, pooler bool
	settings                 []string
}

// Run with -v to see how long each request and the shutdown take.
func TestABrokerOutlivesAFrozenDatabase(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	for name, setup := range map[string]freezeSetup{
		"spool":            {spool: true},
		"no spool":         {},
		"black hole":       {spool: true, blackhole: true},
		"pooler":           {spool: true, pooler: true},
		"connection limit": {spool: true, settings: []string{"WAGGLE_MAX_CONNECTIONS=7"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := startFreezable(t, setup)
			requests := f.otherRequests()
			f.push("warm")

			f.freeze()
			f.callAll(requests)
			f.callAll(requests)
			f.thaw()
			testkit.Eventually(t, "the broker has recovered", func() bool {
				return testkit.Call(t, http.MethodGet, f.broker.URL+"/health", "").Status == http.StatusOK
			})
			f.push("thawed")
			f.requireStored()

			f.freeze()
			f.terminate()
			f.thaw()
			f.broker.Restart(t)
			f.push("restarted")
			f.requireStored()
		})
	}
}

// freezable is a broker whose database can be frozen.
type freezable struct {
	*testing.T
	setup        freezeSetup
	broker       *testkit.Member
	freeze, thaw func()

	mu       sync.Mutex     // guards accepted
	accepted map[string]int // messages by queue, since the last requireStored
}

func startFreezable(t *testing.T, setup freezeSetup) *freezable {
	if setup.pooler { // session mode would not help: version 1.18 crashes when a client abandons a cancel request
		pgtest.RequirePreparedStatements(t)
	}
	server := pgtest.NewServer(t, nil)
	url := pgtest.New(t, pgtest.On(server), pgtest.Finalized()).URL
	f := &freezable{T: t, setup: setup, freeze: server.Freeze, thaw: server.Thaw, accepted: map[string]int{}}

	settings := append([]string{"WAGGLE_DRAIN_DELAY=1s"}, setup.settings...)
	if setup.spool {
		settings = append(settings, "FILE_BUFFER_DIR="+t.TempDir())
	}
	if setup.blackhole {
		proxy := pgtest.NewProxy(t, url)
		url = proxy.URL()
		f.freeze = func() { proxy.Blackhole(true) }
		f.thaw = func() { proxy.Blackhole(false) }
	}
	if setup.pooler {
		settings = append(settings, "WAGGLE_DIRECT_URL="+url)
		url = pgtest.NewPgBouncerWith(t, url, pgtest.PreparedStatements)
	}

	cluster := testkit.StartCluster(t, url, 1, settings...)
	f.broker = cluster[0]
	cluster.AwaitLeader(t, f.broker, 0)
	return f
}

// otherRequests maps paths to bodies. An empty body means GET.
func (f *freezable) otherRequests() map[string]string {
	testkit.Call(f, http.MethodPost, f.broker.URL+"/api/v1/push",
		`{"items":[{"queue":"work","payload":1,"transactionId":"a"},{"queue":"idle","payload":1}]}`)
	testkit.Call(f, http.MethodGet, f.broker.URL+"/api/v1/pop/queue/idle?autoAck=true", "")
	popped := testkit.Call(f, http.MethodGet, f.broker.URL+"/api/v1/pop/queue/work", "")
	var lease struct{ PartitionID, LeaseID string }
	require.NoError(f, json.Unmarshal([]byte(popped.Body), &lease))
	ack := fmt.Sprintf(`"transactionId":"a","partitionId":%q,"leaseId":%q`, lease.PartitionID, lease.LeaseID)

	return map[string]string{
		"/api/v1/pop/queue/idle":                        "",
		"/api/v1/pop/queue/idle?wait=true&timeout=3000": "",
		"/api/v1/pop/queue/new":                         "",
		"/api/v1/pop/queue/new?wait=true&timeout=30000": "",
		"/api/v1/pop?namespace=n":                       "",
		"/api/v1/ack":                                   `{` + ack + `,"status":"completed"}`,
		"/api/v1/ack#failed":                            `{` + ack + `,"status":"failed"}`,
		"/api/v1/lease/" + lease.LeaseID + "/extend":    `{"seconds":60}`,
		"/api/v1/transaction":                           `{"operations":[{"type":"push","queue":"work","payload":1}]}`,
		"/api/v1/configure":                             `{"queue":"work","options":{"leaseTime":30}}`,
		"/api/v1/kv":                                    `[{"op":"put","ns":"n","key":"k","value":1,"ttlSeconds":60}]`,
		"/api/v1/kv/n/k":                                "",
		"/api/v1/timers": `[{"op":"schedule","queue":"later","timerKey":"k","delayMs":60000,"txn":"t",` +
			`"payload":"e30="}]`,
		"/api/v1/schedules":        "",
		"/api/v1/resources/queues": "",
		"/api/v1/consumer-groups":  "",
		"/api/v1/status":           "",
		"/health":                  "",
	}
}

// callAll sends the requests and some pushes at once, while the database is frozen.
func (f *freezable) callAll(requests map[string]string) {
	var calls sync.WaitGroup
	for _, path := range slices.Sorted(maps.Keys(requests)) {
		calls.Go(func() {
			response := f.call(path, requests[path])
			if path != "/health" && !strings.HasPrefix(path, "/api/v1/pop/queue/idle") { // these have shorter limits
				assert.Contains(f, response.Body, "database_unreachable", "%s ran into its own time limit", path)
			}
		})
	}
	f.pushWhileFrozen(&calls)
	calls.Wait()
}

func (f *freezable) call(path, body string) testkit.Response {
	method := http.MethodPost
	if body == "" {
		method = http.MethodGet
	}

	began := time.Now()
	response, err := testkit.TryCall(f.Context(), method, f.broker.URL+path, body)
	assert.NoError(f, err, path)

	_, outcome, _ := strings.Cut(response.Body, `"status"`)
	if path != "/api/v1/push" {
		outcome = response.Body
	}
	f.Logf("%4.1f s %.50s: %d %.150s", time.Since(began).Seconds(), path, response.Status, outcome)
	return response
}

// pushWhileFrozen starts pushes that wait in a flush, in a lane and for the catalog.
func (f *freezable) pushWhileFrozen(calls *sync.WaitGroup) {
	want := `"status":"failed"`
	if f.setup.spool {
		want = `"status":"buffered"`
	}
	for _, queue := range []string{"warm", "warm", "cold"} {
		calls.Go(func() { assert.Contains(f, f.push(queue), want) })
	}
}

// push sends one message without a transaction ID.
func (f *freezable) push(queue string) string {
	response := f.call("/api/v1/push", fmt.Sprintf(`{"items":[{"queue":%q,"payload":1}]}`, queue))
	if strings.Contains(response.Body, `"queued"`) || strings.Contains(response.Body, `"buffered"`) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.accepted[queue]++
	}
	return response.Body
}

// terminate stops the broker while pushes wait.
func (f *freezable) terminate() {
	var calls sync.WaitGroup
	f.pushWhileFrozen(&calls)

	began := time.Now()
	f.broker.Signal(syscall.SIGTERM) // the listener stays open for the drain delay
	f.broker.ExitCode(f, time.Minute)
	f.Logf("%4.1f s shutdown, with a drain delay of 1 s", time.Since(began).Seconds())
	assert.NotContains(f, f.broker.Log.String(), `"part":"http"`, "requests were still in progress")
	calls.Wait()
}

// requireStored checks that each accepted message is stored once.
func (f *freezable) requireStored() {
	if f.setup.spool {
		testkit.Eventually(f, "the spool is replayed", func() bool {
			return f.broker.Metric(f, "waggle_spool_pending_messages") == 0
		})
	}

	for queue, want := range f.accepted {
		path := "/api/v1/pop/queue/" + queue + "?autoAck=true&batch=100"
		var popped struct{ Messages []json.RawMessage }
		require.NoError(f, json.Unmarshal([]byte(testkit.Call(f, http.MethodGet, f.broker.URL+path, "").Body), &popped))
		require.Len(f, popped.Messages, want, queue)
	}
	clear(f.accepted)
}

func TestFreezesUnderLoadLoseAndRepeatNothing(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	server := pgtest.NewServer(t, nil)
	database := pgtest.New(t, pgtest.On(server), pgtest.Empty())
	cluster := testkit.StartCluster(t, database.URL, 3, "FILE_BUFFER_DIR="+t.TempDir())
	producers, stop := ledger.StartSpoolProducers(t, cluster)

	for range 4 {
		testkit.Pause(500*time.Millisecond, time.Second)
		server.Freeze()
		began := time.Now()
		for _, p := range producers {
			before := p.Buffered.Load()
			testkit.Eventually(t, "pushes are spooled", func() bool { return p.Buffered.Load() > before })
		}
		t.Logf("%4.1f s until all brokers spooled", time.Since(began).Seconds())

		server.Thaw()
		for _, m := range cluster {
			testkit.Eventually(t, "replay catches up", func() bool {
				return m.Metric(t, "waggle_spool_pending_messages") == 0
			})
		}
	}

	stop()
	for _, p := range producers {
		p.Audit(t, testkit.NewClient(t, cluster[0].URL))
	}
}

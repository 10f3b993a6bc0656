package api

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/broker/wireid"
	"waggle/feature/admin"
	"waggle/feature/workerfilter"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/longpoll"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/schema"
)

// double stands for the data plane and the node: it notes what it was asked and answers what a test put in.
type double struct {
	mu       sync.Mutex // guards the notes, because servers call from many goroutines
	tenant   uuid.UUID
	sub      string
	pushed   []broker.PushItem
	popped   []broker.PopRequest
	returned []*broker.PopAnswer
	group    string
	acked    []broker.AckItem
	lease    string
	seconds  int

	push      func(ctx context.Context, items []broker.PushItem) []broker.PushResult
	pop       func(ctx context.Context, request broker.PopRequest) (*broker.PopAnswer, error)
	ackResult func(item broker.AckItem) broker.AckResult
	extended  broker.ExtendResult
	err       error

	exchanged   *Exchange
	mesh        MeshStatus
	view        ClusterView
	leader      *Leader
	jobs        []Job
	steered     []string
	database    error
	readiness   Readiness
	draining    bool
	meshMembers []MeshMember
	meshKeys    MeshKeys
	pings       []MeshPing

	transaction broker.Transaction
	transact    func(t broker.Transaction) ([]broker.OperationResult, error)

	paused  bool
	fetches broker.FetchRequest
	fetched []broker.Fetched
	changed []broker.ChangedEntry
	changes broker.Changes
}

func (d *double) Transact(_ context.Context, t broker.Transaction) ([]broker.OperationResult, error) {
	for i := range t.Operations {
		if push := t.Operations[i].Push; push != nil {
			push.Payload = append([]byte(nil), push.Payload...)
		}
	}
	d.tenant, d.transaction = t.Tenant, t
	return d.transact(t)
}

func (d *double) ProcessMetrics() ProcessMetrics {
	return ProcessMetrics{Uptime: 90 * time.Second, Requests: 7, Messages: 9, PoolSize: 4, PoolIdle: 3, Resident: 1, HeapTotal: 2, HeapUsed: 1, CPUUser: time.Second}
}

func (d *double) PopMaintenance(context.Context) (bool, error) { return d.paused, d.err }

func (d *double) SetPopMaintenance(_ context.Context, on bool) error {
	d.paused = on
	return d.err
}

func (d *double) Fetch(_ context.Context, request broker.FetchRequest) ([]broker.Fetched, func(), error) {
	d.tenant, d.fetches = request.Tenant, request
	return d.fetched, func() {}, d.err
}

func (d *double) Changed(_ context.Context, tenant uuid.UUID, entries []broker.ChangedEntry) (broker.Changes, error) {
	d.tenant, d.changed = tenant, entries
	return d.changes, d.err
}

func (d *double) Push(ctx context.Context, tenant uuid.UUID, producerSub string, items []broker.PushItem) []broker.PushResult {
	d.mu.Lock()
	d.tenant, d.sub = tenant, producerSub
	for _, item := range items {
		item.Payload = append([]byte(nil), item.Payload...)
		d.pushed = append(d.pushed, item)
	}
	d.mu.Unlock()
	if d.push != nil {
		return d.push(ctx, items)
	}
	results := make([]broker.PushResult, len(items))
	for i, item := range items {
		results[i] = broker.PushResult{MessageID: uuid.Max, TransactionID: item.TransactionID, Status: broker.Queued}
	}
	return results
}

func (d *double) Pop(ctx context.Context, request broker.PopRequest) (*broker.PopAnswer, error) {
	d.mu.Lock()
	d.tenant = request.Tenant
	d.popped = append(d.popped, request)
	d.mu.Unlock()
	if d.pop == nil {
		return nil, d.err
	}
	return d.pop(ctx, request)
}

func (d *double) GiveBack(answer *broker.PopAnswer) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.returned = append(d.returned, answer)
}

func (d *double) Ack(_ context.Context, tenant uuid.UUID, group string, items []broker.AckItem) []broker.AckResult {
	d.tenant, d.group, d.acked = tenant, group, items
	results := make([]broker.AckResult, len(items))
	for i, item := range items {
		results[i].Success = true
		if d.ackResult != nil {
			results[i] = d.ackResult(item)
		}
	}
	return results
}

func (d *double) ExtendJobs(
	_ context.Context, tenant uuid.UUID, lease string, seconds int, _ []jobinfo.Progress,
) (broker.ExtendResult, jobinfo.Renewal, error) {
	d.tenant, d.lease, d.seconds = tenant, lease, seconds
	return d.extended, jobinfo.Renewal{}, d.err
}

func (d *double) AckAndPop(
	ctx context.Context, group string, items []broker.AckItem, request broker.PopRequest,
) ([]broker.AckResult, *broker.PopAnswer, error) {
	results := d.Ack(ctx, request.Tenant, group, items)
	answer, err := d.Pop(ctx, request)
	return results, answer, err
}

func (d *double) Cycle(context.Context, broker.Cycle) (broker.CycleAnswer, error) {
	return broker.CycleAnswer{}, broker.ErrNotFound
}

func (d *double) AdmitLargeResults(context.Context) error { return nil }

func (d *double) FilterVersion(*broker.PopRequest) string { return "" }

func (d *double) SettleAfter(ctx context.Context) (context.Context, func() error) { return ctx, nil }

func (d *double) AllowsLong() bool { return false }

func (d *double) Forward(longpoll.Key) {}

// parts returns those of a server that has no database.
func (d *double) parts() Parts {
	registry := prometheus.NewRegistry()
	return Parts{
		DataPlane: d, Cluster: d, Mesh: d, Health: d, Maintenance: d, Process: d, Settler: d,
		Waits: longpoll.NewRegistry(d), Draining: func() bool { return d.draining },
		Gatherer: registry, Registerer: registry, Logger: zap.NewNop(),
	}
}

// addDatabase gives the parts a real broker and reader, for the routes that manage and describe.
func addDatabase(t testing.TB, parts *Parts) *pg.DB {
	t.Helper()
	env := featuretest.New(t).Env
	ids, err := wireid.NewCodec([]byte("key"))
	require.NoError(t, err)

	parts.Broker, parts.Reader = env.Broker, admin.NewReader(env.DB, ids, broker.ResolveOptions)
	parts.WorkerFilters = &workerfilter.Registry{DB: env.DB, Groups: env.Broker}
	parts.SpoolRegistry = env.DB
	return env.DB
}

func withDatabase(f *fixture) { f.db = addDatabase(f.T, &f.parts) }

// withStoredMessages is withDatabase, and replaces the double's data plane too.
func withStoredMessages(f *fixture) {
	withDatabase(f)
	f.parts.DataPlane = f.parts.Broker
}

func (d *double) View() ClusterView { return d.view }

func (d *double) Leader() *Leader { return d.leader }

func (d *double) Schema(context.Context, bool) (*admin.SchemaStatus, error) {
	return &admin.SchemaStatus{
		Build: schema.BuildStatus{Pending: []int{}, PendingFinalize: []int{}}, Brokers: []schema.Member{}, Queues: []schema.QueueFormat{},
	}, d.err
}

func (d *double) Jobs() []Job { return d.jobs }

func (d *double) SwitchJob(_ context.Context, name string, on bool) error {
	d.steered = append(d.steered, fmt.Sprintf("%s %t", name, on))
	return d.err
}

func (d *double) RunJob(_ context.Context, name string, caller Caller) error {
	d.steered = append(d.steered, fmt.Sprintf("run %s for %q %t", name, caller.Authorization, caller.Forwarded))
	return d.err
}

func (d *double) StepDown(_ context.Context, caller Caller) (string, error) {
	d.steered = append(d.steered, fmt.Sprintf("step down for %q %t", caller.Authorization, caller.Forwarded))
	return "b1", d.err
}

func (d *double) Exchange() *Exchange { return d.exchanged }

func (d *double) Mesh() MeshStatus { return d.mesh }

func (d *double) Database(context.Context) error { return d.database }

func (d *double) Readiness() Readiness { return d.readiness }

// fixture is a server on a double.
type fixture struct {
	*testing.T
	*double
	server   *Server
	registry *prometheus.Registry
	logger   *zap.Logger
	settings Settings
	auth     *auth.Verifier
	parts    Parts
	db       *pg.DB // nil without withDatabase
}

const clusterID = "6f1d0c52-3a4b-4c5d-8e6f-708192a3b4c5"

// storedOptionsText is the JSON of some stored options.
const storedOptionsText = `{"completedRetentionSeconds":0,"deadLetterQueue":true,"dedupWindowSeconds":3600,"delayedProcessing":0,` +
	`"dlqAfterMaxRetries":true,"encryptionEnabled":false,"leaseTime":300,"maxSize":0,"maxWaitTimeSeconds":0,"minPopWaitTime":0,"priority":0,` +
	`"retentionEnabled":false,"retentionSeconds":0,"retentionSinkHold":"","retentionSinkHoldMaxSeconds":604800,"retryDelay":1000,` +
	`"retryLimit":3,"ttl":3600,"windowBuffer":0}`

func setup(t *testing.T, adjust ...func(*fixture)) *fixture {
	t.Helper()
	f := &fixture{T: t, double: &double{}, registry: prometheus.NewRegistry(), logger: zap.NewNop(), settings: Settings{Version: "0.1.0"}}
	f.view.ClusterID, f.parts = clusterID, f.double.parts()
	for _, change := range adjust {
		change(f)
	}
	f.parts.Auth, f.parts.Logger, f.parts.Gatherer, f.parts.Registerer = f.auth, f.logger, f.registry, f.registry

	var err error
	f.server, err = NewPartial(f.settings, f.parts)
	require.NoError(t, err)
	return f
}

// handlers returns new handlers on the parts of the server.
func (f *fixture) handlers() *handlers {
	f.settings.setDefaults()
	return newHandlers(&f.settings, &f.parts, nil)
}

// exchange returns a request that passes no check, and the recorder of its response.
func (f *fixture) exchange(method, target string, names ...string) (*web.Exchange, *httptest.ResponseRecorder) {
	w := httptest.NewRecorder()
	x := f.server.env.NewExchange(w, httptest.NewRequest(method, target, nil))
	x.Tenant, x.Names = broker.DefaultTenant, names
	return x, w
}

// respond returns what a part of a handler responds.
func (f *fixture) respond(method, target string, handle web.Handler) *httptest.ResponseRecorder {
	f.Helper()
	x, w := f.exchange(method, target)
	handle(x)
	RequireDescribed(f, method, target, w)
	return w
}

// do sends one request past the network. Headers are name, value, name, value.
func (f *fixture) do(method, target, body string, headers ...string) *httptest.ResponseRecorder {
	f.Helper()
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	f.server.ServeHTTP(w, r)
	RequireDescribed(f, method, target, w)
	return w
}

// requireJSON checks status, type and the exact text of an answer: key order is not promised to anybody, but a change
// of it should be meant.
func (f *fixture) requireJSON(w *httptest.ResponseRecorder, status int, body string) {
	f.Helper()
	require.Equal(f, body, w.Body.String())
	require.Equal(f, status, w.Code)
	require.Equal(f, "application/json", w.Header().Get("Content-Type"))
}

func (f *fixture) requireText(w *httptest.ResponseRecorder, status int) {
	f.Helper()
	require.Equal(f, status, w.Code)
	require.Equal(f, "text/plain; charset=utf-8", w.Header().Get("Content-Type"))
}

func (f *fixture) requireNoContent(w *httptest.ResponseRecorder) {
	f.Helper()
	require.Equal(f, http.StatusNoContent, w.Code)
	require.Empty(f, w.Body.Bytes())
	require.NotContains(f, w.Header(), "Content-Type")
	require.NotContains(f, w.Header(), "Content-Length")
}

const noRoute = `{"error":"Not Found","code":"no_such_route"}`

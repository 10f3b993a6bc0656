package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"waggle/api"
	"waggle/broker"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// TestMain lets the test binary stand in for the waggle program, which bench starts for the no-store yardstick.
func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == "bench" && os.Args[2] == "no-store" {
		if err := ServeNoStore(context.Background(), os.Stdin, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"))
}

// memory is a cluster's data plane in memory: queue mode only, one lease per partition, no expiry. Several brokers may
// share one. A change wakes one parked pop of its queue; the others look again by themselves.
type memory struct {
	api.DataPlane
	mu         sync.Mutex // guards what follows
	partitions []*memoryPartition
	byName     map[string]*memoryPartition
	byID       map[string]*memoryPartition
	parked     map[string][]chan struct{}
}

const memoryRecheck = 20 * time.Millisecond

type memoryPartition struct {
	queue, name string
	id, lease   uuid.UUID
	messages    []broker.Message
	committed   int
	batchEnd    int
}

func newMemory() *memory {
	return &memory{byName: map[string]*memoryPartition{}, byID: map[string]*memoryPartition{}, parked: map[string][]chan struct{}{}}
}

func (m *memory) Push(_ context.Context, _ uuid.UUID, _ string, items []broker.PushItem) []broker.PushResult {
	m.mu.Lock()
	defer m.mu.Unlock()
	results := make([]broker.PushResult, len(items))
	for i, item := range items {
		key := item.Queue + "\x00" + item.Partition
		p := m.byName[key]
		if p == nil {
			p = &memoryPartition{queue: item.Queue, name: item.Partition, id: uuid.New()}
			m.byName[key], m.byID[p.id.String()] = p, p
			m.partitions = append(m.partitions, p)
		}
		p.messages = append(p.messages, broker.Message{
			ID: uuid.New(), TransactionID: item.TransactionID, Payload: bytes.Clone(item.Payload), CreatedAt: time.Now(),
		})
		results[i] = broker.PushResult{MessageID: uuid.New(), TransactionID: item.TransactionID, Status: broker.Queued}
		m.wake(item.Queue)
	}
	return results
}

// wake is called with the lock held.
func (m *memory) wake(queue string) {
	if parked := m.parked[queue]; len(parked) > 0 {
		close(parked[0])
		m.parked[queue] = parked[1:]
	}
}

func (m *memory) Pop(ctx context.Context, r broker.PopRequest) (*broker.PopAnswer, error) {
	deadline := time.Now().Add(r.Timeout)
	for {
		answer, woken := m.take(r)
		if answer != nil || !r.Wait || time.Now().After(deadline) {
			return answer, nil
		}
		select {
		case <-woken:
		case <-time.After(memoryRecheck):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (m *memory) take(r broker.PopRequest) (*broker.PopAnswer, <-chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	answer := &broker.PopAnswer{Lease: uuid.New(), Group: broker.QueueMode}
	if r.SubscriptionMode == "new" {
		for _, p := range m.partitions {
			if p.queue == r.Queue {
				p.committed = len(p.messages)
			}
		}
	}
	left := max(r.Batch, 1)
	for _, p := range m.partitions {
		if p.queue != r.Queue || p.lease != uuid.Nil || p.committed == len(p.messages) || left == 0 ||
			r.Partitions > 0 && len(answer.Parts) == r.Partitions {
			continue
		}
		p.lease = answer.Lease
		p.batchEnd = min(len(p.messages), p.committed+left)
		left -= p.batchEnd - p.committed
		answer.Parts = append(answer.Parts, broker.PopPart{
			Queue: p.queue, Partition: p.name, PartitionID: p.id, Attempt: 1, Messages: p.messages[p.committed:p.batchEnd],
		})
	}
	if len(answer.Parts) == 0 {
		woken := make(chan struct{})
		m.parked[r.Queue] = append(m.parked[r.Queue], woken)
		return nil, woken
	}
	return answer, nil
}

func (m *memory) FilterVersion(*broker.PopRequest) string { return "" }

func (m *memory) GiveBack(*broker.PopAnswer) {}

func (m *memory) Ack(_ context.Context, _ uuid.UUID, _ string, items []broker.AckItem) []broker.AckResult {
	m.mu.Lock()
	defer m.mu.Unlock()
	results := make([]broker.AckResult, len(items))
	for i, item := range items {
		p := m.byID[item.PartitionID]
		if p == nil || p.lease.String() != item.Lease {
			continue
		}
		for at := p.committed; at < p.batchEnd; at++ {
			if p.messages[at].TransactionID == item.TransactionID {
				p.committed = at + 1
				results[i].Success = true
				break
			}
		}
		if p.committed == p.batchEnd {
			p.lease = uuid.Nil
			m.wake(p.queue)
		}
	}
	return results
}

func (m *memory) AckAndPop(ctx context.Context, group string, items []broker.AckItem, r broker.PopRequest,
) ([]broker.AckResult, *broker.PopAnswer, error) {
	results := m.Ack(ctx, r.Tenant, group, items)
	answer, err := m.Pop(ctx, r)
	return results, answer, err
}

// Transact has nothing to undo: what it is given is right.
func (m *memory) Transact(ctx context.Context, t broker.Transaction) ([]broker.OperationResult, error) {
	var items []broker.PushItem
	var acks []broker.AckItem
	for _, o := range t.Operations {
		if o.Push != nil {
			items = append(items, *o.Push)
		} else {
			acks = append(acks, *o.Ack)
		}
	}
	for _, result := range m.Ack(ctx, t.Tenant, broker.QueueMode, acks) {
		if !result.Success {
			return nil, &broker.Rollback{Reason: broker.ReasonAckRejected}
		}
	}
	m.Push(ctx, t.Tenant, t.ProducerSub, items)
	return make([]broker.OperationResult, len(t.Operations)), nil
}

func (m *memory) deleteQueue(queue string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	var kept []*memoryPartition
	for _, p := range m.partitions {
		if p.queue != queue {
			kept = append(kept, p)
		} else {
			delete(m.byName, p.queue+"\x00"+p.name)
		}
	}
	existed := len(kept) < len(m.partitions)
	m.partitions = kept
	return existed
}

// memoryPlane is a memory, or one with a fault.
type memoryPlane interface {
	api.DataPlane
	deleteQueue(queue string) (existed bool)
}

// startCluster serves brokers that share one memory.
func startCluster(t *testing.T, plane memoryPlane, brokers int) Cluster {
	t.Helper()
	var c Cluster
	for range brokers {
		handler, err := newBareServer(plane, prometheus.NewRegistry())
		require.NoError(t, err)

		routes := http.NewServeMux()
		routes.Handle("/", handler)
		routes.HandleFunc("DELETE /api/v1/resources/queues/{queue}", func(w http.ResponseWriter, r *http.Request) {
			existed := plane.deleteQueue(r.PathValue("queue"))
			_, _ = fmt.Fprintf(w, `{"deleted":%t,"existed":%t}`, existed, existed)
		})
		server := httptest.NewServer(routes)
		t.Cleanup(server.Close)
		c.Brokers = append(c.Brokers, Broker{HTTP: server.URL, PID: os.Getpid()})
	}
	return c
}

func shortConfig(t *testing.T, rows ...string) Config {
	t.Helper()
	program, err := os.Executable()
	require.NoError(t, err)
	return Config{
		Rows: rows, Rounds: 2, Side: 500 * time.Millisecond, WarmUp: 50 * time.Millisecond, Records: 5000, Idle: 100,
		Held: time.Second, Standing: 200, Pops: 50, IdleFor: time.Second, Groups: 3,
		Program: program, Version: "1.2.3", Progress: testLog{t},
	}
}

type testLog struct{ t *testing.T }

func (l testLog) Write(p []byte) (int, error) {
	l.t.Log(string(bytes.TrimSpace(p)))
	return len(p), nil
}

func TestEveryRowIsMeasured(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	database := pgtest.New(t)
	plane := newMemory()
	cluster := startCluster(t, plane, 2)
	cluster.Postgres = database.URL
	// The others need groups, a spool or the metrics of a real broker.
	names := slices.DeleteFunc(RowNames(), func(name string) bool {
		return slices.Contains([]string{"fan-out", "mixed", "idle", "memory", "spool100", "replay100"}, name) ||
			slices.Contains(Workloads["filter"], name)
	})
	config := shortConfig(t, names...)
	config.Rounds, config.Side = 1, time.Second
	report, err := runUntilMeasured(t, cluster, config)
	require.NoError(t, err)
	require.Len(t, report.Rows, len(names))
	for i, row := range report.Rows {
		require.Equal(t, names[i], row.Name)
		require.Positive(t, row.Value, row.Name)
		if row.Name != "wake50" {
			require.NotNil(t, row.Met, row.Name)
		}
		if row.Name != "pipeline" && row.Name != "wake50" && row.Name != "through1" {
			require.NotNil(t, row.Budget, row.Name)
		}
		require.Len(t, row.Rounds, 1)
		require.Zero(t, row.Failed, row.Name)
		require.LessOrEqual(t, row.P50, row.P99)
		require.NotNil(t, row.BrokerMicros, row.Name)
		require.NotNil(t, row.PostgresMicros, row.Name)
		require.NotNil(t, row.WAL, row.Name)
		require.NotNil(t, row.PeakMemory, row.Name)
		if row.Name == "held" {
			require.Positive(t, *row.P99First)
			require.Positive(t, *row.P99Last)
			require.True(t, row.Audit.clean(), row.Audit)
		}
		if row.Unit == "ms" {
			require.Nil(t, row.Yardstick)
			require.NotNil(t, row.UpdateP50)
			require.Zero(t, row.Audit.Lost)
			require.Positive(t, row.Audit.Delivered)
			continue
		}
		require.InDelta(t, row.Value / *row.Yardstick, *row.Ratio, 1e-9, row.Name)
	}
	for _, row := range report.Rows[:3] { // push1, push1wide, push100
		require.Positive(t, row.Audit.Pushed, row.Name)
		require.Equal(t, row.Audit.Pushed, row.Audit.Lost, "%s: the database knows nothing of what this plane keeps in memory", row.Name)
		require.False(t, *row.Met, "%s: fast and wrong is not met", row.Name)
	}
	drain := report.Rows[3]
	require.Equal(t, "drain100", drain.Name)
	require.True(t, drain.Audit.clean(), drain.Audit)
	require.Equal(t, int64(5000), drain.Audit.Delivered)
	require.True(t, report.Rows[4].Audit.clean(), report.Rows[4].Audit)
	require.True(t, report.Rows[5].Audit.clean(), report.Rows[5].Audit)
	require.Equal(t, 2, report.Run.Brokers)
	require.NotEmpty(t, report.Run.Postgres)
	require.Empty(t, plane.partitions, "queues are deleted")

	conn, err := pgtest.Connect(t.Context(), database.URL)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(context.Background())) }()
	var left int
	require.NoError(t, conn.QueryRow(t.Context(), "select count(*) from pg_namespace where nspname = 'waggle_bench'").Scan(&left))
	require.Zero(t, left, "scratch tables are dropped")

	var text bytes.Buffer
	report.WriteText(&text)
	require.Contains(t, text.String(), "drain100")
	encoded, err := json.Marshal(report)
	require.NoError(t, err)
	var back struct {
		Rows []map[string]any `json:"rows"`
	}
	require.NoError(t, json.Unmarshal(encoded, &back))
	for _, row := range back.Rows {
		for _, key := range []string{"name", "value", "yardstick", "ratio", "budget", "met"} {
			require.Contains(t, row, key)
		}
	}
}

// runUntilMeasured repeats Run with longer measurements while the machine is too busy to complete a request in one.
func runUntilMeasured(t *testing.T, cluster Cluster, config Config) (*Report, error) {
	for {
		report, err := Run(t.Context(), cluster, config)
		starved := err != nil && strings.Contains(err.Error(), "no messages were processed")
		if !starved || config.Side > 30*time.Second {
			return report, err
		}

		config.Side *= 2
		config.Held *= 2
	}
}

func TestWithoutADatabaseThereAreNoYardsticksOnIt(t *testing.T) {
	t.Parallel()
	report, err := runUntilMeasured(t, startCluster(t, newMemory(), 1), shortConfig(t, "push1", "push100", "wake"))
	require.NoError(t, err)
	require.Len(t, report.Rows, 2, "wake needs two brokers")
	require.NotNil(t, report.Rows[0].Ratio)
	require.Nil(t, report.Rows[1].Ratio)
	require.Nil(t, report.Rows[1].Met)
	require.Nil(t, report.Rows[0].WAL)
	require.Len(t, report.Notes, 2)
}

// forgetting loses, repeats or swaps messages of what it answers.
type forgetting struct {
	*memory
	mu    sync.Mutex // guards wrong
	wrong func(part *broker.PopPart)
}

func (f *forgetting) Pop(ctx context.Context, r broker.PopRequest) (*broker.PopAnswer, error) {
	answer, err := f.memory.Pop(ctx, r)
	if answer == nil {
		return answer, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if wrong := f.wrong; wrong != nil && len(answer.Parts[0].Messages) == batch100 {
		f.wrong = nil
		wrong(&answer.Parts[0])
	}
	return answer, err
}

func (f *forgetting) AckAndPop(ctx context.Context, group string, items []broker.AckItem, r broker.PopRequest,
) ([]broker.AckResult, *broker.PopAnswer, error) {
	results := f.Ack(ctx, r.Tenant, group, items)
	answer, err := f.Pop(ctx, r)
	return results, answer, err
}

func TestAWrongClusterIsFoundOut(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		wrong func(part *broker.PopPart)
		check func(t *testing.T, tally *Tally)
	}{
		"a lost message": {
			func(p *broker.PopPart) {
				p.Messages = append(append([]broker.Message{}, p.Messages[:5]...), p.Messages[6:]...)
			},
			func(t *testing.T, tally *Tally) { require.Equal(t, int64(1), tally.Lost) },
		},
		"two messages swapped": {
			func(p *broker.PopPart) {
				p.Messages = append([]broker.Message{}, p.Messages...)
				p.Messages[7], p.Messages[8] = p.Messages[8], p.Messages[7]
			},
			func(t *testing.T, tally *Tally) { require.Equal(t, int64(1), tally.Disordered) },
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// A drain that misses a message uses up its patience, so that starts short and grows on a busy machine.
			tally := drainWrongCluster(t, row.wrong, 3*time.Second)
			for patience := 6 * time.Second; tally.Lost > 1 && patience < time.Minute; patience *= 2 {
				tally = drainWrongCluster(t, row.wrong, patience)
			}

			row.check(t, tally)
			require.False(t, tally.clean())
		})
	}
}

// drainWrongCluster fills and drains a cluster that applies wrong to one answer, and returns the audit.
func drainWrongCluster(t *testing.T, wrong func(*broker.PopPart), patience time.Duration) *Tally {
	config := shortConfig(t)
	config.Rounds, config.Records, config.AckLast = 1, 5000, true
	cluster := startCluster(t, &forgetting{memory: newMemory(), wrong: wrong}, 1)
	r := &runner{config: config, cluster: cluster, samples: map[string][]*sample{}}
	require.NoError(t, r.open(t.Context()))
	defer func() { require.NoError(t, r.close()) }()

	got, err := r.drainWithin(t.Context(), patience)
	require.NoError(t, err)
	return got.tally
}

func TestTheNoStoreYardstickHasTheHeadroomOfABroker(t *testing.T) {
	t.Setenv("GOGC", "")
	program, err := os.Executable()
	require.NoError(t, err)
	yardstick, err := startNoStore(t.Context(), program)
	require.NoError(t, err)
	defer func() { require.NoError(t, yardstick.stop()) }()
	require.Eventually(t, func() bool {
		got, err := readMetrics(t.Context(), targetOf(t, yardstick.broker.HTTP), "go_gc_gogc_percent")
		return err == nil && got["go_gc_gogc_percent"] > 100
	}, 30*time.Second, 10*time.Millisecond)
}

// A backlog that shrinks during a side is consumed faster than anything is pushed.
func TestOnlyWhatCameThroughCounts(t *testing.T) {
	t.Parallel()
	config := shortConfig(t)
	config.WarmUp = 0
	r := &runner{config: config, cluster: startCluster(t, newMemory(), 1), samples: map[string][]*sample{}}
	require.NoError(t, r.open(t.Context()))
	defer func() { require.NoError(t, r.close()) }()
	shape := live100Shape()
	shape.before, shape.rate = 20_000, 2_000
	got, err := r.liveSide(t.Context(), "growth", shape)
	for err == nil && got.tally.Delivered <= 20_000 && r.config.Side < 30*time.Second { // the machine was too busy
		require.NoError(t, r.clean(t.Context()))
		r.config.Side *= 2
		got, err = r.liveSide(t.Context(), "growth", shape)
	}
	require.NoError(t, err)
	require.True(t, got.tally.clean(), got.tally)
	require.Greater(t, got.tally.Delivered, int64(20_000))
	require.LessOrEqual(t, got.messages, int64(2_000*r.config.Side.Seconds())+batch100)
}

// forgetfulWire keeps what is pushed, and gives no answer to the first time of each third request.
func forgetfulWire(stored map[string]bool, again *int) http.HandlerFunc {
	var mu sync.Mutex // guards stored, again and n
	n := 0
	return func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		var request struct {
			Items []struct{ TransactionID string }
		}
		if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
			panic(err)
		}
		status := "queued"
		for _, item := range request.Items {
			if stored[item.TransactionID] {
				status = "duplicate"
			}
			stored[item.TransactionID] = true
		}
		if status == "duplicate" {
			*again++
		} else if n++; n%3 == 0 {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(http.StatusCreated)
		fmt.Fprintf(w, "[%s]", strings.Repeat(`{"status":"`+status+`"}`, len(request.Items)))
	}
}

func TestAPushWithoutAnswerIsRepeatedAndCountsFromItsPlan(t *testing.T) {
	t.Parallel()
	// A busy machine needs longer to send enough requests.
	for length := 300 * time.Millisecond; !pushWithLostAnswers(t, length); length *= 2 {
		require.Less(t, length, 30*time.Second, "too few messages were stored")
	}
}

// pushWithLostAnswers checks a load of the given length. It returns false if too little was measured to judge it.
func pushWithLostAnswers(t *testing.T, length time.Duration) bool {
	stored, again := map[string]bool{}, 0
	server := httptest.NewServer(forgetfulWire(stored, &again))
	defer server.Close()
	ledger := newAudit("00000000", 1, 1)
	load := &pushLoad{
		targets: []target{targetOf(t, server.URL)}, queue: "q", prefix: "00000000", connections: 1, batch: 2, partitions: 1,
		audits: []*audit{ledger}, rate: 200,
	}
	begin := time.Now()
	got := load.run(t.Context(), span{begin, begin.Add(length)})()
	// Only requests that end within the span are measured, and the third is the first that is sent again.
	if len(stored) <= 50 || got.latencies.TotalCount() < 3 {
		return false
	}

	require.Equal(t, len(stored)/2/3, again, "each third request was sent once more")
	require.Equal(t, int64(again), got.failed)
	require.Zero(t, got.unanswered)
	require.Equal(t, int64(len(stored)), ledger.result().Pushed, "all that was stored is acknowledged in the end")
	require.GreaterOrEqual(t, got.latencies.Max(), failurePause.Microseconds()*95/100, "the pause is part of the latency")
	return true
}

func TestRunRefusesAClusterThatIsIll(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(503) }))
	defer server.Close()
	_, err := Run(t.Context(), Cluster{Brokers: []Broker{{HTTP: server.URL}}}, shortConfig(t, "push1"))
	require.ErrorContains(t, err, "is not healthy")
	_, err = Run(t.Context(), Cluster{}, shortConfig(t, "push1"))
	require.ErrorContains(t, err, "no brokers")
	_, err = Run(t.Context(), Cluster{Brokers: []Broker{{HTTP: "http://x/below"}}}, shortConfig(t, "push1"))
	require.ErrorContains(t, err, "without a user or path")
}

func TestRunEndsWithItsContext(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancelCause(t.Context())
	why := errors.New("enough")
	config := shortConfig(t, "push100")
	config.Side = time.Hour
	timer := time.AfterFunc(200*time.Millisecond, func() { cancel(why) })
	defer timer.Stop()
	plane := newMemory()
	_, err := Run(ctx, startCluster(t, plane, 1), config)
	require.ErrorIs(t, err, why)
	require.Empty(t, plane.partitions, "queues are deleted all the same")
}

func TestLoadCluster(t *testing.T) {
	t.Parallel()
	path := t.TempDir() + "/cluster.json"
	_, err := LoadCluster(path)
	require.Error(t, err)
	require.NoError(t, os.WriteFile(path, []byte(`{"postgres":"postgres://x","brokers":[{"name":"a","http":"http://127.0.0.1:1","mesh":"m","pid":7}]}`), 0o600))
	got, err := LoadCluster(path)
	require.NoError(t, err)
	require.Equal(t, Cluster{Postgres: "postgres://x", Brokers: []Broker{{Name: "a", HTTP: "http://127.0.0.1:1", PID: 7}}}, got)
	require.NoError(t, os.WriteFile(path, []byte(`{"brokers":[]}`), 0o600))
	_, err = LoadCluster(path)
	require.Error(t, err)
}

func TestStartClusterSaysWhyItFailed(t *testing.T) {
	t.Parallel()
	program := t.TempDir() + "/waggle"
	require.NoError(t, os.WriteFile(program, []byte("#!/bin/sh\necho no PostgreSQL here >&2\nexit 5\n"), 0o700))
	_, err := StartCluster(t.Context(), program, 2)
	require.ErrorContains(t, err, "no PostgreSQL here")
	require.ErrorContains(t, err, "exit status 5")
}

func TestStartClusterReadsTheClusterFileAndStopCleansUp(t *testing.T) {
	t.Parallel()
	program := t.TempDir() + "/waggle"
	script := `#!/bin/sh
trap 'exit 0' TERM
mkdir -p "$5"
echo '{"postgres":"p","brokers":[{"name":"'"$2 $3 $4"'","http":"http://127.0.0.1:'"$7"'","pid":1}]}' > "$5/cluster.json"
while :; do sleep 0.05; done
`
	require.NoError(t, os.WriteFile(program, []byte(script), 0o700))
	own, err := StartCluster(t.Context(), program, 2)
	require.NoError(t, err)
	require.Equal(t, "--brokers 2 --data", own.Brokers[0].Name)
	require.NoError(t, own.Stop())
	require.NoDirExists(t, own.dir)
}

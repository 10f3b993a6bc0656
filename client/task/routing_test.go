package task_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
)

// overBothTransports runs a test with the embedded client, and with one that uses HTTP.
func overBothTransports(t *testing.T, test func(t *testing.T, name string, c *client.Client)) {
	t.Run("embedded", func(t *testing.T) { test(t, uuid.NewString(), broker.Client()) })
	t.Run("HTTP", func(t *testing.T) {
		name := uuid.NewString()
		test(t, name, clientWith(t, tokenForApp(name)))
	})
}

func tokenForApp(name string) string {
	queues := name + ".*"
	return newToken("manage:"+queues, "consume:"+queues, "produce:"+queues, "inspect:"+queues)
}

func clientThrough(transport http.RoundTripper, app string) *client.Client {
	config := client.Config{URLs: []string{broker.URL()}, Token: tokenForApp(app)}
	config.HTTP = &http.Client{Transport: transport}
	return must(client.New(config))
}

func TestAWorkerReceivesOnlyItsTasks(t *testing.T) {
	t.Parallel()
	overBothTransports(t, func(t *testing.T, name string, c *client.Client) {
		logged := testkit.NewLog()
		logger := slog.New(slog.NewTextHandler(logged, nil))
		app := task.NewApp(name, task.Config{Client: c, Concurrency: 2, Logger: logger})
		known := task.Define(app, "known", double)
		foreign := task.Remote[number, int](app, "foreign")

		// A flow puts the jobs of both tasks into the same partitions.
		var jobs task.Jobs[int]
		for i := range 12 {
			jobs = append(jobs, foreign.Job(number{i}), known.Job(number{i}))
		}
		flow := must(task.NewFlow(app, jobs).Submit(t.Context()))
		direct := must(foreign.Submit(t.Context(), number{1}))
		stop := work(t, app)
		testkit.Eventually(t, "the known jobs have run", func() bool {
			return must(flow.Status(t.Context())).Stages[0].Completed == 12
		})
		stop()
		require.NotContains(t, logged.String(), "unknown task")

		other := newApp(name, c)
		task.Define(other, "foreign", double)
		work(t, other)
		require.Len(t, resultOf(t, flow), 24)
		require.Equal(t, 2, resultOf(t, direct))
	})
}

// watchedTransport passes each request's body to a function.
type watchedTransport func(body string)

func (watch watchedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	var body []byte
	if r.Body != nil {
		body = must(io.ReadAll(r.Body))
		r = r.Clone(r.Context())
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	watch(string(body))
	return http.DefaultTransport.RoundTrip(r)
}

func TestFortyJobsUnderALimitTakeFortyDeliveries(t *testing.T) {
	t.Parallel()
	type order struct {
		Customer int `json:"customer"`
	}
	name := uuid.NewString()
	var returned atomic.Int32
	watch := watchedTransport(func(body string) { returned.Add(int32(strings.Count(body, `"status":"retry"`))) })
	c := clientThrough(watch, name)

	var calls atomic.Int32
	release := make(chan struct{})
	handler := func(context.Context, order) (task.None, error) {
		calls.Add(1)
		select {
		case <-release:
		case <-t.Context().Done():
		}
		return task.None{}, nil
	}

	var handles []*task.Handle[task.None]
	var unlimited *task.Task[number, int]
	for range 2 {
		app := newApp(name, c)
		unlimited = task.Define(app, "double", double)
		limited := task.Define(app, "sync", handler, task.Limited(task.Limit{Concurrency: 2, By: "customer"}))
		for i := range 20 {
			handles = append(handles, must(limited.Submit(t.Context(), order{Customer: i % 2})))
		}
		work(t, app)
	}

	testkit.Eventually(t, "both customers are at their limit", func() bool { return calls.Load() >= 4 })
	require.Equal(t, 2, resultOf(t, must(unlimited.Submit(t.Context(), number{1}))))
	require.EqualValues(t, 4, calls.Load())

	close(release)
	for _, handle := range handles {
		resultOf(t, handle)
	}
	require.EqualValues(t, 40, calls.Load())
	require.Zero(t, returned.Load())
}

func TestPopsWithAcksNameTheTasks(t *testing.T) {
	t.Parallel()
	name := uuid.NewString()
	var mu sync.Mutex
	var combined []string
	watch := watchedTransport(func(body string) {
		mu.Lock()
		defer mu.Unlock()
		if strings.Contains(body, `"pop":{`) {
			combined = append(combined, body)
		}
	})
	app := task.NewApp(name, task.Config{Client: clientThrough(watch, name), Concurrency: 1, Logger: silent})
	doubler := task.Define(app, "double", double, task.Limited(task.Limit{Concurrency: 10}))

	flow := must(task.NewFlow(app, doubler.Jobs(make([]number, 30))).Submit(t.Context()))
	stop := work(t, app)
	resultOf(t, flow)
	stop()

	require.NotEmpty(t, combined)
	for _, body := range combined {
		require.Contains(t, body, `"taskDigests":"`+taskinfo.Digest("double")+`"`)
	}
}

func TestANewLimitNeedsTheManageGrant(t *testing.T) {
	t.Parallel()
	name := uuid.NewString()
	must(broker.Client().DeclareApp(t.Context(), name))
	limited := task.Limited(task.Limit{Rate: 100})
	queues := name + ".*"
	unprivileged := newApp(name, clientWith(t, newToken("consume:"+queues, "produce:"+queues, "inspect:"+queues)))
	doubler := task.Define(unprivileged, "double", double, limited)
	require.ErrorIs(t, unprivileged.Run(t.Context()), client.ErrForbidden)

	privileged := newApp(name, broker.Client())
	task.Define(privileged, "double", double, limited)
	stop := work(t, privileged)
	resultOf(t, must(doubler.Submit(t.Context(), number{})))
	stop()

	work(t, unprivileged)
	require.Equal(t, 2, resultOf(t, must(doubler.Submit(t.Context(), number{1}))))
}

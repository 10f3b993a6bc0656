package task_test

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
)

const (
	noRoute     = `{"error":"not found","code":"no_such_route"}`
	unfinalized = `{"error":"run waggle migrate finalize","code":"migration_required"}`
	noLimits    = `{"error":"tasks[0]: \"limits\" is not a field of a task, so nothing was applied"}`
	noGrant     = `{"error":"a limit needs manage","code":"missing_grant"}`
)

// registry is a broker without jobs that records registrations and pops.
type registry struct {
	// respond gets the number of earlier registrations. A status of 0 hangs.
	respond func(earlier int) (int, string)
	log     *testkit.Log

	mu            sync.Mutex // guards what follows
	registrations []client.TaskRegistration
	digests       map[string]bool
}

func (b *registry) RoundTrip(r *http.Request) (*http.Response, error) {
	status, body := b.serve(r)
	if status == 0 {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func (b *registry) serve(r *http.Request) (int, string) {
	b.mu.Lock()
	defer b.mu.Unlock()

	switch {
	case r.URL.Path == "/api/v1/tasks/register":
		var registration client.TaskRegistration
		if err := json.NewDecoder(r.Body).Decode(&registration); err != nil {
			return http.StatusBadRequest, err.Error()
		}
		registration.ScheduleDigests = r.URL.Query().Get("scheduleDigests")
		b.registrations = append(b.registrations, registration)
		return b.respond(len(b.registrations) - 1)
	case strings.HasPrefix(r.URL.Path, "/api/v1/pop/"):
		b.digests[r.URL.Query().Get("taskDigests")] = true
		return http.StatusNoContent, ""
	}
	return http.StatusOK, `{"delivery":"key"}`
}

func newRegistry(respond func(earlier int) (int, string)) (*registry, *task.App) {
	b := &registry{respond: respond, log: testkit.NewLog(), digests: map[string]bool{}}
	config := client.Config{URLs: []string{"http://stub.invalid"}, Rounds: 1, HTTP: &http.Client{Transport: b}}
	c := must(client.New(config))
	return b, task.NewApp("shop", task.Config{Client: c, Logger: slog.New(slog.NewTextHandler(b.log, nil))})
}

func always(status int, body string) func(int) (int, string) {
	return func(int) (int, string) { return status, body }
}

func runFor(t *testing.T, app *task.App, d time.Duration) error {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	return app.Run(ctx)
}

func TestEveryRegistrationNamesTheSchedulesThatTheWorkerDeclares(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, app := newRegistry(always(http.StatusOK, `{"routed":true,"renewMs":5000}`))
		task.Define(app, "double", double)
		task.Define(app, "collect", collect, task.Cron("0 6 * * *"))
		task.Remote[task.None, int](app, "remote", task.Cron("0 7 * * *"))

		require.NoError(t, runFor(t, app, 7*time.Second))
		require.Len(t, b.registrations, 3)
		for _, registration := range b.registrations {
			require.EqualValues(t, taskinfo.SetOf("collect", "remote"), registration.ScheduleDigests)
		}
	})
}

func TestAWorkerRegistersRenewsAndStops(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, app := newRegistry(func(earlier int) (int, string) {
			switch earlier {
			case 0:
				return http.StatusBadGateway, ""
			case 2:
				return http.StatusForbidden, noGrant
			}
			return http.StatusOK, `{"routed":true,"warnings":["the limit was kept"],"renewMs":5000}`
		})
		task.Define(app, "resize", double, task.Limited(task.Limit{Rate: 2, Concurrency: 3}))
		task.Define(app, "double", double)
		task.Remote[number, int](app, "remote", task.Limited(task.Limit{Concurrency: 1}))

		require.NoError(t, runFor(t, app, 12*time.Second))

		first := client.TaskRegistration{App: "shop", Worker: b.registrations[0].Worker, Tasks: []client.RegisteredTask{
			{Name: "double"}, {Name: "resize", Limit: &client.TaskRule{Concurrency: 3, Rate: 2}},
		}}
		first.ScheduleDigests = "------"
		renewal := first
		renewal.Renew = true
		last := renewal
		last.Stopped = true
		require.Equal(t, []client.TaskRegistration{first, first, renewal, renewal, last}, b.registrations)
		require.NotEmpty(t, first.Worker)
		require.Equal(t, 1, strings.Count(b.log.String(), "the limit was kept"))
		require.Equal(t, map[string]bool{string(taskinfo.SetOf("double", "resize")): true}, b.digests)
	})
}

func TestOnlyAWorkerWithALimitNeedsItsRegistration(t *testing.T) {
	t.Parallel()
	for name, refusal := range map[string]struct {
		status       int
		body, remedy string
		matches      error
	}{
		"an old broker":     {http.StatusNotFound, noRoute, "waggle migrate finalize", client.ErrUnsupported},
		"a proxy":           {http.StatusNotFound, "<html>", "waggle migrate finalize", client.ErrUnsupported},
		"before finalizing": {http.StatusConflict, unfinalized, "waggle migrate finalize", client.ErrUnsupported},
		"a missing grant":   {http.StatusForbidden, noGrant, "manage", client.ErrForbidden},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, app := newRegistry(always(refusal.status, refusal.body))
				task.Define(app, "double", double)
				require.NoError(t, runFor(t, app, 30*time.Second))
				require.Len(t, b.registrations, 3, "the first, a renewal and the stop")
				require.NotEmpty(t, b.digests)
				require.Equal(t, refusal.status == http.StatusForbidden, b.log.String() != "", b.log.String())

				b, app = newRegistry(always(refusal.status, refusal.body))
				task.Define(app, "render", double, task.Limited(task.Limit{Concurrency: 1}))
				err := runFor(t, app, time.Minute)
				require.ErrorIs(t, err, refusal.matches)
				require.ErrorContains(t, err, refusal.remedy)
				require.ErrorContains(t, err, `"render"`)
				require.Empty(t, b.digests)
			})
		})
	}
}

func TestLimitsThatOlderBrokersLackAreRegisteredAsAList(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, app := newRegistry(always(http.StatusOK, `{}`))
		ocr := app.Limit("ocr", task.Limit{Rate: 30, Per: time.Minute, Burst: 5, By: "customer"})
		task.Define(app, "read", readPage, task.Limited(ocr, task.Limit{Concurrency: 20}))
		task.Define(app, "sync", func(context.Context, struct{ ID *int }) (int, error) { return 0, nil },
			task.Limited(task.Limit{Rate: 1, Per: time.Second, By: "ID"}))

		require.NoError(t, runFor(t, app, time.Second))
		require.JSONEq(t, `[
			{"name":"read","limits":[
				{"name":"ocr","rate":30,"per":60,"burst":5,"by":"customer","default":""},{"concurrency":20}]},
			{"name":"sync","limit":{"rate":1,"by":"ID"}}
		]`, string(must(json.Marshal(b.registrations[0].Tasks))))
	})
}

func TestAnOlderBrokerGetsALimitWithoutItsDefaultAndRefusesOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var b *registry
		refuseLists := func(earlier int) (int, string) {
			if b.registrations[earlier].Tasks[0].Limits != nil {
				return http.StatusBadRequest, noLimits
			}
			return http.StatusOK, `{}`
		}
		b, app := newRegistry(refuseLists)
		task.Define(app, "double", double, task.Limited(task.Limit{Rate: 2, By: "n"}))

		require.NoError(t, runFor(t, app, 30*time.Second))
		require.Len(t, b.registrations, 6, "two each for the start, a renewal and the stop")
		for i := 0; i < len(b.registrations); i += 2 {
			listed, plain := b.registrations[i], b.registrations[i+1]
			require.Equal(t, []client.TaskLimit{{Rate: 2, By: "n", Default: []byte("0")}}, listed.Tasks[0].Limits)
			listed.Tasks = []client.RegisteredTask{{Name: "double", Limit: &client.TaskRule{Rate: 2, By: "n"}}}
			require.Equal(t, listed, plain)
		}

		task.Define(app, "render", double, task.Limited(task.Limit{Rate: 2, Per: time.Minute}))
		err := runFor(t, app, time.Minute)
		require.ErrorIs(t, err, client.ErrUnsupported)
		require.ErrorContains(t, err, "upgrade all brokers to 0.8.0 or later, then run `waggle migrate finalize`")
	})
}

func TestAHungBrokerDelaysAStopByLessThanASecond(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, app := newRegistry(func(earlier int) (int, string) {
			if earlier > 0 {
				return 0, ""
			}
			return http.StatusOK, `{}`
		})
		task.Define(app, "double", double)

		began := time.Now()
		require.NoError(t, runFor(t, app, 30*time.Second))
		require.Less(t, time.Since(began), 31*time.Second)
		require.True(t, b.registrations[len(b.registrations)-1].Stopped)
	})
}

func TestAWorkerWithTooManyTasksReceivesAllAndRegistersItsLimits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, app := newRegistry(always(http.StatusOK, `{}`))
		for i := range taskinfo.MaxTasks {
			task.Define(app, strconv.Itoa(i), double)
		}
		require.NoError(t, runFor(t, app, time.Second))
		require.Len(t, b.registrations[0].Tasks, taskinfo.MaxTasks)
		require.NotContains(t, b.digests, "")

		task.Define(app, "render", double, task.Limited(task.Limit{Rate: 1}))
		require.NoError(t, runFor(t, app, time.Second))
		limited := []client.RegisteredTask{{Name: "render", Limit: &client.TaskRule{Rate: 1}}}
		require.Equal(t, limited, b.registrations[len(b.registrations)-1].Tasks)
		require.Contains(t, b.digests, "")
	})
}

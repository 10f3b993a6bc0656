package task_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/client/task"
)

// needsWorkflows matches the requests that need release 0.8.0, except for large values.
var needsWorkflows = regexp.MustCompile(`"(pending|names|undo|signal|topics)":|"kind":"(retry|patch)"`)

// oldBroker makes the broker look like one of release 0.7.0 to a worker.
type oldBroker struct{ t *testing.T }

func (o oldBroker) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.GetBody != nil {
		body := must(io.ReadAll(must(r.GetBody())))
		if strings.HasPrefix(r.URL.Path, "/api/v1/tasks/") && needsWorkflows.Match(body) {
			o.t.Errorf("%s has got %s", r.URL.Path, body)
		}
		if len(body) > 64<<10 {
			refusal := io.NopCloser(strings.NewReader(`{"error":"result must have at most 65536 bytes"}`))
			return &http.Response{StatusCode: http.StatusBadRequest, Body: refusal}, nil
		}
	}

	response, err := http.DefaultTransport.RoundTrip(r)
	if err != nil || r.Method+" "+r.URL.Path != readSteps {
		return response, err
	}
	body, err := io.ReadAll(response.Body)
	_ = response.Body.Close()
	response.Body = io.NopCloser(bytes.NewReader(bytes.Replace(body, []byte(`,"workflows":true`), nil, 1)))
	return response, err
}

func appOnOldBroker(t *testing.T) *task.App {
	name := uuid.NewString()
	return newApp(name, clientThrough(oldBroker{t}, name))
}

func TestOldBrokersGetNoNewRequestAndTheFailureSaysToUpgrade(t *testing.T) {
	t.Parallel()
	var calls atomic.Int32
	second := make(chan error, 1)
	duringSubmit := func(ctx context.Context, job *task.Outgoing, next func(context.Context) error) error {
		if job.Task == "double" {
			second <- task.Sleep(ctx, "second", time.Hour)
		}
		return next(ctx)
	}
	name := uuid.NewString()
	app := task.NewApp(name, task.Config{
		Client: clientThrough(oldBroker{t}, name), Logger: silent, SendMiddleware: []task.SendMiddleware{duringSubmit},
	})
	child := task.Define(app, "double", double)

	jobs := map[string]*task.Handle[int]{}
	for name, use := range map[string]func(context.Context) error{
		"retries": func(ctx context.Context) error {
			return errorOf(task.Step(ctx, "a", counting(&calls), task.StepRetries(1)))
		},
		"undo": func(ctx context.Context) error {
			return errorOf(task.Step(ctx, "a", counting(&calls), task.Undo(new(journal).undo("a"))))
		},
		"receive": func(ctx context.Context) error { return errorOf(task.Receive[int](ctx, "a", 0, "a")) },
		"patched": func(ctx context.Context) error { return errorOf(task.Patched(ctx, "a")) },
		"named": func(ctx context.Context) error {
			return errorOf(task.WaitFor[int](ctx, "a", 0, task.WaitName("b")))
		},
		"overlap": func(ctx context.Context) error { return errorOf(task.Run(ctx, "first", child.Job(number{1}))) },
	} {
		jobs[name] = submit(t, define(app, name, func(ctx context.Context) (int, error) {
			_ = use(ctx)
			return 1, nil
		}, task.Retries(0)))
	}
	work(t, app)

	for name, job := range jobs {
		require.Contains(t, failureOf(t, job).Cause, "waggle migrate finalize", name)
	}
	require.NotErrorIs(t, <-second, task.ErrSuspended)
	require.Zero(t, calls.Load())
}

func TestOnOldBrokersALargeValueDeadLettersOnlyItsOwnJob(t *testing.T) {
	t.Parallel()
	app := appOnOldBroker(t)
	sized := task.Define(app, "sized", func(_ context.Context, size number) (string, error) {
		return strings.Repeat("x", size.N), nil
	})
	step := submit(t, define(app, "step", func(ctx context.Context) (int, error) {
		return 1, errorOf(task.Step(ctx, "large", returning(strings.Repeat("x", 64<<10))))
	}))
	var jobs []*task.Handle[string]
	for i := range 40 {
		jobs = append(jobs, must(sized.Submit(t.Context(), number{1 + i%4/3*70_000})))
	}
	work(t, app)

	require.Contains(t, failureOf(t, step).Cause, "store it elsewhere")
	for i, job := range jobs {
		if i%4 == 3 {
			require.Contains(t, failureOf(t, job).Cause, "at most 65536 bytes")
		} else {
			require.Equal(t, "x", resultOf(t, job))
		}
		require.Len(t, must(job.Status(t.Context())).Attempts, 1)
	}
}

func TestOnOldBrokersRunningStepsFinishBeforeTheSuspension(t *testing.T) {
	t.Parallel()
	app := appOnOldBroker(t)
	var calls atomic.Int32
	job := submit(t, define(app, "group", func(ctx context.Context) (int, error) {
		group, ctx := errgroup.WithContext(ctx)
		started := make(chan struct{}, 2)
		group.Go(func() error {
			defer func() { started <- struct{}{} }()
			return errorOf(task.Step(ctx, "slow", func(stepCtx context.Context) (int, error) {
				calls.Add(1)
				started <- struct{}{}
				<-ctx.Done()
				select {
				case <-stepCtx.Done():
					return 0, stepCtx.Err()
				case <-time.After(50 * time.Millisecond): // time for a wrong cancellation or suspension
					return 1, nil
				}
			}))
		})
		<-started

		// The handler does not wait for the step.
		waited := make(chan error)
		group.Go(func() error {
			err := errorOf(waitForGo(ctx))
			waited <- err
			return err
		})
		return 0, <-waited
	}, task.Retries(0)))
	work(t, app)

	awaitSuspension(t, job)
	require.ElementsMatch(t, []string{"go=waiting", "slow=completed"}, describeSteps(t, app, job))
	must(app.Signal(t.Context(), "go", nil))
	resultOf(t, job)
	require.EqualValues(t, 1, calls.Load())
}

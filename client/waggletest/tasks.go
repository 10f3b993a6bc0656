package waggletest

import (
	"context"
	"encoding/json"
	"sync"
	"testing"
	"time"

	"waggle/client"
	"waggle/client/internal/memorybroker"
	"waggle/client/internal/taskhook"
	"waggle/client/task"
)

// Tasks runs tasks and flows in memory, with their encoding, validation, middleware, retries and send options. It is
// safe for concurrent use.
//
// Jobs run only during Drain, Advance, or a handle's Wait or Result, on that goroutine and highest priority first.
// Delays take no real time, but a handler's timeout does. If the context of a wait has a timeout, the wait also ends
// with context.DeadlineExceeded after that much simulated time. Schedules do not fire: submit their tasks instead.
//
// Limits, overrides and holds follow the simulated clock, also those of a remote task. Advance(0) runs the jobs that
// have room now. Handlers overlap only if one waits for another job, so a concurrency rarely holds a job back.
//
// Steps, sleeps, signals, messages and children work as on a broker, also their errors, repeats, order, cancellation
// and undo. Drain and a handle's waits skip to the deadline of a wait, so a sleep passes at once, and a signal or
// message that is not sent by then times out. Send it first, or stop at the wait with Advance(0). task.Now follows the
// simulated clock. While a step runs beside a wait, that clock keeps real time, so the sooner one wins their race.
type Tasks struct {
	t      testing.TB
	broker *memorybroker.Broker

	mu   sync.Mutex          // guards apps
	apps *map[*task.App]bool // a pointer, because Tasks was released as a comparable type
}

// TaskJob is a job that a test has sent.
type TaskJob struct {
	// Task, Queue and Key are those of the send.
	Task, Queue, Key string
	// Args is a JSON object.
	Args json.RawMessage
	// Headers include those of middleware.
	Headers map[string]string
	// State is where the job stands.
	State client.JobState
	// Attempts counts the handler calls that have returned, except those that have suspended the job.
	Attempts int
	// Error is that of the last one. After an undo, it is the one that ended the job, and names the undos that failed.
	Error string
	// Tags include inherited ones. The map is nil if there are none.
	Tags map[string]string
	// Steps are its stored steps, waits and undos in order, with the times of the simulated clock.
	Steps []client.JobStep
}

// NewTasks takes the place of the apps' broker and workers until the test ends. Parallel tests cannot share an app. To
// stand in for a remote task, use [Stub].
func NewTasks(t testing.TB, apps ...*task.App) *Tasks {
	t.Helper()

	s := &Tasks{t: t, broker: memorybroker.New(t.Context), apps: &map[*task.App]bool{}}
	for _, app := range apps {
		s.serve(app)
	}
	return s
}

// Stub runs a task's jobs with the handler until the test ends. The task may be remote, and its app joins the test if
// it has not yet. The stub replaces any earlier handler, and runs without middleware. Its options, such as
// task.Retries, have the defaults of task.Define. The task keeps its limits, unless the stub has task.Limited.
//
//	waggletest.Stub(tasks, resize, func(_ context.Context, p Photo) (string, error) { return "small.png", nil })
func Stub[A, R any](
	tasks *Tasks, stubbed *task.Task[A, R], handler func(context.Context, A) (R, error), options ...task.Option,
) {
	tasks.t.Helper()

	place := taskhook.Describe(stubbed)
	tasks.serve(place.App.(*task.App))

	standIn := task.NewApp(place.AppName, task.Config{})
	task.Define(standIn, stubbed.Name(), handler, options...)
	tasks.broker.Prefer(tasks.attach(standIn))
}

// serve adds an app to the test once.
func (s *Tasks) serve(app *task.App) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()

	served := *s.apps
	if !served[app] {
		served[app] = true
		s.broker.Serve(s.attach(app))
	}
}

func (s *Tasks) attach(app *task.App) taskhook.App {
	s.t.Helper()

	attached, err := taskhook.Attach(app, s.broker.Client())
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(attached.Detach)
	return attached
}

// Client returns the client of the test's apps, which is also that of their App.Client. Beside tasks and flows, it has
// KV, KVList and KVNamespaces, on a store that starts empty. Keys expire by the simulated clock.
func (s *Tasks) Client() *client.Client { return s.broker.Client() }

// Drain runs all jobs that have a handler to their end, with those that they send. A failed job does not fail the test,
// but 100,000 deliveries without an end do.
func (s *Tasks) Drain() {
	s.t.Helper()
	if err := s.broker.Drain(s.t.Context()); err != nil {
		s.t.Errorf("run the jobs: %v", err)
	}
}

// Advance is Drain for the jobs that are due within the duration. It moves the simulated clock that far.
func (s *Tasks) Advance(by time.Duration) {
	s.t.Helper()
	if err := s.broker.Advance(s.t.Context(), by); err != nil {
		s.t.Errorf("run the jobs: %v", err)
	}
}

// Jobs returns copies of a task's jobs, or of all if the name is empty, in the order of sending. A flow's jobs appear
// when their stage starts.
func (s *Tasks) Jobs(name string) []TaskJob {
	var jobs []TaskJob
	for _, job := range s.broker.Jobs() {
		if name == "" || job.Task == name {
			jobs = append(jobs, TaskJob(job))
		}
	}
	return jobs
}

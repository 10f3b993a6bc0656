package waggletest

import (
	"encoding/json"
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
// Delays take no real time, but a handler's timeout does. Schedules do not fire: submit their tasks instead.
type Tasks struct {
	t      testing.TB
	broker *memorybroker.Broker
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
	// Attempts counts the handler calls that have returned.
	Attempts int
	// Error is that of the last one.
	Error string
}

// NewTasks takes the place of the apps' broker and workers until the test ends. Parallel tests cannot share an app. To
// stand in for a remote task, define it in a second app with the same name.
func NewTasks(t testing.TB, apps ...*task.App) *Tasks {
	t.Helper()

	broker := memorybroker.New(t.Context)
	for _, app := range apps {
		attached, err := taskhook.Attach(app, broker.Client())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(attached.Detach)
		broker.Serve(attached)
	}
	return &Tasks{t: t, broker: broker}
}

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

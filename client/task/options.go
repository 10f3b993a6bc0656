package task

import (
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"waggle/internal/domain/taskinfo"
)

const maxDelay = 90 * 24 * time.Hour

// Priority selects one of an app's queues. While all have a backlog, a worker starts their jobs in the ratio 16:4:1.
type Priority string

// The priorities.
const (
	High   Priority = "high"
	Normal Priority = "normal"
	Low    Priority = "low"
)

var weights = map[Priority]int{High: 16, Normal: 4, Low: 1}

func (p Priority) check() error {
	if weights[p] == 0 {
		return fmt.Errorf("unknown priority %q; use task.High, task.Normal or task.Low", p)
	}
	return nil
}

// Option configures a task.
type Option func(*definition)

// Retries sets how often a failed job runs again, also above the queue's retryLimit. The default is that limit, which
// an app sets to 19.
func Retries(n int) Option { return func(d *definition) { d.rules.RetryLimit = &n } }

// Backoff sets the delay after a failed attempt, counted from 1, of at most 24 hours. The default is the queue's, which
// an app lets double from 1 s to 4 hours.
func Backoff(delay func(attempt int) time.Duration) Option {
	return func(d *definition) { d.rules.Backoff = delay }
}

// Timeout sets the deadline of an attempt, as worker.Config.HandlerTimeout does. The default is 10 minutes.
func Timeout(timeout time.Duration) Option { return func(d *definition) { d.rules.Timeout = timeout } }

// DefaultPriority sets the priority of jobs that are sent without WithPriority. The default is Normal.
func DefaultPriority(priority Priority) Option { return func(d *definition) { d.priority = priority } }

// Cron runs the task without arguments on a schedule. App.Run stores it as APP.TASK. Brokers pause it once the app
// has live workers and none of them declares it.
func Cron(expression string) Option { return func(d *definition) { d.cron = expression } }

// Timezone sets the time zone of Cron, such as "Europe/Berlin". The default is UTC.
func Timezone(name string) Option { return func(d *definition) { d.timezone = name } }

// CatchUp sets which ticks of Cron run after workers or brokers were down. With "last", a tick is skipped while the job
// of the previous one has not started. "all" runs every tick, and "none" is "last" without the tick that brokers have
// missed. The default is the stored policy, or "last" for a new schedule.
func CatchUp(policy string) Option { return func(d *definition) { d.catchUp = policy } }

// NoOverlap makes each job of Cron wait until the previous one has ended, including its retries. By default, a job
// starts at its tick.
func NoOverlap() Option { return func(d *definition) { d.noOverlap = true } }

// IgnoreUnknownArgs runs a job although it has arguments that the task's type lacks. By default its attempt fails, so
// that a renamed field such as dry_run is not taken for zero, and a rollback of the deploy saves the job.
func IgnoreUnknownArgs() Option { return func(d *definition) { d.ignoresUnknownArgs = true } }

// SendOption configures a job. Flows and the outbox refuse WithUnique and WithDebounce, and flows also WithDelay.
type SendOption func(*sendOptions)

type sendOptions struct {
	priority Priority
	key      string
	headers  map[string]string
	tags     map[string]string
	delay    time.Duration
	// unique and debounce are nil without their options.
	unique   *string
	debounce *time.Duration
}

// WithPriority replaces the task's priority.
func WithPriority(priority Priority) SendOption {
	return func(o *sendOptions) { o.priority = priority }
}

// WithKey runs the job after the app's earlier ones with the same key and priority.
func WithKey(key string) SendOption { return func(o *sendOptions) { o.key = key } }

// WithDelay postpones the job by up to 90 days.
func WithDelay(delay time.Duration) SendOption { return func(o *sendOptions) { o.delay = delay } }

// WithUnique sends nothing while a job of this task and value is unfinished: Submit returns that job's handle, with
// Duplicate set. The value has 1 to 1,024 bytes.
func WithUnique(value string) SendOption { return func(o *sendOptions) { o.unique = &value } }

// WithDebounce starts a unique job this long after its last submit, with the last arguments. Once the job is due, a
// submit schedules one successor. It needs WithUnique.
func WithDebounce(quiet time.Duration) SendOption {
	return func(o *sendOptions) { o.debounce = &quiet }
}

// WithHeader adds a header. The names waggle-task, waggle-flow and waggle-tags are ignored.
func WithHeader(name, value string) SendOption {
	return func(o *sendOptions) {
		if o.headers == nil {
			o.headers = map[string]string{}
		}
		o.headers[name] = value
	}
}

func (o *sendOptions) check() error {
	switch {
	case o.delay < 0 || o.delay > maxDelay:
		return errors.New("WithDelay must be between 0 and 90 days")
	case o.unique != nil && (*o.unique == "" || len(*o.unique) > taskinfo.MaxUniqueBytes):
		return fmt.Errorf("WithUnique needs a value of 1 to %d bytes", taskinfo.MaxUniqueBytes)
	case o.unique != nil && !utf8.ValidString(*o.unique), !utf8.ValidString(o.key):
		return errors.New("WithUnique and WithKey need valid UTF-8; encode other bytes, for example in hexadecimal")
	case o.debounce != nil && (o.unique == nil || o.delay != 0):
		return errors.New("WithDebounce needs WithUnique, and excludes WithDelay")
	case o.debounce != nil && (*o.debounce <= 0 || *o.debounce > maxDelay):
		return errors.New("WithDebounce must be positive, and at most 90 days")
	}

	if _, err := taskinfo.EncodeTags(o.tags); err != nil {
		return err
	}
	return o.priority.check()
}

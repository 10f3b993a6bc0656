package cron

import (
	"context"
	"strings"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/feature/cron/store"
	"waggle/feature/job"
	"waggle/feature/timer"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// All jobs of a task's schedule are alike, so a second one that waits beside the first adds nothing. Such a schedule
// skips a tick while the job of its last tick has not started, unless its policy is to catch up all ticks.

// inspectTimeout bounds the time for which a batch of ticks waits for the states of jobs.
const inspectTimeout = 5 * time.Second

// tickRule says how the earlier jobs of a schedule affect a tick.
type tickRule int

const (
	fireAlways tickRule = iota
	skipIfUnstarted
	// skipIfUnfinished replaces waitIfUnfinished while the schema cannot store an owed tick.
	skipIfUnfinished
	waitIfUnfinished
)

// progress is how far the jobs of a schedule have got.
type progress int

const (
	finished progress = iota
	unstarted
	started
)

// lastJob names a schedule and the message of its last tick, which is zero if there is none.
type lastJob struct {
	tenant   uuid.UUID
	schedule string
	message  uuid.UUID
}

func lastJobOf(schedule *Schedule) lastJob {
	last := lastJob{tenant: schedule.Tenant, schedule: schedule.Name}
	if schedule.Fired.LastMessage != nil && schedule.LastAt != nil {
		last.message = *schedule.Fired.LastMessage
	}
	return last
}

// SerialKey returns the message key that marks a task's schedule as one without overlap.
func SerialKey(schedule string) string { return timer.TickPrefix + schedule }

// HasSerialKey reports whether the message of a schedule has its SerialKey.
func HasSerialKey(schedule string, message *broker.PushItem) bool {
	key, _ := message.Metadata.Key()
	return string(key) == SerialKey(schedule)
}

// taskOf returns the app and the task of a schedule that is named APP.TASK, and sends to a queue of that app.
func taskOf(schedule *Schedule) (app, task string, found bool) {
	app, isOfApp := taskinfo.AppOf(schedule.Queue)
	task, hasAppName := strings.CutPrefix(schedule.Name, app+".")
	return app, task, isOfApp && hasAppName
}

func (s *Service) ruleOf(schedule *Schedule) tickRule {
	_, task, found := taskOf(schedule)
	if !found {
		return fireAlways
	}
	message, err := s.Message(schedule)
	if err != nil || taskinfo.TaskOf(message.Metadata.Headers()) != task {
		return fireAlways
	}

	isSerial := HasSerialKey(schedule.Name, &message)
	switch {
	case isSerial && s.env.DB.HasStep(migration.DeclaredSchedules):
		return waitIfUnfinished
	case schedule.CatchUp == "all":
		return fireAlways
	case isSerial && s.env.DB.HasStep(migration.Steps):
		return skipIfUnfinished
	default:
		return skipIfUnstarted
	}
}

// inspectAll finds the progress of the schedules. One that cannot be inspected counts as started: its tick then fires
// if jobs may overlap, and otherwise waits.
func (s *Service) inspectAll(ctx context.Context, schedules []*Schedule) map[lastJob]progress {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), inspectTimeout)
	defer cancel()

	found := map[lastJob]progress{}
	for _, schedule := range schedules {
		state, err := s.inspect(ctx, schedule)
		if err != nil {
			s.env.Logger.Debug("cannot inspect the last job of a schedule",
				zap.String("schedule", schedule.Name), zap.Error(err))
			state = started
		}
		found[lastJobOf(schedule)] = state
	}
	return found
}

func (s *Service) inspect(ctx context.Context, schedule *Schedule) (progress, error) {
	if s.ruleOf(schedule) != waitIfUnfinished {
		return s.inspectLast(ctx, schedule, schedule.Queue)
	}

	// This also finds an extra run, and the jobs from a time when they could overlap.
	app, task, _ := taskOf(schedule)
	queues := taskinfo.Queues(app)
	prefix := timer.TickPrefix + schedule.Name + ":"
	isSuspended, err := store.HasSuspended(ctx, s.env.DB, schedule.Tenant, queues, task, prefix)
	if err != nil || isSuspended {
		return started, err
	}

	for _, queue := range queues { // the priority may have changed
		state, err := s.inspectLast(ctx, schedule, queue)
		if err != nil || state != finished {
			return state, err
		}
	}
	return finished, nil
}

// inspectLast looks for the job of the last tick in one queue.
func (s *Service) inspectLast(ctx context.Context, schedule *Schedule, queue string) (progress, error) {
	id := lastJobOf(schedule).message
	if id == uuid.Nil {
		return finished, nil
	}

	name := job.Name{Tenant: schedule.Tenant, Queue: queue, Group: taskinfo.Group, MessageID: id}
	standing, err := s.jobs.InspectRecorded(ctx, name, tickKey(schedule, *schedule.LastAt))
	return progressOf(standing), err
}

func progressOf(standing jobinfo.Standing) progress {
	switch standing.State {
	case jobinfo.Delayed, jobinfo.Unread, jobinfo.Ready, jobinfo.BehindKey:
		return unstarted
	case jobinfo.RetryWait:
		if standing.Attempt == 0 { // a worker that does not know the task has returned it
			return unstarted
		}
	}
	if standing.State.Final() {
		return finished
	}
	return started
}

package cron

import (
	"context"
	"strings"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/internal/domain/taskinfo"
	"waggle/internal/feature/job"
	"waggle/pg"
)

// All jobs of a task's schedule are alike, so a second one that waits beside the first adds nothing. Such a schedule
// skips a tick while the job of its last tick has not started, unless its policy is to catch up all ticks.

// inspectTimeout bounds the time for which a batch of ticks waits for the states of jobs.
const inspectTimeout = 5 * time.Second

// unstartedJobs says for the message ID of a tick whether its job has not started.
type unstartedJobs map[uuid.UUID]bool

// tickLimit returns how many ticks of a due schedule may fire. known is false if its last job must be inspected first.
func (s *Service) tickLimit(schedule *Schedule, unstarted unstartedJobs) (limit int, known bool) {
	if schedule.CatchUp == "all" || !s.isOfTask(schedule) {
		return maxCatchUp, true
	}
	if schedule.Fired.LastMessage == nil || schedule.LastAt == nil {
		return 1, true
	}

	waits, known := unstarted[*schedule.Fired.LastMessage]
	if waits {
		return 0, true
	}
	return 1, known
}

// isOfTask reports whether the schedule is named APP.TASK, and sends that task to a queue of that app.
func (s *Service) isOfTask(schedule *Schedule) bool {
	app, isOfApp := taskinfo.AppOf(schedule.Queue)
	task, hasAppName := strings.CutPrefix(schedule.Name, app+".")
	if !isOfApp || !hasAppName {
		return false
	}

	message, err := s.Message(schedule)
	return err == nil && taskinfo.TaskOf(message.Metadata.Headers()) == task
}

// findUnstarted inspects the last jobs of the schedules. One that cannot be inspected counts as started, because a
// surplus run does less harm than a missing one.
func (s *Service) findUnstarted(ctx context.Context, schedules []*Schedule) unstartedJobs {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), inspectTimeout)
	defer cancel()

	unstarted := unstartedJobs{}
	for _, schedule := range schedules {
		id := *schedule.Fired.LastMessage
		name := job.Name{Tenant: schedule.Tenant, Queue: schedule.Queue, Group: taskinfo.Group, MessageID: id}
		waits, err := s.jobs.Unstarted(ctx, name, tickKey(schedule, *schedule.LastAt))
		if err != nil {
			s.env.Logger.Debug("cannot inspect the last job of a schedule",
				zap.String("schedule", schedule.Name), zap.Error(err))
		}
		unstarted[id] = waits
	}
	return unstarted
}

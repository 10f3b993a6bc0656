package task

import (
	"cmp"
	"context"
	"slices"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/client"
	"waggle/feature/cron"
	cronstore "waggle/feature/cron/store"
	"waggle/feature/job"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
)

// wantedSchedule is the schedule that a task asks for.
type wantedSchedule struct {
	cron.Definition
	// keepsCatchUp says that the task names no policy, so one that is stored stays.
	keepsCatchUp bool
}

func definitionsOf(app string, schedules []client.TaskSchedule) ([]wantedSchedule, error) {
	if err := taskinfo.CheckName("app", app); err != nil {
		return nil, job.Invalid("%v", err)
	}

	definitions := make([]wantedSchedule, len(schedules))
	for i, schedule := range schedules {
		schedule.Priority = cmp.Or(schedule.Priority, "normal")
		if !slices.Contains(taskinfo.Priorities, schedule.Priority) {
			return nil, job.Invalid("schedules[%d].priority must be high, normal or low", i)
		}
		if err := taskinfo.CheckName("task", schedule.Task); err != nil {
			return nil, job.Invalid("schedules[%d].%v", i, err)
		}

		definitions[i] = definitionOf(app, schedule)
		if err := definitions[i].Check(); err != nil {
			return nil, job.Invalid("schedules[%d], of task %s: %v", i, schedule.Task, err)
		}
	}
	return definitions, nil
}

func definitionOf(app string, schedule client.TaskSchedule) wantedSchedule {
	name := app + "." + schedule.Task

	var metadata segment.Metadata
	if schedule.NoOverlap {
		metadata = metadata.WithKey([]byte(cron.SerialKey(name)))
	}
	metadata = metadata.WithHeader([]byte(taskinfo.TaskHeader), []byte(schedule.Task))

	definition := cron.Definition{
		Name: name, Cron: schedule.Cron, Timezone: cmp.Or(schedule.Timezone, "UTC"),
		CatchUp: cmp.Or(schedule.CatchUp, "last"), KeepPause: true,
		Message: broker.PushItem{
			Queue: taskinfo.Queue(app, schedule.Priority), Partition: broker.DefaultPartition,
			Payload: []byte("{}"), Metadata: metadata,
		},
	}
	return wantedSchedule{Definition: definition, keepsCatchUp: schedule.CatchUp == ""}
}

func (d *declaration) declareSchedule(ctx context.Context, wanted *wantedSchedule) error {
	queue := wanted.Message.Queue
	if err := grant.Require(ctx, grant.ToSee(queue)); err != nil {
		return err
	}
	stored, err := cronstore.Get(ctx, d.env.DB, d.Tenant, wanted.Name)
	if err != nil {
		return err
	}

	if stored != nil {
		if err := d.reclaim(ctx, stored); err != nil {
			return err
		}
		if wanted.keepsCatchUp {
			wanted.CatchUp = stored.CatchUp
		}
		if d.isStored(wanted, stored) {
			return nil
		}
		if !manages(ctx, queue) {
			d.warn("schedule %s differs from its task; start a worker once with the grant manage:%s",
				wanted.Name, queue)
			return nil
		}
	}
	_, err = d.schedules.Put(ctx, d.Tenant, d.Subject, wanted.Definition)
	return err
}

// reclaim ends the broker's pause of a schedule, if the caller may be its worker.
func (d *declaration) reclaim(ctx context.Context, stored *cron.Schedule) error {
	mayRun := grant.From(ctx).Allows(grant.ToConsume(stored.Queue, taskinfo.Group)) || manages(ctx, stored.Queue)
	if stored.NextAt != nil || !mayRun {
		return nil
	}
	return d.schedules.Reclaim(ctx, d.Tenant, stored.Name)
}

// isStored compares what a task can set. An operator's other changes, such as a payload, are no difference.
func (d *declaration) isStored(wanted *wantedSchedule, stored *cron.Schedule) bool {
	sameTiming := stored.Cron == wanted.Cron && stored.Timezone == wanted.Timezone && stored.CatchUp == wanted.CatchUp
	if !sameTiming || stored.Queue != wanted.Message.Queue {
		return false
	}

	message, err := d.schedules.Message(stored)
	if err != nil {
		d.warn("schedule %s keeps its overlap, because this broker cannot read its message: %v", wanted.Name, err)
		return true
	}
	return cron.HasSerialKey(wanted.Name, &message) == cron.HasSerialKey(wanted.Name, &wanted.Message)
}

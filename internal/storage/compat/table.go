package compat

import "waggle/internal/storage/migration"

// Features is the table, oldest first. What every release in schema.Window has is not listed.
var Features = []*Feature{
	// Release 0.7.0.
	{
		Name: "cron-task-ticks", Title: "the skipping of a cron task's ticks", Page: "guides/tasks.md#schedules",
		Release: "0.7.0", Step: migration.Ticks, Early: true,
		Effect: Ignores,
		Older:  "sends a job for every tick, and refuses an app whose cron task names its catch-up or overlap",
		probes: schedulesOf(appQueue),
		Loses:  unnamed("What each schedule remembers of its last tick. The schedules stay"),
	},
	{
		Name: "backlog", Title: "the backlog figure for autoscalers", Page: "operate/autoscaling.md",
		Release: "0.7.0",
		Effect:  Ignores, Older: "responds with 404, so workers are not scaled",
	},
	{
		Name: "task-limits", Title: "routing, limits and pauses by task", Page: "guides/tasks.md",
		Release: "0.7.0", Step: migration.TaskRouting,
		Effect: LockedOut, Older: "deliver a task's jobs beyond its limit or pause",
		Stop:   "Deploy workers without limits, which cannot start otherwise. Remove the limits, and resume the tasks",
		probes: taskRules(), commands: freeTask,
	},
	{
		Name: "task-figures", Title: "the list of tasks and their figures",
		Page:    "reference/task-routes.md#listing-tasks",
		Release: "0.7.0", Step: migration.TaskActivity, Always: true,
		Effect: Ignores, Older: "records none, and responds with 404",
		Loses: unnamed("The figures and workers of tasks"),
	},
	{
		Name: "job-lists", Title: "job lists", Page: "reference/task-routes.md#listing-jobs",
		Release: "0.7.0",
		Effect:  Ignores, Older: "responds with 404, and stores tags unchecked",
	},
	{
		Name: "replayed-jobs", Title: "the identity of replayed jobs", Page: "reference/job-routes.md#replayed-jobs",
		Release: "0.7.0", Step: migration.ReplayedJobs, Always: true,
		Effect: Ignores, Older: "gives a job a new idempotency key in a replay with the scope `queue`",
		Loses: replayedJobLosses,
	},
	{
		Name: "steps", Title: "steps, sleeps and signals", Page: "guides/steps.md",
		Release: "0.7.0", Step: migration.Steps,
		Effect: Ignores, Older: "refuses their requests, so jobs that use them fail",
		Stop:   "Deploy workers without them, and let the jobs that have steps finish",
		Loses:  stepLosses,
		probes: []probe{{statement: "steps", step: migration.Steps, arguments: []any{appGroup}}},
	},

	// Release 0.8.0.
	{
		Name: "caught-errors", Title: "the stored errors of steps", Page: "guides/steps.md#errors",
		Release: "0.8.0",
		Effect:  Ignores, Older: "refuses to store one, so a job fails if it catches a step's error and goes on",
		Stop:   "Let the jobs that have one finish, and only then deploy workers of the older release",
		probes: []probe{{statement: "caught_errors", step: migration.Steps}},
	},
	{
		Name: "encrypted-errors", Title: "the encryption of errors and traces",
		Page:    "operate/encryption.md#what-is-protected",
		Release: "0.8.0",
		Effect:  Ignores, Older: "stores new ones in clear, and shows the others as `[encrypted]`",
		probes: queuesWhere(`$.encryptionEnabled == true || $.everEncrypted == true`),
	},
	{
		Name: "declared-schedules", Title: "the pausing of schedules that no worker declares",
		Page:    "reference/task-routes.md#schedules-and-their-workers",
		Release: "0.8.0", Step: migration.DeclaredSchedules,
		Effect: Ignores,
		Older:  "neither pauses nor resumes one, and ignores `overlap=False` while a job is suspended",
		Stop:   "Run `waggle schedule resume NAME` for each that the workers will declare again",
		Loses:  scheduleLosses,
		probes: []probe{rowsOf("paused_schedules", "schedule", "schedule.paused_reason").with(false)},
	},
	{
		Name: "suspended-sizes", Title: "the size of suspended jobs", Page: "reference/size-limits.md#suspended-jobs",
		Release: "0.8.0", Step: migration.DeclaredSchedules, Always: true,
		Effect: Ignores, Older: "leaves them out of `maxBytes`",
	},
	{
		Name: "child-cancellation", Title: "the cancellation of children", Page: "guides/steps.md#cancelling",
		Release: "0.8.0", Step: migration.ChildCancellations, Always: true,
		Effect: Ignores, Older: "cancels a job without its children, and refuses `detach`",
		Loses: childLosses,
	},
	{
		Name: "workflows", Title: "undos, messages to jobs, overlapping waits and values over 64 KiB",
		Page:    "guides/steps.md",
		Release: "0.8.0", Step: migration.Workflows,
		Effect: LockedOut, Older: "end a job without its undos, and keep one suspended that has a message",
		Stop:   "Submit no more jobs that use them, and let those that do end. Then deploy workers without them",
		Loses:  workflowLosses,
		probes: []probe{{statement: "workflows", step: migration.Workflows}},
	},
	{
		Name: "shared-limits", Title: "named limits, several limits of a task, overrides and holds",
		Page:    "reference/limits.md",
		Release: "0.8.0", Step: migration.SharedLimits,
		Effect: LockedOut, Older: "apply only a task's first limit, to that task and each priority alone",
		Stop:   "Deploy workers whose tasks each have at most one unnamed limit, without `per` or `burst`",
		Loses:  limitLosses,
		probes: sharedLimits(),
	},
	{
		Name: "outcomes", Title: "the outcomes of lost responses", Page: "reference/failover.md#outcomes",
		Release: "0.8.0",
		Effect:  Ignores, Older: "stores no response, so a write whose response is lost has an unknown outcome",
	},
}

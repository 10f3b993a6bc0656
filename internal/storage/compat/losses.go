package compat

// The losses of the features in the table that need consent. A probe that reads a sample takes it from the rows that
// would be lost, so it finds a loss whenever there is one.
var (
	replayedJobLosses = []Loss{{
		Name: "replayed-jobs", Text: "The way from a handle to the copy of its replayed job",
		probes: []probe{rowsOf("lost_replayed_jobs", "", "replayed_job")},
	}}

	scheduleLosses = []Loss{{
		Name: "owed-ticks", Text: "The ticks that schedules have put off, and the reasons of the broker's pauses",
		probes: []probe{rowsOf("paused_schedules", "schedule", "schedule.paused_reason").with(true)},
	}}

	stepLosses = []Loss{
		{
			Name: "suspended-jobs", Text: "The waits of suspended jobs, which become dead letters",
			probes: []probe{rowsOf("lost_suspended_jobs", "", "replay.job")},
		},
		{
			Name: "steps", Text: "The steps of unfinished jobs and dead letters, which run them all again",
			probes: []probe{rowsOf("lost_steps", "", stepTables...).with(appGroup, true)},
		},
		{
			Name: "step-history", Text: "The steps of jobs that have ended",
			probes: []probe{rowsOf("lost_steps", "", stepTables...).with(appGroup, false)},
		},
		{
			Name: "signals", Text: "The signals of the last seven days, which no later wait receives",
			probes: []probe{rowsOf("lost_signals", "app", "signal")},
		},
	}

	childLosses = []Loss{{
		Name:   "child-cancellations",
		Text:   "Cancellations that have not yet reached a job's children, which then run on",
		probes: []probe{rowsOf("lost_child_cancellations", "flow", "child_cancellation")},
	}}

	workflowLosses = []Loss{
		{
			Name: "undos", Text: "The undos of stored steps. A job that fails or is cancelled then ends without them",
			probes: []probe{rowsOf("lost_undos", "", "consumer_group.undoes")},
		},
		{
			Name: "job-messages", Text: "The messages that jobs have not received",
			probes: []probe{rowsOf("lost_job_messages", "", "job_mailbox")},
		},
	}

	limitLosses = []Loss{
		{
			Name: "shared-limits",
			Text: "Named and further limits, `per` and `burst`. A task keeps its first limit, " +
				"for itself and for each priority",
			probes: []probe{rowsOf("lost_limits", "task", "task.limits").with(appQueue, beyondOneOwnLimit)},
		},
		{
			Name: "limit-defaults", Text: "The defaults of `by` arguments. Jobs that omit one then count as null",
			probes: []probe{rowsOf("lost_limits", "task", "task.limits").with(appQueue, withDefault)},
		},
		{
			Name: "limit-overrides", Text: "The overrides of limits, whose declared numbers then apply",
			probes: []probe{rowsOf("lost_overrides", "limit", "limit_override").with(false)},
		},
		{
			Name: "limit-holds", Text: "The holds of limits, whose jobs then start",
			probes: []probe{rowsOf("lost_overrides", "limit", "limit_override").with(true)},
		},
		{Text: "What the rates of tasks have used. Each starts with a full burst"},
	}
)

var stepTables = []string{"stepped_job", "replay.job", "replayed_job"}

package explorer

import (
	"maps"
	"slices"
	"time"

	"waggle/client"
)

// adminRows are what an operator can do to a queue, a group or a job.
var adminRows = slices.Concat(optionRows, settingRows, commandRows)

// optionRows set queue options.
var optionRows = []*row{
	option("paused", list("true", "false")),
	option("leaseTime", list("1", "3")),
	option("retryLimit", list("0", "5")),
	option("retryBackoffMs", list("0", "1000")).with("retryBackoffMaxMs", "1500"),
	option("delayedProcessing", list("1", "0")),
	option("windowBuffer", list("1", "0")),
	option("minPopWaitTime", list("300", "0")),
	option("defaultPartition", list(`"1"`)),
	storageRow(),
	option("completedRetentionSeconds", list("1")).with("retentionEnabled", "true"),
	option("maxBytes", list("2000", "0")).
		with("whenFull", `"reject"`).with("retentionEnabled", "true").with("completedRetentionSeconds", "1"),

	option("encryptionEnabled", list("true", "true", "true", "false"),
		permit{variant: "true", effects: encrypts}, permit{variant: "false", effects: reveals}),
	option("keyPartitions", list("3"), permit{effects: reorders, lasting: true},
		permit{effects: duplicates, only: resentJobs}),
	option("deliveryLimit", list("2"), permit{effects: buries, lasting: true}),
	option("dedupWindowSeconds", list("0", "1"), permit{effects: duplicates, lasting: true, only: resentJobs}),
	option("deadLetterRetentionSeconds", list("1"), permit{effects: discards, lasting: true}),
	option("deadLetterQueue", list("false"), permit{effects: loses | forgets, lasting: true, only: failedJobs}).
		with("dlqAfterMaxRetries", "false"),
	option("retentionSeconds", list("1"), permit{effects: loses, reason: "retention", lasting: true}).
		with("retentionEnabled", "true"),
	option("maxWaitTimeSeconds", list("1"), permit{effects: loses, reason: "retention", lasting: true}),
	option("whenFull", list(`"dropOldest"`), permit{effects: loses, reason: "size_limit", lasting: true}).
		with("maxBytes", "2000"),
	option("compaction", list("true", "true", "false"),
		permit{variant: "true", effects: loses | forgets, reason: "compacted", lasting: true, only: supersededJobs}).
		with("compactionDelaySeconds", "0").with("tombstoneSeconds", "0"),
}

func storageRow() *row {
	r := option("storage", list(`"tiered"`, `"direct"`, `"direct"`, `"database"`)).with("tierAfterSeconds", "1")
	r.isCommon, r.companions = true, list("push-large")
	return r
}

// settingRows change the group's settings.
var settingRows = []*row{
	setting("paused", leases, list("true", "false")),
	setting("ratePerSecond", leases, list("4", "0")),
	setting("fair", jobs, list("true", "false")),
	setting("maxInFlight", jobs, list("1", "0")),
	setting("maxInFlightPerPartition", jobs, list("1", "0")),
	setting("maxOpen", jobs, list("1", "2")),
	setting("historySeconds", jobs, list("3600", "3600", "1", "0"), shortensHistory("1"), shortensHistory("0")),
	setting("delivery", anyMode, list(`"partition"`, `"key"`, `"message"`),
		permit{effects: forgets, lasting: true}, permit{variant: `"message"`, effects: reorders, lasting: true}),
	setting("filter", leases, list(evenFilter, `""`), filtersOddJobs(evenFilter)),
	setting("topics", leases, list(evenTopics, `[]`), filtersOddJobs(evenTopics)),
	{
		name: "replace-filter", needs: leases, variants: list(evenTopics, `[]`), do: replaceFilter,
		covers: list(post("/resources/worker-filters")), permits: []permit{filtersOddJobs(evenTopics)},
	},
}

const evenFilter, evenTopics = `"@.headers['waggle-topic']!='job.odd'"`, `["job.even"]`

func filtersOddJobs(variant string) permit {
	return permit{variant: variant, effects: loses | forgets, reason: "filtered", lasting: true, only: oddJobs}
}

// shortensHistory lets the steps of a job go once it has ended.
func shortensHistory(variant string) permit {
	return permit{variant: variant, effects: restarts, lasting: true, only: repeatedJobs}
}

// endsSuspensions is the permit of the steps that turn suspended and woken jobs into dead letters.
var endsSuspensions = permit{effects: buries, only: jobsThatWaited}

// deletionEffects are those of deleting the queue. A repeated send then finds no duplicate.
const deletionEffects = loses | forgets | discards | duplicates | reorders | reveals | restarts

// commandRows are all other administration.
var commandRows = []*row{
	{name: "consumer", variants: list("stop", "stop", "start"), do: switchConsumer},
	{name: "other-group", needs: leases, do: popAsOtherGroup},
	{
		name: "replace-options", covers: list(post("/configure")), do: replaceOptions,
		permits: []permit{{effects: reveals}},
	},
	{name: "apply", variants: list("file", "export"), covers: list(post("/configure/preview")), do: apply},
	{name: "copy", covers: list(post("/fetch"), post("/partitions/changed"), post("/copy")), do: copyQueue},
	{name: "record-format", variants: list("up", "down"), do: changeRecordFormat},
	{name: "unmark", covers: list(post("/unmark")), do: func(t *turn) error {
		_, err := t.client.Admin().UnmarkQueue(t.ctx, t.queue)
		return err
	}},

	{
		name: "purge", covers: list(post("/purge")), buriesSuspended: true,
		permits: []permit{{effects: loses, reason: "purged"}, endsSuspensions},
		do: func(t *turn) error {
			_, err := t.client.PurgeQueue(t.ctx, t.queue)
			return err
		},
	},
	{name: "sqs-purge", needs: viaSQS, permits: []permit{{effects: loses, reason: "purged"}}, do: purgeSQS},
	{name: "sqs-redrive", needs: viaSQS, permits: []permit{{effects: buries, lasting: true}}, do: setRedrivePolicy},
	{name: "delete-records", permits: []permit{{effects: loses, reason: "records_deleted"}}, do: deleteRecords},
	{
		name: "delete-queue", variants: list("all", "new"), do: deleteQueue,
		covers:  list(remove("/resources/queues/{queue}")),
		permits: []permit{{effects: deletionEffects, reason: "queue_deleted"}},
	},
	{
		// With auto, the group is configured again without a start, which the consumer's next pop chooses.
		name: "delete-group", needs: leases, variants: list("all", "new", "auto"), do: deleteGroup,
		covers: list(remove(groupRoute)),
		permits: []permit{
			{effects: discards | repeats | forgets | restarts},
			endsSuspensions,
			{variant: "new", effects: loses},
			{variant: "all", effects: loses, only: jobsThatNeedTheirGroup},
			{variant: "auto", effects: loses, only: jobsThatNeedTheirGroup},
		},
	},
	{
		name: "delete-cursors", needs: leases, do: deleteCursors, buriesSuspended: true,
		permits: []permit{{effects: repeats | forgets}, endsSuspensions},
	},

	{
		name: "seek-end", covers: list(post(groupRoute + "/seek")), buriesSuspended: true,
		permits: []permit{{effects: loses, reason: "seek"}, endsSuspensions},
		do:      func(t *turn) error { return t.seek(client.SeekRequest{}) },
	},
	{
		name: "seek-start", permits: []permit{{effects: repeats | forgets}, endsSuspensions},
		do: func(t *turn) error { return t.seek(client.SeekRequest{To: new(time.Unix(0, 0))}) },
	},
	{
		name: "seek-offset", covers: list(post(groupRoute + "/partitions/{partition}/seek")),
		permits: []permit{{effects: loses | repeats | forgets, reason: "seek"}, endsSuspensions},
		do:      func(t *turn) error { return t.seek(client.SeekRequest{Partition: "0", Offset: new(int64(2))}) },
	},

	{
		name: "replay", needs: deadLetters, variants: list("group", "queue"), do: replayAll,
		covers: list(post("/dlq/replay")), companions: list("reject"), isCommon: true,
		permits: []permit{{effects: revives, only: deadJobs}, {variant: "queue", effects: duplicates, only: deadJobs}},
	},
	{
		name: "replay-one", needs: deadLetters, do: replayOne,
		variants: list("default", "group", "queue", "partition", "message", "other-queue"),
		covers: list(
			post("/dlq/{id}/replay"), post("/dlq/{id}/replay/group"),
			post("/messages/{partitionId}/{transactionId}/retry"),
		),
		companions: list("reject"),
		permits: []permit{
			{effects: revives, only: deadJobs},
			{variant: "queue", effects: duplicates, only: deadJobs},
			{variant: "partition", effects: duplicates, only: deadJobs},
			{variant: "message", effects: duplicates, only: deadJobs}, // on a broker up to 0.7.0
			{variant: "other-queue", effects: duplicates, only: deadJobs},
			{variant: "other-queue", effects: discards},
		},
	},
	{
		name: "replay-restart", needs: tasks, variants: list("group", "queue", "all"), do: replayWithRestart,
		covers: stepRoutes, companions: list("reject", "steps"),
		permits: []permit{
			{effects: revives | restarts, only: deadJobs},
			{variant: "queue", effects: duplicates, only: deadJobs},
		},
	},
	{
		name: "discard", needs: deadLetters, variants: list("all", "before", "one", "message"), do: discard,
		covers: list(remove("/dlq"), remove("/resources/dead-letters"), remove("/dlq/{id}"),
			remove("/messages/{partitionId}/{transactionId}")),
		permits: []permit{{effects: discards}}, companions: list("reject"),
	},

	{
		name: "retry-now", needs: jobs, covers: list(post(groupRoute + "/messages/retry")), companions: list("snooze"),
		do: func(t *turn) error { return t.withOpenMessage(client.OpenRetryWait, t.client.Admin().RetryOpenMessage) },
	},
	{
		name: "dead-letter", needs: jobs, covers: list(post(groupRoute + "/messages/dead-letter")),
		permits: []permit{{effects: buries}}, companions: list("snooze"),
		do: func(t *turn) error { return t.withOpenMessage("", t.client.Admin().DeadLetterOpenMessage) },
	},
	{
		name: "task-limit", needs: tasks, variants: slices.Sorted(maps.Keys(taskLimits)), isCommon: true,
		covers: list(post("/tasks/register")), do: limitTask,
	},
	{
		name: "task-unlimit", needs: tasks, variants: list("run", retiredTask),
		covers: list(post("/tasks/register")), do: unlimitTask,
	},
	{
		name: "limit-set", needs: tasks, variants: append(list("raise"), limitTargetNames...), covers: limitRoutes,
		do: setLimit, companions: list("limit-burst"),
	},
	{
		name: "limit-reset", needs: tasks, variants: limitTargetNames, covers: limitRoutes,
		do: resetLimit, companions: list("limit-burst", "limit-set", "limit-hold"),
	},
	{
		name: "limit-hold", needs: tasks, variants: limitTargetNames, covers: limitRoutes,
		do: holdLimit, companions: list("limit-burst"),
	},
	{
		name: "task-paused", needs: tasks, variants: list("true", "true", "false"),
		covers: list(post("/tasks/pause")), do: pauseTask,
	},
	{
		name: "signal", needs: tasks, variants: list("once", "twice"), do: signalOldest,
		covers: stepRoutes, companions: list("wait-held"),
	},
	{name: "cancel", needs: jobs, do: cancelLatest, covers: list(
		post(groupRoute+"/messages/cancel"), post("/flows/{id}/cancel"), remove("/timers/{queue}/{timerKey}"),
	)},
	{name: "cancel-parent", needs: tasks, do: cancelLatestParent, covers: stepRoutes, companions: list("run-flow")},
}

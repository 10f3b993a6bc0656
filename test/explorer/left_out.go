package explorer

// knownFault is one that a release has, and this build has corrected.
type knownFault struct {
	// leftOut names the steps that a sequence or the cluster loses if it, or its cluster, has all the rows in together.
	leftOut  string
	together []string
}

// knownFaults applies while a release runs beside the build under test. A release that is itself under test gets all
// steps. The changelog describes each fault.
var knownFaults = map[string][]knownFault{
	"0.6.0": {
		{leftOut: "storage", together: list("encryptionEnabled")},
		{leftOut: "schedule", together: list("clock")},
		{leftOut: "cron", together: list("clock")},
		{leftOut: "cron", together: list("kill")},
		{leftOut: "cron", together: list("cut-connections")},
		{leftOut: "group-delivery", together: list("flow")},
		{leftOut: "group-delivery", together: list("flow-continue")},
		{leftOut: "group-delivery", together: list("flow-two-queues")},
		{leftOut: "sqs-redrive"},
		{leftOut: "task-other"},
		{leftOut: "task-both"},
		{leftOut: "completedRetentionSeconds", together: list("kafka")},
		{leftOut: "maxBytes", together: list("kafka")},
		{leftOut: "copy", together: list("kafka")},
		{leftOut: "clock", together: list("restore")},
		{leftOut: "clock", together: list("undo-upgrade")},
		{leftOut: "clock", together: list("lagging-failover")},
		{leftOut: "group-filter", together: list("seek-start")},
		{leftOut: "group-filter", together: list("seek-offset")},
		{leftOut: "group-filter", together: list("delete-cursors")},
		{leftOut: "group-topics", together: list("seek-start")},
		{leftOut: "group-topics", together: list("seek-offset")},
		{leftOut: "group-topics", together: list("delete-cursors")},
		{leftOut: "replace-filter", together: list("seek-start")},
		{leftOut: "replace-filter", together: list("seek-offset")},
		{leftOut: "replace-filter", together: list("delete-cursors")},
		{leftOut: "seek-start", together: list("retentionSeconds")},
		{leftOut: "seek-start", together: list("maxWaitTimeSeconds")},
		{leftOut: "seek-start", together: list("whenFull")},
		{leftOut: "seek-start", together: list("purge")},
		{leftOut: "seek-start", together: list("sqs-purge")},
		{leftOut: "seek-start", together: list("delete-records")},
		{leftOut: "replay", together: list("maxBytes")},
		{leftOut: "replay-one", together: list("maxBytes")},
	},
}

// knownErrors has texts of the responses with the status 500 that a release gives without a cause, or misclassifies.
var knownErrors = map[string][]string{"0.6.0": {`"contention"`, "SQLSTATE 25P03"}}

// withoutRow has the changing routes, options and settings that no row covers, by the reason for that.
var withoutRow = map[string][]string{
	"It has no effect": {
		"option maxSize", "option priority", "option retentionSinkHold", "option retentionSinkHoldMaxSeconds",
		"option retryDelay", "option ttl", "POST /auth/logout",
	},
	"It only reads, or refreshes what is cached": {
		post("/resources/kv/list"), post("/stats/refresh"), "POST /internal/api/notify", "POST /streams/v1/state/get",
		post("/tasks/find"),
	},
	"It is another form of a route that has a row": {
		remove("/consumer-groups/lagging"), remove("/consumer-groups/{group}"), post("/tasks/cancel"),
		put("/kv/{ns}/{key}"), remove("/kv/{ns}/{key}"), post("/tasks/steps/batch"),
	},
	"It only deletes a signal, as its expiry does":             {post("/tasks/signal/forget")},
	"Every round ends with it":                                 {remove("/schedules/{name}")},
	"It stores a timer, as a tick does":                        {post("/schedules/{name}/run")},
	"It only ends a pop early, and the Go SDK does not use it": {post("/pop/waits/{id}/end")},
	"It changes a group in all queues, and the sequences share the names of their groups": {
		post("/consumer-groups/{group}/subscription"),
	},
	"It stores notes that no delivery depends on": {post("/traces")},
	"Ephemeral queues share no storage with the others, and promise no delivery": {
		post("/ephemeral/ack"), post("/ephemeral/configure"), post("/ephemeral/push"), post("/ephemeral/reset"),
		remove("/ephemeral/queue/{queue}"), post("/system/ephemeral"),
	},
	"A stream cycle commits through the same bundle as the transactional consumer": {
		"POST /streams/v1/cycle", "POST /streams/v1/queries",
	},
	"It needs a connectors file, or a row that cannot be relayed; the features' own packages test those": {
		"POST /inbox/{source}", post("/system/outboxes/{name}/replay"), post("/system/outboxes/{name}/retry"),
	},
	"It needs a lost disk, after which messages may be lost":   {post("/system/spool/forget")},
	"A round ends with it if a queue has refused spooled jobs": {post("/system/spool/replay")},
	"A disabled job only delays what the properties wait for":  {post("/system/cluster/leader/jobs/{job}")},
	"The explorer's tokens are JWTs, which have the same roles and grants; test/granttest has the keys": {
		post("/api-keys"), remove("/api-keys/{name}"), post("/api-keys/{name}/rotate"),
	},
}

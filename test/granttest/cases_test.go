package granttest

const (
	item     = `{"queue":"{q}","payload":1}`
	ownItem  = `{"queue":"own","payload":1}`
	ack      = `"partitionId":"{partition}","transactionId":"t1"`
	group    = "consumer-groups/g/queues/{q}"
	jobs     = "consumer-groups/jobs/queues/{q}/messages"
	job      = ` {"partition":"p","offset":0}`
	place    = `"query_id":"{query}","partition_id":"{partition}"`
	kvWrites = `[{"op":"put","ns":"own","key":"k","value":1,"forever":true},{"op":"delete","ns":"{q}","key":"k"}]`
)

// walks lists requests by the grant that they need, beside all grants for the name own. The requests of one walk share
// a team, so those that use something up come last.
var walks = []struct {
	needs string
	// others are the strongest grants for the same queue that are not enough.
	others   string
	requests []string
}{
	{"produce:{q}", "consume:{q} inspect:{q} kv:{q}", []string{
		`POST push {"items":[` + ownItem + `,` + item + `]}`,
		`POST push {"items":[{"queue":"{q}","payload":1,"delayMs":600000}]}`,
		`POST transaction {"operations":[{"type":"push","items":[` + ownItem + `,` + item + `]}]}`,
		`POST transaction {"operations":[{"type":"push","queue":"{q}","delayMs":600000}]}`,
		`POST transaction {"operations":[],"timers":` + timerOf("a") + `}`,
		`POST /streams/v1/cycle {"query_id":"{ownQuery}","partition_id":"{ownPartition}","push_items":[` + item + `]}`,
		`POST dlq/{ownLetter}/replay {"queue":"{q}"}`,
		"POST timers " + timerOf("b"), "DELETE timers/{q}/b", pushEphemeral,
	}},
	{"produce:{q}", "consume:{q} inspect:{q} kv:{q}", []string{
		`POST flows {"id":"mine","stages":[{},{"jobs":[{"queue":"{q}","group":"jobs"}]}]}`, "POST flows/mine/cancel",
	}},
	{"consume:{q}@g", notConsume, []string{
		"GET pop/queue/{q}?consumerGroup=g", "GET pop/queue/{q}/partition/p?consumerGroup=g",
		`POST ack/batch {"consumerGroup":"g","acknowledgments":[],"pop":{"queue":"{q}"}}`,
		"POST lease/{lease}/extend {}", writeTrace,
		"GET ephemeral/pop?queue={q}&group=g", `POST ephemeral/ack {"queue":"{q}","group":"g","acks":[]}`,
		`POST ack {"consumerGroup":"g","leaseId":"{lease}",` + ack + `}`,
		`POST ack/batch {"consumerGroup":"g","acknowledgments":[{` + ack + `}]}`,
		`POST ack/batch {"consumerGroup":"g","acknowledgments":[{` + ack + `}],"pop":{"queue":"own"}}`,
		`PUT ` + group + ` {"subscriptionMode":"all","topics":["a.*"],"filter":""}`,
		`POST resources/worker-filters?queue={q}&group=g {"topics":["a.*"]}`,
	}},
	{"consume:{q}@jobs", notConsume, []string{
		"POST lease/{jobLease}/extend {}",
		`POST transaction {"operations":[{"type":"ack","consumerGroup":"jobs","leaseId":"{jobLease}",` + ack + `}]}`,
	}},
	{"consume:{q}@__QUEUE_MODE__", notConsume, []string{"GET pop/queue/{q}"}},
	{"consume:{q}@*", notConsume, []string{
		registerQuery, `POST /streams/v1/cycle {"consumer_group":"other",` + place + `}`,
		`POST /streams/v1/queries {"name":"new","source_queue":"{q}","config_hash":"h"}`,
		`POST /streams/v1/queries {"name":"{q}","source_queue":"own","config_hash":"h","reset":true}`,
	}},
	{"consume:{q}", "produce:{q} kv:{q}", []string{
		`POST fetch {"entries":[{"queue":"own"},{"queue":"{q}","partition":"p"}]}`,
		`POST partitions/changed {"entries":[{"queue":"own"},{"queue":"{q}"}]}`,
		"GET resources/keys?queue={q}&key=k0",
	}},
	{"inspect:{q}", "consume:{q} kv:{q}", []string{"GET timers/{q}/theirs"}},
	{"inspect:{q}", "produce:{q} consume:{q}@other kv:{q}", []string{
		"GET " + group, "GET resources/queues/{q}/depth?group=g", "GET status/delivery?queue={q}&group=g&brief=true",
		"GET resources/worker-filters?queue={q}&group=g", "GET status/backlog?queue={q}&group=g",
		`POST /streams/v1/state/get {` + place + `}`,
	}},
	{"inspect:{q}", "produce:{q} consume:{q} kv:{q}", []string{
		"GET resources/queues/{q}", "GET status/queues/{q}", "GET status/delivery?queue={q}&group=g",
		"GET status/protocols?queue={q}&group=g", "GET status/versions?queue={q}", "GET status/size?queue={q}",
		"GET analytics/group-activity?queue={q}&group=g", "GET resources/dead-letters?queue={q}",
		"GET resources/dead-letters/by-task?queue={q}&task=t",
		"GET analytics/dlq-signatures?queue={q}", "GET messages?queue={q}", "GET dlq?queue={q}",
		"GET resources/messages/{message}", "GET status/message?partitionId={partition}&id=t0",
		"GET messages/{partition}/t0", "GET dlq/{letter}", "GET traces/{partition}/t0",
		"GET " + jobs, "GET " + jobs + "/status?id={message}",
		"GET timers/{q}", "GET schedules/{q}", "GET ephemeral/queues/{q}/depth",
	}},
	{"kv:{q}", "manage:{q}", []string{
		putKey, "GET kv/{q}/k", `POST resources/kv/list {"namespace":"{q}"}`, "DELETE kv/{q}/k",
		"POST kv " + kvWrites, `POST transaction {"operations":[],"kv":` + kvWrites + `}`,
	}},
	{"manage:{q}", notManage, []string{
		`POST configure {"queue":"{q}","retryLimit":7}`, `PUT ` + group + ` {"paused":false}`,
		`POST configure/preview {"kind":"queue","queue":"{q}"}`,
		`POST configure/preview {"kind":"group","queue":"{q}","name":"g"}`,
		`POST configure/preview {"kind":"schedule","name":"new","settings":{"cron":"@daily","queue":"{q}"}}`,
		`POST configure/preview {"kind":"schedule","name":"{q}","settings":{"queue":"own"}}`,
		`POST dlq/replay {"queue":"{q}"}`, "DELETE dlq?queue={q}",
		"DELETE resources/dead-letters?queue={q}&to=2001-01-01T00:00:00Z",
		"POST " + jobs + "/retry" + job, "POST " + jobs + "/dead-letter" + job, "POST " + jobs + "/cancel" + job,
		`POST ` + group + `/seek {"toEnd":true}`, "POST " + group + "/partitions/p/seek",
		`POST consumer-groups/lagging/subscription {"subscriptionTimestamp":"2026-01-01T00:00:00Z"}`,
		"DELETE consumer-groups/lagging", "DELETE consumer-groups/%6Cagging", "DELETE " + group,
		`PUT schedules/new {"cron":"0 0 29 2 *","queue":"{q}"}`, "DELETE schedules/new",
		`PUT schedules/{q} {"cron":"0 0 29 2 *","queue":"own"}`,
		`POST ephemeral/configure {"queue":"{q}"}`, `POST ephemeral/reset {"queue":"{q}"}`,
		`POST unmark {"queue":"{q}"}`,
		"DELETE ephemeral/queue/{q}", `POST purge {"queue":"{q}"}`, "DELETE resources/queues/{q}",
	}},
	{"manage:{q}", notManage, []string{"DELETE dlq/{letter}", "POST schedules/{q}/run"}},
	{"manage:{q}", notManage, []string{"DELETE messages/{partition}/t0"}},
	{"manage:{q}", notManage, []string{"POST messages/{partition}/t0/retry"}},
	{"manage:{q}", notManage, []string{`POST dlq/{letter}/replay {"queue":"own"}`}},
	{"manage:{q}", notManage, []string{"POST dlq/{letter}/replay/group"}},
	{"manage:{q}", notManage, []string{`POST dlq/{letter}/replay {"restart":true}`}},
}

const (
	notConsume = "produce:{q} consume:{q}@other inspect:{q} kv:{q}"
	notManage  = "produce:{q} consume:{q} inspect:{q} kv:{q}"
)

// preparations are what an admin does before a request.
var preparations = map[string]string{
	"GET resources/keys?queue={q}&key=k0": `POST configure {"queue":"{q}","compaction":true}`,
	"DELETE dlq?queue={q}":                `PUT consumer-groups/lagging/queues/{q} {}`,
}

// lists name every queue or namespace that the credential may inspect.
var lists = []string{
	"GET flows", "GET status/pending", "GET resources/dead-letters",
	"GET resources/queues?brief=true&near=a", "GET resources/queues?brief=true&near=z",
	"GET resources/queues", "GET resources/namespaces", "GET status/queues", "GET status/paused",
	"GET status/dead-letters", "GET analytics/queue-lag", "GET analytics/queue-ops",
	"GET analytics/queue-parked-replicas", "GET analytics/retention?groupBy=queue", "GET analytics/workload",
	"GET analytics/partition-liveness", "GET analytics/activity?queues=%5B%22team_a%22,%22team-a%22%5D",
	"GET messages", "GET resources/messages", "GET dlq", "GET consumer-groups", "GET consumer-groups/g",
	"GET consumer-groups/lagging?minLagSeconds=0", "GET resources/kv/namespaces", "GET resources/timers",
	"GET resources/declarations", "GET resources/declarations?kind=group", "GET resources/declarations?kind=schedule",
	"GET schedules", "GET ephemeral/queues",
}

// sums name no queue. Each has a part of its response for one team.
var sums = map[string]string{
	"GET resources/overview": `"queues":1,`,
	"GET resources/totals":   `"queues":1,`,
	"GET resources/tasks":    `"queues":1,`,
	"GET resources/timers":   `],"dead":1,`,
	"GET messages":           `"busGroupsCount":2,`,

	"GET status/analytics?to=" + anHourAgo: `:1234`,
}

// open are the routes that show nothing of any queue, or that a test of their own covers.
var open = []string{
	"GET /health", "GET /health/live", "GET /health/ready", "GET /auth/me", "GET /auth/login", "POST /auth/logout",
	"POST /inbox/source", "GET openapi.json", "GET pop",
	"POST pop/waits/own/end", "GET status/freshness?collect=true", "GET brokers",
	"POST outcome", // feature/receipt.TestOutcomes
}

// closed are the prefixes of the routes that no grant opens.
var closed = []string{
	"/api/v1/system/", "/api/v1/cluster", "/internal/", "/api/v1/stats/refresh", "/status$", "/api/v1/status$",
	"/api/v1/status/buffers", "/api/v1/analytics/system-metrics", "/api/v1/analytics/worker-metrics",
	"/api/v1/analytics/postgres-stats", "/api/v1/traces/names", "/api/v1/traces/by-name/",
	"/api/v1/api-keys", "/api/v1/audit", "/metrics",
}

package upgradetest

import (
	"net/http"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/api/sqs/sqstest"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
)

// featureCase says how to use a feature, and what shows of it on the release before. Every part is optional.
type featureCase struct {
	// prepare returns the settings of this build.
	prepare func(*site) []string
	use     func(*site)
	// stopUsing does the part of the remedy that has no command.
	stopUsing func(*site)

	olderSettings []string
	// refused is a path that the older release does not serve.
	refused string
	older   func(*site)
	// again runs after the next upgrade.
	again func(*site)
}

const jwtSecret = "a secret of at least thirty-two bytes"

var withTokens = []string{"WAGGLE_JWT_ENABLED=true", "WAGGLE_JWT_SECRET=" + jwtSecret}

var cases = map[string]featureCase{
	"dead-letter-retention": {
		use: func(s *site) {
			s.deadLetter()
			s.run("queue", "configure", "q", "deadLetterRetentionSeconds=3600")
		},
		older: func(s *site) {
			s.sql("update waggle.dead_letter set failed_at = now() - interval '1 day'")
			s.awaitJob("retention")
			require.True(s, s.holds("exists (select from waggle.dead_letter)"))
		},
		again: func(s *site) {
			testkit.Eventually(s, "the dead letter expires", func() bool {
				s.awaitJob("dead_letters")
				return s.holds("not exists (select from waggle.dead_letter)")
			})
		},
	},
	"unique-dead-letters": {older: (*site).deadLetter},
	"record-format-2": {
		use: func(s *site) {
			s.run("queue", "configure", "q")
			s.run("migrate", "queue", "up", "q", "--target-version", "2")
			s.run("migrate", "finalize", "--target-version", "11", "--record-format", "2")
			s.push("")
		},
		older: (*site).awaitMessage,
	},

	"metadata": {use: func(s *site) { s.push(`,"key":"k"`) }, stopUsing: (*site).purge},
	"delivery-options": {
		use: func(s *site) {
			s.push("")
			s.run("queue", "pause", "q")
		},
		older: (*site).awaitMessage,
	},
	"kv": {
		use: func(s *site) {
			s.call("POST", "kv", `[{"op":"put","ns":"n","key":"k","value":"kept","forever":true}]`)
		},
		refused: "kv/n/k",
		again:   func(s *site) { s.awaitBody("kv/n/k", "kept") },
	},
	"timers": {
		use: func(s *site) {
			s.call("POST", "timers",
				`[{"op":"schedule","queue":"q","timerKey":"k","delayMs":3600000,"txn":"t","payload":"e30="}]`)
		},
		older: waitsAfter("update waggle.timer set deliver_at = now(), due_at = now()"), again: (*site).awaitMessage,
	},
	"schedules": {
		use:   func(s *site) { s.call("PUT", "schedules/s", `{"cron":"@yearly","queue":"q","payload":1}`) },
		older: waitsAfter("update waggle.schedule set cron = '@every 1s', next_at = now()"),
		again: (*site).awaitMessage,
	},
	"outbox": {
		use: func(s *site) {
			s.sql("insert into waggle.outbox (topic, payload, scheduled_at) values ('q', '1', now() + '1 day')")
		},
		older: waitsAfter("update waggle.outbox set scheduled_at = null"), again: (*site).awaitMessage,
	},
	"connectors": {
		prepare: func(s *site) []string {
			return []string{testkit.ConnectorsFile(s, "sources: {hook: {type: http, queue: q}}")}
		},
		use: func(s *site) {
			status := testkit.PostInbound(s.T, s.broker.URL+"/inbox/hook", "{}", "Idempotency-Key", "1")
			require.Less(s, status, http.StatusMultipleChoices)
		},
		refused: "cluster/connectors",
	},
	"spool": {
		prepare: func(s *site) []string { return []string{"WAGGLE_SPOOL_DIR=" + s.TempDir()} },
		use: func(s *site) {
			s.run("spool", "maintenance", "on")
			s.push("")
			require.Contains(s, names(s.plan("--to", "0.2.0").Obstacles), "spools")
		},
		refused: "system/spool", older: (*site).awaitMessage,
		again: func(s *site) { s.run("spool", "status") },
	},
	"ephemeral": {use: func(s *site) { s.run("ephemeral", "push", "q", "1") }, refused: "ephemeral/queues"},

	"group-settings": {
		use: func(s *site) {
			s.run("queue", "configure", "q")
			s.call("PUT", groupPath, `{"delivery":"key","paused":true,"ratePerSecond":1,"topics":["a.*"]}`)
		},
	},
	"group-replays": {
		use: func(s *site) {
			s.deadLetter()
			s.run("dlq", "replay", "--queue", "q", "--group", "g", "--scope", "group", "--all")
		},
		older: func(s *site) { require.Contains(s, s.call("GET", "dlq?queue=q", ""), `"consumerGroup":"g"`) },
	},
	"delayed-push": {
		use: func(s *site) { s.push(`,"delayMs":3600000`) },
		older: func(s *site) {
			s.push(`,"delayMs":3600000`)
			s.awaitMessage()
			s.sql("update waggle.timer set deliver_at = now(), due_at = now()")
			s.awaitMessage()
		},
	},
	"binary": {
		use: func(s *site) {
			const item = `{"queue":"q","payloadBase64":"/wA="`
			s.call("POST", "push", `{"items":[%s},%[1]s,"delayMs":3600000}]}`, item)
			s.call("PUT", "schedules/s", `{"cron":"@yearly","queue":"q","payloadBase64":"/wA="}`)
			require.Len(s, find(s.plan("--to", "0.3.0").Obstacles, "binary").Items, 3)
		},
		stopUsing: (*site).purge,
	},
	"default-partition": {
		use: func(s *site) { s.run("queue", "configure", "q", "defaultPartition=0") },
		older: func(s *site) {
			s.push("")
			require.Contains(s, s.call("GET", "pop/queue/q?wait=true", ""), `"partition":"Default"`)
		},
	},
	"compaction": {use: func(s *site) { s.run("queue", "configure", "q", "compaction=true") }},
	"kafka": {
		use:       func(s *site) { s.produce(s.kafkaClient()) },
		stopUsing: (*site).purge, // the record is binary
		older:     (*site).servesQueue,
	},
	"sqs": {
		use: func(s *site) {
			s.broker.Log.Await(s, "sqs listener open")
			_, err := sqstest.NewClient(s, s.broker.SQSURL()).
				CreateQueue(s.Context(), &sqs.CreateQueueInput{QueueName: aws.String("q")})
			require.NoError(s, err)
		},
		older: (*site).servesQueue,
	},
	"archives": {
		prepare: func(s *site) []string {
			const file = "destinations: {a: {type: s3, queue: q, flushSeconds: 1, %s}}"
			return []string{testkit.ConnectorsFile(s, file, s.newBucket())}
		},
		use: func(s *site) {
			s.push("")
			testkit.AwaitSQL(s, s.conn, "exists (select from waggle.cursor where committed = 0)")
		},
		older: func(s *site) { s.push("") },
		again: func(s *site) { testkit.AwaitSQL(s, s.conn, "exists (select from waggle.cursor where committed = 1)") },
	},

	"kafka-epochs": {older: keepsNoTrace("select count(*) from waggle.kafka_epoch")},
	"clock-repair": {older: keepsNoTrace("select count(stamp) from waggle.cursor")},
	"job-settings": {
		use: func(s *site) {
			s.run("queue", "configure", "q")
			s.call("PUT", groupPath,
				`{"delivery":"key","maxOpen":5000,"fair":true,"maxInFlightPerPartition":2,"historySeconds":60}`)
		},
	},
	"cancellations": {
		use: func(s *site) {
			s.push(`,"partition":"p","transactionId":"first"`)
			s.push(`,"partition":"p","transactionId":"second"`)
			s.call("PUT", groupPath, `{"delivery":"key","subscriptionMode":"all"}`)
			s.call("POST", groupPath+"/messages/cancel", `{"partition":"p","transactionId":"second"}`)
		},
	},
	"kafka-transactions": {
		use: func(s *site) {
			producer := s.kafkaClient(kgo.TransactionalID("billing"))
			require.NoError(s, producer.BeginTransaction())
			s.produce(producer)
		},
		stopUsing: func(s *site) { require.NoError(s, s.kafka.EndTransaction(s.Context(), kgo.TryCommit)) },
		older:     (*site).awaitMessage,
	},
	"api-keys": {use: func(s *site) { s.run("api-key", "create", "ci", "--role", "admin") }},
	"grants": {
		prepare: func(s *site) []string {
			s.token = testkit.SignToken(s, jwtSecret, "admin", "")
			return withTokens
		},
		use:           func(s *site) { require.Equal(s, http.StatusCreated, s.pushWithGrant()) },
		olderSettings: withTokens,
		older:         func(s *site) { require.Equal(s, http.StatusForbidden, s.pushWithGrant()) },
	},
	"size-limits": {
		use: func(s *site) { s.run("queue", "configure", "q", "maxBytes=1073741824", "whenFull=dropOldest") },
	},
	"audit": {
		use:     func(s *site) { s.run("queue", "configure", "audited", "leaseTime=7") },
		refused: "audit",
		again:   func(s *site) { s.awaitBody("audit", "audited") },
	},
	"group-activity": {refused: "analytics/group-activity?queue=other"},
	"object-storage": {
		prepare: (*site).withObjectStore,
		use: func(s *site) {
			s.run("queue", "configure", "q", "storage=tiered")
			s.push("")
		},
		older: (*site).awaitMessage,
	},

	"job-endings": {older: keepsNoTrace("select count(*) from waggle.dropped_range")},
	"tasks": {
		use: func(s *site) {
			s.call("POST", "tasks/declare", `{"app":"shop"}`)
			require.Empty(s, s.plan("--to", "0.5.0").Obstacles, "an idle app is not in the way")
			s.call("POST", "push", `{"items":[{%s}]}`, taskJob)
		},
	},
	"unique-jobs": {
		use: func(s *site) {
			s.call("POST", "tasks/declare", `{"app":"shop"}`)
			s.call("POST", "tasks/submit", `{%s,"unique":"1","transactionId":"t"}`, taskJob)
		},
	},
	"flows": {
		use: func(s *site) {
			s.call("POST", "tasks/declare", `{"app":"shop"}`)
			s.call("POST", "flows", `{"id":"album","stages":[{"jobs":[{%s}]}]}`, taskJob)
		},
		refused: "flows",
	},
	"direct-writes": {
		prepare: (*site).withObjectStore,
		use:     func(s *site) { s.run("queue", "configure", "q", "storage=direct") },
	},
	"kafka-consumer-protocol": {
		use: func(s *site) {
			s.produce(s.kafkaClient(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("q"), kgo.ServerSideBalancer()))
			require.Equal(s, 1, s.kafka.PollFetches(s.Context()).NumRecords())
		},
		stopUsing: func(s *site) { s.kafka.Close() },
	},

	"cron-task-ticks": {
		use: func(s *site) { s.call("POST", "tasks/declare", cronTask, "") },
		older: func(s *site) {
			refused := s.request("POST", "tasks/declare", cronTask, `,"noOverlap":true`)
			require.Equal(s, http.StatusBadRequest, refused.Status)

			const jobs = `(select sum(s.count) from waggle.segment s join waggle.partition p on p.id = s.partition_id
				join waggle.queue q on q.id = p.queue_id where q.name = 'shop.normal')`
			testkit.AwaitSQL(s, s.conn, "coalesce("+jobs+" > 2, false)")
		},
	},
	"backlog": {
		use:     func(s *site) { s.call("GET", "status/backlog?app=shop", "") },
		refused: "status/backlog?app=shop",
	},
	"task-limits": {
		use: func(s *site) {
			s.run("migrate", "finalize")
			s.call("POST", "tasks/declare", `{"app":"shop"}`)
			s.call("POST", "push", `{"items":[{%s,"partition":"task:resize"}]}`, taskJob)
			s.call("POST", "push", `{"items":[{%s}]}`, taskJob)
			s.call("POST", "tasks/register",
				`{"app":"shop","worker":"w","tasks":[{"name":"resize","limit":{"rate":1}}]}`)
			s.run("task", "pause", "shop.resize")
			require.Equal(s, http.StatusNoContent, s.request("GET", taskPop, "").Status)
		},
		older: func(s *site) {
			for range 2 {
				require.Contains(s, s.call("GET", taskPop+"&tasks=other&batch=1&wait=true", ""), "resize")
			}
		},
	},
	"task-figures": {refused: "tasks"},
	"job-lists": {
		use: func(s *site) {
			s.call("POST", "tasks/declare", `{"app":"shop"}`)
			s.call("POST", "push", `{"items":[{%s}]}`, taskJob)
			require.Contains(s, s.call("GET", "tasks/jobs?app=shop", ""), "resize")
		},
		refused: "tasks/jobs?app=shop",
	},
	"replayed-jobs": {
		older: func(s *site) {
			s.call("POST", "tasks/declare", `{"app":"shop"}`)
			s.call("POST", "push", `{"items":[{%s}]}`, taskJob)
			s.reject(taskPop, "tasks")
			s.call("POST", "dlq/replay", `{"queue":"shop.normal","scope":"queue"}`)
			replayed := s.call("GET", taskPop+"&wait=true", "")
			require.Contains(s, replayed, "waggle-replay-of")
			require.NotContains(s, replayed, "waggle-first-id")
		},
	},
	"steps": {
		use: func(s *site) {
			s.call("POST", "tasks/declare", `{"app":"shop"}`)
			s.call("POST", "push", `{"items":[{%s}]}`, taskJob)
			job := s.leaseJob()
			s.call("POST", "tasks/steps", `{%s,"name":"nap","kind":"sleep"}`, job)
			s.call("POST", "tasks/suspend", `{%s,"name":"nap"}`, job)

			warning := find(s.plan("--to", "0.6.0").Warnings, "steps")
			require.Equal(s, `queue "shop.normal", with 1 suspended job`, warning.Items[0].Text)
		},
		refused: "tasks/steps?queue=shop.normal",
		older: func(s *site) {
			require.Contains(s, s.call("GET", "dlq?queue=shop.normal", ""), "suspended")
			s.call("POST", "dlq/replay", `{"queue":"shop.normal","scope":"group"}`)
			require.Contains(s, s.call("GET", taskPop+"&wait=true", ""), "resize")
		},
	},

	"caught-errors": {
		use: func(s *site) {
			s.call("POST", "tasks/declare", `{"app":"shop"}`)
			s.call("POST", "push", `{"items":[{%s}]}`, taskJob)
			job := s.leaseJob()
			s.call("POST", "tasks/steps", `{%s,"name":"card","kind":"error","value":{"message":"declined"}}`, job)
			s.call("POST", "tasks/steps", `{%s,"name":"nap","kind":"sleep","timeoutMs":500}`, job)
			s.call("POST", "tasks/suspend", `{%s,"name":"nap"}`, job)
		},
		older: func(s *site) {
			job := s.leaseJob()
			require.Contains(s, s.call("GET", "tasks/steps?queue=shop.normal&idempotencyKey=k", ""), "declined")

			result := s.request("POST", "tasks/steps", `{%s,"name":"card","kind":"step"}`, job)
			require.Equal(s, http.StatusConflict, result.Status, "a result must not replace the error")
			another := s.request("POST", "tasks/steps", `{%s,"name":"invoice","kind":"error"}`, job)
			require.Equal(s, http.StatusBadRequest, another.Status)
		},
	},
	"encrypted-errors": {
		prepare: func(s *site) []string { return []string{keysSetting(s.T, "a")} },
		use: func(s *site) {
			s.sendEncryptedJob()
			s.failJob("dlq", "declined")
		},
		older: func(s *site) { s.awaitBody("dlq?queue=shop.normal", "[encrypted]") },
		again: func(s *site) { s.awaitBody("dlq?queue=shop.normal", "declined") },
	},
	"declared-schedules": {
		use: func(s *site) {
			const worker = `{"app":"shop","worker":"%s","tasks":[{"name":"tick"}],"stopped":%t}`
			declares := "tasks/register?scheduleDigests=" + taskinfo.Digest("tick")
			s.call("POST", "tasks/declare", cronTask, "")
			s.call("POST", declares, worker, "old", false)
			s.call("POST", "tasks/register?scheduleDigests=------", worker, "new", false)
			s.call("POST", declares, worker, "old", true)
		},
		older: func(s *site) {
			s.call("POST", "tasks/declare", cronTask, "")
			s.call("POST", "tasks/register?scheduleDigests="+taskinfo.Digest("tick"), `{"app":"shop","worker":"w"}`)
			require.Contains(s, s.call("GET", "schedules/shop.tick", ""), `"paused":true`)
		},
	},
	"suspended-sizes": {
		older: func(s *site) {
			s.run("queue", "configure", "q")
			require.NotContains(s, s.call("GET", "status/size?queue=q", ""), "suspendedBytes")
		},
	},
	"child-cancellation": {
		older: func(s *site) {
			s.call("POST", "tasks/declare", `{"app":"shop"}`)
			s.call("POST", "push", `{"items":[{%s}]}`, taskJob)
			detached := s.request("POST", "tasks/steps", `{%s,"name":"a","kind":"run","detach":true}`, s.leaseJob())
			require.Equal(s, http.StatusBadRequest, detached.Status)
		},
	},
}

const (
	groupPath = "consumer-groups/g/queues/q"
	taskJob   = `"queue":"shop.normal","headers":{"waggle-task":"resize"},"payload":{}`
	taskPop   = "pop/queue/shop.normal?consumerGroup=tasks&delivery=key"
	cronTask  = `{"app":"shop","schedules":[{"task":"tick","cron":"@every 1s"%s}]}`
)

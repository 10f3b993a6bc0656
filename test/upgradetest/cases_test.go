package upgradetest

import (
	"encoding/json"
	"net/http"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
)

// featureCase says how to use a feature, and what shows of it on the release before. Every part is optional.
type featureCase struct {
	// prepare returns the settings of this build.
	prepare func(*site) []string
	use     func(*site)
	// finish ends a use that no command ends.
	finish func(*site)
	// refused is a path that the older release does not serve.
	refused string
	older   func(*site)
	// again runs after the next upgrade.
	again func(*site)
}

const jwtSecret = "a secret of at least thirty-two bytes"

var withTokens = []string{"WAGGLE_JWT_ENABLED=true", "WAGGLE_JWT_SECRET=" + jwtSecret}

const increment = `[{"op":"incr","ns":"n","key":"k","delta":1,"forever":true}]`

// sendNamed posts a request, always with the same ID.
func (s *site) sendNamed(path, body string) testkit.Response {
	return testkit.Call(s, "POST", s.broker.URL+"/api/v1/"+path, body, "Waggle-Request-Id", "0123456789abcdef")
}

var cases = map[string]featureCase{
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
	"workflows": {
		use: func(s *site) {
			s.call("POST", "tasks/declare", `{"app":"shop"}`)
			s.call("POST", "tasks/submit", `{%s,"unique":"u"}`, taskJob)
			job := s.leaseJob()
			s.call("POST", "tasks/steps", `{%s,"name":"charge","kind":"step","undo":true}`, job)
			s.call("POST", "tasks/steps", `{%s,"name":"verdict","kind":"receive","topics":["t"]}`, job)
			s.call("POST", "tasks/suspend", `{%s,"name":"verdict"}`, job)
		},
		finish: func(s *site) {
			var found struct{ Job string }
			response := s.call("POST", "tasks/find", `{"app":"shop","task":"resize","unique":"u"}`)
			require.NoError(s, json.Unmarshal([]byte(response), &found))
			s.call("POST", "tasks/send", `{"job":%q,"topic":"other"}`, found.Job)
			s.call("POST", "tasks/cancel", `{"job":%q}`, found.Job)
			s.call("POST", "tasks/undo", `{%s,"name":"charge"}`, s.leaseJob())
		},
		refused: "tasks/undo?queue=shop.normal",
		older: func(s *site) {
			require.NotContains(s, s.call("GET", "tasks/steps?queue=shop.normal&idempotencyKey=k", ""), "undo")
		},
	},
	"shared-limits": {
		use: func(s *site) {
			s.call("POST", "tasks/declare", `{"app":"shop"}`)
			s.call("POST", "tasks/register", workerWithNamedLimit, false)
			s.call("POST", "tasks/limits/set", `{"app":"shop","name":"api","concurrency":5}`)
			s.call("POST", "tasks/limits/hold", `{"app":"shop","name":"api","durationMs":3600000}`)
			s.call("POST", "push", `{"items":[{%s},{%[1]s}]}`, taskJob)
			require.Equal(s, http.StatusNoContent, s.request("GET", taskPop, "").Status)
		},
		finish:  func(s *site) { s.call("POST", "tasks/register", workerWithNamedLimit, true) },
		refused: "tasks/limits?app=shop",
		older: func(s *site) {
			require.Contains(s, s.call("GET", taskPop+"&batch=2&wait=true", ""), "resize")
			require.Equal(s, http.StatusNoContent, s.request("GET", taskPop, "").Status)
			require.Contains(s, s.call("GET", "tasks?app=shop", ""), `"running":1`)

			again := s.request("POST", "tasks/register", workerWithNamedLimit, false)
			require.Equal(s, http.StatusBadRequest, again.Status)
		},
		again: func(s *site) {
			require.Regexp(s, `"name":"resize","concurrency":1,`, s.call("GET", "tasks/limits?app=shop", ""))
		},
	},
	"outcomes": {
		use: func(s *site) { require.Equal(s, http.StatusOK, s.sendNamed("kv", increment).Status) },
		older: func(s *site) {
			require.Equal(s, http.StatusNotFound, s.sendNamed("outcome", "").Status)
			require.Contains(s, s.sendNamed("kv", increment).Body, `"value":2`)

			s.sql("update waggle.kv set expires_at = now() where namespace = 'request IDs'")
			testkit.Eventually(s, "the older leader deletes the receipt", func() bool {
				s.request("POST", "cluster/leader/jobs/kv_expiry/run", "")
				return s.holds("count(*) = 1 from waggle.kv")
			})
		},
		again: func(s *site) { require.Equal(s, http.StatusConflict, s.sendNamed("outcome", "").Status) },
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
	taskJob  = `"queue":"shop.normal","headers":{"waggle-task":"resize"},"payload":{}`
	taskPop  = "pop/queue/shop.normal?consumerGroup=tasks&delivery=key"
	cronTask = `{"app":"shop","schedules":[{"task":"tick","cron":"@every 1s"%s}]}`

	workerWithNamedLimit = `{"app":"shop","worker":"w","stopped":%t,
		"tasks":[{"name":"resize","limits":[{"name":"api","concurrency":1}]}]}`
)

package audittest

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
)

// exemptRoutes belong to the data plane, or change no state.
var exemptRoutes = []string{
	"POST pop/waits/{}/end", "POST tasks/submit", "POST flows",
	"POST tasks/steps", "POST tasks/steps/batch", "POST tasks/suspend", "POST outcome",
	"POST tasks/waits", "POST tasks/undo", "POST tasks/find", "POST tasks/limits/hold",
	"POST push", "POST ack", "POST ack/batch", "POST transaction", "POST lease/{}/extend", "POST fetch",
	"POST partitions/changed", "POST /streams/v1/state/get", "POST /streams/v1/cycle", "POST traces",
	"POST timers", "DELETE timers/{}/{}", "POST kv", "PUT kv/{}/{}", "DELETE kv/{}/{}", "POST resources/kv/list",
	"POST /inbox/{}", "POST ephemeral/push", "POST ephemeral/ack", "POST configure/preview",
	"POST /internal/api/notify", "POST stats/refresh", "POST /auth/logout", "POST resources/worker-filters",
}

// pathName matches a name in a path. Requests put their names in braces too, which tells their route.
var pathName = regexp.MustCompile(`\{([^}]*)\}`)

// httpWalk sends requests such as "DELETE schedules/{daily}", and notes the routes that have made entries.
type httpWalk struct {
	*fixture
	t       *testing.T
	audited []string
}

func (w *httpWalk) send(request, body string) testkit.Response {
	method, path, _ := strings.Cut(pathName.ReplaceAllString(request, "$1"), " ")
	if path[0] != '/' {
		path = "/api/v1/" + path
	}
	return testkit.Call(w.t, method, w.broker.URL+path, body, "Authorization", "Bearer "+w.operator)
}

// records expects a request to succeed with these entries.
func (w *httpWalk) records(request, body, entries string) {
	w.t.Helper()
	response := w.send(request, body)
	assert.Less(w.t, response.Status, 300, response.Body)
	w.expect(w.t, "http", entries)

	if entries != "" {
		route, _, _ := strings.Cut(pathName.ReplaceAllString(request, "{}"), "?")
		w.audited = append(w.audited, route)
	}
}

// once also expects a repetition to record nothing.
func (w *httpWalk) once(request, body, entries string) {
	w.t.Helper()
	w.records(request, body, entries)
	w.send(request, body)
	w.expect(w.t, "http", "")
}

func (f *fixture) testHTTP(t *testing.T) {
	w := &httpWalk{fixture: f, t: t}
	w.queues()
	w.jobs()
	w.tasks()
	w.groups()
	w.features()
	w.keys()
	w.outboxes()
	w.cluster()

	var document struct{ Paths map[string]map[string]any }
	require.NoError(t, json.Unmarshal([]byte(w.send("GET openapi.json", "").Body), &document))
	var served []string
	for path, methods := range document.Paths {
		path = pathName.ReplaceAllString(strings.TrimPrefix(path, "/api/v1/"), "{}")
		for method := range methods {
			if method != "get" && method != "parameters" {
				served = append(served, strings.ToUpper(method)+" "+path)
			}
		}
	}
	requireClassified(t, served, w.audited, exemptRoutes)
}

// push uses the partition p, and the offsets as transaction IDs.
func (w *httpWalk) push(queue string, count int) {
	for i := range count {
		const format = `{"items":[{"queue":%q,"partition":"p","transactionId":"%d","payload":%q}]}`
		w.records("POST push", fmt.Sprintf(format, queue, i, private), "")
	}
}

func (w *httpWalk) queues() {
	w.once("POST configure", `{"queue":"q","options":{"retryLimit":5}}`, "queue.create q/q .*retryLimit: 5")
	w.once("POST configure", `{"queue":"q","options":{"retryLimit":6}}`, "queue.configure q/q retryLimit: 5 -> 6")
	w.records("POST configure", `{"queue":"q","options":{"paused":false}}`, "")
	assert.Equal(w.t, 400, w.send("POST configure", `{"queue":"refused","options":{"keyPartitions":-1}}`).Status)

	testkit.RunSQL(w.t, w.conn, `update waggle.queue set options = options || '{"kafka":true}' where name = 'q'`)
	w.once("POST unmark", `{"queue":"q"}`, "queue.unmark q/q ?")

	w.push("q", 2)
	w.once("POST purge", `{"queue":"q"}`, "queue.purge q/q messages: 2")
	w.once("DELETE resources/queues/{q}", "", "queue.delete q/q .*retryLimit: was 6.*")
}

const jobsGroup = "consumer-groups/{g}/queues/{jobs}"

func (w *httpWalk) jobs() {
	w.push("jobs", 10)
	w.once("PUT "+jobsGroup, `{"delivery":"message","subscriptionMode":"all"}`,
		`group.create jobs/g delivery: "message", start: "all"`)
	popped, err := w.client.Pop(w.t.Context(),
		client.PopRequest{Queue: "jobs", Group: "g", Delivery: client.PerMessage, Batch: 10, Wait: true})
	require.NoError(w.t, err)
	require.Len(w.t, popped.Messages, 10)

	failure := popped.Messages[9].Ack()
	failure.Status = "failed"
	_, err = w.client.Ack(w.t.Context(), "g", failure)
	require.NoError(w.t, err)
	const last, details = `{"partition":"p","offset":9}`, ` jobs/g jobs: 1, offset: \d, partition: "p"`
	w.records("POST "+jobsGroup+"/messages/retry", last, "job.retry"+details)
	w.once("POST "+jobsGroup+"/messages/cancel", last, "job.cancel"+details)

	for offset := range 9 {
		job := fmt.Sprintf(`{"partition":"p","offset":%d}`, offset)
		w.once("POST "+jobsGroup+"/messages/dead-letter", job, "job.dead-letter"+details)
	}
	w.deadLetters(failure.PartitionID)
}

func (w *httpWalk) tasks() {
	w.records("POST configure", `{"queue":"app.low"}`, "queue.create .*")
	w.once("POST tasks/declare", `{"app":"app"}`, `(?s).*queue.configure app.low.*retryLimit.*`)

	const worker = `{"app":"app","worker":"w","tasks":[{"name":"t","limit":{"concurrency":%d}},{"name":"free"}]}`
	inEachQueue := func(format string) string {
		return "(" + fmt.Sprintf(format, "app.(high|normal|low)") + "(; )?){3}"
	}
	w.once("POST tasks/register", fmt.Sprintf(worker, 2), inEachQueue("task.limit %s/t concurrency: 0 -> 2"))
	w.once("POST tasks/register", fmt.Sprintf(worker, 3), inEachQueue("task.limit %s/t concurrency: 2 -> 3"))
	w.once("POST tasks/pause", `{"app":"app","task":"t","paused":true}`, inEachQueue("task.pause %s/t"))
	w.once("POST tasks/pause", `{"app":"app","task":"t","paused":false}`, inEachQueue("task.resume %s/t"))
	w.limits()

	const job = `"queue":"app.low","headers":{"waggle-task":"t"}`
	var submitted struct{ Job string }
	require.NoError(w.t, json.Unmarshal([]byte(w.send("POST tasks/submit", `{"unique":"u",`+job+`}`).Body), &submitted))
	message := `{"job":"` + submitted.Job + `","topic":"verdict","id":"m","value":"` + private + `"}`
	w.once("POST tasks/send", message, `job.send app.low/verdict id: .*`)
	w.records("POST tasks/send", message, "")
	w.once("POST tasks/cancel", `{"job":"`+submitted.Job+`"}`, "job.cancel app.low/tasks jobs: 1.*")

	w.records("POST flows", `{"id":"f","stages":[{"jobs":[{`+job+`}]}]}`, "")
	w.once("POST flows/{f}/cancel", "", "flow.cancel /f flows: 1, jobs: 1")

	const signal = `{"app":"app","name":"paid:7","requestId":"r","value":"` + private + `"}`
	w.once("POST tasks/signal", signal, `signal.send /paid:7 app: "app"`)
	w.records("POST tasks/signal", `{"app":"app","name":"paid:7"}`, "")
	w.once("POST tasks/signal/forget", `{"app":"app","name":"paid:7"}`, `signal.forget /paid:7 app: "app"`)
	w.records("POST tasks/signal/forget", `{"app":"app","name":"paid:7"}`, "")

	w.records("POST copy", `{"queue":"app.low"}`, "")
	w.records("POST copy", `{"queue":"app.low","signals":[{"name":"early","storedAt":"2020-01-01T00:00:00Z"}]}`,
		`queue.import .*signals: 1.*`)
}

func (w *httpWalk) deadLetters(partitionID string) {
	oldest := func() (path string) {
		const query = "select 'dlq/{' || min(id) || '}' from waggle.dead_letter"
		require.NoError(w.t, w.conn.QueryRow(w.t.Context(), query).Scan(&path))
		return path
	}

	const one = " jobs/jobs deadLetters: 1, [^;]*"
	w.once("DELETE messages/{"+partitionID+"}/{0}", "", "dlq.delete"+one)
	w.once("POST messages/{"+partitionID+"}/{1}/retry", "", "dlq.replay"+one)
	w.once("DELETE "+oldest(), "", "dlq.delete"+one)
	w.once("POST "+oldest()+"/replay", `{"queue":"other"}`, "dlq.replay"+one+`toQueue: "other"`)
	w.once("POST "+oldest()+"/replay/group", `{"restart":true}`, "dlq.replay"+one+`restart: true[^;]*`)

	w.records("POST dlq/replay", `{"queue":"jobs","dryRun":true}`, "")
	w.records("POST dlq/replay", `{"queue":"jobs","limit":1}`, "dlq.replay"+one)
	w.records("POST dlq/replay", `{"queue":"jobs","limit":1,"scope":"queue"}`,
		`dlq.replay jobs/jobs deadLetters: 1, scope: "queue"`)

	_, err := w.conn.Exec(w.t.Context(), `
		update waggle.dead_letter set failed_at = '2001-01-01' where id = (select min(id) from waggle.dead_letter)`)
	require.NoError(w.t, err)
	w.once("DELETE resources/dead-letters?queue=jobs&to=2002-01-01T00:00:00Z", "",
		"dlq.purge"+one+`to: "2002-01-01T00:00:00Z"`)
	w.once("DELETE dlq?queue=jobs", "", "dlq.purge jobs/jobs deadLetters: 1")
}

func (w *httpWalk) groups() {
	w.once("PUT "+jobsGroup, `{"topics":["a","b"]}`, `group.configure jobs/g topics: \[\] -> \["a","b"\]`)
	w.records("POST "+jobsGroup+"/seek", `{"toEnd":true}`, `group.seek jobs/g partitions: 1, to: "end"`)
	w.records("POST "+jobsGroup+"/partitions/{p}/seek", `{"toEnd":true}`, `group.seek jobs/g partition: "p", [^;]*`)
	w.once("POST consumer-groups/{g}/subscription", `{"subscriptionTimestamp":"2020-01-01T00:00:00Z"}`,
		`group.resubscribe jobs/g start: "all" -> "2020-01-01T00:00:00Z"`)
	w.once("DELETE "+jobsGroup+"?deleteMetadata=false", "", "group.delete-offsets jobs/g partitions: 1")
	w.once("DELETE consumer-groups/{g}?deleteMetadata=true", "", `group.delete jobs/g delivery: was "message"[^;]*`)

	w.once("PUT consumer-groups/{lagging}/queues/{jobs}", `{"paused":true}`, "group.create jobs/lagging [^;]*")
	w.once("DELETE consumer-groups/lagging?deleteMetadata=true", "", "group.delete jobs/lagging [^;]*")
}

func (w *httpWalk) features() {
	const schedule = `{"cron":"0 0 29 2 *","queue":"ticks","headers":{"a":"` + private + `"},"payload":"` + private
	w.once("PUT schedules/{s}", schedule+`"}`, "schedule.create ticks/s [^;]*")
	w.once("PUT schedules/{s}", schedule+`2"}`, "schedule.configure ticks/s messageChanged: true")
	w.once("PUT schedules/{s}", schedule+`2","paused":true}`, "schedule.configure ticks/s paused: false -> true")
	w.records("POST schedules/{s}/run", "", "schedule.run ticks/s messages: 1")
	w.once("DELETE schedules/{s}", "", `schedule.delete ticks/s .*cron: was "0 0 29[^;]*`)

	const stream = `{"name":"sum","source_queue":"jobs","config_hash":"h"`
	w.once("POST /streams/v1/queries", stream+"}", "stream.create jobs/sum [^;]*")
	w.records("POST /streams/v1/queries", stream+`,"reset":true}`, "stream.reset jobs/sum [^;]*")

	w.once("POST ephemeral/configure", `{"queue":"e","options":{"maxLength":5}}`, "ephemeral.configure e/e [^;]*")
	w.once("POST ephemeral/configure", `{"queue":"e","options":{"maxLength":6}}`,
		"ephemeral.configure e/e maxLength: 5 -> 6")
	for _, queue := range []string{"e", "undeclared"} {
		w.records("POST ephemeral/push", `{"queue":"`+queue+`","messages":[{"payload":1}]}`, "")
	}
	w.once("POST ephemeral/reset", `{"queue":"e"}`, "ephemeral.reset e/e messages: 1")
	w.once("DELETE ephemeral/queue/{e}", "", "ephemeral.delete e/e [^;]*")
	w.once("DELETE ephemeral/queue/{undeclared}", "", "ephemeral.delete undeclared/undeclared")
}

func (w *httpWalk) keys() {
	w.once("POST api-keys", `{"name":"k","grants":["produce:a"]}`, `api-key.create /k .*produce:a[^;]*`)
	w.records("POST api-keys/{k}/rotate", `{"overlapSeconds":5}`, "api-key.rotate /k overlapSeconds: 5")
	w.once("DELETE api-keys/{k}", "", "api-key.revoke /k [^;]*")
}

func (w *httpWalk) outboxes() {
	testkit.RunSQL(w.t, w.conn,
		`insert into public.outbox (topic, payload, state) values ('a', '1', 'sent'), ('b', '1', 'dead')`)
	w.records("POST system/outboxes/{shop}/replay", `{"topic":"a","dryRun":true}`, "")
	w.records("POST system/outboxes/{shop}/replay", `{"topic":"a","replayId":"`+uuid.NewString()+`"}`,
		"outbox.replay /shop rows: 1, [^;]*")
	w.once("POST system/outboxes/{shop}/retry", "", "outbox.retry /shop rows: 1")

	w.broker.ReloadConnectors(w.t, "outboxes: {store: {table: public.outbox}}\n")
	w.expect(w.t, "signal", `connectors.reload /one added: .*store.*removed: .*shop.*`)
}

func (w *httpWalk) cluster() {
	const on, off, switchedOn = `{"enabled":true}`, `{"enabled":false}`, " on: false -> true"
	w.records("POST system/maintenance", off, "")
	w.once("POST system/maintenance", on, "cluster.switch /push_maintenance"+switchedOn)
	w.records("POST system/maintenance/pop", on, "cluster.switch /pop_maintenance"+switchedOn)
	w.records("POST system/ephemeral", off, "cluster.switch /ephemeral_disabled"+switchedOn)
	w.records("POST system/kv-timers", `{"kv":false,"timersFire":true}`, "cluster.switch /kv_disabled"+switchedOn)

	id := uuid.NewString()
	testkit.RunSQL(w.t, w.conn, `insert into waggle.setting (name, value) select 'spooldir:' || $1,
		jsonb_build_object('broker', 'gone', 'path', 'spool', 'cluster', cluster_id) from waggle.installation`, id)
	w.once("POST system/spool/forget?id="+id, "", "spool.forget /"+id+` broker: was "gone"[^;]*`)
	w.records("POST system/spool/replay", "", "")
	w.records("POST system/spool/replay?clusterId="+id, "", "spool.replay /one [^;]*")

	w.retention()
	w.once("POST system/cluster/leader/jobs/{audit}", off, "leader.switch-job /audit on: true -> false")
	w.records("POST system/cluster/mesh/keys/rotate", "", "mesh.rotate-key /")
	w.records("POST system/cluster/leader/step-down", "", "leader.step-down /one")
}

func (w *httpWalk) retention() {
	testkit.AwaitSQL(w.t, w.conn, "exists (select from waggle.job where name = 'audit')")
	const age = "update waggle.audit_entry set recorded_at = now() - make_interval(days => $2) where action = $1"
	testkit.RunSQL(w.t, w.conn, age, "stream.reset", 89)
	testkit.RunSQL(w.t, w.conn, age, "stream.create", 91)

	w.records("POST system/cluster/leader/jobs/{audit}/run", "", "leader.run-job /audit")
	testkit.AwaitSQL(w.t, w.conn,
		"array(select action from waggle.audit_entry where action like 'stream.%') = '{stream.reset}'")
}

func (w *httpWalk) limits() {
	const named = `{"app":"app","worker":"w","tasks":[{"name":"ocr","limits":[{"name":"api","rate":1,"by":"user"}]}]}`
	w.once("POST tasks/register", named, `(task.limit app.(high|normal|low)/ocr .*limits: .*api.*){3}`)

	const value = `{"app":"app","name":"api","value":"` + private + `"`
	w.once("POST tasks/limits/set", value+`,"rate":8}`, `limit.set /api .*rate: 0 -> 8.*forValue: true`)
	w.once("POST tasks/limits/reset", value+`}`, `limit.reset /api .*rate: 8 -> 0.*forValue: true`)
}

package api_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/api"
	"waggle/client"
	"waggle/node"
	"waggle/pg/pgtest"
)

func TestStepsAndSignalsAreAsDescribed(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	c, err := client.New(client.Config{URLs: []string{s.url}, Tenant: s.tenant})
	require.NoError(t, err)
	defer c.Close()
	post := func(path, body, pattern string) {
		t.Helper()
		api.RequireRequestDescribed(t, "POST", "/api/v1/"+path, body)
		s.expect("POST "+path+" "+body, pattern)
	}

	var job client.Message
	pop := func() {
		request := client.PopRequest{Queue: "shop.low", Group: "tasks", Delivery: client.PerKey, Wait: true}
		got, err := c.Pop(t.Context(), request)
		require.NoError(t, err)
		job = got.Messages[0]
	}
	leased := func(fields string) string {
		return fmt.Sprintf(`{"leaseId":%q,"partitionId":%q,"offset":%d,"idempotencyKey":%q,%s}`,
			job.LeaseID, job.PartitionID, job.Offset, job.ID, fields)
	}

	s.expect(`POST tasks/declare {"app":"shop"}`, `200 `)
	s.expect(`POST push {"items":[{`+taskJob+`,"payload":{}}]}`, `201 `)
	pop()
	post("tasks/steps", leased(`"name":"charge","kind":"step","value":7,"durationMs":5`), `200 …"value":7…"endedAt"`)
	post("tasks/steps", leased(`"name":"charge","kind":"sleep"`), `409 …step_kind_mismatch`)
	post("tasks/steps", leased(`"name":"late","kind":"signal","timeoutMs":0`), `200 …"timed_out"`)
	post("tasks/steps", leased(`"name":"ship","kind":"run"`), `200 …"waiting"…"flow":"`)
	post("tasks/steps", leased(`"name":"paid","kind":"signal","timeoutMs":3600000`), `200 …"waiting"…"dueAt"`)
	read := `{"queue":"shop.low","idempotencyKey":"other"}`
	steps := leased(`"name":"charge","kind":"step"`) + "," + leased(`"name":"charge","kind":"run"`)
	post("tasks/steps/batch", `{"reads":[`+read+`],"steps":[`+steps+`]}`,
		`200 {"reads":[[]]…"value":7…,null],"workflows":true}`)
	post("tasks/suspend", leased(`"name":"paid"`), `200 {"suspended":true}`)
	post("tasks/suspend", leased(`"name":"paid"`), `409 …lease_lost`)

	s.expect("GET tasks/steps?queue=shop.low&idempotencyKey="+job.ID, `200 {"steps":[{"name":"charge"…"paid"`)
	s.expect("GET consumer-groups/tasks/queues/shop.low/messages/status?details=true&id="+job.ID,
		`200 {"state":"suspended"…"steps":[{"name":"charge"`)
	s.expect("GET status/delivery?queue=shop.low&group=tasks&partition="+job.Partition+"&transactionId="+job.ID,
		`200 …"suspended":true…"suspendedJobs":1`)
	s.expect("GET status/message?partitionId="+job.PartitionID+"&id="+job.ID, `200 …"state":"suspended"`)

	post("tasks/signal", `{"app":"shop","name":"paid","value":{"ok":true},"requestId":"r"}`, `200 {"duplicate":false}`)
	post("tasks/signal", `{"app":"shop","name":"paid"}`, `200 {"duplicate":true}`)
	pop()
	post("tasks/steps", leased(`"name":"paid","kind":"signal"`), `200 …"completed"…{"ok":true}`)

	post("tasks/steps", leased(`"name":"mail","kind":"receive","topics":["t"],"pending":["ship"]`),
		`200 …"topics":["t"]`)
	post("tasks/waits", `{"queue":"shop.low","idempotencyKey":"`+job.ID+`","names":["mail","paid"],"waitMs":1}`,
		`200 {"over":["paid"],"started":[]}`)
	post("tasks/suspend", leased(`"names":["mail","ship"]`), `200 {"suspended":true}`)
	post("tasks/signal/forget", `{"app":"shop","name":"paid"}`, `200 {"forgotten":true}`)
	post("tasks/find", `{"app":"shop","task":"t","unique":"none"}`, `200 {"job":null}`)

	status, err := c.DescribeJob(t.Context(), client.JobRef{Queue: "shop.low", Group: "tasks", ID: job.ID})
	require.NoError(t, err)
	post("tasks/send", `{"job":"`+status.Job+`","topic":"t","value":1,"id":"m"}`, `200 {"duplicate":false}`)
	for fields, want := range map[string]string{
		`"kind":"receive"`:               "topics must have",
		`"kind":"receive","topics":"t"`:  "topics must be an array",
		`"kind":"receive","topics":[""]`: "each of topics must",
		`"kind":"patch","value":1`:       "true or false",
		`"kind":"sleep","undo":true`:     "undo does not apply",
		`"kind":"sleep","pending":["x"]`: "only other waits",
	} {
		s.expect("POST tasks/steps "+leased(`"name":"x",`+fields), `400 …`+want)
	}
	s.expect(`POST tasks/send {"job":"`+status.Job+`"}`, `400 …topic must`)
	s.expect(`POST tasks/send {"job":"x","topic":"t"}`, `400 …job:`)

	s.expect(`POST flows?awaited=true {"id":"f","stages":[{"jobs":[{`+taskJob+`}]}]}`, `200 {"id":"f"`)
	s.expect(`POST tasks/signal {"app":"shop","name":""}`, `400 …name must`)
}

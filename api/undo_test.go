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

func TestUndosAreAsDescribed(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	c, err := client.New(client.Config{URLs: []string{s.url}, Tenant: s.tenant})
	require.NoError(t, err)
	defer c.Close()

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
	post := func(path, fields, pattern string) {
		t.Helper()
		api.RequireRequestDescribed(t, "POST", "/api/v1/"+path, leased(fields))
		s.expect("POST "+path+" "+leased(fields), pattern)
	}

	s.expect(`POST tasks/declare {"app":"shop"}`, `200 `)
	s.expect(`POST push {"items":[{`+taskJob+`,"payload":{}}]}`, `201 `)
	pop()
	query := "?queue=shop.low&idempotencyKey=" + job.ID
	status := "GET consumer-groups/tasks/queues/shop.low/messages/status?details=true&id=" + job.ID
	post("tasks/steps", `"name":"charge","kind":"step","value":7,"undo":true`, `200 `)
	post("tasks/steps", `"name":"nap","kind":"sleep","timeoutMs":3600000`, `200 `)
	post("tasks/undo", `"name":"charge"`, `409 …not_undoing`)
	s.expect("GET tasks/undo"+query, `409 …not_undoing`)
	post("tasks/suspend", `"name":"nap"`, `200 {"suspended":true}`)

	s.expect(`POST consumer-groups/tasks/queues/shop.low/messages/cancel {"id":"`+job.ID+`"}`, `200 …"cancelling"`)
	pop()
	s.expect(status, `200 {"state":"leased"…"undoing":true…"kind":"undo","state":"waiting"`)
	s.expect("GET tasks/steps"+query, `409 …job_undoing`)
	s.expect(`POST tasks/steps/batch {"reads":[{"queue":"shop.low","idempotencyKey":"`+job.ID+`"}]}`,
		`200 {"reads":[null]`)
	s.expect("GET tasks/undo"+query, `200 {"steps":[{"name":"charge"…"undos":["charge"],"cancelled":true}`)

	s.expect("GET tasks/undo?queue=shop.low", `400 …idempotencyKey is required`)
	s.expect("POST tasks/undo "+leased(`"name":""`), `400 …name must`)
	post("tasks/undo", `"name":"nap"`, `400 …with an undo`)
	post("tasks/undo", `"name":"charge","durationMs":5`, `200 {"pending":0}`)
	s.expect(status, `200 {"state":"cancelled"…"kind":"undo","state":"completed"`)
}

package api_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/api"
	"waggle/client"
	"waggle/node"
	"waggle/pg/pgtest"
)

const taskJob = `"queue":"shop.low","headers":{"waggle-task":"resize"}`

func TestTasksAndFlowsAreAsDescribed(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	c, err := client.New(client.Config{URLs: []string{s.url}, Tenant: s.tenant})
	require.NoError(t, err)
	defer c.Close()
	post := func(path, body, pattern string) {
		t.Helper()
		api.RequireRequestDescribed(t, "POST", "/api/v1/"+path, body)
		s.expect("POST "+path+" "+body, pattern)
	}

	post("tasks/declare", `{"app":"shop","schedules":[{"task":"t","cron":"0 0 29 2 *"}]}`, `200 {"warnings":[]}`)
	post("tasks/submit", `{`+taskJob+`,"unique":"u","debounceMs":3600000}`, `200 …"duplicate":false`)
	held, _, err := c.SubmitUnique(t.Context(), client.UniqueJob{
		Queue: "shop.high", Unique: "u", Headers: map[string]string{"waggle-task": "resize"},
	})
	require.NoError(t, err)
	post("tasks/cancel", `{"job":"`+held.String()+`"}`, `200 {"state":"cancelled"}`)

	const stage = `{"jobs":[{` + taskJob + `,"key":"k"}],"single":true}`
	post("flows", `{"id":"f","onFailure":"continue","stages":[`+stage+`,`+stage+`]}`, `200 {"id":"f"`)
	s.expect("GET flows/f", `200 …"tasks":["resize"]…"waitingFor":{…"state":"unread"`)
	pop := func() client.Message {
		request := client.PopRequest{Queue: "shop.low", Group: "tasks", Delivery: client.PerKey, Wait: true}
		got, err := c.Pop(t.Context(), request)
		require.NoError(t, err)
		return got.Messages[0]
	}
	failure := pop().Ack()
	failure.Status, failure.Error, failure.RetryLimit = client.AckFailed, "boom", new(0)
	_, err = c.Ack(t.Context(), "tasks", failure)
	require.NoError(t, err)

	second := pop()
	require.Equal(t, "f/1/1", second.Headers["waggle-flow"])
	s.expect("GET flows/f/inputs?position=1&leaseId="+second.LeaseID, `200 …"state":"dead_lettered"…"boom"`)
	s.expect("GET flows/f/jobs?stage=1&failed=true", `200 {"rows":[]`)
	s.expect("POST flows/f/cancel", `200 {"state":"cancelled"}`)
	s.expect("GET flows?state=cancelled", `200 {"rows":[{"id":"f"`)
	s.expect("GET flows/%00", "404 …flow_not_found")

	for _, bad := range badTaskRequests {
		s.expect(bad[0], "400 …"+bad[1])
	}
	s.expect("GET flows?state=running", `200 {"rows":[]`)
}

var halfOfAllJobs = `{"jobs":[` + strings.Repeat(`{"queue":"shop.low"},`, 5000) + `{"queue":"shop.low"}]}`

// badTaskRequests have a part of their error.
var badTaskRequests = [][2]string{
	{`POST tasks/declare {"app":"a b"}`, "app must"},
	{`POST tasks/declare {"app":"a","schedules":[{"task":"t","cron":"often"}]}`, "schedules[0]"},
	{`POST tasks/submit {` + taskJob + `}`, "unique must"},
	{`POST tasks/submit {` + taskJob + `,"unique":"` + strings.Repeat("u", 1025) + `"}`, "unique must"},
	{`POST tasks/submit {` + taskJob + `,"unique":"u","debounceMs":1,"delayMs":1}`, "both set"},
	{`POST tasks/submit {` + taskJob + `,"unique":"u","debounceMs":7776000001}`, "debounceMs"},
	{`POST tasks/submit {"queue":"shop","unique":"u"}`, "queue must"},
	{`POST tasks/cancel {"job":"wj1."}`, "job:"},
	{`POST flows [`, "bad body"},
	{`POST flows {}`, "stages must"},
	{`POST flows {"id":"..","stages":[{}]}`, "id must"},
	{`POST flows {"name":"\u0000","stages":[{}]}`, "name must"},
	{`POST flows {"onFailure":"skip","stages":[{}]}`, "onFailure"},
	{`POST flows {"stages":[{"single":true}]}`, "stages[0].single"},
	{`POST flows {"stages":[{},{"jobs":[{` + taskJob + `,"delayMs":1}]}]}`, "stages[1].jobs[0]…delayMs"},
	{`POST flows {"stages":[{"jobs":[{"queue":"shop.low","headers":{"waggle-task":"\u0000"}}]}]}`, "waggle-task"},
	{`POST flows {"stages":[` + strings.Repeat("{},", 100) + `{}]}`, "at most 100;"},
	{`POST flows {"stages":[` + halfOfAllJobs + `,` + halfOfAllJobs + `]}`, "stages[1]…10,000"},
	{"GET flows?after=x", "after must"},
	{"GET flows/f/jobs?stage=2", "stage must"},
	{"GET flows/f/inputs?position=1", "leaseId"},
	{`POST ack {"retryLimit":-1}`, "retryLimit"},
}

func TestARepeatedSubmitOfAFlowIsNoDuplicate(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	s.expect(`POST tasks/declare {"app":"shop"}`, `200 `)
	const flow = `{"id":"f","stages":[{"jobs":[{"queue":"shop.normal","payload":{}}]}]}`

	s.expect("POST flows?submit=1 "+flow, `200 …"duplicate":false`)
	s.expect("POST flows?submit=1 "+flow, `200 …"duplicate":false`)
	s.expect("POST flows?submit=2 "+flow, `200 …"duplicate":true`)
}

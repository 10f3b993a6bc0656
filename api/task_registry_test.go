package api_test

import (
	"strings"
	"testing"

	"waggle/api"
	"waggle/node"
	"waggle/pg/pgtest"
)

func registerTasks(tasks string) string {
	return `POST tasks/register {"app":"shop","worker":"w","tasks":[` + tasks + `]}`
}

// badRegistryRequests have a part of their error.
var badRegistryRequests = [][2]string{
	{`POST tasks/register {"worker":"w"}`, "app must"},
	{`POST tasks/register {"app":"shop"}`, "worker"},
	{`POST tasks/register {"app":"shop","worker":"` + strings.Repeat("w", 65) + `"}`, "worker must"},
	{`POST tasks/register {"app":"shop","worker":"w","renew":1}`, "renew must"},
	{registerTasks(strings.Repeat(`{"name":"a"},`, 1000) + `{"name":"a"}`), "at most 1,000"},
	{registerTasks(`{"name":"a b"}`), "tasks[0]: name must"},
	{registerTasks(`{"name":"a"},{"name":"a"}`), "tasks[1]: name a is repeated"},
	{registerTasks(`{"name":"a","limit":3}`), "limit must be a JSON object"},
	{registerTasks(`{"name":"a","limit":{"concurency":3}}`), "concurency"},
	{registerTasks(`{"name":"a","limit":{"concurrency":1}},{"name":"b","limit":{"concurrency":0}}`), "[1]…concurrency"},
	{registerTasks(`{"name":"a","limit":{"concurrency":1.5}}`), "limit: concurrency must"},
	{registerTasks(`{"name":"a","limit":{"concurrency":1,"rate":0}}`), "limit: rate must"},
	{registerTasks(`{"name":"a","limit":{"rate":-1}}`), "limit: rate must"},
	{registerTasks(`{"name":"a","limit":{"rate":1e999}}`), "limit: rate must"},
	{registerTasks(`{"name":"a","limit":{"by":"customer"}}`), "concurrency or rate must be set"},
	{registerTasks(`{"name":"a","limit":{"rate":1,"by":"\u0000"}}`), "limit: by must"},
	{registerTasks(`{"name":"a","limit":{"rate":1},"limits":[{"rate":1}]}`), "put all in limits"},
	{registerTasks(`{"name":"a","limits":[{"rate":1},{"rate":2},{"rate":3},{"rate":4},{"rate":5}]}`), "at most four"},
	{registerTasks(`{"name":"a","limits":[{"name":"x","rate":1},{"name":"x","rate":1}]}`), "name x is repeated"},
	{registerTasks(`{"name":"a","limits":[{"name":"x y","rate":1}]}`), "limits[0]: name must"},
	{registerTasks(`{"name":"a","limits":[{"rate":1,"per":0}]}`), "per must"},
	{registerTasks(`{"name":"a","limits":[{"rate":1,"per":1e9}]}`), "per must"},
	{registerTasks(`{"name":"a","limits":[{"rate":1e6,"per":0.5}]}`), "per second"},
	{registerTasks(`{"name":"a","limits":[{"rate":1,"burst":0}]}`), "burst must"},
	{registerTasks(`{"name":"a","limits":[{"concurrency":1,"burst":2}]}`), "rate must be set"},
	{registerTasks(`{"name":"a","limits":[{"rate":1,"default":2}]}`), "by must be set"},
	{`POST tasks/limits/set {"app":"shop","name":"x"}`, "concurrency or rate must"},
	{`POST tasks/limits/set {"app":"shop","name":"x","rate":-1}`, "rate must"},
	{`POST tasks/limits/reset {"app":"shop"}`, "name"},
	{`POST tasks/limits/reset {"app":"shop","name":"x","value":"` + strings.Repeat("v", 1024) + `"}`, "value must"},
	{`POST tasks/limits/hold {"app":"shop","name":"x"}`, "durationMs is required"},
	{`POST tasks/limits/hold {"app":"shop","name":"x","durationMs":604800001}`, "durationMs must"},
	{`POST tasks/pause {"app":"shop","task":"a"}`, "paused is required"},
	{`POST tasks/pause {"app":"shop","paused":true}`, "task must"},
	{"GET tasks?app=%00", "app must"},
	{"GET tasks?since=yesterday", "since must"},
	{"GET tasks/activity", "app must"},
	{"GET tasks/activity?app=shop&task=%00", "task must"},
	{"GET tasks/activity?app=shop&minutes=10081", "minutes must"},
}

func TestTheTaskRegistryIsAsDescribed(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	post := func(path, body, pattern string) {
		t.Helper()
		api.RequireRequestDescribed(t, "POST", "/api/v1/"+path, body)
		s.expect("POST "+path+" "+body, pattern)
	}
	s.expect(registerTasks(""), "409 …app_not_declared")
	s.expect("GET tasks?app=shop", "404 …app_not_found")
	s.expect(`POST tasks/declare {"app":"shop"}`, "200 ")

	for _, bad := range badRegistryRequests {
		s.expect(bad[0], "400 …"+bad[1])
	}
	s.expect(registerTasks(strings.Repeat(" ", 2<<20)), "413 …payload_too_large")
	s.expect("GET tasks", `200 …"tasks":[]`)

	const worker = `{"app":"shop","worker":"w","tasks":[{"name":"resize","limit":{"rate":0.5,"by":"photo"}}]`
	post("tasks/register", worker+"}", `200 {"routed":true,"warnings":[],"renewMs":20000}`)
	post("tasks/pause", `{"app":"shop","task":"resize","paused":true}`, `200 {"paused":true,"warnings":[]}`)
	s.expect(`POST push {"items":[{`+taskJob+`,"payload":{}}]}`, "201 ")
	s.expect("GET tasks?app=shop&since=0001-01-02T00:00:00Z",
		`200 …"queued":1…"held":"paused"…"workers":1…"limit":{"rate":0.5,"by":"photo"}…"priority":"low"`)
	s.expect("GET tasks/activity?app=shop&task=resize&minutes=120", `200 …"minutes":5,"points":[]`)

	post("tasks/limits/set", `{"app":"shop","name":"resize","value":7,"rate":8}`, "200 {}")
	post("tasks/limits/hold", `{"app":"shop","name":"resize","durationMs":1000}`, `200 {"heldUntil":"`)
	post("tasks/limits/reset", `{"app":"shop","name":"resize","value":"7"}`, `200 {"removed":true}`)
	s.expect(`POST tasks/limits/set {"app":"shop","name":"resise","rate":8}`, "404 …did you mean resize?")

	post("tasks/register", worker+`,"renew":true,"stopped":true}`, "200 ")
	s.expect("GET tasks", `200 …"workers":0`)
}

func TestTheTaskRegistryBeforeFinalizing(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{})

	s.expect(registerTasks(`{"name":"a"}`), `200 {"routed":false`)
	s.expect(registerTasks(`{"name":"a","limit":{"rate":1}}`), "409 …migration_required")
	s.expect(`POST tasks/pause {"app":"shop","task":"a","paused":true}`, "409 …migration_required")
	s.expect("GET tasks", "409 …migration_required")
}

package api_test

import (
	"testing"

	"waggle/api"
	"waggle/node"
	"waggle/pg/pgtest"
)

func TestLimitsAreAsDescribed(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	post := func(path, body, pattern string) {
		t.Helper()
		api.RequireRequestDescribed(t, "POST", "/api/v1/"+path, body)
		s.expect("POST "+path+" "+body, pattern)
	}

	const limits = `[{"name":"api","concurrency":2,"rate":60,"per":60,"burst":5,"by":"user","default":7},{"rate":1}]`
	post("tasks/declare", `{"app":"shop"}`, `200 `)
	post("tasks/register", `{"app":"shop","worker":"w","tasks":[{"name":"resize","limits":`+limits+`}]}`, `200 `)
	post("tasks/limits/set", `{"app":"shop","name":"api","value":"acme","rate":8,"concurrency":3}`, `200 {}`)
	post("tasks/limits/hold", `{"app":"shop","name":"api","durationMs":3600000}`, `200 {"heldUntil":`)

	s.expect(`POST push {"items":[{`+taskJob+`,"payload":{}}]}`, `201 `)
	s.expect("GET pop/queue/shop.low?consumerGroup=tasks&delivery=key", `204 `)
	s.expect("GET tasks?app=shop", `200 …"held":"on_hold"…"heldBy":{"name":"api"`)
	s.expect("GET tasks/limits?app=shop", `200 …"heldUntil"…"tasks":["resize"]…"value":"acme"…"override"`)

	post("tasks/limits/reset", `{"app":"shop","name":"api","value":"acme"}`, `200 {"removed":true}`)
	post("tasks/limits/set", `{"app":"shop","name":"apo","rate":1}`, `404 …limit_not_found`)
}

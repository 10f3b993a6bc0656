package api_test

import (
	"testing"

	"github.com/google/uuid"

	"waggle/node"
	"waggle/pg/pgtest"
)

// Neither tenant is the default one, so a handler that ignores the request's tenant fails for one of them.
func TestFeatureRoutesUseTheTenantOfTheRequest(t *testing.T) {
	owner := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	other := owner
	owner.tenant, other.tenant = uuid.NewString(), uuid.NewString()

	owner.expect(`PUT kv/n/put {"value":1,"forever":true}`, `200 `)
	owner.expect(`POST timers [`+timerOperation("scheduled", "")+`]`, `200 …"scheduled"`)
	owner.expect(`POST transaction {"operations":[],"timers":[`+timerOperation("rider", "")+`],`+
		`"kv":[{"op":"put","ns":"n","key":"rider","value":2,"forever":true}]}`, `200 …"success":true`)
	owner.expect(`PUT schedules/s {"cron":"@yearly","queue":"ticks","paused":true}`, `200 `)
	owner.expect(`POST ephemeral/push {"queue":"e","messages":[{"payload":3}]}`, `201 `)

	// The other tenant goes first, so the owner's response also shows that nothing was changed.
	for _, row := range []struct{ request, other, owner string }{
		{`GET kv/n/put`, `200 …"found":false`, `200 …"value":1`},
		{`POST kv [{"op":"get","ns":"n","key":"rider"}]`, `200 …"found":false`, `200 …"value":2`},
		{`POST resources/kv/list {"namespace":"n"}`, `200 …"rows":[]`, `200 …"key":"put"`},
		{`GET resources/kv/namespaces`, `200 …[]`, `200 …"n"`},
		{`DELETE kv/n/put`, `200 …"applied":false`, `200 …"applied":true`},
		{`GET timers/q/rider`, `200 {"found":false`, `200 {"found":true`},
		{`GET timers/q`, `200 …"rows":[]`, `200 …"timerKey":"scheduled"`},
		{`GET timers/q?mode=count&prefix=r`, `200 {"count":0}`, `200 {"count":1}`},
		{`GET resources/timers`, `200 …[]`, `200 …"queue":"q"`},
		{`DELETE timers/q/scheduled`, `200 …"absent"`, `200 …"cancelled"`},
		{`GET schedules`, `200 {"schedules":[]`, `200 …"name":"s"`},
		{`GET schedules/s`, `404 `, `200 …"name":"s"`},
		{`POST schedules/s/run`, `404 `, `200 {"ok":true`},
		{`DELETE schedules/s`, `200 …"deleted":false`, `200 …"deleted":true`},
		{`GET ephemeral/queues`, `200 …[]`, `200 …"queue":"e"`},
		{`GET ephemeral/queues/e/depth`, `404 `, `200 `},
	} {
		other.expect(row.request, row.other)
		owner.expect(row.request, row.owner)
	}
}

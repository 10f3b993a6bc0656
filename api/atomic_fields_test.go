package api_test

import (
	"strings"
	"testing"

	"waggle/node"
	"waggle/pg/pgtest"
)

// atomicRequests have a $ where a field can be added, once for each kind of object. All their writes go to the queue
// "out", the namespace "n", the timers of "later" and the ephemeral queue "e".
func atomicRequests() []string {
	const (
		item  = `"queue":"out","payload":1`
		put   = `"op":"put","ns":"n","key":"k","value":1,"forever":true`
		timer = `"op":"schedule","queue":"later","timerKey":"k","txn":"t","delayMs":60000,"payload":"MQ=="`
		begin = `POST transaction {"operations":[{"type":"push",` + item + `}`
	)
	return []string{
		begin + `]$}`,
		begin + `,{"type":"push",` + item + `$}]}`,
		begin + `,{"type":"push","items":[{` + item + `}]$}]}`,
		begin + `,{"type":"push","items":[{` + item + `$}]}]}`,
		begin + `],"kv":[{` + put + `$}]}`,
		begin + `],"kv":{"operations":[{` + put + `}]$}}`,
		begin + `],"timers":[{` + timer + `$}]}`,
		begin + `,{"type":"ack","transactionId":"t","partitionId":"p"$}]}`,
		`POST kv {"operations":[{` + put + `}]$}`,
		`POST kv [{` + put + `},{"op":"get","ns":"n","key":"k"$}]`,
		`POST kv [{` + put + `},{"op":"getMany","ns":"n","keys":["k"]$}]`,
		`POST kv [{` + put + `},{"op":"getPrefix","ns":"n","prefix":"k"$}]`,
		`POST kv [{` + put + `},{"op":"delete","ns":"n","key":"d"$}]`,
		`POST kv [{"op":"incr","ns":"n","key":"i","delta":1,"forever":true$}]`,
		`POST kv [{"op":"putIfAbsent","ns":"n","key":"k","value":1,"forever":true$}]`,
		`PUT kv/n/k {"value":1,"forever":true$}`,
		`POST timers {"operations":[{` + timer + `}]$}`,
		`POST timers [{` + timer + `},{"op":"cancel","queue":"later","timerKey":"c"$}]`,
		`POST ephemeral/push {"queue":"e","messages":[{"payload":1}]$}`,
		`POST ephemeral/push {"queue":"e","messages":[{"payload":1$}]}`,
	}
}

func TestAtomicRequestsRefuseUnknownFields(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	for _, request := range atomicRequests() {
		for _, value := range []string{`[{"offset":1}]`, `0`, `false`} {
			s.expect(strings.Replace(request, "$", `,"zzz":`+value, 1), `400 …\"zzz\" is not a field of …; remove it`)
		}
	}
	s.expect(`POST kv [{"op":"get","ns":"n","key":"k","expect":1,"required":true}]`, `400 …\"expect\" is not a field`)
	s.expect(`PUT kv/n/k {"value":1,"forever":true,"max":1}`, `400 …\"max\" is not a field of the operation put`)
	s.expect(`POST dlq/1/replay {"scop":"group"}`, `400 …\"scop\" is not a field…did you mean scope?`)
	s.expect(`POST messages/p/t/retry {"queue":"other"}`, `400 …\"queue\" is not a field`)

	s.expect(`GET resources/queues/out`, `404 `)
	s.expect(`GET resources/kv/namespaces`, `200 {"namespaces":[]}`)
	s.expect(`GET timers/later`, `200 …"rows":[]`)
	s.expect(`GET ephemeral/pop?queue=e`, `200 …"messages":[]`)

	for _, request := range atomicRequests() {
		accepted := "200 "
		if strings.Contains(request, "ephemeral") {
			accepted = "201 "
		}
		s.expect(strings.Replace(request, "$", `,"a":null,"b":[ ],"c":{},"d":""`, 1), accepted)
	}
	s.expect(`POST kv [{"op":"delete","ns":"n","key":"k","ttlSeconds":5},`+
		`{"op":"get","ns":"n","key":"k","required":true}]`, `200 …"applied":true…"found":false`)
}

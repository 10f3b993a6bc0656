package api_test

import (
	"encoding/base64"
	"strings"
	"testing"

	"waggle/feature/pushitem"
	"waggle/node"
	"waggle/pg/pgtest"
)

// The same message as it is pushed and as it is shown. It has a binary key, repeated and null headers, and attributes.
const (
	wireAttributes = `"attributes":{"message":[{"name":"n","type":"Number.int","value":"Nw=="},` +
		`{"name":"b","type":"Binary","value":"/wA="}],"traceHeader":"Root=1","deadLetterSource":"orders"}`
	wireMembers = `"key":"/wA=","headers":[{"name":"aA==","value":"MQ=="},{"name":"aA==","value":null}],` +
		`"timestamp":7,` + wireAttributes
	wirePushed = `"payloadBase64":"AP8i","wire":{` + wireMembers + `}`
	wireData   = `{"base64":"AP8i"}`
	wireShown  = `"headers":{"h":"1"},"wire":{"encoding":"base64",` + wireMembers + `}`
	wirePopped = `200 …"data":` + wireData + `,` + wireShown
)

func base64Of(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

func zerosInBase64(n int) string { return base64.StdEncoding.EncodeToString(make([]byte, n)) }

func TestBinaryPayloadsInTimersAndSchedules(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	const pop = `GET pop/queue/q?wait=true&autoAck=true`

	s.expect(`POST push {"items":[{"queue":"q","delayMs":1,`+wirePushed+`}]}`, `201 …"scheduled"`)
	s.expect(pop, wirePopped)

	s.expect(`POST timers [`+timerOperation("a", `,"payload":null,`+wirePushed)+`]`, `200 …"scheduled"`)
	s.expect(`GET timers/q/a`, `200 …`+wireShown+`,"payload":"`+base64Of(wireData)+`"}`)
	copied := `,"delayMs":0,` + wireShown + compressedPayload(wireData)
	s.expect(`POST timers [`+timerOperation("a", copied)+`]`, `200 …"rescheduled"`)
	s.expect(pop, wirePopped)

	s.expect(`PUT schedules/s {"cron":"0 0 1 1 *","queue":"q",`+wirePushed+`}`, `200 …`+wireShown)
	s.expect(`GET schedules/s`, `200 …`+wireShown+`,"payload":`+wireData+`}`)
	s.expect(`POST schedules/s/run`, `200 `)
	s.expect(pop, wirePopped)

	// One transaction ID is no duplicate under another key.
	for _, key := range []string{"/w==", "/g=="} {
		item := `{"queue":"later","transactionId":"t","delayMs":3600000,"payload":1,"wire":{"key":"` + key + `"}}`
		s.expect(`POST push {"items":[`+item+`]}`, `201 …"scheduled"`)
	}

	largeKey := `"wire":{"key":"` + zerosInBase64(1<<20) + `"}`
	s.expect(`POST push {"items":[{"queue":"q","delayMs":1,"payload":1,`+largeKey+`}]}`, `413 …wire`)
	s.expect(`POST timers [`+timerOperation("a", "")+`,`+timerOperation("b", `,`+largeKey)+`]`, `413 …wire`)
	s.expect(`PUT schedules/s {"cron":"0 0 1 1 *","queue":"q","wire":{"key":"`+zerosInBase64(64<<10)+`"}}`, `413 …wire`)
	for fields, pattern := range map[string]string{
		`,"payloadBase64":"AA=="`:                                          `400 …both set`,
		`,"payload":null,"payloadBase64":"AA==","payloadZstd":true`:        `400 …payloadZstd`,
		`,"wire":{"encoding":"text"}`:                                      `400 …needs a string`,
		`,"payload":null,"payloadBase64":"` + zerosInBase64(1<<20+1) + `"`: `413 …payload`,
	} {
		s.expect(`POST timers [`+timerOperation("a", fields)+`]`, pattern)
	}
}

func TestBinaryKeysInKeyDeliveryAndCompaction(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	s.expect(`POST configure {"queue":"q","compaction":true,"compactionDelaySeconds":3600}`, `200 `)
	item := `{"queue":"q","partition":"p",` + wirePushed + `}`
	other := `{"queue":"q","partition":"p","payload":"x","wire":{"encoding":"text","key":"+w=="}}`
	s.expect(`POST push {"items":[`+item+`,`+item+`,`+other+`]}`, `201 …"queued"`)

	s.expect(`GET pop/queue/q?consumerGroup=g&subscriptionMode=all&delivery=key&batch=10`, wirePopped)
	s.expect(`GET `+openMessages, `200 …"leased":2,"retryWait":0,"behindKey":1…"key":"","keyBase64":"/wA="`)

	s.expect(`POST `+openMessages+`/dead-letter {"partition":"p","offset":1}`, `200 `)
	s.expect(`GET dlq?queue=q`, wirePopped)
	s.expect(`POST dlq/1/replay {"scope":"group"}`, `200 `)
	s.expect(`GET `+openMessages+`?state=behind_key`, `200 …"keyBase64":"/wA="…"replayed":true`)

	for query, want := range map[string]string{
		"keyBase64=%2FwA%3D":   `200 …"offset":1…` + wireShown + `,"data":` + wireData + `}`,
		"keyBase64=+w==":       `200 …"data":"x"}`,
		"keyBase64=":           `404 …"key_not_found"`,
		"keyBase64=A":          `400 …standard base64`,
		"keyBase64=AA==&key=k": `400 …both set`,
	} {
		s.expect(`GET resources/keys?queue=q&`+query, want)
	}
}

func TestInvalidWireIsRefused(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	const header = `{"name":"","value":null}`
	manyHeaders := strings.Repeat(header+",", pushitem.MaxWireHeaders) + header
	s.expect(`POST push {"items":[{"queue":"q","payload":1,"wire":{"headers":[`+manyHeaders+`]}}]}`,
		`400 …items[0]: wire.headers must have at most`)

	const repeated = `{"name":"n","type":"Binary","value":"AA=="}`
	const wire = `"wire":{"attributes":{"message":[` + repeated + `,` + repeated + `]}}`
	for _, request := range []string{
		`POST push {"items":[{"queue":"q","payload":1,` + wire + `}]}`,
		`POST push {"items":[{"queue":"q","payload":1,"delayMs":1,` + wire + `}]}`,
		`POST transaction {"operations":[{"type":"push","items":[{"queue":"q","payload":1,` + wire + `}]}]}`,
		`POST timers [` + timerOperation("a", `,`+wire) + `]`,
		`PUT schedules/s {"cron":"0 0 1 1 *","queue":"q",` + wire + `}`,
	} {
		s.expect(request, `400 …send each name once`)
	}

	for _, fields := range []string{`"payloadBase64":"AA=="`, `"payload":"x","wire":{"encoding":"text"}`} {
		s.expect(`POST ephemeral/push {"queue":"e","messages":[{`+fields+`}]}`, `400 …use a durable queue`)
	}
}

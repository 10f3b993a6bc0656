package api

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/api/internal/web"
	"waggle/broker"
)

// likeQueen makes a server tolerate what it would ignore.
func likeQueen(f *fixture) { f.settings.StrictQueen = true }

// sendLine sends "METHOD TARGET BODY" to a new server.
func sendLine(t *testing.T, strictQueen bool, request string) (*fixture, *httptest.ResponseRecorder) {
	t.Helper()
	f := setup(t, func(f *fixture) {
		f.settings.StrictQueen = strictQueen
		if managementRequest.MatchString(request) {
			withDatabase(f)
			pushed := f.parts.Broker.Push(t.Context(), broker.DefaultTenant, "", []broker.PushItem{
				{Queue: "q", Partition: "p", Payload: []byte("1")},
			})
			require.Equal(t, broker.Queued, pushed[0].Status)
		}
	})
	f.transact = func(t broker.Transaction) ([]broker.OperationResult, error) {
		return make([]broker.OperationResult, len(t.Operations)), nil
	}

	words := strings.SplitN(request+" ", " ", 3)
	return f, f.do(words[0], words[1], strings.TrimSpace(words[2]))
}

func pushWith(fields string) string {
	return `POST /api/v1/push {"items":[{"queue":"q","payload":1},{"queue":"q","payload":1,` + fields + `}]}`
}

func transactionWith(fields string) string {
	return `POST /api/v1/transaction {"operations":[{"type":"push",` + fields + `}]}`
}

func ackWith(fields string) string { return `POST /api/v1/ack {"transactionId":"t",` + fields + `}` }

func ackBatchWith(ack, top string) string {
	return `POST /api/v1/ack/batch {"acknowledgments":[{"transactionId":"t"` + ack + `}]` + top + `}`
}

func configureWith(fields string) string {
	return `POST /api/v1/configure {"queue":"q",` + fields + `}`
}

const (
	popWith      = "GET /api/v1/pop/queue/q?"
	extendWith   = "POST /api/v1/lease/l/extend "
	seekWithBody = "POST /api/v1/consumer-groups/g/queues/q/partitions/p/seek "
)

// ignorable has requests of which Queen ignores a part, with the field that the error names and a part of its remedy.
var ignorable = []struct{ request, field, remedy string }{
	{pushWith(`"delay":5000`), "delay", "did you mean delayMs?"},
	{pushWith(`"transaction_id":"t"`), "transaction_id", "did you mean transactionId?"},
	{pushWith(`"TransactionID":"t"`), "TransactionID", "did you mean transactionId?"},
	{pushWith(`"groupId":"g"`), "groupId", "did you mean key?"},
	{pushWith(`"header":{"a":"b"}`), "header", "did you mean headers?"},
	{pushWith(`"priority":0`), "priority", "the fields are"},
	{pushWith(`"queue":"other"`), "queue", "send it once"},
	{pushWith(`"qu\u0065ue":"other"`), "queue", "send it once"},
	{pushWith(`"wire":{"timestamp":1,"timestamp":2}`), "timestamp", "send it once"},
	{`POST /api/v1/push {"items":[],"delayMs":5}`, "delayMs", "set it in each element of items"},
	{`POST /api/v1/push {"items":[{"queue":"q","payload":1}],"items":[]}`, "items", "send it once"},
	{`POST /api/v1/push?delayMs=5 {"items":[]}`, "delayMs", "takes no parameters"},

	{ackWith(`"state":"failed"`), "state", "did you mean status?"},
	{ackWith(`"group":"g"`), "group", "did you mean consumerGroup?"},
	{ackWith(`"status":"done"`), "status", "completed, failed, retry or dlq"},
	{ackWith(`"status":"failed","status":"completed"`), "status", "send it once"},
	{ackWith(`"delayMs":5000`), "delayMs", "failed or retry"},
	{ackWith(`"error":"timeout"`), "error", "set status"},
	{ackWith(`"sequential":"true"`), "sequential", "true or false"},
	{ackBatchWith(`,"state":"failed"`, ""), "state", "did you mean status?"},
	{ackBatchWith("", `,"status":"failed"`), "status", "set it in each element of acknowledgments"},
	{ackBatchWith(`,"consumerGroup":"g"`, ""), "consumerGroup", "top level"},
	{ackBatchWith(`,"consumerGroup":"g"},{"consumerGroup":"h"`, `,"consumerGroup":"g"`), "consumerGroup", "top level"},
	{ackBatchWith("", `,"pop":{"queue":"q","limit":5}`), "limit", "did you mean batch?"},
	{ackBatchWith("", `,"pop":{"queue":"q","batch":1,"batch":2}`), "batch", "send it once"},

	{popWith + "group=g", "group", "did you mean consumerGroup?"},
	{popWith + "btach=1", "btach", "did you mean batch?"},
	{popWith + "commitOnDelivery=true", "commitOnDelivery", "did you mean autoAck?"},
	{popWith + "where=a", "where", "group's settings"},
	{popWith + "partition=p", "partition", "in the path"},
	{popWith + "subscriptionMode=latest", "subscriptionMode", "all or new"},
	{popWith + "subscriptionFrom=yesterday", "subscriptionFrom", "ISO 8601"},
	{popWith + "perKey=2", "perKey", "delivery=key"},
	{popWith + `batch=1 {"consumerGroup":"g"}`, "consumerGroup", "query string"},

	{extendWith + `{"second":300}`, "second", "did you mean seconds?"},
	{extendWith + `{"seconds":"300"}`, "seconds", "whole number"},
	{extendWith + `seconds=300`, "body", "JSON object"},

	{configureWith(`"options":{"encryption":true}`), "encryption", "did you mean encryptionEnabled?"},
	{configureWith(`"retentionSecond":null`), "retentionSecond", "did you mean retentionSeconds?"},
	{configureWith(`"leaseTime":5,"options":{"leaseTime":6}`), "leaseTime", "send it once"},

	{transactionWith(`"queue":"a","queue":"b"`), "queue", "send it once"},
	{transactionWith(`"queue":"a","data":1,"payload":2`), "data", "only one"},

	{seekWithBody + `{"time":"2031-01-01T00:00:00Z"}`, "time", "did you mean timestamp?"},
	{seekWithBody + `{"toEnd":true,"offset":3}`, "offset", "only one"},
	{"GET /api/v1/dlq?limit=ten", "limit", "whole number"},
	{"GET /api/v1/dlq?limit=-1", "limit", "whole number"},
	{"GET /api/v1/dlq?partition=p", "partition", "remove it"},
	{"DELETE /api/v1/dlq?queue=q&group=g", "group", "did you mean consumerGroup?"},
	{"DELETE /api/v1/dlq?queue=q&dryRun", "dryRun", "the parameters are"},
	{"DELETE /api/v1/dlq?queue=q&queue=r", "queue", "send it once"},
	{`DELETE /api/v1/dlq?queue=q {"consumerGroup":"g"}`, "consumerGroup", "query string"},
	{"DELETE /api/v1/consumer-groups/g?deleteMetadata=on", "deleteMetadata", "true or false"},
}

func TestAFieldThatWouldBeIgnoredIsRefused(t *testing.T) {
	t.Parallel()
	for _, c := range ignorable {
		f, got := sendLine(t, false, c.request)

		var refusal struct{ Error string }
		require.Equal(t, http.StatusBadRequest, got.Code, c.request)
		require.NoError(t, json.Unmarshal(got.Body.Bytes(), &refusal), c.request)
		require.Contains(t, refusal.Error, c.field, c.request)
		require.Contains(t, refusal.Error, c.remedy, c.request)
		require.Empty(t, f.pushed, c.request)
		require.Empty(t, f.acked, c.request)
	}
}

func TestStrictQueenOnlyWarnsOfAnIgnoredField(t *testing.T) {
	t.Parallel()
	for _, c := range ignorable {
		_, got := sendLine(t, true, c.request)

		require.Less(t, got.Code, http.StatusMultipleChoices, "%s: %s", c.request, got.Body)
		require.Contains(t, got.Header().Get(web.WarningHeader), c.field, c.request)
		require.Contains(t, got.Header().Get(web.WarningHeader), c.remedy, c.request)
	}
}

func TestAClientCanTellWhichFieldIsUnknown(t *testing.T) {
	t.Parallel()
	f, got := sendLine(t, false, pushWith(`"delay":5000`))
	f.requireJSON(got, http.StatusBadRequest, `{"error":"\"delay\" is not a field of items[1], `+
		`so nothing was applied; remove it, or did you mean delayMs?","code":"unknown_field","field":"delay"}`)
}

// The requests hold the names that waggle's clients since 0.2.0, and Queen's clients, send.
func TestHarmlessFieldsAreAccepted(t *testing.T) {
	t.Parallel()
	const (
		parameters = "?consumerGroup=g&batch=1&partitions=1&autopilot=true&wait=false&timeout=1&autoAck=true" +
			"&leaseSeconds=1&subscriptionMode=all&subscriptionFrom=now&conflation=false&namespace=n&task=t&maxBytes=9"
		item = `"partition":"p","transactionId":"t","key":"k","headers":{},"schemaVersion":1,"producerSub":"s",` +
			`"traceId":"019a7c10-0000-7000-8000-00000000000a","delayMs":null,"deliverAt":null`
		popped = `"id":"i","data":{"state":1,"state":2},"queue":"q","partition":"p","createdAt":"c","deliveryAttempt":1`
	)
	for _, request := range []string{
		"GET /api/v1/pop" + parameters,
		"GET /api/v1/pop/queue/q" + parameters,
		"GET /api/v1/pop/queue/q/partition/p" + parameters,
		popWith + "&b%61tch=1&_=7&delivery=key&perKey=2&later=",
		pushWith(item),
		pushWith(`"later":null,"tags":[]`),
		`POST /api/v1/push {"items":[{"queue":"q","payload":{"delay":1,"delay":2}}]}`,
		transactionWith(`"items":[{"queue":"q","payload":1,` + item + `}]`),
		transactionWith(`"queue":"q","data":1,` + item),
		ackWith(popped),
		ackWith(`"status":"completed","error":"slow","consumerGroup":null,"delayMs":5`),
		ackBatchWith(`,"consumerGroup":"g",`+popped, `,"consumerGroup":"g"`),
		ackBatchWith(`,"consumerGroup":"__QUEUE_MODE__"`, ""),
		extendWith,
		extendWith + "{}",
		configureWith(`"namespace":null,"task":null,"leaseTime":5,"options":{"task":"t","priority":0,"maxSize":0}`),
		configureWith(`"configured":true,"queueId":"i","storage":"segments","options":{"storage":"database"}`),
		"DELETE /api/v1/consumer-groups/g?deleteMetadata=True {}",
		"GET /health/live?source=balancer",
	} {
		_, got := sendLine(t, false, request)

		require.Less(t, got.Code, http.StatusMultipleChoices, "%s: %s", request, got.Body)
		require.Empty(t, got.Header().Values(web.WarningHeader), request)
	}
}

func TestAnIgnoredNameIsQuotedShortAndInASCII(t *testing.T) {
	t.Parallel()
	name := strings.Repeat("é", 3000)
	for _, request := range []string{pushWith(`"\r\n` + name + `":1`), popWith + "%0D%0A%FF" + name} {
		_, got := sendLine(t, true, request)
		require.Regexp(t, `^[ -~]{1,800}$`, got.Header().Get(web.WarningHeader))

		_, got = sendLine(t, false, request)
		require.Less(t, got.Body.Len(), 1200)
	}
}

// managementRequest matches the requests that the double does not serve.
var managementRequest = regexp.MustCompile(`^\w+ /api/v1/(configure|consumer-groups|dlq)`)

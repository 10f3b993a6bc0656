package api

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
)

// warningsOf sends "METHOD TARGET BODY" and returns the warnings of the successful response.
func warningsOf(t *testing.T, request string) []string {
	t.Helper()
	f := setup(t)
	f.transact = func(t broker.Transaction) ([]broker.OperationResult, error) {
		return make([]broker.OperationResult, len(t.Operations)), nil
	}

	words := strings.SplitN(request+" ", " ", 3)
	got := f.do(words[0], words[1], words[2])
	require.Less(t, got.Code, 300, "%.200s: %s", request, got.Body)
	return got.Header().Values(warningHeader)
}

func pushWith(fields string) string {
	return `POST /api/v1/push {"items":[{"queue":"q","payload":1,` + fields + `}]}`
}

func transactionWith(fields string) string {
	return `POST /api/v1/transaction {"operations":[{"type":"push",` + fields + `}]}`
}

func TestUnknownNamesOfPopsAndPushesGetAWarning(t *testing.T) {
	t.Parallel()
	const pop = "GET /api/v1/pop/queue/q?"
	ackAndPop := func(pop string) string { return "POST " + ackBatchPath + " " + oneAckAnd(pop) }
	for _, c := range []struct{ request, want string }{
		{pop + "where=a", `parameter "where" is ignored; set filter or topics in the group's settings`},
		{pop + "commitOnDelivery=true", `parameter "commitOnDelivery" is ignored; did you mean autoAck?`},
		{pop + "groupId=g", `parameter "groupId" is ignored; did you mean consumerGroup?`},
		{pop + "partition=p", `parameter "partition" is ignored; ` + usePath},
		{pop + "x%0D%0A%FF", `parameter "x\r\n\xff" is unknown and ignored`},
		{"GET /api/v1/pop?task=t&limit=5", `parameter "limit" is ignored; did you mean batch?`},
		{"GET /api/v1/pop/queue/q/partition/p?colour=red", `parameter "colour" is unknown and ignored`},
		{ackAndPop(`{"queue":"q","limit":5}`), `pop field "limit" is ignored; did you mean batch?`},
		{pushWith(`"groupId":"g"`), `field "groupId" is ignored; did you mean key?`},
		{pushWith(`"priority":1`), `field "priority" is unknown and ignored`},
		{pushWith(`"header":{}`), `field "header" is ignored; did you mean headers?`},
		{`POST /api/v1/push {"items":[],"delayMs":5}`, `field "delayMs" is ignored here; set it in each item`},
		{`POST /api/v1/push {"items":[],"atomic":true}`, `field "atomic" is unknown and ignored`},
	} {
		require.Equal(t, []string{c.want}, warningsOf(t, c.request), c.request)
	}
}

// The requests hold every name that waggle's clients since 0.2.0, and the contract's clients, send.
func TestTheNamesThatClientsSendGetNoWarning(t *testing.T) {
	t.Parallel()
	const (
		parameters = "?consumerGroup=g&batch=1&partitions=1&autopilot=true&wait=false&timeout=1&autoAck=true" +
			"&leaseSeconds=1&subscriptionMode=all&subscriptionFrom=now&conflation=false&namespace=n&task=t&maxBytes=9"
		item = `"partition":"p","transactionId":"t","key":"k","headers":{},"schemaVersion":1,"producerSub":"s",` +
			`"traceId":"019a7c10-0000-7000-8000-00000000000a","delayMs":null,"deliverAt":null`
	)
	for _, request := range []string{
		"GET /api/v1/pop" + parameters,
		"GET /api/v1/pop/queue/q" + parameters,
		"GET /api/v1/pop/queue/q/partition/p" + parameters,
		"GET /api/v1/pop/queue/q?&b%61tch=1&_=7&delivery=key&perKey=2",
		pushWith(item),
		transactionWith(`"items":[{"queue":"q","payload":1,` + item + `}]`),
		transactionWith(`"queue":"q","data":1,` + item),
		`POST /api/v1/transaction {"operations":[{"type":"push","queue":"q"}],` +
			`"requiredLeases":[],"kv":null,"timers":null}`,
	} {
		require.Empty(t, warningsOf(t, request), request)
	}
}

func TestWarningsOfUnknownNamesAreBounded(t *testing.T) {
	t.Parallel()
	var fields, parameters []string
	for i := range 50 {
		name := fmt.Sprint(i/2, strings.Repeat("é", 300))
		fields = append(fields, fmt.Sprintf(`"\r\n%s":1`, name))
		parameters = append(parameters, "%0D%0A"+name)
	}

	for _, request := range []string{
		pushWith(strings.Join(fields, ",")),
		"GET /api/v1/pop/queue/q?" + strings.Join(parameters, "&"),
	} {
		warnings := warningsOf(t, request)
		require.Len(t, warnings, maxWarnings)
		for _, warning := range warnings {
			require.Regexp(t, `^[ -~]{1,500}$`, warning)
		}
	}
}

func TestKnownPopParametersAreCheckedWithoutAllocating(t *testing.T) {
	x := &exchange{
		server: setup(t).server, pattern: "/api/v1/pop/queue/:queue",
		r: httptest.NewRequest("GET", "/api/v1/pop/queue/q?consumerGroup=g&batch=100&wait=true&namespace=n", nil),
	}
	require.Zero(t, testing.AllocsPerRun(10, x.checkQuery))
}

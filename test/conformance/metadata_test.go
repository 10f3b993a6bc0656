package conformance

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMetadataIsReturnedEverywhere(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("metadata")
	sent := object{"queue": q, "payload": 1, "transactionId": "t", "key": "foobar", "headers": object{"a\n": "\"ü\x00", "b": ""}, "schemaVersion": 2}
	check := func(got *answer, path ...any) {
		t.Helper()
		require.Equal(t, "foobar", got.text(t, append(path, "key")...))
		require.EqualValues(t, sent["headers"], got.at(t, append(path, "headers")...))
		require.Equal(t, 2, got.number(t, append(path, "schemaVersion")...))
	}
	require.Equal(t, "queued", s.post(t, "/api/v1/push", object{"items": list{sent}}).text(t, 0, "status"))
	popped := pop(t, s, q, "")
	require.Equal(t, "14", popped.text(t, "partition"))
	check(popped, "messages", 0)
	check(s.post(t, "/api/v1/fetch", object{"entries": list{object{"queue": q, "partition": "14"}}}), "entries", 0, "records", 0)
	check(s.get(t, "/api/v1/messages?queue="+q), "messages", 0)
	detail := "/api/v1/messages/" + popped.text(t, "partitionId") + "/t"
	check(s.get(t, detail))
	s.post(t, "/api/v1/configure", object{"queue": q, "keyPartitions": 4}).refuses(t, 409, "keyPartitions")

	s.post(t, "/api/v1/ack", ackOf(popped, t, 0, "dlq"))
	require.Equal(t, 1, s.post(t, "/api/v1/purge", object{"queue": q}).number(t, "purged"))
	check(s.get(t, "/api/v1/dlq?queue="+q), "messages", 0)
	check(s.get(t, detail))
	s.post(t, "/api/v1/dlq/"+letterID(t, s, q)+"/replay", object{"scope": "queue"})
	check(pop(t, s, q, ""), "messages", 0)

	sent["partition"] = "named"
	s.post(t, "/api/v1/transaction", object{"operations": list{pushOperation(sent, object{"queue": q, "partition": "named"})}}).is(t, 200, committedForm)
	popped = pop(t, s, q, "")
	require.Equal(t, "named", popped.text(t, "partition"))
	check(popped, "messages", 0)
	for _, field := range []string{"key", "headers", "schemaVersion"} {
		require.NotContains(t, popped.at(t, "messages", 1), field)
	}
}

func TestMetadataLimits(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("limits")
	headers := func(count, size int) object {
		all := object{}
		for i := range count {
			all[fmt.Sprintf("%02d", i)] = strings.Repeat("x", size-2)
		}
		return all
	}
	largest := object{"queue": q, "payload": 1, "key": strings.Repeat("k", 1024), "headers": headers(64, 256), "schemaVersion": 1<<32 - 1}
	for field, values := range map[string]list{
		"key":           {strings.Repeat("k", 1025), 7},
		"headers":       {headers(65, 2), headers(1, 16<<10+1), object{"a": 1}, object{"a": nil}, list{}},
		"schemaVersion": {0, -1, 1.5, 1 << 32, "1"},
	} {
		for _, value := range values {
			items := list{largest, object{"queue": q, "payload": 1, field: value}}
			s.post(t, "/api/v1/push", object{"items": items}).refuses(t, 400, "items[1]", field)
			s.post(t, "/api/v1/transaction", object{"operations": list{pushOperation(items...)}}).refuses(t, 400, "items[1]", field)
		}
	}
	popsNothing(t, s, q, "")
	require.Equal(t, "queued", s.post(t, "/api/v1/push", object{"items": list{largest}}).text(t, 0, "status"))
}

func TestAckDelayServesAWaitingPop(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("delay")
	push(t, s, q, "p", "1")
	ack := ackOf(pop(t, s, q, ""), t, 0, "retry")
	for _, invalid := range (list{-1, 86_400_001, "1s"}) {
		ack["delayMs"] = invalid
		s.post(t, "/api/v1/ack", ack).refuses(t, 400, "delayMs")
	}
	ack["delayMs"] = 500
	began := time.Now()
	s.post(t, "/api/v1/ack", ack)
	require.Equal(t, 2, pop(t, s, q, "").number(t, "messages", 0, "deliveryAttempt"))
	require.GreaterOrEqual(t, time.Since(began), 500*time.Millisecond)
}

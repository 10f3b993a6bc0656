package api

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWarnings(t *testing.T) {
	t.Parallel()
	f := setup(t)
	const pop = "GET /api/v1/pop/queue/q?"
	for request, want := range map[string]string{
		pop + "group=g":                       `parameter "group" is ignored; did you mean consumerGroup?`,
		pop + "auto_ack=true":                 `parameter "auto_ack" is ignored; did you mean autoAck?`,
		pop + "btach=1":                       `parameter "btach" is ignored; did you mean batch?`,
		pop + "subscriptionMode=%0A%C3%A9":    `subscriptionMode "\n\u00e9" is unknown and means all; use all or new`,
		pop + "subscriptionFrom=yesterday":    `subscriptionFrom "yesterday" is not an ISO 8601 time, so a new group skips the backlog`,
		pop + "batch=1&_=7&namespace=a&task=": "",
		"GET /api/v1/dlq?limit=ten":           `limit "ten" is not a valid integer`,
		`POST /api/v1/ack {"status":"done"}`:  `status "done" is unknown and means failed; use completed, failed, retry or dlq`,
		`POST /api/v1/ack {"group":"g"}`:      `field "group" is ignored; did you mean consumerGroup?`,
		`POST /api/v1/ack {"partition":"p"}`:  "",
		`POST /api/v1/push {"items":[{"queue":"q","payload":1,"transaction_id":"t"}]}`: `field "transaction_id" is ignored; did you mean transactionId?`,

		`POST /api/v1/ack/batch {"acknowledgments":[{}],"status":"failed"}`:  `field "status" is ignored here; set it in each acknowledgment`,
		`POST /api/v1/ack/batch {"acknowledgments":[{"consumerGroup":"g"}]}`: `consumerGroup "g" is ignored in an acknowledgment; set it at the top level`,

		`POST /api/v1/ack/batch {"acknowledgments":[{"consumerGroup":"g"}],"consumerGroup":"g"}`: "",
	} {
		words := strings.SplitN(request+" ", " ", 3)
		got := f.do(words[0], words[1], words[2])
		require.Less(t, got.Code, 300, request)
		require.Equal(t, want, got.Header().Get(warningHeader), request)
	}
}

func TestWarningsAreLoggedOncePerInterval(t *testing.T) {
	t.Parallel()
	var log warningLog
	now := time.Now()
	require.True(t, log.due("a", now))
	require.False(t, log.due("a", now.Add(time.Second)))
	require.True(t, log.due("b", now))
	require.True(t, log.due("a", now.Add(warningLogInterval)))
}

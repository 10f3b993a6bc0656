package api

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
)

func TestTheRefusalOfAFieldNamesItsPlaceAndARemedy(t *testing.T) {
	t.Parallel()
	f := setup(t)
	f.transact = func(broker.Transaction) ([]broker.OperationResult, error) {
		t.Error("the transaction was carried out")
		return nil, nil
	}

	cycleWith := func(fields string) string {
		return `POST /streams/v1/cycle {"query_id":"q","partition_id":"p",` + fields + `}`
	}
	for _, c := range []struct{ request, want string }{
		{
			`POST /api/v1/transaction {"operations":[{"type":"push","queue":"q"}],"positions":[{"offset":3}]}`,
			`^"positions" is not a field of a transaction, so nothing was applied; remove it, and advance a group`,
		},
		{`POST /api/v1/transaction {"operations":[],"timer":[1]}`, `^"timer" .* did you mean timers\?$`},
		{transactionWith(`"queue":"q","ttl":1`), `^operations\[0\]."ttl" .* the fields are queue, partition, `},
		{transactionWith(`"queue":"q","Partition":"p"`), `did you mean partition\?$`},
		{transactionWith(`"items":[{"queue":"q","delay":1}]`), `^operations\[0\].items\[0\]."delay" .* delayMs\?$`},
		{transactionWith(`"items":[{"queue":"q"}],"key":"k"`), `"key" .* set it in each item$`},
		{transactionWith(`"queue":"q","` + strings.Repeat("x", 9000) + `":1`), `^.{1,400}$`},
		{`POST /api/v1/transaction {"operations":[{"type":"ack","group":"g"}]}`, `did you mean consumerGroup\?$`},
		{cycleWith(`"kv":[{}]`), `^"kv" is not a field of a cycle`},
		{cycleWith(`"state_ops":[{"type":"delete","key":"k","expect":1}]`), `^state_ops\[0\]."expect" `},
		{cycleWith(`"push_items":[{"topic":"q","payload":1}]`), `^push_items\[0\]."topic" .* did you mean queue\?$`},
		{cycleWith(`"push_items":[{"queue":"q","delayMs":5}]`), `"delayMs" .* in a transaction$`},
		{cycleWith(`"ack":{"lease_id":"l"}`), `^ack."lease_id" .* did you mean leaseId\?$`},
	} {
		words := strings.SplitN(c.request, " ", 3)
		got := f.do(words[0], words[1], words[2])
		require.Equal(t, http.StatusBadRequest, got.Code, "%.200s", c.request)

		var refusal struct{ Error string }
		require.NoError(t, json.Unmarshal(got.Body.Bytes(), &refusal))
		require.Regexp(t, c.want, refusal.Error)
	}
}

func TestAPoppedMessageCanBeSentBackAsAnAck(t *testing.T) {
	t.Parallel()
	var document struct {
		Components struct {
			Schemas map[string]struct{ Properties map[string]any }
		}
	}
	require.NoError(t, json.Unmarshal(setup(t).do("GET", "/api/v1/openapi.json", "").Body.Bytes(), &document))

	message := object{}
	for name := range document.Components.Schemas["Message"].Properties {
		message[name] = []byte("1")
	}
	require.Contains(t, message, "deliveryAttempt")
	require.NoError(t, ackOperationFields.check(message))
	require.NoError(t, cycleAckFields.check(message))
}

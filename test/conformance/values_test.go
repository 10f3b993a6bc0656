package conformance

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestValuesAsPeopleTypeThem(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("values")
	push(t, s, q, "p", "1")
	for parameters, status := range map[string]int{
		"subscriptionFrom=2020-01-01T00:00:00+02:00":  200,
		"subscriptionFrom=2020-01-01+00:00:00.5%2B02": 200,
		"subscriptionFrom=2020-01-01t00:00z":          200,
		"subscriptionMode=NEW":                        204,
		"subscriptionMode=ALL&subscriptionFrom=NOW":   204,
	} {
		got := s.get(t, "/api/v1/pop/queue/"+q+"?consumerGroup="+unique("g")+"&"+parameters)
		require.Equal(t, status, got.status, parameters)
		require.Empty(t, got.header.Get("Waggle-Warning"), parameters)
	}
	s.post(t, "/api/v1/ack", ackOf(pop(t, s, q, ""), t, 0, "COMPLETED"))
	popsNothing(t, s, q, "")
}

func TestPushResultsHaveOffsets(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("offsets")
	push(t, s, q, "p", "1", "2")
	item := object{"queue": q, "partition": "p", "payload": 1, "transactionId": "third"}
	for _, status := range []string{"queued", "duplicate"} {
		got := s.post(t, "/api/v1/push", object{"items": list{item}})
		require.Equal(t, status, got.text(t, 0, "status"))
		require.Equal(t, 2, got.number(t, 0, "offset"))
	}
}

func TestConflationConflictsAndAttempts(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("conflation")
	popsNothing(t, s, q, "consumerGroup=plain")
	conflict := s.get(t, "/api/v1/pop/queue/"+q+"?consumerGroup=plain&conflation=true").is(t, 200, "{messages:[any],conflationConflict:true}")
	require.Empty(t, conflict.items(t, "messages"))
	for i, status := range []string{"retry", "retry", "completed", "completed"} {
		push(t, s, q, "p", unique("newer"))
		got := pop(t, s, q, "consumerGroup=g&subscriptionMode=all&conflation=true")
		require.Equal(t, i%3+1, got.number(t, "messages", 0, "deliveryAttempt"))
		ack := ackOf(got, t, 0, status)
		ack["consumerGroup"] = "g"
		s.post(t, "/api/v1/ack", ack)
	}
}

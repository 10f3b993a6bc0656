package conformance

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const mismatchForm = "{error:string,code:=delivery_mismatch}"

var deliveryModes = []string{"partition", "key", "message"}

// inMode is the query of a pop of the group g.
func inMode(mode string) string { return "consumerGroup=g&subscriptionMode=all&delivery=" + mode }

func popsNothingAnywhere(t testing.TB, s *server, queue, query string) {
	t.Helper()
	for _, base := range s.urls {
		got, err := s.send(t.Context(), base, "GET", popPath(queue, query), nil)
		require.NoError(t, err)
		got.isEmpty(t)
	}
}

// settle acks one of the popped messages, with its offset, and expects success.
func settle(t testing.TB, s *server, popped *answer, i int, status string) *answer {
	t.Helper()
	body := ackOf(popped, t, i, status)
	body["offset"] = popped.at(t, "messages", i, "offset")

	got := s.post(t, "/api/v1/ack", body).is(t, 200, ackedForm)
	require.Equal(t, true, got.at(t, 0, "success"), "%s", got.body)
	return got
}

// pushKeyed sends messages to one partition. The key is the first letter of the transaction ID.
func pushKeyed(t testing.TB, s *server, queue string, ids ...string) {
	t.Helper()
	items := list{}
	for _, id := range ids {
		keyed := item(queue, "p", id, id)
		keyed["key"] = id[:1]
		items = append(items, keyed)
	}
	s.post(t, "/api/v1/push", object{"items": items}).is(t, 201, pushedForm)
}

func TestTheFirstPopSetsTheMode(t *testing.T) {
	t.Parallel()
	for _, mode := range deliveryModes {
		s, q := plainServer.get(t), unique("mode")
		popsNothing(t, s, q, inMode(mode))
		require.Equal(t, mode, s.get(t, groupSettingsPath(q)).text(t, "delivery"))
		push(t, s, q, "p", "1")

		for _, other := range deliveryModes {
			if other != mode {
				s.get(t, popPath(q, inMode(other))).is(t, 409, mismatchForm)
			}
		}
		if mode != "partition" {
			s.get(t, popPath(q, "consumerGroup=g")).is(t, 409, mismatchForm)
			s.get(t, "/api/v1/pop/queue/"+q+"/partition/p?consumerGroup=g").is(t, 409, mismatchForm)
			s.get(t, popPath(q, inMode(mode)+"&conflation=true")).refuses(t, 400, "conflation")
		}
		require.Equal(t, mode, pop(t, s, q, inMode(mode)).text(t, "delivery"))
	}
}

func TestEveryKindOfPopEchoesTheModeWithOffsets(t *testing.T) {
	t.Parallel()
	s, namespace := plainServer.get(t), unique("echo")
	q := namespace + ".jobs"
	push(t, s, q, "p", "0", "1", "2")

	for i, path := range []string{
		popPath(q, ""), "/api/v1/pop/queue/" + q + "/partition/p?", "/api/v1/pop?namespace=" + namespace + "&",
	} {
		got := s.get(t, path+inMode("key")+"&batch=1&wait=true").is(t, 200, poppedForm)
		require.Equal(t, "key", got.text(t, "delivery"))
		require.Equal(t, i, got.number(t, "messages", 0, "offset"))
	}
}

func TestAnAckAppliesToItsMessageAlone(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("alone")
	configure(t, s, q, object{"retryLimit": 1})
	push(t, s, q, "p", "fails", "waits", "succeeds")
	popped := pop(t, s, q, inMode("message"))

	require.Equal(t, false, settle(t, s, popped, 2, "completed").at(t, 0, "leaseReleased"))
	settle(t, s, popped, 0, "failed")
	extended := s.post(t, "/api/v1/lease/"+popped.text(t, "leaseId")+"/extend", "{}").is(t, 200, extendedForm)
	require.Equal(t, 1, extended.number(t, "renewed"))

	again := pop(t, s, q, inMode("message"))
	require.Equal(t, []string{"fails"}, transactions(t, again))
	require.Equal(t, 2, again.number(t, "messages", 0, "deliveryAttempt"))
	require.Equal(t, false, ack(t, s, popped, 0, "completed").at(t, 0, "success"), "the lease is stale")
	require.Equal(t, true, settle(t, s, again, 0, "failed").at(t, 0, "dlq"))

	require.Equal(t, true, settle(t, s, popped, 1, "completed").at(t, 0, "leaseReleased"))
	popsNothingAnywhere(t, s, q, inMode("message"))
}

func TestAKeyIsInOneLeaseAtATime(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("keys")
	pushKeyed(t, s, q, "a1", "a2", "b1", "a3", "a4")

	first := pop(t, s, q, inMode("key"))
	require.Equal(t, []string{"a1", "b1"}, transactions(t, first))
	popsNothingAnywhere(t, s, q, inMode("key"))

	settle(t, s, first, 0, "completed")
	second := pop(t, s, q, inMode("key")+"&perKey=2")
	require.Equal(t, []string{"a2", "a3"}, transactions(t, second))

	settle(t, s, second, 0, "retry")
	require.Equal(t, false, ack(t, s, second, 1, "completed").at(t, 0, "success"), "it was returned with its key")
	for _, want := range []string{"a2", "a3", "a4"} {
		next := pop(t, s, q, inMode("key"))
		require.Equal(t, []string{want}, transactions(t, next))
		settle(t, s, next, 0, "completed")
	}
}

func TestAnOffsetSelectsAmongEqualTransactionIDs(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("ambiguous")
	configure(t, s, q, object{"dedupWindowSeconds": 0})
	for range 3 {
		push(t, s, q, "p", "same")
	}
	popped := pop(t, s, q, inMode("message"))
	require.Len(t, popped.items(t, "messages"), 3)
	require.Equal(t, false, ack(t, s, popped, 0, "completed").at(t, 0, "success"), "the ID is ambiguous")

	operation := ackOperation(popped, t, 2, "completed")
	operation["offset"] = 2
	s.post(t, "/api/v1/transaction", object{"operations": list{operation}}).is(t, 200, committedForm)
	settle(t, s, popped, 1, "retry")

	again := pop(t, s, q, inMode("message"))
	require.Equal(t, 1, again.number(t, "messages", 0, "offset"))
	settle(t, s, again, 0, "completed")
	require.Equal(t, true, settle(t, s, popped, 0, "completed").at(t, 0, "leaseReleased"))
}

func TestAutoAckSettlesOnlyWhatItDelivers(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("auto")
	push(t, s, q, "p", "leased", "auto")
	leased := pop(t, s, q, inMode("message")+"&batch=1")

	require.Equal(t, []string{"auto"}, transactions(t, pop(t, s, q, inMode("message")+"&autoAck=true")))
	settle(t, s, leased, 0, "retry")
	require.Equal(t, []string{"leased"}, transactions(t, pop(t, s, q, inMode("message"))))
}

package conformance

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func delayedItem(queue, transaction string, delayMs int) object {
	delayed := item(queue, "p", transaction, 7)
	delayed["delayMs"] = delayMs
	return delayed
}

func TestDelayedPush(t *testing.T) {
	s, queue := serving(t, "/api/v1/timers/conformance"), unique("delayed")
	const form = "[{index:int,message_id:v7,transaction_id:string,queueName:string," +
		"status:=scheduled|=duplicate,timerKey:string}]"
	push := func(sent object) *answer {
		return s.post(t, "/api/v1/push", object{"items": list{sent}}).is(t, 201, form)
	}

	pending := push(delayedItem(queue, "later", 600_000))
	require.Equal(t, "scheduled", pending.text(t, 0, "status"))
	require.Equal(t, "duplicate", push(delayedItem(queue, "later", 0)).text(t, 0, "status"))
	popsNothing(t, s, queue, "")
	timer := "/api/v1/timers/" + queue + "/" + pending.text(t, 0, "timerKey")
	require.Equal(t, "cancelled", s.delete(t, timer).text(t, "status"))

	due := item(queue, "p", "due", 7)
	due["deliverAt"] = "2020-01-01T00:00:00+02:00"
	scheduled := push(due)
	popped := s.get(t, "/api/v1/pop/queue/"+queue+"?wait=true")
	require.Equal(t, scheduled.text(t, 0, "message_id"), popped.text(t, "messages", 0, "id"))
	require.Equal(t, 7, popped.number(t, "messages", 0, "data"))
	require.Equal(t, "duplicate", push(due).text(t, 0, "status"))
	require.Empty(t, s.get(t, "/api/v1/timers/"+queue).items(t, "rows"))

	due["delayMs"] = 1
	s.post(t, "/api/v1/push", object{"items": list{due}}).refuses(t, 400, "delayMs")
}

func TestDelayedPushCommitsWithItsTransaction(t *testing.T) {
	s, queue := serving(t, "/api/v1/timers/conformance"), unique("delayed")
	s.post(t, "/api/v1/push", object{"items": list{item(queue, "p", "first", 1)}})
	ack := ackOperation(pop(t, s, queue, ""), t, 0, "completed")
	transact := func(transaction string) *answer {
		operations := list{pushOperation(delayedItem(queue, transaction, 600_000)), ack}
		return s.post(t, "/api/v1/transaction", object{"operations": operations})
	}

	s.post(t, "/api/v1/push", object{"items": list{delayedItem(queue, "taken", 600_000)}})
	require.Equal(t, "duplicate", transact("taken").text(t, "reason"))

	committed := transact("new").is(t, 200, committedForm)
	require.Equal(t, "scheduled", committed.text(t, "results", 0, "status"))
	require.Equal(t, "ack", committed.text(t, "results", 1, "type"))
	timer := "/api/v1/timers/" + queue + "/" + committed.text(t, "results", 0, "timerKey")
	require.Equal(t, "new", s.get(t, timer).text(t, "txn"))

	require.Equal(t, "ack_rejected", transact("too late").text(t, "reason"))
	require.Len(t, s.get(t, "/api/v1/timers/"+queue).items(t, "rows"), 2)
}

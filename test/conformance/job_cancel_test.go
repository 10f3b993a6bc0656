package conformance

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAJobIsCancelledInEveryWaitingState(t *testing.T) {
	t.Parallel()
	for historySeconds, final := range map[int]string{0: "settled", 3600: "cancelled"} {
		q := newJobQueue(t, object{"historySeconds": historySeconds})
		q.push("a1", "a2", "a3", "b")
		popped := q.pop("", "a1", "b")
		q.ack(popped, 0, "failed", object{"delayMs": hourMs})
		q.ack(popped, 1, "retry", nil)
		q.push("c")

		jobs := []struct{ id, state string }{
			{"a2", "behind_key"}, {"a1", "retry_wait"}, {"b", "ready"}, {"c", "unread"},
		}
		for _, job := range jobs {
			q.tryStatus(jobNamed(job.id)).is(t, 200, "{state:="+job.state+"}")
			q.cancel(job.id, "cancelled")
		}

		ackAll(t, q.s, q.pop("", "a3"))
		q.push("d")
		q.pop("", "d")
		q.popsNothing()
		for _, job := range jobs {
			q.tryStatus(jobNamed(job.id)).is(t, 200, "{state:="+final+"}")
			q.cancel(job.id, "settled")
		}
		require.Empty(t, q.deadLetters())
	}
}

func TestCancellingAnUnreadJobAffectsNoOtherJobOrGroup(t *testing.T) {
	t.Parallel()
	for _, query := range []string{"", "autoAck=true"} {
		q := newJobQueue(t, object{"delivery": "message"})
		q.push("a", "b", "c")
		q.cancel("b", "cancelled")
		q.cancel("b", "cancelled")
		q.status("a", "state:=unread")

		q.pop(query, "a", "c")
		other := pop(t, q.s, q.name, "consumerGroup=other&subscriptionMode=all&delivery=message")
		require.Equal(t, []string{"a", "b", "c"}, transactions(t, other))
	}
}

func TestACancelledJobKeepsItsKeyUntilItsAck(t *testing.T) {
	t.Parallel()
	for status, final := range map[string]string{
		"completed": "completed", "failed": "cancelled", "retry": "cancelled", "dlq": "cancelled",
	} {
		q := newJobQueue(t, nil)
		q.push("b", "a1", "a2")
		popped := q.pop("", "b", "a1")
		require.Nil(t, q.extend(popped).is(t, 200, extendedForm).at(t, "cancelled"))

		for range 2 {
			q.cancel("a1", "cancelling")
			extended := q.extend(popped)
			require.Equal(t, 2, extended.number(t, "renewed"))
			require.Equal(t, list{q.place(popped, 1)}, extended.items(t, "cancelled"))
		}
		q.status("a1", "state:=leased,cancelling:true")
		q.popsNothing()

		q.ack(popped, 1, status, nil).is(t, 200, "[{dlq:false}]")
		q.pop("", "a2")
		q.cancel("a1", "settled")
		q.status("a1", "state:="+final, final)
		require.Empty(t, q.deadLetters())
	}
}

func TestACancelledJobIsNotReturnedWithItsKey(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t, nil)
	q.push("a1", "a2", "a3")
	popped := q.pop("perKey=3", "a1", "a2", "a3")
	q.cancel("a2", "cancelling")

	q.ack(popped, 0, "retry", nil)
	q.status("a2", "state:=cancelled")
	ackAll(t, q.s, q.pop("", "a1"))
	q.pop("", "a3")
}

func TestAnExpirySettlesACancelledJobWithoutAPop(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t, nil)
	q.push("a", "b")
	popped := q.pop("leaseSeconds=1", "a", "b")
	outcomes := map[string]string{"cancelling": "cancelled", "cancelled": "expired"} // the lease may expire first
	outcome := outcomes[q.tryCancel(jobNamed("a")).text(t, "state")]

	q.startWait("a")().is(t, 200, "{state:=cancelled}")
	q.tryAck(popped, 0, "completed", object{"result": "late"})
	q.status("a", "state:=cancelled,result:null", outcome)
	q.pop("", "b")
	q.status("b", "state:=leased", "expired")
}

func TestASeekForgetsCancelledJobs(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t, nil)
	q.push("a", "b", "c")
	q.cancel("a", "cancelled")
	q.pop("batch=1", "b")
	q.cancel("b", "cancelling")
	q.cancel("c", "cancelled")
	push(t, q.s, q.name, "other", "x")
	q.tryCancel(object{"partition": "other", "offset": 0}).is(t, 200, "{state:=cancelled}")

	q.rewind("/partitions/p")
	q.status("a", "state:=unread")
	popped := q.pop("", "a", "b", "c")
	require.Nil(t, q.extend(popped).at(t, "cancelled"))
	q.popsNothing()
	ackAll(t, q.s, popped)
	q.status("c", "state:=completed", "completed")

	q.rewind("")
	again := q.s.get(t, "/api/v1/pop/queue/"+q.name+"/partition/other?wait=true&"+inMode("key"))
	require.Equal(t, []string{"x"}, transactions(t, again))
}

func TestACancelledJobSurvivesAChangeOfMode(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t, object{"historySeconds": 0})
	q.push("a", "b")
	q.cancel("a", "cancelled")

	q.s.call(t, "PUT", groupSettingsPath(q.name), object{"delivery": "partition"}).
		is(t, 409, "{error:string,code:=delivery_change}")
	q.mode = "message"
	configureGroup(t, q.s, q.name, object{"delivery": q.mode})
	ackAll(t, q.s, q.pop("", "b"))

	q.mode = "partition"
	configureGroup(t, q.s, q.name, object{"delivery": q.mode})
	q.popsNothing()
}

func TestAReplayedJobCanBeCancelled(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t, nil)
	q.push("a")
	q.ack(q.pop("", "a"), 0, "dlq", nil)
	q.cancel("a", "settled")

	q.s.post(t, "/api/v1/dlq/"+letterID(t, q.s, q.name)+"/replay/group", nil).is(t, 200, "{success:true}")
	q.status("a", "state:=ready", "dlq")
	q.cancel("a", "cancelled")
	q.popsNothing()
	q.status("a", "state:=cancelled", "dlq")
}

func TestADelayedJobIsCancelledForAllGroups(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t, nil)
	popsNothing(t, q.s, q.name, "consumerGroup=other&delivery=message")

	for _, name := range []object{jobNamed("a"), {"key": "k", "transactionId": "a"}, {"transactionId": "a"}} {
		q.pushItem(merged(name, object{"delayMs": hourMs}))
		q.tryStatus(name).is(t, 200, jobStatusForm).is(t, 200, "{state:=delayed,dueAt:string}")
		q.tryCancel(name).is(t, 200, "{state:=cancelled}")
		q.tryStatus(name).is(t, 200, "{state:=cancelled}")
	}
	require.Empty(t, q.s.get(t, "/api/v1/timers/"+q.name).items(t, "rows"))
	q.s.get(t, "/api/v1/consumer-groups/other/queues/"+q.name+"/messages/status?partition=p&transactionId=a").
		is(t, 200, "{state:=cancelled}")

	// The same name then stands for a new job, which a wait follows from its timer into the log.
	q.pushItem(delayedItem(q.name, "a", 100))
	waiting := q.startWait("a")
	q.ack(q.pop("", "a"), 0, "completed", object{"result": "second"})
	waiting().is(t, 200, "{state:=completed,result:=second}")
}

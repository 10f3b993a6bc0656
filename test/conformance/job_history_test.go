package conformance

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// ackRoutes are the ways to send acks.
var ackRoutes = map[string]func(q jobQueue, ack object) *answer{
	"ack": func(q jobQueue, ack object) *answer { return q.s.post(q.t, "/api/v1/ack", ack) },
	"batch": func(q jobQueue, ack object) *answer {
		return q.s.post(q.t, "/api/v1/ack/batch", object{"consumerGroup": "g", "acknowledgments": list{ack}})
	},
	"ack with pop": func(q jobQueue, ack object) *answer {
		next := object{"queue": q.name, "delivery": q.mode}
		body := object{"consumerGroup": "g", "acknowledgments": list{ack}, "pop": next}
		return q.s.post(q.t, "/api/v1/ack/batch", body)
	},
	"transaction": func(q jobQueue, ack object) *answer {
		return q.s.post(q.t, "/api/v1/transaction", object{"operations": list{merged(ack, object{"type": "ack"})}})
	},
}

func TestEveryKindOfAckStoresAJobResultUpToTheLimit(t *testing.T) {
	t.Parallel()
	for name, send := range ackRoutes {
		t.Run(name, func(t *testing.T) {
			q := newJobQueue(t, nil)
			q.push("a")
			completed := ackOf(q.pop("", "a"), t, 0, "completed")

			send(q, merged(completed, object{"result": jsonOfSize(4<<20 + 1)})).refuses(t, 400, "result", "4194304")
			q.status("a", "state:=leased,result:null")

			got := send(q, merged(completed, object{"result": jsonOfSize(4 << 20)})).is(t, 200, "any")
			require.Empty(t, got.header.Get("Waggle-Warning"))
			send(q, merged(completed, object{"result": "a repeated ack changes nothing"}))
			whole := q.tryStatus(merged(jobNamed("a"), object{"wait": true})).is(t, 200, "{state:=completed}")
			require.Len(t, whole.text(t, "result"), 4<<20-2)
			q.tryStatus(jobNamed("a")).is(t, 200, "{result:null,resultOmitted:true}")
		})
	}
}

func TestWithoutHistoryJobReportsAreDroppedWithAWarning(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"partition", "key"} {
		q := newJobQueue(t, object{"delivery": mode, "historySeconds": 0})
		for name, send := range ackRoutes {
			q.push(name)
			popped := q.pop("", name)
			report := object{"partitionId": popped.at(t, "partitionId"), "offset": 0, "value": 1}
			extended := q.extend(popped, report).is(t, 200, "{success:true}")
			require.Contains(t, extended.header.Get("Waggle-Warning"), "progress", mode)

			got := send(q, merged(ackOf(popped, t, 0, "completed"), object{"result": 1})).is(t, 200, "any")
			require.Contains(t, got.header.Get("Waggle-Warning"), "historySeconds", "%s, %s", mode, name)
			if mode == "key" {
				q.status(name, "state:=settled,result:null,progress:null")
			}
		}
	}
}

func TestEachJobOfABatchKeepsItsOwnResult(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t, object{"delivery": "message"})
	results := []string{`0`, `null`, `false`, `""`, `12345678901234567890.10`, `{"b":["ü\u0000"],"a":{}}`}
	ids := numbered("j", 70)
	q.push(ids...)
	popped := q.pop("batch=70", ids...)

	acks := list{}
	for i := range slices.Backward(ids) {
		result := json.RawMessage(results[i%len(results)])
		acks = append(acks, merged(ackOf(popped, t, i, "completed"), object{"result": result}))
	}
	oversized := merged(ackOf(popped, t, 0, "completed"), object{"result": jsonOfSize(4<<20 + 1)})
	q.s.post(t, "/api/v1/ack/batch", object{"consumerGroup": "g", "acknowledgments": list{acks[0], oversized}}).
		refuses(t, 400, "result")
	q.s.post(t, "/api/v1/ack/batch", object{"consumerGroup": "g", "acknowledgments": acks}).
		is(t, 200, "[{success:true,noop:false}]")

	for i, id := range ids {
		got := q.status(id, "state:=completed", "completed")
		require.Contains(t, string(got.body), `"result":`+results[i%len(results)]+",")
	}
}

func TestARolledBackTransactionLeavesNoJobResult(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t, nil)
	q.push("a")
	completed := merged(ackOperation(q.pop("", "a"), t, 0, "completed"), object{"result": 1})

	duplicate := pushOperation(item(q.name, "p", "a", 1))
	q.s.post(t, "/api/v1/transaction", object{"operations": list{completed, duplicate}}).is(t, 200, rolledBackForm)
	q.status("a", "state:=leased,result:null")
}

func TestOnlyTheLeaseHolderReportsOnAJob(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t, nil)
	q.push("a", "b")
	former := q.pop("", "a", "b")
	q.ack(former, 0, "retry", nil)
	current := q.pop("", "a")

	q.extend(former, q.progress(former, 0, "stale"), q.progress(former, 1, "own")).is(t, 200, "{success:true}")
	q.tryAck(former, 0, "completed", object{"result": "stale"}).is(t, 200, "[{success:false}]")
	q.status("a", "state:=leased,result:null,progress:null", "retry")
	q.status("b", "progress:=own")

	got := q.ack(current, 0, "completed", object{"leaseId": nil, "result": "no lease"})
	require.Contains(t, got.header.Get("Waggle-Warning"), "leaseId")
	q.tryStatus(jobNamed("a")).is(t, 200, "{state:=completed,result:null}")
}

func TestJobProgressIsReplacedAndBounded(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t, nil)
	q.push("a")
	popped := q.pop("", "a")
	extended := q.extend(popped, q.progress(popped, 0, jsonOfSize(4096))).is(t, 200, extendedForm)
	require.Empty(t, extended.header.Get("Waggle-Warning"))

	valid := q.progress(popped, 0, "half")
	q.extend(popped, valid, q.progress(popped, 0, jsonOfSize(4097))).refuses(t, 400, "progress[1].value", "4096")
	q.extend(popped, valid, q.place(popped, 0)).refuses(t, 400, "progress[1].value")
	q.extend(popped, merged(valid, object{"offset": -1})).refuses(t, 400, "progress[0].offset")
	q.extend(popped, merged(valid, object{"partitionId": "p"})).refuses(t, 400, "progress[0].partitionId")
	q.extend(popped, slices.Repeat(list{valid}, 1001)...).refuses(t, 400, "progress", "1000")
	require.Len(t, q.status("a", "state:=leased").text(t, "progress"), 4094)

	q.extend(popped, slices.Repeat(list{valid}, 1000)...).is(t, 200, extendedForm)
	q.extend(popped).is(t, 200, extendedForm)
	q.ack(popped, 0, "completed", nil)
	q.status("a", "state:=completed,result:null,progress:=half", "completed")
}

func TestAJobListsItsAttemptsInOrder(t *testing.T) {
	t.Parallel()
	for final, keepsLetters := range map[string]bool{"dead_lettered": true, "dropped": false} {
		q := newJobQueue(t, nil)
		configure(t, q.s, q.name,
			object{"retryLimit": 1, "deadLetterQueue": keepsLetters, "dlqAfterMaxRetries": keepsLetters})
		q.push("a")
		statuses := []string{"failed", "retry", "failed"}
		for i, status := range statuses {
			q.ack(q.pop("", "a"), 0, status, object{"error": fmt.Sprint("error ", i)})
		}

		got := q.status("a", "state:="+final, statuses...)
		var previous time.Time
		for i := range statuses {
			require.Equal(t, i+1, got.number(t, "attempts", i, "attempt"))
			require.Equal(t, fmt.Sprint("error ", i), got.text(t, "attempts", i, "error"))
			for _, field := range []string{"startedAt", "endedAt"} {
				at, err := time.Parse(time.RFC3339, got.text(t, "attempts", i, field))
				require.NoError(t, err)
				require.True(t, at.After(previous), "%s", got.body)
				previous = at
			}
		}
	}
}

func TestAJobListsItsLast100Attempts(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t, nil).onOneBroker()
	q.push("a")
	for range 102 {
		q.ack(q.pop("", "a"), 0, "retry", nil)
	}
	q.cancel("a", "cancelled")

	got := q.status("a", "state:=cancelled", slices.Repeat([]string{"retry"}, 100)...)
	require.Equal(t, 3, got.number(t, "attempts", 0, "attempt"))
}

func TestAnAutoAckedJobIsCompleted(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t, nil)
	q.push("a")
	q.pop("autoAck=true", "a")
	q.tryStatus(jobNamed("a")).is(t, 200, jobStatusForm).is(t, 200, "{state:=completed}")
}

func TestAWaitEndsWhenItsJobIsSettled(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t, nil)
	q.push("a", "b", "c")
	completed, deadLettered, cancelled := q.startWait("a"), q.startWait("b"), q.startWait("c")
	popped := q.pop("batch=2", "a", "b")
	q.ack(popped, 0, "failed", nil)
	q.tryStatus(merged(jobNamed("a"), object{"wait": true, "timeout": 50})).is(t, 200, "{state:=ready}")

	q.ack(popped, 1, "dlq", nil)
	q.cancel("c", "cancelled")
	q.ack(q.pop("", "a"), 0, "completed", object{"result": "done"})
	completed().is(t, 200, "{state:=completed,result:=done}")
	deadLettered().is(t, 200, "{state:=dead_lettered}")
	cancelled().is(t, 200, "{state:=cancelled}")
}

func TestADeletedGroupLeavesNoJobHistoryOrCancellation(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t, nil)
	q.push("a", "b")
	q.ack(q.pop("batch=1", "a"), 0, "completed", object{"result": 1})
	q.cancel("b", "cancelled")

	// Without deleteMetadata, the group starts again with its settings and history, as after a seek.
	q.s.delete(t, groupSettingsPath(q.name)).is(t, 200, "{success:true}")
	q.status("a", "state:=unread", "completed")
	q.status("b", "state:=unread")
	q.cancel("b", "cancelled")

	q.s.delete(t, groupSettingsPath(q.name)+"?deleteMetadata=true").is(t, 200, "{success:true}")
	q = newJobQueueOn(t, q.s, q.name, nil)
	q.status("a", "state:=unread,result:null")
	q.pop("", "a", "b")
}

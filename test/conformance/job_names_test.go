package conformance

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryNameOfAJobFindsIt(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t, nil)
	const odd = "ü &=+/%?#"
	q.push("before")
	byID := q.pushItem(jobNamed("by ID"))
	byOffset := q.pushItem(jobNamed("by offset"))
	generated := q.pushItem(object{"partition": "p"})
	q.push("after")

	names := []object{
		{"partition": odd, "transactionId": odd},
		{"key": odd, "transactionId": odd},
		{"partition": "named", "key": "k", "transactionId": "the partition wins"},
		{"transactionId": "in the default partition"},
	}
	for _, name := range names {
		q.pushItem(name)
	}
	names = append(names,
		object{"id": byID.text(t, 0, "message_id")},
		object{"partition": "p", "offset": byOffset.number(t, 0, "offset")},
		jobNamed(generated.text(t, 0, "transaction_id")),
	)

	for _, name := range names {
		q.tryStatus(name).is(t, 200, "{state:=unread}")
		q.tryCancel(name).is(t, 200, "{state:=cancelled}")
	}
	q.pop("", "before", "after")
	q.popsNothing()
	for _, name := range names {
		q.tryStatus(name).is(t, 200, "{state:=cancelled}")
	}
}

func TestARepeatedTransactionIDNamesTheLatestJob(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t, object{"delivery": "message"})
	configure(t, q.s, q.name, object{"dedupWindowSeconds": 0})
	q.push("same")
	q.push("same")

	q.cancel("same", "cancelled")
	require.Zero(t, q.pop("", "same").number(t, "messages", 0, "offset"))
}

func TestAnUnknownJobIs404(t *testing.T) {
	t.Parallel()
	q, other := newJobQueue(t, nil), newJobQueue(t, nil)
	q.push("a")

	for _, name := range []object{
		{"id": "0190a000-0000-7000-8000-000000000000"},
		{"id": other.pushItem(jobNamed("a")).text(t, 0, "message_id")},
		{"partition": "p", "offset": 1},
		{"partition": "p", "offset": int64(1) << 62},
		{"partition": "none", "offset": 0},
		{"key": "a", "transactionId": "a"},
		jobNamed("b"),
		jobNamed("a\x00"),
	} {
		q.tryStatus(merged(name, object{"wait": true})).is(t, 404, noMessageForm)
		q.tryCancel(name).is(t, 404, noMessageForm)
	}

	q.push("b")
	q.pop("", "a", "b")
	other.pop("", "a")
}

func TestAnInvalidJobNameIs400(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t, nil)
	id := q.pushItem(jobNamed("a")).text(t, 0, "message_id")

	for field, names := range map[string][]object{
		"id":            {{}, {"id": "7"}, {"id": id, "partition": "p"}, {"id": id, "transactionId": "a"}},
		"offset":        {{"partition": "p"}, {"partition": "p", "offset": -1}, {"partition": "p", "offset": 0.5}},
		"partition":     {{"offset": 0}, {"key": "a", "offset": 0}, {"partition": "p\x00", "offset": 0}},
		"transactionId": {{"key": "a"}, merged(jobNamed("a"), object{"offset": 0})},
	} {
		for _, name := range names {
			q.tryStatus(name).refuses(t, 400, field)
			q.tryCancel(name).refuses(t, 400, field)
		}
	}
	for _, body := range []string{"", "{", "[]", "null", `{"id":7}`} {
		q.tryCancel(body).refuses(t, 400)
	}
	q.tryCancel(object{"partitionId": "p", "transactionId": "a"}).refuses(t, 400, "partitionId")
	q.tryStatus(object{"id": id, "wait": "maybe"}).refuses(t, 400, "wait")
	q.tryStatus(object{"id": id, "timeout": 300_001}).refuses(t, 400, "timeout", "300000")
	q.tryStatus(object{"id": id, "timeout": -1}).refuses(t, 400, "timeout")
	q.pop("", "a")
}

func TestJobsNeedAGroupThatLeasesMessages(t *testing.T) {
	t.Parallel()
	q := jobQueue{t: t, s: plainServer.get(t), name: unique("nogroup"), mode: "partition"}
	refused := func(status int, form string) {
		t.Helper()
		q.tryStatus(jobNamed("a")).is(t, status, form)
		q.tryCancel(jobNamed("a")).is(t, status, form)
	}

	refused(404, noGroupForm)
	q.s.get(t, "/api/v1/resources/queues/"+q.name).refuses(t, 404)
	q.push("a")
	refused(404, noGroupForm)
	q.pop("", "a")
	refused(409, mismatchForm)
}

func TestJobsOfQueueModeCanBeCancelled(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("queuemode")
	popsNothing(t, s, q, "delivery=message")
	push(t, s, q, "p", "a", "b")

	path := "/api/v1/consumer-groups/__QUEUE_MODE__/queues/" + q + "/messages/cancel"
	s.post(t, path, jobNamed("a")).is(t, 200, "{state:=cancelled}")
	require.Equal(t, []string{"b"}, transactions(t, pop(t, s, q, "delivery=message")))
}

func TestJobsBelongToATenant(t *testing.T) {
	t.Parallel()
	s, name, run := tenantServer.get(t), unique("own"), unique("")[1:13]
	ours := newJobQueueOn(t, s.with("x-queen-tenant", "aaaaaaaa-0000-4000-8000-"+run), name, nil)
	theirs := newJobQueueOn(t, s.with("x-queen-tenant", "bbbbbbbb-0000-4000-8000-"+run), name, nil)
	ours.pushItem(delayedItem(name, "delayed", hourMs))
	ours.pushItem(delayedItem(name, "called off", hourMs))
	ours.cancel("called off", "cancelled")
	ours.push("a", "b")
	popped := ours.pop("", "a", "b")
	ours.cancel("b", "cancelling")

	for _, job := range []object{
		{"id": popped.text(t, "messages", 0, "id")},
		{"partition": "p", "offset": 0},
		jobNamed("a"), jobNamed("delayed"), jobNamed("called off"),
	} {
		theirs.tryStatus(job).is(t, 404, noMessageForm)
		theirs.tryCancel(job).is(t, 404, noMessageForm)
	}
	require.Nil(t, theirs.extend(popped, ours.progress(popped, 0, 1)).is(t, 200, "{success:false}").at(t, "cancelled"))
	theirs.tryAck(popped, 0, "completed", object{"result": 1}).is(t, 200, "[{success:false}]")
	require.Nil(t, ours.status("a", "state:=leased,result:null,progress:null").at(t, "cancelling"))

	theirs.pushItem(delayedItem(name, "delayed", hourMs))
	theirs.cancel("delayed", "cancelled")
	ours.status("delayed", "state:=delayed")
}

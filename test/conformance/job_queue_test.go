package conformance

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	jobStatusForm = "{state:string,result:any,progress:any," +
		"attempts:[{attempt:int,startedAt:string,endedAt:string,outcome:string,error:string}]}"
	noMessageForm = "{error:string,code:=message_not_found}"
	noGroupForm   = "{error:string,code:=group_not_found}"

	hourMs = 3_600_000
)

// jobQueue is a queue as its group g sees it. Methods that take a transaction ID look for it in the partition p.
type jobQueue struct {
	t          *testing.T
	s          *server
	name, mode string
}

// newJobQueue creates a group with key delivery and a history, unless the settings say otherwise.
func newJobQueue(t *testing.T, settings object) jobQueue {
	t.Helper()
	return newJobQueueOn(t, plainServer.get(t), unique("jobs"), settings)
}

func newJobQueueOn(t *testing.T, s *server, name string, settings object) jobQueue {
	t.Helper()
	stored := configureGroup(t, s, name, merged(object{"delivery": "key", "historySeconds": 3600}, settings))
	return jobQueue{t: t, s: s, name: name, mode: stored.text(t, "delivery")}
}

func merged(base, changes object) object {
	all := maps.Clone(base)
	maps.Copy(all, changes)
	return all
}

func jobNamed(id string) object { return object{"partition": "p", "transactionId": id} }

// jsonOfSize returns a JSON string whose text has that many bytes.
func jsonOfSize(bytes int) json.RawMessage {
	return json.RawMessage(`"` + strings.Repeat("x", bytes-2) + `"`)
}

// push uses the first letter of each ID as its key.
func (q jobQueue) push(ids ...string) {
	q.t.Helper()
	pushKeyed(q.t, q.s, q.name, ids...)
}

func (q jobQueue) pushItem(fields object) *answer {
	q.t.Helper()
	pushed := merged(object{"queue": q.name, "payload": 1}, fields)
	return q.s.post(q.t, "/api/v1/push", object{"items": list{pushed}}).is(q.t, 201, "[{message_id:v7}]")
}

// pop expects exactly these jobs.
func (q jobQueue) pop(query string, ids ...string) *answer {
	q.t.Helper()
	popped := pop(q.t, q.s, q.name, inMode(q.mode)+"&"+query)
	require.Equal(q.t, ids, transactions(q.t, popped))
	return popped
}

func (q jobQueue) popsNothing() {
	q.t.Helper()
	popsNothingAnywhere(q.t, q.s, q.name, inMode(q.mode))
}

func (q jobQueue) tryAck(popped *answer, i int, status string, fields object) *answer {
	q.t.Helper()
	return q.s.post(q.t, "/api/v1/ack", merged(ackOf(popped, q.t, i, status), fields))
}

func (q jobQueue) ack(popped *answer, i int, status string, fields object) *answer {
	q.t.Helper()
	return q.tryAck(popped, i, status, fields).is(q.t, 200, "[{success:true}]")
}

func (q jobQueue) extend(popped *answer, progress ...any) *answer {
	q.t.Helper()
	return q.s.post(q.t, "/api/v1/lease/"+popped.text(q.t, "leaseId")+"/extend", object{"progress": progress})
}

// place names a popped message as extensions do.
func (q jobQueue) place(popped *answer, i int) object {
	q.t.Helper()
	return object{
		"partitionId": popped.at(q.t, "messages", i, "partitionId"), "offset": popped.at(q.t, "messages", i, "offset"),
	}
}

func (q jobQueue) progress(popped *answer, i int, value any) object {
	q.t.Helper()
	return merged(q.place(popped, i), object{"value": value})
}

func (q jobQueue) tryCancel(body any) *answer {
	q.t.Helper()
	return q.s.post(q.t, groupSettingsPath(q.name)+"/messages/cancel", body)
}

func (q jobQueue) cancel(id, state string) {
	q.t.Helper()
	q.tryCancel(jobNamed(id)).is(q.t, 200, "{state:="+state+"}")
}

func (q jobQueue) statusPath(parameters object) string {
	query := url.Values{}
	for name, value := range parameters {
		query.Set(name, fmt.Sprint(value))
	}
	return groupSettingsPath(q.name) + "/messages/status?" + query.Encode()
}

func (q jobQueue) tryStatus(parameters object) *answer {
	q.t.Helper()
	return q.s.get(q.t, q.statusPath(parameters))
}

// status expects the fields, which are part of a form, and the outcomes of all attempts.
func (q jobQueue) status(id, fields string, outcomes ...string) *answer {
	q.t.Helper()
	got := q.tryStatus(jobNamed(id)).is(q.t, 200, jobStatusForm).is(q.t, 200, "{"+fields+"}")
	require.Len(q.t, got.items(q.t, "attempts"), len(outcomes), "%s", got.body)
	for i, outcome := range outcomes {
		require.Equal(q.t, outcome, got.text(q.t, "attempts", i, "outcome"))
	}
	return got
}

// startWait sends a status request that waits. The returned function waits for its response.
func (q jobQueue) startWait(id string) func() *answer {
	return q.startGet(q.statusPath(merged(jobNamed(id), object{"wait": true})))
}

func (q jobQueue) startGet(path string) func() *answer {
	var got *answer
	done := make(chan error, 1)
	go func() {
		var err error
		got, err = q.s.try(q.t.Context(), "GET", path, nil)
		done <- err
	}()

	return func() *answer {
		q.t.Helper()
		require.NoError(q.t, <-done)
		return got
	}
}

func (q jobQueue) deadLetters() []any {
	q.t.Helper()
	return q.s.get(q.t, "/api/v1/dlq?queue="+q.name).items(q.t, "messages")
}

// rewind seeks to the first message. The scope is empty, or "/partitions/NAME".
func (q jobQueue) rewind(scope string) {
	q.t.Helper()
	path := groupSettingsPath(q.name) + scope + "/seek"
	q.s.post(q.t, path, object{"timestamp": "2001-01-01T00:00:00Z"}).is(q.t, 200, "{success:true}")
}

// onOneBroker returns the same queue for a client of the first broker.
func (q jobQueue) onOneBroker() jobQueue {
	first := *q.s
	first.urls = first.urls[:1]
	q.s = &first
	return q
}

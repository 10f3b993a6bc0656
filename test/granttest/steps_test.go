package granttest

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	leasedJob  = `"leaseId":"{lease}","partitionId":"{partition}","offset":0,"idempotencyKey":"{key}"`
	readSteps  = "GET tasks/steps?queue=app.low&idempotencyKey={key}"
	storeStep  = `POST tasks/steps {` + leasedJob + `,"name":"nap","kind":"sleep"}`
	suspendJob = `POST tasks/suspend {` + leasedJob + `,"name":"nap"}`
	sendSignal = `POST tasks/signal {"app":"app","name":"go"}`
	batchSteps = `POST tasks/steps/batch {"reads":[{"queue":"app.low","idempotencyKey":"{key}"}],` +
		`"steps":[{` + leasedJob + `,"name":"batched","kind":"step"}]}`

	findUnique   = `POST tasks/find {"app":"app","task":"t","unique":"u"}`
	sendMessage  = `POST tasks/send {"job":"{handle}","topic":"t"}`
	forgetSignal = `POST tasks/signal/forget {"app":"app","name":"go"}`
	watchWaits   = `POST tasks/waits {"queue":"app.low","idempotencyKey":"{key}","names":["a"]}`
	readUndos    = "GET tasks/undo?queue=app.low&idempotencyKey={key}"
	storeUndo    = `POST tasks/undo {` + leasedJob + `,"name":"a"}`
)

func TestStepsNeedConsumeAndSignalsProduce(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.succeeds(t, s.admin, declareApp)
	s.succeeds(t, s.admin, submitTask)
	worker := s.credential(t, "consume:app.low@tasks")
	popped := s.succeeds(t, worker, "GET pop/queue/app.low?consumerGroup=tasks&delivery=key&wait=true")
	values := team{
		"lease": field(t, popped, "leaseId"), "partition": field(t, popped, "partitionId"),
		"key": field(t, popped, "id"),
	}
	weak := s.credential(t, otherGrants+"produce:app.* inspect:app.* consume:app.low@other consume:app.high")

	require.JSONEq(t, `{"reads":[null],"steps":[null],"workflows":true}`,
		s.succeeds(t, weak, values.fill(batchSteps)))
	require.NotContains(t, s.succeeds(t, worker, values.fill(readSteps)), "batched")
	require.NotContains(t, s.succeeds(t, worker, values.fill(batchSteps)), "[null]")
	for _, request := range []string{readSteps, storeStep, suspendJob} {
		s.refuses(t, weak, values.fill(request))
		s.succeeds(t, worker, values.fill(request))
	}

	s.refuses(t, s.credential(t, otherGrants+"consume:app.* inspect:app.*"), sendSignal)
	partial := s.credential(t, "produce:app.high produce:app.normal")
	require.Equal(t, "produce:app.low", s.refuses(t, partial, sendSignal))
	require.Contains(t, s.succeeds(t, s.credential(t, "produce:app.*"), sendSignal), `"duplicate":false`)
}

func TestMessagesNeedProduceAndWaitsAndUndosConsume(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.succeeds(t, s.admin, declareApp)
	const submit = `POST tasks/submit {"queue":"app.low","headers":{"waggle-task":"t"},"unique":"u"}`
	handle := field(t, s.succeeds(t, s.admin, submit), "job")
	worker, sender := s.credential(t, "consume:app.low@tasks"), s.credential(t, "produce:app.low")
	popped := s.succeeds(t, worker, "GET pop/queue/app.low?consumerGroup=tasks&delivery=key&wait=true")
	values := team{
		"lease": field(t, popped, "leaseId"), "partition": field(t, popped, "partitionId"),
		"key": field(t, popped, "id"), "handle": handle,
	}

	for _, request := range []string{findUnique, sendMessage} {
		s.refuses(t, worker, values.fill(request))
		s.succeeds(t, sender, values.fill(request))
	}
	s.refuses(t, sender, forgetSignal)
	s.succeeds(t, s.credential(t, "produce:app.*"), forgetSignal)

	s.succeeds(t, worker, values.fill(`POST tasks/steps {`+leasedJob+`,"name":"a","kind":"step","undo":true}`))
	s.succeeds(t, s.admin, values.fill(`POST tasks/cancel {"job":"{handle}"}`))
	s.succeeds(t, worker, values.fill(`POST ack {"partitionId":"{partition}","offset":0,"leaseId":"{lease}",`+
		`"consumerGroup":"tasks","status":"failed"}`))
	popped = s.succeeds(t, worker, "GET pop/queue/app.low?consumerGroup=tasks&delivery=key&wait=true")
	values["lease"] = field(t, popped, "leaseId")

	weak := s.credential(t, otherGrants+"produce:app.* inspect:app.* consume:app.low@other consume:app.high")
	for _, request := range []string{watchWaits, readUndos, storeUndo} {
		s.refuses(t, weak, values.fill(request))
		s.succeeds(t, worker, values.fill(request))
	}
}

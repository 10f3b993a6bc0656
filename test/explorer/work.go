package explorer

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/client"
	"waggle/client/outbox"
)

// workRows are the ways to send jobs. A step's variant names the handler of its first job.
var workRows = []*row{
	{name: "push", covers: list(post("/push")), do: func(t *turn) error { return t.push(t.newJob("").item(t.queue)) }},
	{name: "push-keyed", do: pushKeyed},
	{name: "push-twice", do: pushTwice},
	{name: "push-large", do: pushLarge},
	{name: "push-binary", needs: plain, do: pushBinary},
	{name: "push-delayed", do: pushDelayed},
	{name: "timer", covers: list(post("/timers")), do: setTimer},
	{name: "schedule", covers: list(put("/schedules/{name}")), do: putSchedule},
	{name: "transaction", covers: list(post("/transaction")), do: pushAndCount},
	{name: "kv", covers: list(post("/kv")), do: countAndPush},
	{name: "kv-unanswered", covers: list(post("/outcome")), do: countWithoutResponse},
	{name: "transaction-unanswered", covers: list(post("/outcome")), do: transactWithoutResponse},
	{name: "outbox", do: sendThroughOutbox},
	{name: "kafka-produce", do: produce},
	{name: "kafka-transaction", do: produceInTransactions},
	{name: "sqs-send", needs: plain, do: func(t *turn) error { return t.sendSQS(0) }},
	{name: "sqs-delayed", needs: plain, do: func(t *turn) error { return t.sendSQS(1) }},

	{name: "task", needs: tasks, covers: list(post("/tasks/declare")), do: submitTask},
	{name: "task-delayed", needs: tasks, do: submitDelayedTask},
	{name: "task-priority", needs: tasks, do: submitUrgentTask},
	{name: "task-other", needs: tasks, covers: list(post("/tasks/register")), do: submitOtherTask},
	{name: "task-both", needs: tasks, covers: list(post("/tasks/register")), do: submitBothTasks},
	{name: "task-tagged", needs: tasks, covers: list(post("/tasks/register")), do: submitTagged},
	{name: "task-outbox", needs: tasks, do: submitDelayedInTransaction},
	{name: "limit-burst", needs: tasks, covers: limitRoutes, do: submitBurst},
	{name: "unique", needs: tasks, covers: list(post("/tasks/submit")), do: submitUnique},
	{
		name: "debounce", needs: tasks, do: submitDebounced,
		permits: []permit{{effects: loses, only: otherDebouncedJobs}},
	},
	{name: "cron", needs: tasks, isCommon: true, do: declareCron},
	{name: "flow", needs: jobs, isCommon: true, covers: list(post("/flows")), do: submitStoppingFlow},
	{name: "flow-continue", needs: jobs, covers: list(post("/flows")), do: submitContinuingFlow},
	{name: "flow-two-queues", needs: jobs | deadLetters, covers: list(post("/flows")), do: submitFlowOfTwoQueues},
	{name: "flow-from-handler", needs: tasks, do: submitParent},

	{name: "steps", needs: tasks, covers: stepRoutes, do: submitSteps, companions: list("replay-restart")},
	{name: "sleep", needs: tasks, covers: stepRoutes, do: submitSleeper},
	{name: "caught-error", needs: tasks, covers: stepRoutes, do: submitCatcher},
	{name: "sleep-in-flow", needs: tasks, covers: stepRoutes, do: submitSleepingFlow},
	{name: "wait-held", needs: tasks, covers: stepRoutes, do: submitHeld, companions: list("signal", "task")},
	{name: "wait-unique", needs: tasks, covers: stepRoutes, do: submitHeldUnique, companions: list("signal")},
	{name: "wait-signalled", needs: tasks, covers: stepRoutes, do: submitAfterSignal},
	{name: "wait-racing", needs: tasks, covers: stepRoutes, do: submitRacingSignals},
	{name: "wait-timeout", needs: tasks, covers: stepRoutes, do: submitLateSignals},
	{name: "undo", needs: tasks, covers: workflowRoutes, do: submitUndone, companions: list("reject", "cancel")},
	{name: "message-early", needs: tasks, covers: workflowRoutes, do: submitWithEarlyMail},
	{name: "message-racing", needs: tasks, covers: workflowRoutes, do: submitWithRacingMail},
	{name: "race", needs: tasks, covers: workflowRoutes, do: submitRace},
	{name: "run-job", needs: tasks, covers: stepRoutes, do: submitParentOfJob},
	{name: "run-flow", needs: tasks, covers: stepRoutes, do: submitParentOfFlow, companions: list("cancel-parent")},
	{
		name: "run-detached", needs: tasks, covers: stepRoutes, do: submitParentOfDetachedFlow,
		companions: list("cancel-parent"),
	},
}

var stepRoutes = list(post("/tasks/steps"), post("/tasks/suspend"), post("/tasks/signal"))

const (
	// theKey is the only key. Jobs without one provide the concurrency.
	theKey = "k"
	delay  = time.Second
	// smallPayload is large enough to be tiered, and largePayload to be written directly.
	smallPayload, largePayload = 300, 280_000
)

// arguments is the payload of every job. It suits every consumer, including the task "run".
type arguments struct {
	Marker   string `json:"marker"`
	Padding  string `json:"padding"`
	Customer string `json:"customer,omitempty"`
}

// newJob adds a job to the history before it is sent. The first one of a step gets the step's handler.
func (t *turn) newJob(key string) *job {
	j := &job{work: t.row.name, handler: handlerRows[0], key: key, sent: span{t.began, never}}
	if len(t.sending) == 0 {
		j.handler = named(handlerRows, t.variant)
	}

	t.locked(func() {
		j.marker = markerOf(t.index, len(t.jobs))
		j.customer = customers[(t.index+len(t.jobs))%len(customers)]
		j.odd = len(t.jobs)%3 == 1
		t.jobs = append(t.jobs, j)
	})
	t.sending = append(t.sending, j)
	return j
}

func (j *job) arguments(size int) arguments {
	padding := make([]byte, size)
	_, _ = rand.Read(padding) // it never fails
	return arguments{
		Marker: j.payloadMarker(), Padding: base64.StdEncoding.EncodeToString(padding), Customer: j.customer,
	}
}

func (j *job) payload() []byte { return encode(j.arguments(smallPayload)) }

func (j *job) topic() string {
	if j.odd {
		return "job.odd"
	}
	return "job.even"
}

func (j *job) headers() map[string]string {
	return map[string]string{"waggle-task": "run", "waggle-topic": j.topic()}
}

// transactionID does not contain the marker, because it is stored in clear.
func (j *job) transactionID() string { return strings.TrimPrefix(j.marker, "zq") }

func (j *job) item(queue string) client.Item {
	return client.Item{
		Queue: queue, TransactionID: j.transactionID(), Key: j.key, Headers: j.headers(), Payload: j.payload(),
	}
}

func encode(value any) json.RawMessage {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err) // the explorer encodes only strings, numbers and structs of them
	}
	return text
}

// push sends one item for each job of the step.
func (t *turn) push(items ...client.Item) error {
	results, err := t.client.Push(t.ctx, items)
	if err == nil {
		t.notePushed(results)
	}
	return err
}

func (t *turn) notePushed(results []client.PushResult) {
	for i, result := range results {
		j := t.sending[i]
		j.spooled = j.spooled || result.Status == client.Buffered
		j.late = j.late || j.spooled
		t.setHandle(j, result.MessageID)
	}
}

// setHandle names the job as the SDK's handles do.
func (t *turn) setHandle(j *job, messageID string) {
	j.ref = &client.JobRef{Queue: t.queue, Group: t.group, ID: messageID}
	if j.late {
		j.ref = &client.JobRef{
			Queue: t.queue, Group: t.group, Key: j.key, TransactionID: j.transactionID(), MessageID: messageID,
		}
	}
}

func pushKeyed(t *turn) error {
	return t.push(t.newJob(theKey).item(t.queue), t.newJob(theKey).item(t.queue))
}

// pushTwice repeats a push through the next broker, as after a lost response.
func pushTwice(t *turn) error {
	j := t.newJob(theKey)
	j.resent = true
	item := j.item(t.queue)
	first := t.push(item)

	t.client = t.access.clients[(t.broker+1)%len(t.access.clients)]
	second := t.push(item)
	j.ref = nil // after a spooled push, either response can name a message that was dropped as the duplicate
	if first == nil || second == nil {
		j.late = j.late || first != nil || second != nil
		return nil
	}
	return partly(errors.Join(first, second))
}

func pushLarge(t *turn) error {
	j := t.newJob(theKey)
	item := j.item(t.queue)
	item.Payload = encode(j.arguments(largePayload))
	return t.push(item)
}

func pushBinary(t *turn) error {
	item := t.newJob(theKey).item(t.queue)
	item.Bytes = append([]byte{0xff, 0}, item.Payload...)
	item.Payload = nil
	return t.push(item)
}

func pushDelayed(t *turn) error {
	j := t.newJob(theKey)
	j.late = true
	item := j.item(t.queue)
	item.Delay = delay
	return t.push(item)
}

func setTimer(t *turn) error {
	j := t.newJob("")
	j.late = true
	_, err := t.client.Timers(t.ctx, client.TimerAfter(j.transactionID(), 2*delay, j.item(t.queue)))
	return err
}

func putSchedule(t *turn) error {
	j := t.newJob("")
	j.late, j.ticking = true, true
	_, err := t.client.PutSchedule(t.ctx, client.Schedule{
		Name: t.name, Cron: "@every 1s", Queue: t.queue, Headers: j.headers(), Payload: j.payload(),
	})
	return err
}

// count runs a request that increments the sequence's counter.
func (q *sequence) count(request func(increment client.KVOp) error) error {
	q.locked(func() { q.counter.tried++ })
	increment := client.KVIncr(q.name, "counter", 1)
	increment.Forever = true

	err := request(increment)
	q.locked(func() {
		switch outcomeOf(err) {
		case accepted:
			q.counter.confirmed++
		case refused:
			q.counter.tried--
		}
	})
	return err
}

func pushAndCount(t *turn) error {
	items := []client.Item{t.newJob(theKey).item(t.queue), t.newJob("").item(t.queue)}
	return t.count(func(increment client.KVOp) error {
		result, err := t.client.Transact(t.ctx, client.Transaction{Push: items, KV: []client.KVOp{increment}})
		if err == nil {
			t.notePushed(result.Push)
		}
		return err
	})
}

func countAndPush(t *turn) error {
	err := t.count(func(increment client.KVOp) error {
		_, err := t.client.KV(t.ctx, increment)
		return err
	})
	if err != nil {
		return err
	}
	return t.push(t.newJob("").item(t.queue))
}

// sendThroughOutbox commits one job, and rolls another back.
func sendThroughOutbox(t *turn) error {
	committed, rolledBack := t.newJob(theKey), t.newJob(theKey)
	committed.late = true
	rolledBack.outcome = refused

	conn, err := pgx.Connect(t.ctx, t.site.database.URL)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(context.Background()) }()

	send := func(j *job, ending error) error {
		return pgx.BeginFunc(t.ctx, conn, func(tx pgx.Tx) error {
			stream := outbox.NewStream[arguments](t.queue, client.WithKey(j.key),
				client.WithHeader("waggle-task", "run"), client.WithHeader("waggle-topic", j.topic()))
			return errors.Join(stream.Send(t.ctx, tx, j.arguments(smallPayload)), ending)
		})
	}
	_ = send(rolledBack, errors.New("roll back"))
	return send(committed, nil)
}

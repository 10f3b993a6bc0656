package explorer

import (
	"context"
	"errors"
	"sync"
	"time"

	"waggle/client"
)

const overHTTP = leases | deadLetters | anyMode | plain

// consumerRows are the kinds of consumer. A sequence has one.
var consumerRows = []*row{
	{name: "partition", has: overHTTP | ordered, covers: list(post("/ack")), consume: popWith(ackAlone)},
	{name: "key", has: overHTTP | jobs | ordered, covers: list(post("/ack/batch")), consume: popWith(ackInBatch)},
	{name: "message", has: overHTTP | jobs, consume: popWith(ackAlone)},
	{name: "transactional", has: overHTTP | jobs | ordered, consume: popWith(ackInTransaction)},
	{
		name: "worker", has: leases | deadLetters | jobs | ordered | tasks, consume: consumeTasks,
		covers: list(post("/tasks/declare")),
	},
	{name: "kafka", has: plain | ordered, consume: consumeKafka},
	{name: "sqs", has: leases | jobs | plain | viaSQS, consume: twice(receiveSQS)},
	{name: "sqs-fifo", has: leases | jobs | plain | viaSQS | ordered, consume: twice(receiveSQS)},
}

// placeOf returns where a consumer expects its jobs.
func placeOf(consumer *row, name string) (queue, group string, mode client.DeliveryMode) {
	switch {
	case consumer.has.include(tasks):
		return name + ".normal", "tasks", client.PerKey
	case consumer.has.include(viaSQS | ordered):
		return name + ".fifo", "sqs", client.PerKey
	case consumer.has.include(viaSQS):
		return name, "sqs", client.PerMessage
	case consumer.has.include(jobs | ordered):
		return name, "workers", client.PerKey
	case consumer.has.include(jobs):
		return name, "workers", client.PerMessage
	}
	return name, name + "-readers", client.PerPartition // the name of a Kafka group is shared by all topics
}

// verdict is what a handler does with one delivery.
type verdict string

const (
	succeed verdict = "succeeds"
	// extend renews the lease, reports progress, and then succeeds.
	extend verdict = "extends its lease"
	// hang succeeds after the lease has expired.
	hang   verdict = "hangs"
	snooze verdict = "snoozes"
	fail   verdict = "fails"
	reject verdict = "gives up"
	crash  verdict = "crashes"
	// suspend replaces the verdict of a run that has ended at a wait, or has only served undos. The next run gets that
	// verdict instead.
	suspend verdict = "suspends"
)

func (v verdict) completes() bool { return v == succeed || v == extend || v == hang }
func (v verdict) fails() bool     { return v == fail || v == reject || v == crash }

// handlerRows are the ways in which a job can behave. The first is the default.
var handlerRows = []*row{
	{name: "succeed"},
	{name: "fail", verdicts: []verdict{fail}},
	{name: "exhaust", verdicts: []verdict{fail, fail, fail}, needs: leases},
	{name: "reject", verdicts: []verdict{reject}, needs: deadLetters},
	{name: "snooze", verdicts: []verdict{snooze}, needs: leases},
	{name: "extend", verdicts: []verdict{extend}, needs: leases, covers: list(post("/lease/{leaseId}/extend"))},
	{name: "hang", verdicts: []verdict{hang}},
	{name: "crash", verdicts: []verdict{crash, crash, crash}},
}

const (
	leaseTime  = 2 * time.Second
	snoozeTime = time.Second
	pollTime   = 2 * time.Second
)

// receive records a delivery, and decides what the handler does. A job of another sequence just succeeds.
func (q *sequence) receive(payload []byte, r run) (*job, *run) {
	marker := markerIn(payload)
	r.began, r.verdict = q.site.now(), succeed

	var j *job
	q.locked(func() {
		j = q.find(marker)
		if j == nil {
			return
		}
		earlier := len(filter(j.runs, func(r *run) bool { return r.verdict != suspend }))
		if earlier < len(j.handler.verdicts) {
			r.verdict = j.handler.verdicts[earlier]
		}
		// Once the faults have ended, waiting for leases would only make the round longer.
		if q.site.isHealed.Load() && (r.verdict == hang || r.verdict == crash) {
			r.verdict = succeed
		}
		j.runs = append(j.runs, &r)
		q.used[q.script.consumer.name] = true
		q.used[j.handler.name] = true
	})

	if j == nil {
		q.report(crossed, "%s of tenant %s received %.80q", q.queue, q.tenant, payload)
		return &job{}, &r
	}
	q.note("%s %s, as %s", marker, r.verdict, r.messageID)
	return j, &r
}

// revise changes the verdict of a run that went differently.
func (q *sequence) revise(r *run, actual verdict) { q.locked(func() { r.verdict = actual }) }

func (q *sequence) noteSettled(runs ...*run) {
	q.locked(func() {
		for _, r := range runs {
			r.settled = q.site.now()
		}
	})
}

// twice runs two consumers, so that one can take over from the other.
func twice(consume func(context.Context, *sequence) error) func(context.Context, *sequence) {
	return func(ctx context.Context, q *sequence) {
		var running sync.WaitGroup
		for range 2 {
			running.Go(func() {
				for ctx.Err() == nil {
					if consume(ctx, q) != nil {
						backOff(ctx)
					}
				}
			})
		}
		running.Wait()
	}
}

// acker sends an ack, and reports whether this request has applied it.
type acker func(ctx context.Context, q *sequence, c *client.Client, ack client.Ack) (applied bool, _ error)

func ackAlone(ctx context.Context, q *sequence, c *client.Client, ack client.Ack) (bool, error) {
	result, err := c.Ack(ctx, q.group, ack)
	if errors.As(err, new(*client.NotAckedError)) {
		return false, nil
	}
	return err == nil && result.Success && !result.Noop, err
}

func ackInBatch(ctx context.Context, q *sequence, c *client.Client, ack client.Ack) (bool, error) {
	results, err := c.AckEach(ctx, q.group, []client.Ack{ack})
	return err == nil && results[0].Success && !results[0].Noop, err
}

func ackInTransaction(ctx context.Context, q *sequence, c *client.Client, ack client.Ack) (bool, error) {
	err := q.count(func(increment client.KVOp) error {
		transaction := client.Transaction{Group: q.group, Ack: []client.Ack{ack}, KV: []client.KVOp{increment}}
		_, err := c.Transact(ctx, transaction)
		return err
	})
	return err == nil, err
}

func popWith(send acker) func(context.Context, *sequence) {
	return func(ctx context.Context, q *sequence) {
		var running sync.WaitGroup
		for _, queue := range q.queues() {
			popOnce := func(ctx context.Context, q *sequence) error { return q.popOnce(ctx, queue, send) }
			running.Go(func() { twice(popOnce)(ctx, q) })
		}
		running.Wait()
	}
}

// popOnce handles one batch. The pop and each ack go to any broker.
func (q *sequence) popOnce(ctx context.Context, queue string, send acker) error {
	mode := client.PerKey
	if queue == q.queue {
		mode = q.currentMode()
	}

	c, asked := q.access.clients[q.access.anyBroker()], q.site.now()
	popped, err := c.Pop(ctx, client.PopRequest{
		Queue: queue, Group: q.group, Mode: "all", Delivery: mode, Batch: 3, Wait: true, Timeout: pollTime,
	})
	if errors.Is(err, client.ErrDeliveryMismatch) {
		return q.followMode(ctx, c)
	}
	if err != nil || popped == nil {
		return err
	}

	for _, message := range popped.Messages {
		delivery := run{messageID: message.ID, transactionID: message.TransactionID, asked: asked}
		j, r := q.receive(message.Bytes(), delivery)
		if r.verdict == crash {
			return nil
		}

		c = q.access.clients[q.access.anyBroker()]
		ack := act(ctx, c, message, j, r.verdict)
		applied, err := send(ctx, q, c, ack)
		q.note("%s: the ack %s: applied %t, error %v", j.marker, ack.Status, applied, err)
		if applied && r.verdict.completes() {
			q.locked(func() { r.confirmed, r.settled = q.site.now(), q.site.now() })
		} else if mode == client.PerPartition {
			return err // the next ack would complete this message too
		}
	}
	return nil
}

func (q *sequence) followMode(ctx context.Context, c *client.Client) error {
	settings, err := c.GroupSettings(ctx, q.group, q.queue)
	if err == nil {
		q.locked(func() { q.mode = settings.Delivery })
	}
	return err
}

// act carries out a verdict, and returns its ack.
func act(ctx context.Context, c *client.Client, message client.Message, j *job, v verdict) client.Ack {
	ack := message.Ack()
	result := encode(j.result())

	switch v {
	case fail:
		ack.Status, ack.Error = client.AckFailed, errHandler.Error()
	case reject:
		ack.Status, ack.Error = client.DeadLetter, errHandler.Error()
	case snooze:
		ack.Status, ack.DelayMs = client.Retry, new(snoozeTime.Milliseconds())
	case hang:
		wait(ctx, leaseTime+leaseTime/4)
	case extend:
		place := client.JobPlace{PartitionID: message.PartitionID, Offset: message.Offset}
		progress := []client.JobProgress{{JobPlace: place, Value: result}}
		_, _ = c.ExtendJobs(ctx, message.LeaseID, 2*leaseTime, progress) // after a failure, the ack comes too late
		wait(ctx, leaseTime+leaseTime/4)
	}

	if v.completes() {
		ack.Result = &result
	}
	return ack
}

package worker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"waggle/client"
	"waggle/internal/domain/jobinfo"
)

const (
	batchNamespace      = "batch"
	defaultBatchTimeout = 24 * time.Hour
	// timeoutMargin is longer than any transaction, so none that saw the counter can commit after the timer has fired.
	timeoutMargin = 15 * time.Second
	// batchKeysOutlast is how much longer than its counter a batch's other keys are kept, at least.
	batchKeysOutlast = 24 * time.Hour
)

// Batch sends one follow-up job when a number of jobs are done, or else at a timeout. It is unrelated to HandleBatch.
//
// Batch is superseded by the flows of package task, which also pass results on and show their progress. It keeps
// working, but new code should use task.NewFlow.
//
// Its state is in the key-value namespace "batch" and in a timer, so values with the same name and follow-up queue are
// the same batch, in any process and any SDK. The jobs need PerKey or PerMessage delivery and distinct transaction IDs.
type Batch struct {
	client              *client.Client
	name, followUpQueue string
}

// BatchEnd is the payload of a batch's follow-up job.
type BatchEnd struct {
	// Batch is the batch's name.
	Batch string `json:"batch"`
	// TimedOut says that some jobs were not counted in time: they are slow, cancelled, or dead-lettered without Fail.
	TimedOut bool `json:"timedOut"`
}

// Job is a Message with a payload of any type.
type Job interface {
	// Ack is Message.Ack.
	Ack() client.Ack
	delivery() (client.Message, reporter)
}

func (m Message[T]) delivery() (client.Message, reporter) { return m.Message, m.reporter }

// NewBatch returns the batch with this name. It makes no request. Use a name only once.
//
// Batch is superseded by flows: in new code, use task.NewFlow.
func NewBatch(c *client.Client, name, followUpQueue string) *Batch {
	return &Batch{client: c, name: name, followUpQueue: followUpQueue}
}

// Start begins a batch of total jobs, and pushes the given ones in the same transaction. Send the others afterwards.
// A timeout of 0 means 24 hours. If the batch was started before and its timeout has not passed, Start changes nothing
// and returns false, so it can be repeated after an error.
func (b *Batch) Start(ctx context.Context, total int, timeout time.Duration, jobs ...client.Item) (bool, error) {
	if b.name == "" || b.followUpQueue == "" || total < 0 || timeout < 0 {
		return false, fmt.Errorf("%w: a batch needs a name, a follow-up queue, and a total and a timeout of 0 or more",
			client.ErrInvalid)
	}

	counter := client.KVPut(batchNamespace, b.leftKey(), json.RawMessage(strconv.Itoa(total)))
	counter = counter.IfAbsent().OrRollback().WithTTL(cmp.Or(timeout, defaultBatchTimeout))
	timer := b.followUp(time.Duration(counter.TTLSeconds)*time.Second+timeoutMargin, true)
	if total == 0 {
		timer = b.followUp(0, false)
	}

	_, err := b.client.Transact(ctx, client.Transaction{Push: jobs, KV: []client.KVOp{counter}, Timers: timer})
	switch {
	case errors.Is(err, client.ErrPrecondition), errors.Is(err, client.ErrDuplicate) && b.exists(ctx):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("start batch %q: %w", b.name, err)
	}
	return true, nil
}

// Finish completes the job and counts it, in one transaction. It should be the handler's last step: return its error.
// A job that was counted before, or whose batch has ended, is only completed.
func (b *Batch) Finish(ctx context.Context, job Job) error { return b.settle(ctx, job, job.Ack()) }

// Fail is Finish that dead-letters the job, and counts it in Failed too.
func (b *Batch) Fail(ctx context.Context, job Job, cause error) error {
	ack := job.Ack()
	ack.Status = client.DeadLetter
	ack.Error = shortenError(orNoCause(cause).Error())
	return b.settle(ctx, job, ack)
}

// Failed returns the number of jobs that Fail has counted. It is kept for a day after the batch's timeout.
func (b *Batch) Failed(ctx context.Context) (int, error) {
	failed, err := b.read(ctx, b.failedKey())
	if err != nil || !failed.Found {
		return 0, err
	}
	return strconv.Atoi(string(failed.Value))
}

func (b *Batch) settle(ctx context.Context, job Job, ack client.Ack) error {
	message, reporter := job.delivery()
	if ack.Offset == nil {
		return fmt.Errorf("%w: the jobs of a batch need PerKey or PerMessage delivery", client.ErrInvalid)
	}

	// Like the worker's own acks, this outlasts the handler's context.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ackTimeout)
	defer cancel()

	id := jobinfo.OriginalID(ack.TransactionID, message.Headers[jobinfo.ReplayOfHeader])
	result, err := b.count(ctx, message.Group, id, ack)
	if err != nil {
		return fmt.Errorf("count a job of batch %q: %w", b.name, err)
	}

	if call, ok := reporter.(*handlerCall); ok {
		call.noteSettled(placeOf(&message), ack.Status)
		if slices.ContainsFunc(result.Ack, func(acked client.AckResult) bool { return acked.ResultDropped }) {
			call.worker.warnOfDroppedReports()
		}
	}
	return nil
}

// count commits the ack in the first of three ways that applies: as a job that leaves others, as the last, or alone.
func (b *Batch) count(ctx context.Context, group, id string, ack client.Ack) (client.TransactionResult, error) {
	commit := func(writes []client.KVOp, timer []client.TimerOp) (client.TransactionResult, error) {
		transaction := client.Transaction{Group: group, Ack: []client.Ack{ack}, KV: writes, Timers: timer}
		return b.client.Transact(ctx, transaction)
	}

	left, err := b.read(ctx, b.leftKey())
	if err != nil {
		return client.TransactionResult{}, err
	}
	ttl := max(left.ExpiresAt.Sub(left.UpdatedAt), 0) + batchKeysOutlast

	result, err := commit(b.writes(id, ack, ttl, "1", ""), nil)
	if rollback, ok := errors.AsType[*client.RollbackError](err); ok && rollback.KVReason == "limit" {
		result, err = commit(b.writes(id, ack, ttl, "0", "0"), b.followUp(0, false))
	}
	if errors.Is(err, client.ErrPrecondition) {
		return commit(nil, nil)
	}
	return result, err
}

// writes count a job once, if that leaves a number of jobs within the bounds.
func (b *Batch) writes(id string, ack client.Ack, ttl time.Duration, least, most json.Number) []client.KVOp {
	marker := client.KVPut(batchNamespace, b.name+"/job/"+id, json.RawMessage("true"))
	step := client.KVIncr(batchNamespace, b.leftKey(), -1)
	step.Min, step.Max = least, most

	writes := []client.KVOp{marker.IfAbsent().OrRollback().WithTTL(ttl), step.OrRollback().WithTTL(ttl)}
	if ack.Status == client.DeadLetter {
		writes = append(writes, client.KVIncr(batchNamespace, b.failedKey(), 1).WithTTL(ttl))
	}
	return writes
}

// followUp sets or replaces the batch's timer.
func (b *Batch) followUp(delay time.Duration, timedOut bool) []client.TimerOp {
	payload, _ := client.JSONCodec[BatchEnd]{}.Encode(BatchEnd{Batch: b.name, TimedOut: timedOut}) // cannot fail
	item := client.Item{Queue: b.followUpQueue, Payload: payload}
	return []client.TimerOp{client.TimerAfter("batch:"+b.name, delay, item)}
}

func (b *Batch) exists(ctx context.Context) bool {
	left, err := b.read(ctx, b.leftKey())
	return err == nil && left.Found
}

func (b *Batch) read(ctx context.Context, key string) (client.KVResult, error) {
	results, err := b.client.KV(ctx, client.KVGet(batchNamespace, key))
	if err != nil {
		return client.KVResult{}, err
	}
	return results[0], nil
}

func (b *Batch) leftKey() string   { return b.name + "/left" }
func (b *Batch) failedKey() string { return b.name + "/failed" }

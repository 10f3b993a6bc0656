package worker

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/internal/domain/retryqueue"
)

const (
	// progressEvery bounds the finished work that a crash repeats.
	progressEvery       = time.Second
	unknownVersionDelay = 5 * time.Second
	maxDelay            = 24 * time.Hour
	maxErrorBytes       = 4096
)

// partition is one partition's share of a lease.
type partition struct {
	*worker
	answer *client.PopAnswer
	// messages are not acknowledged yet. The first done of them are finished.
	messages []client.Message
	done     int
	// singly is set after a batch has failed.
	singly bool
	// trimmed is set if the last message is a placeholder; see trim.
	trimmed bool
	// abandoned, if not nil, is closed when a handler that ignored its context returns.
	abandoned <-chan struct{}
}

func (p *partition) process(ctx context.Context) {
	select {
	case p.running <- struct{}{}:
		defer p.vacate(p.running)
	case <-p.stopping: // the first step hands the messages back
	}

	if len(p.running) == p.Concurrency {
		p.noHint.Store(true)
	}

	began := time.Now()
	for i := range p.messages {
		p.messages[i].DeliveryAttempt += p.failures(&p.messages[i])
	}
	for acked := time.Now(); p.done < len(p.messages); {
		// The last finished message stays back. Sent with a later failure, it restarts the broker's count of failures.
		if p.done > 1 && time.Since(acked) > progressEvery && p.canAckTwice(p.done-1) {
			if !p.acknowledge(ctx, p.done-1, client.Ack{Status: client.Completed}) {
				return
			}
			acked = time.Now()
		}
		if err := p.step(ctx); err != nil && !p.fail(ctx, err) {
			return
		}
		if p.done < len(p.messages) {
			p.hintAtConcurrency(ctx, began)
		}
	}
	if p.done > 0 {
		p.acknowledge(ctx, p.done, client.Ack{Status: client.Completed})
	}
}

// vacate frees the partition's slot in a semaphore as soon as none of its handlers is running.
func (p *partition) vacate(slots <-chan struct{}) {
	abandoned := p.abandoned
	if abandoned == nil {
		<-slots
		return
	}

	go func() {
		<-abandoned
		<-slots
	}()
}

// step calls one handler. An error is that of the first unfinished message.
func (p *partition) step(ctx context.Context) error {
	if p.isStopping() {
		return Snooze(0)
	}

	rest := p.messages[p.done:]
	if p.trimmed {
		rest = rest[:len(rest)-1]
	}
	if len(rest) == 0 {
		return Snooze(0)
	}

	h, known := p.handlerFor(&rest[0])
	if !known {
		p.Logger.ErrorContext(ctx, "no handler for this schema version; the partition waits", "schemaVersion", rest[0].SchemaVersion, "partition", rest[0].Partition)
		return Snooze(unknownVersionDelay)
	}
	n := 1
	for h.batch && !p.singly && n < len(rest) && rest[n].SchemaVersion == rest[0].SchemaVersion {
		n++
	}
	err := ctx.Err()
	if err == nil {
		var abandoned <-chan struct{}
		abandoned, err = p.invoke(ctx, h, rest[:n])
		if abandoned != nil {
			p.abandoned = abandoned
		}
	}
	switch v, _ := errors.AsType[verdict](err); {
	case err == nil:
		p.done += n
	case ctx.Err() != nil: // the message is not at fault
		return Snooze(0)
	case n > 1 && v.status != client.Retry && v.status != client.AckFailed:
		p.singly = true
		return nil
	}
	return err
}

// fail settles the first unfinished message and reports whether the lease continues.
func (p *partition) fail(ctx context.Context, err error) bool {
	m := &p.messages[p.done]
	v, chosen := errors.AsType[verdict](err)
	if !chosen {
		v = p.failure(err, m.DeliveryAttempt)
	}
	if v.delay = min(max(v.delay, 0), maxDelay); v.status != client.Retry {
		p.Logger.WarnContext(ctx, "handler failed", "partition", m.Partition, "transactionId", m.TransactionID, "attempt", m.DeliveryAttempt, "error", err)
	}
	if v.status == client.AckFailed && p.SetAside > 0 {
		if p.failures(m) >= p.SetAside {
			v.status = client.DeadLetter
		} else if err := p.setAside(ctx, p.asideDelay(ctx, v, m)); err == nil {
			return true
		} else if errors.Is(err, client.ErrOutcomeUnknown) && !p.canAckTwice(p.done+1) {
			return false // the lease expires instead
		}
	}
	p.acknowledge(ctx, p.done+1, client.Ack{
		Status: v.status, Error: shortenError(err.Error()), DelayMs: new(v.delay.Milliseconds()), Sequential: true,
		PreferQueueBackoff: v.isDefault,
	})
	return false
}

// failures returns how often the message has been set aside.
func (p *partition) failures(m *client.Message) int {
	if p.answer.Queue == p.Queue {
		return 0
	}
	n, _ := strconv.Atoi(m.Headers[retryqueue.FailuresHeader])
	return n
}

// setAside completes the message and schedules a copy in one transaction.
func (p *partition) setAside(ctx context.Context, delay time.Duration) error {
	m := &p.messages[p.done]
	retry := m.Item(p.RetryQueue())
	retry.Partition, retry.TransactionID = m.Partition, m.TransactionID
	client.WithHeader(retryqueue.FailuresHeader, strconv.Itoa(p.failures(m)+1))(&retry)
	_, err := p.client.Transact(ctx, client.Transaction{
		Group: p.Group, Ack: p.acksFor(p.done+1, client.Ack{Status: client.Completed}), Timers: []client.TimerOp{client.TimerAfter(uuid.NewString(), delay, retry)},
	})
	if err != nil {
		p.Logger.WarnContext(ctx, "cannot set the message aside; retrying it in place", "error", err)
		return err
	}
	p.messages, p.done = p.messages[p.done+1:], 0
	return nil
}

// canAckTwice reports whether a second ack of the first n messages is harmless. If a later message of the lease has
// the same transaction ID, the second ack finds that one and completes everything before it. A trimmed partition no
// longer knows its later messages.
func (p *partition) canAckTwice(n int) bool {
	id := p.messages[n-1].TransactionID
	repeats := slices.ContainsFunc(p.messages[n:], func(m client.Message) bool { return m.TransactionID == id })
	return !repeats && !p.trimmed
}

// acksFor returns acks that complete the first n-1 messages and give the last one the outcome. An ack finds the first message with its
// transaction ID, so earlier messages with the same ID need their own.
func (p *partition) acksFor(n int, outcome client.Ack) (acks []client.Ack) {
	last, previous := p.messages[n-1].TransactionID, p.messages[n-1].TransactionID
	if n > 1 && outcome.Status != client.Completed {
		previous = p.messages[n-2].TransactionID
	}
	for i := range n {
		if id := p.messages[i].TransactionID; id == last || id == previous {
			acks = append(acks, p.answer.Ack(p.messages[i]))
		}
	}
	ack := &acks[len(acks)-1]
	ack.Status, ack.Error, ack.DelayMs, ack.Sequential = outcome.Status, outcome.Error, outcome.DelayMs, outcome.Sequential
	ack.PreferQueueBackoff = outcome.PreferQueueBackoff
	return acks
}

func (p *partition) acknowledge(ctx context.Context, n int, outcome client.Ack) bool {
	err := p.acks.send(p.acksFor(n, outcome))
	if err != nil {
		p.Logger.WarnContext(ctx, "ack failed; the messages may be delivered again", "partition", p.messages[0].Partition, "error", err)
	}
	p.messages, p.done = p.messages[n:], p.done-n
	return err == nil
}

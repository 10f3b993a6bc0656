package spool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"waggle/broker"
	"waggle/fault"
	spoolstore "waggle/feature/spool/store"
	"waggle/pg"
)

// refuseAfter is how long an unexplained error is retried before the messages that cause it are set aside.
const refuseAfter = 30 * time.Second

// batch holds messages and their numbers in the file.
type batch struct {
	messages []broker.Accepted
	numbers  []int
}

func (b batch) slice(from, to int) batch { return batch{b.messages[from:to], b.numbers[from:to]} }

// store stores the messages that are still missing. It finds refused messages by bisection.
func (p *pass) store(ctx context.Context, b batch) error {
	b = p.missing(b)
	n := len(b.messages)
	if n == 0 {
		return nil
	}
	if n <= 2*batchMessages {
		err := p.commit(ctx, b)
		if err == nil || !p.isRefusal(ctx, err) {
			return err
		}
		if m := &b.messages[0]; n == 1 {
			p.refused[targetOf(m.Tenant, &m.PushItem)] = true
			p.problem = cmp.Or(p.problem, p.spool.refusal(m.Queue, broker.CauseOf(err)))
			return nil
		}
	}
	if err := p.store(ctx, b.slice(0, n/2)); err != nil {
		return err
	}
	return p.store(ctx, b.slice(n/2, n))
}

// refusal is the reason to keep a file whose messages a queue, or in a section a source, has refused.
func (s *Spool) refusal(name string, cause fault.Cause) error {
	if s != s.root {
		return fmt.Errorf("source %q refused messages: %w", name, cause)
	}
	return fmt.Errorf("queue %q refused messages: %w", name, cause)
}

// missing removes stored and refused messages, in place.
func (p *pass) missing(b batch) batch {
	n := 0
	for i, number := range b.numbers {
		if m := &b.messages[i]; !p.stored.has(number) && !p.refused[targetOf(m.Tenant, &m.PushItem)] {
			b.messages[n], b.numbers[n] = *m, number
			n++
		}
	}
	return b.slice(0, n)
}

func (p *pass) commit(ctx context.Context, b batch) error {
	if ctx.Err() != nil || p.spool.paused() {
		return errPaused
	}
	next := p.stored.with(b.numbers)
	messages := b.messages
	if p.spool != p.spool.root && len(messages) > 0 {
		// The sink ignores what it has stored before, so the checkpoint can follow in a transaction of its own.
		if err := p.spool.sink(pg.FailFast(ctx), messages); err != nil {
			return sinkError{err}
		}
		messages = nil
	}

	err := p.spool.Append(pg.FailFast(ctx), broker.AppendRequest{
		Messages:        messages,
		IgnoreSizeLimit: true,
		RecordPlaces:    true,
		Claim: func(_ context.Context, tx *pg.BundleTx) error {
			return spoolstore.AdvanceSpool(ctx, tx, p.header.id, p.stored.String(), next.String())
		},
	})
	if errors.Is(err, spoolstore.ErrCheckpointChanged) { // usually a peer is replaying the same file
		return errPaused
	}
	if err == nil {
		p.stored = next
	}
	return err
}

// isRefusal reports whether the messages cause the error, and not the state of the database.
func (p *pass) isRefusal(ctx context.Context, err error) bool {
	if errors.Is(err, errPaused) {
		return false
	}
	if reason := broker.CauseOf(err).Reason; reason != fault.DatabaseError && reason != fault.Internal {
		return !fault.Retryable(reason)
	}
	if p.failingSince.IsZero() {
		p.failingSince = time.Now()
	}
	return time.Since(p.failingSince) > refuseAfter && p.commit(ctx, batch{}) == nil
}

package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"waggle/broker/internal/options"
	"waggle/fault"
	"waggle/internal/domain/ineffective"
	"waggle/internal/domain/queuesize"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// admitSizeLimit refuses a limit while brokers that would ignore it may run.
func (b *Broker) admitSizeLimit(ctx context.Context, sent map[string]any) error {
	if !options.SetsLimit(sent) {
		return nil
	}

	err := b.db.RequireStep(ctx, migration.Teams)
	if errors.Is(err, pg.ErrNotFinalized) {
		return optionNotFinalizedError("maxBytes")
	}
	return err
}

// The leader marks a full queue in its options (internal/feature/sizelimit). Every append checks the queue's version,
// so it finds the marker without a statement of its own. A refusal sends nothing that would find the marker gone, so
// a cached queue that has one expires.

// fullCacheAge is how long a broker refuses messages before it reads the queue again.
const fullCacheAge = time.Second

// QueuesFullError means that Append stored nothing, because queues have reached their maxBytes.
type QueuesFullError struct {
	// Queues has each of them once.
	Queues []pg.QueueName
	cause  fault.Cause
}

// Error describes one of the queues.
func (e *QueuesFullError) Error() string { return e.cause.Error() }

// Unwrap returns the fault.Cause.
func (e *QueuesFullError) Unwrap() error { return e.cause }

func (q *queue) full() bool { return q.options.MaxBytes > 0 && q.options.Size().Full() }

func (q *queue) fullCause() fault.Cause {
	const format = "queue %.100q is full (queue_full): it has reached its maxBytes of %s; send again once retention " +
		"has made room, or raise the limit. `waggle why QUEUE` shows what holds retention back"
	detail := fmt.Sprintf(format, q.name, queuesize.Format(q.options.MaxBytes))
	return fault.Cause{Reason: fault.QueueFull, Detail: detail}
}

// expireFull evicts a queue that was full too long ago, and reports whether the caller must read it again.
func (b *Broker) expireFull(q *queue) bool {
	if !q.full() || time.Since(q.readAt) < fullCacheAge {
		return false
	}
	b.catalog.outdated(q)
	return true
}

// checkRoom refuses a full queue. It returns outdated if the caller must read the queue again.
func (b *Broker) checkRoom(q *queue, outdated error) error {
	switch {
	case b.expireFull(q):
		return outdated
	case q.full():
		return q.fullCause()
	}
	return nil
}

// refuseIfFull fails the groups that would add to a full queue. A retry of what is stored still gets its duplicates.
func (p *part) refuseIfFull(l *lane) {
	if !p.queue.full() {
		return
	}

	p.groups = slices.DeleteFunc(p.groups, func(g *pushGroup) bool {
		var check windowCheck
		check.compare(l, p, g)
		if g.produced == nil && len(check.duplicates) == len(g.records) {
			return false
		}
		g.fail(p.queue.fullCause())
		return true
	})
}

// refuseIfFull fails a bundle that would add to a full queue. A bundle that also acknowledges messages of that queue
// passes, because its consumers could otherwise never drain it.
func (u *bundle) refuseIfFull() error {
	if u.ignoreSizeLimit {
		return nil
	}

	var full []*queue
	for _, p := range u.parts {
		if len(p.records) > 0 && p.queue.full() {
			full = append(full, p.queue)
		}
	}
	for _, lookup := range u.delayed {
		full = append(full, lookup.fullQueues()...)
	}
	full = slices.DeleteFunc(full, u.acknowledges)
	if len(full) == 0 {
		return nil
	}

	refusal := &QueuesFullError{cause: full[0].fullCause()}
	expired := false
	for _, q := range full {
		expired = u.b.expireFull(q) || expired
		if name := (pg.QueueName{Tenant: q.tenant, Name: q.name}); !slices.Contains(refusal.Queues, name) {
			refusal.Queues = append(refusal.Queues, name)
		}
	}
	if expired && u.lastError == nil {
		return errAgain
	}
	return refusal
}

func (u *bundle) acknowledges(q *queue) bool {
	return slices.ContainsFunc(u.sets, func(s *bundleSet) bool { return s.queue.id == q.id })
}

// delayedPushes returns the lookups of the riders that schedule pushes.
func (t *Transaction) delayedPushes() (lookups []*IDLookup) {
	for _, rider := range t.Riders {
		if delayed, ok := rider.(interface{ Lookup() *IDLookup }); ok {
			lookups = append(lookups, delayed.Lookup())
		}
	}
	return lookups
}

// CheckRoom returns a fault.QueueFull if the lookup has new items for a full queue.
func (l *IDLookup) CheckRoom() error {
	if full := l.fullQueues(); len(full) > 0 {
		return full[0].fullCause()
	}
	return nil
}

func (l *IDLookup) fullQueues() (full []*queue) {
	for _, g := range l.groups {
		if g.queue.full() && len(g.check.duplicates) < len(g.records) {
			full = append(full, g.queue)
		}
	}
	return full
}

// optionWarnings describes the options that have no effect after a change.
func optionWarnings(before []byte, after *options.Options, sent map[string]any) []string {
	warnings := ineffective.QueueOptions(after.Echo(), sent)

	old, _ := options.Parse(before) // unreadable options had no limit
	if _, named := sent["maxBytes"]; !named && old.MaxBytes > 0 && after.MaxBytes == 0 {
		warnings = append(warnings, "mode replace has removed the size limit: set maxBytes="+
			queuesize.Exact(old.MaxBytes)+" to keep it")
	}
	return warnings
}

package host

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"waggle/client/worker"
)

const (
	// backoffSteps is the number of attempts after which the delay no longer grows.
	backoffSteps = 10
	// maxRetryErrors bounds the messages whose errors a destination keeps for its status.
	maxRetryErrors = 256
	// retryErrorMargin is how long a due message may wait for a handler before its error leaves the status.
	retryErrorMargin = 5 * time.Second
)

// deliverOnce serves key and message delivery. It makes one attempt, and leaves the count and the delay to the
// database, so that they survive a restart and a waiting message holds no memory.
func (d *destination) deliverOnce(ctx context.Context, m worker.Message[json.RawMessage]) error {
	err := d.attempt(ctx, &m.Message, m.DeliveryAttempt)

	switch {
	case err == nil:
		d.retries.remove(m.ID)
		d.report(1, nil)
		return nil
	case ctx.Err() != nil:
		return err // the worker hands the message back
	case d.isFinal(err, m.DeliveryAttempt):
		d.retries.remove(m.ID)
		return d.deadLetter(err)
	}

	delay := max(delayAfter(m.DeliveryAttempt), requestedDelay(err))
	d.retries.add(d.entry, m.ID, err, delay+d.config.Timeout()+retryErrorMargin)
	return retryLater{reason: d.file.Mask(err), snooze: worker.Snooze(delay)}
}

// delayAfter returns the back-off after a failed attempt, counted from 1.
func delayAfter(attempt int) time.Duration {
	delays := backoff.Start()
	for range min(attempt, backoffSteps) - 1 {
		delays.Next()
	}
	return delays.Next()
}

// retryLater is a snooze, to which the queue's retryLimit does not apply. Its text becomes the message's last error.
type retryLater struct {
	reason string
	snooze error
}

func (e retryLater) Error() string { return e.reason }

func (e retryLater) Unwrap() error { return e.snooze }

// retryErrors keeps the errors of messages that wait for a retry in the status. An error also expires, because the
// retry may go to another broker.
type retryErrors struct {
	mu        sync.Mutex // guards byMessage
	byMessage map[string]retryError
}

type retryError struct {
	shown   *failure
	expires time.Time
}

// add shows the error of a message for the given time, in place of its previous one.
func (r *retryErrors) add(e *entry, messageID string, err error, lifetime time.Duration) {
	added := retryError{shown: e.newFailure(), expires: time.Now().Add(lifetime)}
	added.shown.set(err)
	added.shown.clearAfter(lifetime)

	r.mu.Lock()
	defer r.mu.Unlock()

	r.removeLocked(messageID)
	if len(r.byMessage) >= maxRetryErrors {
		r.removeLocked(r.firstToExpire())
	}
	if r.byMessage == nil {
		r.byMessage = map[string]retryError{}
	}
	r.byMessage[messageID] = added
}

func (r *retryErrors) remove(messageID string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.removeLocked(messageID)
}

func (r *retryErrors) removeLocked(messageID string) {
	if kept, found := r.byMessage[messageID]; found {
		kept.shown.clear()
		delete(r.byMessage, messageID)
	}
}

func (r *retryErrors) firstToExpire() (messageID string) {
	var earliest time.Time
	for id, kept := range r.byMessage {
		if earliest.IsZero() || kept.expires.Before(earliest) {
			messageID, earliest = id, kept.expires
		}
	}
	return messageID
}

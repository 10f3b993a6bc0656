package worker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"waggle/client"
	"waggle/client/internal/winddown"
	"waggle/fault"
	"waggle/internal/lib/retry"
)

const (
	pollTimeout = winddown.Poll
	// minEmptyPoll paces the pops if a proxy or a stopping broker responds without waiting.
	minEmptyPoll = 100 * time.Millisecond
)

var popBackoff = retry.Policy{Initial: 100 * time.Millisecond, Max: 5 * time.Second, Jitter: 0.3}

// consume keeps up to Concurrency partitions leased until ctx ends. work is the parent of the handlers' contexts.
func (w *worker) consume(ctx, work context.Context, pop client.PopRequest) error {
	var leases sync.WaitGroup
	defer leases.Wait()
	held := make(chan struct{}, w.Concurrency)
	backoff := popBackoff.Start()
	// averageSize is that of the previous response's messages. It avoids leasing messages that trim would drop.
	averageSize := 1

	for ctx.Err() == nil {
		select {
		case held <- struct{}{}: // waits for a free slot
			<-held
		case <-ctx.Done():
			return nil
		}

		allowance := w.budget.await(ctx)
		if ctx.Err() != nil {
			break
		}

		pop.Partitions = cap(held) - len(held)
		pop.MaxBytes = allowance
		pop.Batch = min(max(allowance/averageSize, 1), w.Batch)
		sent := time.Now()
		answer, err := w.pop(ctx, work, pop)

		switch {
		case isPermanent(err):
			return fmt.Errorf("pop from %q: %w", pop.Queue, err)
		case err != nil:
			w.logPopFailure(ctx, err)
			_ = backoff.Wait(ctx)
		case answer == nil || len(answer.Messages) == 0:
			_ = retry.Sleep(ctx, minEmptyPoll-time.Since(sent))
		default:
			backoff.Reset()
			averageSize = totalSize(answer.Messages) / len(answer.Messages)
			w.start(work, answer, allowance, held, &leases)
		}
	}
	return nil
}

// pop makes a pop that carries no acks, so that a stop need not wait for a broker that does not respond.
func (w *worker) pop(stop, work context.Context, request client.PopRequest) (*client.PopAnswer, error) {
	ctx, end := winddown.Begin(work, stop)
	defer end()

	if request.Queue == w.Queue { // the retry queue has no filter
		ctx = w.filterHint.Attach(ctx)
	}
	answer, err := w.client.Pop(ctx, request)
	if err != nil || answer == nil || len(answer.Messages) == 0 || winddown.LeaseAge(ctx) < w.Lease*3/4 {
		return answer, err
	}

	// The response was held up, as in a paused process. The first renewal would be too late.
	renewal, err := w.client.Extend(ctx, answer.LeaseID, w.Lease)
	if err != nil || !renewal.Success {
		return nil, err
	}
	return answer, nil
}

// start charges a response to the budget and the slots, and processes it in the background.
func (w *worker) start(
	work context.Context, answer *client.PopAnswer, allowance int, held chan struct{}, leases *sync.WaitGroup,
) {
	kept := trim(answer, allowance)
	release := w.budget.charge(answer.Messages)
	partitions := w.split(answer, kept)
	for range partitions {
		held <- struct{}{}
	}

	leases.Go(func() {
		defer release()
		w.serve(work, answer.LeaseID, partitions, held)
	})
}

// isPermanent reports whether a pop failed in a way that only a change of configuration can end.
func isPermanent(err error) bool {
	switch {
	case errors.Is(err, client.ErrClosed), errors.Is(err, client.ErrDeliveryMismatch):
		return true
	case errors.Is(err, client.ErrUnavailable), errors.Is(err, client.ErrTokenExpired):
		return false
	case errors.Is(err, client.ErrForbidden):
		return client.CauseOf(err).Reason != fault.TenantLimit
	}
	return errors.Is(err, client.ErrInvalid) || errors.Is(err, client.ErrUnauthorized)
}

func (w *worker) logPopFailure(ctx context.Context, err error) {
	switch {
	case ctx.Err() != nil:
	case errors.Is(err, client.ErrTokenExpired):
		w.Logger.ErrorContext(ctx, "the token has expired; retrying; set or check client.Config.RefreshToken",
			"error", err)
	default:
		w.Logger.WarnContext(ctx, "pop failed; retrying", "error", err)
	}
}

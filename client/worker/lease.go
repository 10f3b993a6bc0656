package worker

import (
	"context"
	"sync"
	"time"

	"waggle/client"
	"waggle/internal/lib/retry"
)

// split returns the partitions of a response. The messages after the first kept ones are placeholders.
func (w *worker) split(answer *client.PopAnswer, kept int) (partitions []*partition) {
	for rest := answer.Messages; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].PartitionID == rest[0].PartitionID {
			n++
		}

		kept -= n
		partitions = append(partitions, &partition{worker: w, answer: answer, messages: rest[:n], trimmed: kept < 0})
		rest = rest[n:]
	}
	return partitions
}

// serve processes the partitions of one lease and renews it meanwhile. Each partition frees a slot in held when it ends.
func (w *worker) serve(work context.Context, lease string, partitions []*partition, held <-chan struct{}) {
	ctx, end := context.WithCancelCause(withReporter(work, dropping{w}))
	extend := func() (client.Extension, error) { return w.client.Extend(ctx, lease, w.Lease) }

	var renewing, processing sync.WaitGroup
	renewing.Go(func() { w.renew(ctx, renewable{received: time.Now(), extend: extend, end: end}) })
	for _, p := range partitions {
		processing.Go(func() {
			defer p.vacate(held)
			p.process(ctx)
		})
	}
	processing.Wait()
	end(nil)
	renewing.Wait()
}

// renewable is what renew needs of a lease.
type renewable struct {
	received time.Time
	extend   func() (client.Extension, error)
	end      context.CancelCauseFunc
	// early, if not nil, asks for a renewal before one is due.
	early <-chan struct{}
}

// renew gives the lease up shortly before it can expire, if no broker confirms an extension.
func (w *worker) renew(ctx context.Context, lease renewable) {
	trusted := w.Lease - w.Lease/10
	expiry := time.AfterFunc(trusted-time.Since(lease.received), func() { lease.end(client.ErrLeaseLost) })
	defer expiry.Stop()

	var sent time.Time
	for due := lease.received.Add(w.Lease / 4); lease.await(ctx, due, sent); due = time.Now().Add(w.Lease / 4) {
		sent = time.Now()
		if extension, err := lease.extend(); extension.Success {
			expiry.Reset(trusted - time.Since(sent))
		} else if err == nil {
			lease.end(client.ErrLeaseLost)
		} else if ctx.Err() == nil {
			w.Logger.WarnContext(ctx, "lease not renewed; retrying", "error", err)
		}
	}
}

// await waits for the time of the next renewal, and reports whether the lease still lasts.
func (l renewable) await(ctx context.Context, due, previous time.Time) bool {
	if delay := time.Until(due); delay > 0 {
		select {
		case <-ctx.Done():
		case <-time.After(delay):
		case <-l.early:
			_ = retry.Sleep(ctx, min(time.Until(due), earlyRenewalGap-time.Since(previous)))
		}
	}
	return ctx.Err() == nil
}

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
	ctx, end := context.WithCancelCause(work)
	var renewing, processing sync.WaitGroup
	renewing.Go(func() { w.renew(ctx, lease, time.Now(), end) })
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

// renew gives the lease up shortly before it can expire, if no broker confirms an extension.
func (w *worker) renew(ctx context.Context, lease string, received time.Time, end context.CancelCauseFunc) {
	trusted := w.Lease - w.Lease/10
	expiry := time.AfterFunc(trusted-time.Since(received), func() { end(client.ErrLeaseLost) })
	defer expiry.Stop()

	for delay := w.Lease/4 - time.Since(received); retry.Sleep(ctx, delay) == nil; delay = w.Lease / 4 {
		sent := time.Now()
		if extension, err := w.client.Extend(ctx, lease, w.Lease); extension.Success {
			expiry.Reset(trusted - time.Since(sent))
		} else if err == nil {
			end(client.ErrLeaseLost)
		} else if ctx.Err() == nil {
			w.Logger.WarnContext(ctx, "lease not renewed; retrying", "error", err)
		}
	}
}

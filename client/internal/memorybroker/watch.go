package memorybroker

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
)

type watchRequest struct {
	IdempotencyKey string
	Names          []string
	WaitMs         int64
}

func (b *Broker) serveWatch(r *http.Request) (any, error) {
	var request watchRequest
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		return nil, err
	}
	j := b.byID[request.IdempotencyKey]
	if j == nil {
		return nil, errNotFound
	}
	waits, err := j.waitsNamed(request.Names)
	if err != nil {
		return nil, err
	}

	if request.WaitMs > 0 && len(waits) > 0 {
		b.watch(r.Context(), waits, time.Duration(request.WaitMs)*time.Millisecond)
	}
	return b.summarize(waits), nil
}

// watch returns when one of the waits is over. A step runs beside them, in real time, so the clock must not skip ahead.
// It moves only once the first deadline, or the timeout, has really passed.
func (b *Broker) watch(ctx context.Context, waits []*step, timeout time.Duration) {
	until := min(b.now+timeout, slices.MinFunc(waits, byDeadline).deadline)
	limited, cancel := context.WithTimeout(ctx, until-b.now)
	defer cancel()

	awaitsChild := slices.ContainsFunc(waits, func(s *step) bool { return s.Kind == stepinfo.KindRun })
	for limited.Err() == nil {
		if slices.ContainsFunc(waits, b.isOver) {
			return
		}

		if j := b.next(); awaitsChild && j != nil && b.startOf(j) <= b.now {
			b.deliver(j, callersOf(ctx))
		} else {
			b.awaitChange(limited)
		}
	}
	if ctx.Err() == nil {
		b.now = max(b.now, until)
	}
}

func (b *Broker) summarize(waits []*step) (summary client.JobWaits) {
	slices.SortStableFunc(waits, func(x, y *step) int {
		first, _ := b.overSince(x)
		second, _ := b.overSince(y)
		return cmp.Or(cmp.Compare(first, second), cmp.Compare(x.firstMessage(), y.firstMessage()))
	})

	for _, s := range waits {
		if b.isOver(s) {
			summary.Over = append(summary.Over, s.Name)
		}
		if b.flows[s.Flow] != nil {
			summary.Started = append(summary.Started, s.Name)
		}
	}
	return summary
}

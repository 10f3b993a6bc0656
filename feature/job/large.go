package job

import (
	"context"

	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
)

// MaxLargeBytes bounds the large results, steps, signals and messages that the requests of one broker hold together.
const MaxLargeBytes = 2 * stepinfo.MaxBytes

// ReserveLarge waits for room among those, and keeps it until the request's context ends. A client that is slow to take
// its response keeps it for a bounded time.
func (s *Service) ReserveLarge(request context.Context, bytes int64) error {
	waiting, cancel := context.WithTimeout(request, requestTimeout)
	defer cancel()
	if err := s.LargeReads.Acquire(waiting, bytes); err != nil {
		return err
	}

	holding, stop := context.WithTimeout(request, requestTimeout)
	context.AfterFunc(holding, func() {
		stop()
		s.LargeReads.Release(bytes)
	})
	return nil
}

// addLargeResult loads the result that a status has left out, if the wait asks for that.
func (s *Service) addLargeResult(ctx, request context.Context, job located, wait Wait, status *Status) error {
	if !wait.LargeResult || !status.ResultOmitted {
		return nil
	}
	if err := s.ReserveLarge(request, jobinfo.MaxResultBytes); err != nil {
		return err
	}

	whole := Status{State: jobinfo.Settled}
	err := s.addHistory(ctx, job.Place, &whole, true)
	status.Result, status.ResultOmitted = whole.Result, false
	return err
}

// Package job cancels single jobs and reports their status.
//
// A job is a message as one consumer group with key or message delivery sees it. This package finds the job that a
// client names: as a timer while it is delayed, then in the log, and after retention in the group's history. The
// group's rounds decide its state and write its history; see broker/internal/delivery.
package job

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"golang.org/x/sync/semaphore"

	"waggle/feature"
	"waggle/feature/job/store"
	"waggle/feature/timer"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

const (
	// requestTimeout bounds a request, apart from its wait.
	requestTimeout = 15 * time.Second
	// maxSearches bounds the connections that searches by transaction ID take. One can read a whole partition.
	maxSearches = 2
)

// The refusals of requests.
var (
	ErrNoMessage = feature.Refuse(http.StatusNotFound, "message_not_found",
		"the queue has no such message: it may have expired, or still be in a spool")
	// ErrDeleted has a code of its own, because the handles of spooled jobs retry after ErrNoMessage.
	ErrDeleted = feature.Refuse(http.StatusNotFound, "message_deleted",
		"the job was deleted with its queue or partition; submit it again if it is still needed")
	ErrNoGroup = feature.Refuse(http.StatusNotFound, "group_not_found",
		"the queue has no such consumer group with key or message delivery yet: "+
			"start its worker, or run `waggle group configure` with --delivery and --from beginning")
	ErrByPartition = feature.Refuse(http.StatusConflict, "delivery_mismatch",
		"the consumer group uses partition delivery, which does not track single jobs: use key or message delivery")
	ErrTooManyWaits = feature.Refuse(http.StatusTooManyRequests, "too_many_waits",
		"too many requests are waiting for jobs on this broker: retry later, or ask without wait")
)

// Service is one broker's access to jobs. It is safe for concurrent use.
type Service struct {
	// Timeline, if it is set before the first request, returns the steps that Describe shows.
	Timeline func(context.Context, Name, jobinfo.Place) ([]stepinfo.Step, error)

	env      feature.Env
	timers   *timer.Service
	searches *semaphore.Weighted
	waits    atomic.Int64
	polls    pollTiming
	// LargeReads bounds the bytes of the large values that requests hold. ReserveLarge takes from it.
	LargeReads *semaphore.Weighted
}

// New returns a service that cancels delayed jobs among the timers.
func New(env feature.Env, timers *timer.Service) *Service {
	s := &Service{env: env, timers: timers, searches: semaphore.NewWeighted(maxSearches), polls: defaultPolls}
	s.LargeReads = semaphore.NewWeighted(MaxLargeBytes)
	promauto.With(env.Registerer).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "waggle_status_waits", Help: "Requests that wait for a job to be settled.",
	}, func() float64 { return float64(s.waits.Load()) })
	return s
}

// Cancel keeps a job from being delivered again. It returns Cancelled, Cancelling or Settled.
func (s *Service) Cancel(ctx context.Context, name Name) (jobinfo.State, error) {
	return s.cancel(ctx, name, "")
}

// cancel refuses the jobs of other subjects, unless the owner is empty.
func (s *Service) cancel(ctx context.Context, name Name, owner string) (_ jobinfo.State, err error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()

	details := audit.Values{"id": name.ID, "offset": name.Offset, "transactionId": name.TransactionID}
	if name.ID == nil && name.Key == nil {
		details["partition"] = name.Partition
	}
	ctx, work := audit.Begin(ctx, audit.Change{
		Tenant: name.Tenant, Action: "job.cancel", Queue: name.Queue, Target: name.Group, Details: details,
	})
	defer func() { work.End(ctx, err) }()

	for {
		job, err := s.findLatest(ctx, name)
		if err == nil && owner != "" {
			err = s.checkOwner(ctx, name, job, owner)
		}
		if errors.Is(err, errMoved) {
			continue
		}
		if err != nil {
			return "", err
		}
		if job.timer == nil {
			state, err := s.env.Broker.CancelJob(ctx, job.Place)
			return state, refusal(state, err)
		}
		if job.timer.State == jobinfo.Cancelled {
			return jobinfo.Cancelled, nil
		}
		if job.timerID == nil {
			return jobinfo.Settled, nil
		}

		deleted, err := store.CancelTimer(ctx, s.env.DB, name.Tenant, name.Queue, job.timerKey, *job.timerID)
		if err != nil {
			return "", err
		}
		if deleted { // otherwise it has just fired or been replaced
			s.timers.NoteCancelled(name.Tenant, 1)
			return jobinfo.Cancelled, nil
		}
	}
}

// refusal returns the error that a round's answer stands for.
func refusal(state jobinfo.State, err error) error {
	switch {
	case errors.Is(err, pg.ErrNoGroup):
		return ErrNoGroup
	case err == nil && state == "":
		return ErrNoMessage
	default:
		return err
	}
}

// Expire is a batch of the leader job that deletes old history and cancellations.
func (s *Service) Expire(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	rows, more, err = store.Expire(ctx, fenced)
	if err != nil {
		return rows, more, err
	}

	endings, moreEndings, err := store.ExpireEndings(ctx, fenced)
	rows, more = rows+endings, more || moreEndings
	if err != nil || !s.env.DB.HasStep(migration.ReplayedJobs) {
		return rows, more, err
	}

	copies, moreCopies, err := store.ExpireCopies(ctx, fenced)
	return rows + copies, more || moreCopies, err
}

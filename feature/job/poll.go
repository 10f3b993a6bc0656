package job

import (
	"context"
	"time"

	"waggle/internal/domain/jobinfo"
)

// pollTiming says how soon a wait notices what another broker has done. This broker's acks end it at once.
type pollTiming struct {
	// A wait polls at intervals that double from first to last. It does so at multiples of the interval, so that the
	// waits of one group share their rounds.
	first, last time.Duration
	// timer is the longest interval for a delayed job, whose polls are not shared.
	timer time.Duration
}

var defaultPolls = pollTiming{first: 16 * time.Millisecond, last: 256 * time.Millisecond, timer: 2 * time.Second}

// pause returns the time until the next poll. A delayed job is polled most often around its due time.
func (t pollTiming) pause(standing jobinfo.Standing, interval time.Duration, now time.Time) time.Duration {
	if standing.State == jobinfo.Delayed {
		return min(max(standing.Due.Sub(now).Abs(), t.first), t.timer)
	}
	return now.Truncate(interval).Add(interval).Sub(now)
}

// poll finds the job, unless it has a partition already.
func (s *Service) poll(
	ctx context.Context, name Name, job located, wait Wait,
) (_ located, standing jobinfo.Standing, err error) {
	end := time.Now().Add(wait.For)
	var fetchedAt time.Time
	var settled chan struct{}
	stopWatching := func() {}
	defer func() { stopWatching() }()

	for interval := s.polls.first; ; interval = min(2*interval, s.polls.last) {
		if job.Partition == 0 {
			if job, err = s.find(ctx, name); err != nil {
				return job, standing, err
			}
		}
		// The watch precedes the inspection, so that no ack falls between them.
		if settled == nil && job.timer == nil && wait.For > 0 {
			settled = make(chan struct{}, 1)
			stopWatching = s.env.Broker.WatchJob(job.Place, settled)
		}

		wasUnfinished := standing.State != ""
		standing, err = s.inspect(ctx, job)
		if wasUnfinished && s.wasDeleted(ctx, job, err) {
			return job, jobinfo.Standing{State: jobinfo.Dropped, Reason: jobinfo.ReasonQueueDeleted}, nil
		}
		if job.compacted && standing.State == jobinfo.Unread && time.Since(fetchedAt) >= compactionPoll {
			standing = s.inspectCompacted(ctx, name, job)
			fetchedAt = time.Now()
		}

		over := !time.Now().Before(end) || wait.Unless != nil && wait.Unless()
		if err != nil || standing.State.Final() || over {
			return job, standing, err
		}

		select {
		case <-settled:
		case <-time.After(min(s.polls.pause(standing, interval, time.Now()), time.Until(end))):
		case <-ctx.Done():
			return job, standing, context.Cause(ctx)
		}
	}
}

func (s *Service) inspect(ctx context.Context, job located) (jobinfo.Standing, error) {
	if job.timer != nil {
		return *job.timer, nil
	}
	standing, err := s.env.Broker.InspectJob(ctx, job.Place)
	return standing, refusal(standing.State, err)
}

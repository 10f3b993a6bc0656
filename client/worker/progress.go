package worker

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"waggle/client"
)

const (
	// earlyRenewalGap is the least time between a renewal and one that progress brings forward.
	earlyRenewalGap = 500 * time.Millisecond
	// maxProgressPerRenewal is the most that a broker takes.
	maxProgressPerRenewal = 1000
	// maxRenewalBytes ends the progress of one renewal.
	maxRenewalBytes = 256 << 10
)

// pendingProgress holds the latest unsent progress of each job of a lease.
type pendingProgress struct {
	// due asks for an early renewal. Its capacity is 1.
	due chan struct{}

	mu     sync.Mutex // guards values
	values map[client.JobPlace]json.RawMessage
}

func (p *pendingProgress) set(job client.JobPlace, value json.RawMessage) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.values == nil {
		p.values = map[client.JobPlace]json.RawMessage{}
	}
	p.values[job] = value
	p.signal()
}

func (p *pendingProgress) signal() {
	select {
	case p.due <- struct{}{}:
	default:
	}
}

// take removes the progress of one renewal. The map's random order gives every job its turn.
func (p *pendingProgress) take() (taken []client.JobProgress) {
	p.mu.Lock()
	defer p.mu.Unlock()

	select {
	case <-p.due:
	default:
	}

	size := 0
	for job, value := range p.values {
		if len(taken) == maxProgressPerRenewal || size >= maxRenewalBytes {
			p.signal()
			break
		}
		taken = append(taken, client.JobProgress{JobPlace: job, Value: value})
		size += len(value)
		delete(p.values, job)
	}
	return taken
}

// restore keeps what was taken for the next renewal, unless it has been replaced.
func (p *pendingProgress) restore(taken []client.JobProgress) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, progress := range taken {
		if p.values[progress.JobPlace] == nil {
			p.values[progress.JobPlace] = progress.Value
		}
	}
}

// extendJobs renews a lease once. It sends progress, and acts on cancellations.
func (s *source) extendJobs(ctx context.Context, l *messageLease) (client.Extension, error) {
	progress := l.progress.take()
	renewal, err := s.client.ExtendJobs(ctx, l.answer.LeaseID, s.Lease, progress)

	refused := errors.Is(err, client.ErrTooLarge) || errors.Is(err, client.ErrInvalid)
	if refused && len(progress) > 0 { // progress must not cost the lease
		s.Logger.WarnContext(ctx, "progress was refused; renewing the lease without it", "error", err)
		renewal, err = s.client.ExtendJobs(ctx, l.answer.LeaseID, s.Lease, nil)
	} else if err != nil {
		l.progress.restore(progress)
	}

	if renewal.ProgressDropped {
		s.warnOfDroppedReports()
	}
	l.cancellations.add(renewal.Cancelled)
	return renewal.Extension, err
}

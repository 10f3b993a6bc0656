package step

import (
	"context"
	"time"

	"github.com/google/uuid"

	"waggle/feature/job"
	"waggle/feature/step/store"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/lib/fairshare"
	"waggle/internal/storage/migration"
)

const (
	// maxWatches bounds the requests that wait on one broker.
	maxWatches = 10_000
	// A watch polls for what other brokers store, first after firstLook. Each pause is a quarter longer, to lastLook.
	firstLook, lastLook = 4 * time.Millisecond, 250 * time.Millisecond
)

// Watch asks which waits of a running job are over.
type Watch struct {
	// Tenant owns the queue.
	Tenant uuid.UUID
	// Queue is the name of the job's queue, and Key the job's idempotency key.
	Queue string
	Key   uuid.UUID
	// Names are those of the waits.
	Names []string
}

// Watch returns once one of the waits is over, or at the end of the request's own wait. It changes nothing, so a
// message stays unread until the worker asks for its wait with Store.
func (s *Service) Watch(ctx context.Context, watch Watch, wait job.Wait) (stepinfo.Waits, error) {
	ctx, cancel := context.WithTimeout(ctx, wait.For+requestTimeout)
	defer cancel()
	if err := s.admitWatch(ctx, watch); err != nil {
		return stepinfo.Waits{}, err
	}

	changed := make(chan struct{}, 1)
	defer s.watches.Add(watch.Key, changed)()
	defer s.watching.Add(-1)
	if s.watching.Add(1) > maxWatches && wait.For > 0 {
		return stepinfo.Waits{}, job.ErrTooManyWaits
	}

	end := time.Now().Add(wait.For)
	for pause := s.firstLook; ; pause = min(pause+pause/4, max(lastLook, pause)) {
		rows, err := store.ReadWaits(ctx, s.env.DB, watch.Tenant, watch.Queue, watch.Key, watch.Names)
		waits, untilDeadline := summarize(rows)
		hasWaited := !time.Now().Before(end) || wait.Unless != nil && wait.Unless()
		if err != nil || len(waits.Over) > 0 || hasWaited {
			return waits, err
		}

		fairshare.Leave(ctx)
		select {
		case <-changed:
		case <-time.After(min(pause, untilDeadline, time.Until(end))):
		case <-ctx.Done():
			return waits, context.Cause(ctx)
		}
	}
}

func (s *Service) admitWatch(ctx context.Context, watch Watch) error {
	if _, err := grantedApp(ctx, watch.Queue); err != nil {
		return err
	}
	if err := s.admit(ctx, watch.Tenant); err != nil {
		return err
	}
	return s.env.DB.RequireStep(ctx, migration.Workflows)
}

// summarize also returns the time until the first deadline.
func summarize(rows []store.Wait) (stepinfo.Waits, time.Duration) {
	waits := stepinfo.Waits{Over: []string{}, Started: []string{}}
	untilDeadline := stepinfo.MaxWait
	for _, row := range rows {
		if row.IsOver {
			waits.Over = append(waits.Over, row.Name)
		}
		if row.HasFlow {
			waits.Started = append(waits.Started, row.Name)
		}
		untilDeadline = min(untilDeadline, row.Remaining)
	}
	return waits, untilDeadline
}

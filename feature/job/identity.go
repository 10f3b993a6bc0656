package job

import (
	"context"
	"errors"

	"github.com/google/uuid"

	"waggle/broker/segment"
	"waggle/feature/job/store"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
)

// Identity says what a job's steps and messages are stored under, and where the job is.
type Identity struct {
	// Key is its idempotency key. It is zero if the job has ended and its message is gone.
	Key uuid.UUID
	// HasEnded says that only a seek or a replay can run its handler again. That includes a job that is undoing.
	HasEnded bool
	// TimerKey is set while it is delayed. Otherwise Partition and Offset are its place.
	TimerKey          string
	Partition, Offset int64
}

// Identify finds a job of an app's queue. The context must be bound to a history, and allow reading the job's message.
func (s *Service) Identify(ctx context.Context, name Name) (Identity, error) {
	job, err := s.findLatest(ctx, name)
	if err != nil {
		return Identity{}, err
	}
	standing, err := s.inspect(ctx, job)
	if err != nil {
		return Identity{}, err
	}

	identity := Identity{
		HasEnded: standing.State.Final() || standing.Undoing,
		TimerKey: job.timerKey, Partition: job.Partition, Offset: job.Offset,
	}
	switch {
	case job.timerID != nil:
		identity.Key = *job.timerID
	case job.timer == nil:
		identity.Key, err = s.keyAt(ctx, name, job)
	}

	// A job whose message has been removed is dropped when its group finds out.
	if errors.Is(err, ErrNoMessage) {
		return Identity{HasEnded: true}, nil
	}
	return identity, err
}

// keyAt reads the job's message only if the job has had no step and no message.
func (s *Service) keyAt(ctx context.Context, name Name, job located) (uuid.UUID, error) {
	key, err := store.FindKey(ctx, s.env.DB, job.Place)
	if key != uuid.Nil || err != nil {
		return key, err
	}

	err = s.readMessage(ctx, name, job, func(message Message) {
		header := headerOf(message.Metadata, jobinfo.FirstIDHeader)
		key = stepinfo.JobKey(jobinfo.FirstID(message.ID.String(), message.TransactionID, header))
	})
	return key, err
}

func headerOf(metadata segment.Metadata, wanted string) string {
	for name, value := range metadata.Headers() {
		if string(name) == wanted {
			return string(value)
		}
	}
	return ""
}

package job

import (
	"context"
	"errors"
	"time"

	"waggle/broker"
	"waggle/feature/job/store"
	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

// A delayed or spooled push gets its message ID before it has a place in the log, and its transaction ID can be used
// again. The transaction that stores, cancels or replaces it therefore records that under the message ID.

// maxNamesakes bounds the messages with one transaction ID that a search reads.
const maxNamesakes = 100

// findDeferred finds the job with the name's MessageID, which has no timer.
func (s *Service) findDeferred(ctx context.Context, name Name, scope *store.Scope) (located, error) {
	record, err := store.FindDeferred(ctx, s.env.DB, name.Tenant, name.Queue, name.timerKey(), name.MessageID)
	if err != nil {
		return located{}, err
	}

	job := inScope(name, scope)
	job.TransactionID = *name.TransactionID
	if record.Ending != "" {
		job, err = s.followRecord(ctx, job, record)
	} else {
		job, err = s.findByID(ctx, name, job, name.MessageID) // a duplicate gets the ID of its original's place
		if errors.Is(err, ErrNoMessage) {
			job, err = s.findMessage(ctx, name, scope)
		}
	}

	// Release 0.5.0 records a cancellation only under the timer's key.
	submitted := time.Unix(name.MessageID.Time().UnixTime())
	cancelledByKey := !record.KeyCancelled && scope.CancelledAt != nil && scope.CancelledAt.After(submitted)
	switch {
	case errors.Is(err, ErrNoMessage) && cancelledByKey:
		return located{timer: &jobinfo.Standing{State: jobinfo.Cancelled}}, nil
	case err == nil && job.timer == nil && !pg.TracksMessages(scope.Group):
		return located{}, ErrNoGroup
	}
	return job, err
}

// findByAssignedID finds a job whose ID encodes no place. Like find, it reads the timer first.
func (s *Service) findByAssignedID(ctx context.Context, name Name, scope *store.Scope) (located, error) {
	key, err := store.FindTimer(ctx, s.env.DB, name.Tenant, name.Queue, *name.ID)
	if err != nil {
		return located{}, err
	}
	if key != "" {
		delayed, err := store.FindScope(ctx, s.env.DB, name.Tenant, name.Queue, name.Group, key)
		if err != nil {
			return located{}, err
		}
		if delayed.TimerID != nil && *delayed.TimerID == *name.ID {
			return pendingTimer(delayed, key), nil
		}
	}

	record, err := store.FindDeferred(ctx, s.env.DB, name.Tenant, name.Queue, "", *name.ID)
	if err != nil {
		return located{}, err
	}
	return s.followRecord(ctx, inScope(name, scope), record)
}

// followRecord returns the job with the ending or the place that is recorded for it.
func (s *Service) followRecord(ctx context.Context, job located, record *store.Deferred) (_ located, err error) {
	switch record.Ending {
	case store.Cancelled:
		return located{timer: &jobinfo.Standing{State: jobinfo.Cancelled}}, nil
	case store.Replaced:
		return located{timer: &jobinfo.Standing{State: jobinfo.Dropped, Reason: jobinfo.ReasonReplaced}}, nil
	case store.Stored:
		job.Partition, job.Offset = record.Partition, record.Offset
		job.partitionName, err = s.partitionName(ctx, job.Place)
		return job, err
	default:
		return located{}, ErrNoMessage
	}
}

// partitionName returns ErrDeleted if the job's partition is gone.
func (s *Service) partitionName(ctx context.Context, job jobinfo.Place) (string, error) {
	slot, err := store.FindSlot(ctx, s.env.DB, job.Queue, job.Partition, job.Offset)
	if err != nil {
		return "", err
	}
	if slot == nil {
		return "", ErrDeleted
	}
	return slot.Partition, nil
}

// findByStoredID compares the IDs inside the messages that the query finds. It serves jobs whose record has expired,
// or which release 0.5.0 has stored.
func (s *Service) findByStoredID(ctx context.Context, name Name, job located, query pg.IDQuery) (located, error) {
	for range maxNamesakes {
		logged, err := s.env.DB.FindIDs(ctx, []pg.IDQuery{query}, anyAge)
		if err != nil {
			return located{}, err
		}
		if len(logged) == 0 {
			break
		}

		job.Offset = logged[0].Offset
		fetched, release, err := s.fetch(ctx, name, job)
		if err != nil {
			return located{}, err
		}
		matches := holds(fetched, job.Offset) && fetched.Records[0].ID == name.MessageID
		release()
		if matches {
			return job, nil
		}
		query.High = job.Offset - 1
	}
	return located{}, ErrNoMessage
}

// fetch reads the first message from the job's place on.
func (s *Service) fetch(ctx context.Context, name Name, job located) (_ *broker.Fetched, release func(), _ error) {
	entry := broker.FetchEntry{Queue: name.Queue, Partition: job.partitionName, Offset: job.Offset, MaxBytes: 1}
	request := broker.FetchRequest{Tenant: name.Tenant, Entries: []broker.FetchEntry{entry}}
	fetched, release, err := s.env.Broker.Fetch(ctx, request)
	if err != nil {
		return nil, nil, err
	}
	return &fetched[0], release, nil
}

func holds(fetched *broker.Fetched, offset int64) bool {
	return len(fetched.Records) > 0 && fetched.Records[0].Offset == offset
}

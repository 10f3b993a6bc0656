package job

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/broker/wireid"
	"waggle/feature/job/store"
	"waggle/feature/timer"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/keyhash"
	"waggle/pg"
)

// anyAge is further back than any segment.
const anyAge = 100 * 365 * 24 * time.Hour

// Name is how a client names a job. Exactly one of ID, Offset and TransactionID is set.
type Name struct {
	// Tenant owns the queue.
	Tenant uuid.UUID
	// Queue and Group name the consumer group.
	Queue, Group string
	// ID is the message ID.
	ID *uuid.UUID
	// Offset is a position in Partition.
	Offset *int64
	// TransactionID selects the latest message that has it.
	TransactionID *string
	// MessageID, unless it is zero, narrows a TransactionID to the job whose push returned this ID.
	MessageID uuid.UUID
	// Partition is as in the push, or as in a pop response.
	Partition string
	// Key, if not nil, selects the partition of a TransactionID instead.
	Key *string
}

// timerKey returns the key that the job's timer would have, or nothing.
func (n Name) timerKey() string {
	switch {
	case n.TransactionID == nil:
		return ""
	case n.Key != nil:
		return timer.KeyOfPush(true, []byte(*n.Key), *n.TransactionID)
	default:
		return timer.KeyOfPush(false, []byte(n.Partition), *n.TransactionID)
	}
}

// partitions returns the names of those that may hold the job, the likeliest first.
func (n Name) partitions(storedOptions []byte) []string {
	options, _ := broker.ParseOptions(storedOptions) // unreadable options count as defaults, as in a push
	switch {
	case n.Key != nil:
		return []string{strconv.Itoa(keyhash.Partition([]byte(*n.Key), options.KeyPartitions))}
	case n.TransactionID != nil && n.Partition == broker.DefaultPartition:
		return slices.Compact([]string{options.DefaultPartition, n.Partition})
	default:
		return []string{n.Partition}
	}
}

// located is a job that was found.
type located struct {
	jobinfo.Place
	partitionName string
	// seenAt is set by a search for a transaction ID.
	seenAt time.Time
	// timer replaces the other fields for a job that is delayed, or has ended while it was.
	timer *jobinfo.Standing
	// timerID is the message ID of a timer that still exists.
	timerID *uuid.UUID
	// timerKey is the key of that timer.
	timerKey string
	// compacted says that the queue has compaction.
	compacted bool
}

// find reads the timer before the log. A timer fires in one transaction, so its job is found in one of them.
func (s *Service) find(ctx context.Context, name Name) (located, error) {
	scope, err := store.FindScope(ctx, s.env.DB, name.Tenant, name.Queue, name.Group, name.timerKey())
	var job located
	switch {
	case err != nil:
		return located{}, err
	case scope.Delivery == string(broker.PerPartition):
		return located{}, ErrByPartition
	case scope.TimerID != nil && (name.MessageID == uuid.Nil || name.MessageID == *scope.TimerID):
		return pendingTimer(scope, name.timerKey()), nil
	case name.MessageID != uuid.Nil:
		job, err = s.findDeferred(ctx, name, scope)
	default:
		job, err = s.findDirect(ctx, name, scope)
	}
	if err != nil {
		return s.findReplayed(ctx, name, scope, err)
	}
	return job, nil
}

// findDirect finds a job whose name has no MessageID, and which has no timer.
func (s *Service) findDirect(ctx context.Context, name Name, scope *store.Scope) (located, error) {
	job, err := s.findMessage(ctx, name, scope)
	if name.ID != nil && errors.Is(err, ErrNoMessage) {
		job, err = s.findByAssignedID(ctx, name, scope)
	}

	switch {
	case job.timer != nil:
		return job, nil
	case err != nil && !errors.Is(err, ErrNoMessage):
		return located{}, err
	case scope.CancelledAt != nil && scope.CancelledAt.After(job.seenAt):
		return located{timer: &jobinfo.Standing{State: jobinfo.Cancelled}}, nil
	case err != nil && name.ID != nil: // no worker that starts later can bring it back
		return located{}, err
	case !pg.TracksMessages(scope.Group):
		return located{}, ErrNoGroup
	}
	return job, err
}

func pendingTimer(scope *store.Scope, key string) located {
	standing := jobinfo.Standing{State: jobinfo.Delayed, Due: *scope.DeliverAt}
	if scope.TimerDead {
		standing = jobinfo.Standing{State: jobinfo.Dropped, Reason: jobinfo.ReasonTimerDead}
	}
	standing.LastError = scope.TimerError
	return located{timer: &standing, timerID: scope.TimerID, timerKey: key}
}

// inScope returns a job of the scope's group, without a partition and offset.
func inScope(name Name, scope *store.Scope) located {
	options, _ := broker.ParseOptions(scope.Options)
	place := jobinfo.Place{Queue: scope.Queue, Group: scope.Group, GroupName: name.Group}
	return located{Place: place, compacted: options.Compaction}
}

func (s *Service) findMessage(ctx context.Context, name Name, scope *store.Scope) (located, error) {
	if scope.Queue == 0 {
		return located{}, ErrNoMessage
	}
	job := inScope(name, scope)
	if name.ID != nil {
		return s.findByID(ctx, name, job, *name.ID)
	}

	for _, partition := range name.partitions(scope.Options) {
		rows, err := s.env.DB.FindPartitions(ctx, []pg.PartitionName{{Queue: scope.Queue, Name: partition}})
		if err != nil {
			return located{}, err
		}
		if len(rows) == 0 {
			continue
		}

		job.Partition, job.partitionName = rows[0].ID, partition
		if name.Offset != nil {
			job.Offset = *name.Offset
			return job, nil
		}

		job.TransactionID = *name.TransactionID
		if found, err := s.findByTransactionID(ctx, name, job); !errors.Is(err, ErrNoMessage) {
			return found, err
		}
	}
	return located{}, ErrNoMessage
}

// findByID follows an ID that encodes its place. Its time tells it from a message that took the place after a failover.
func (s *Service) findByID(ctx context.Context, name Name, job located, id uuid.UUID) (located, error) {
	place, ok := wireid.ParseMessage(id)
	if !ok || job.Partition != 0 && job.Partition != place.Partition {
		return located{}, ErrNoMessage
	}

	slot, err := store.FindSlot(ctx, s.env.DB, job.Queue, place.Partition, place.Offset)
	if err != nil {
		return located{}, err
	}
	if slot == nil || slot.CreatedAt != nil && slot.CreatedAt.UnixMilli() != place.Millis {
		return located{}, ErrNoMessage
	}

	// Without that time, the ID may be that of a copied job, and encode its place in another deployment.
	if slot.CreatedAt == nil {
		record, err := store.FindDeferred(ctx, s.env.DB, name.Tenant, name.Queue, "", id)
		if err != nil {
			return located{}, err
		}
		if record.Ending == store.Stored {
			return s.followRecord(ctx, job, record)
		}
	}

	job.Partition, job.partitionName, job.Offset = place.Partition, slot.Partition, place.Offset
	return job, nil
}

func (s *Service) findByTransactionID(ctx context.Context, name Name, job located) (located, error) {
	if err := s.searches.Acquire(ctx, 1); err != nil {
		return located{}, err
	}
	defer s.searches.Release(1)

	hash := segment.HashOf(job.TransactionID)
	query := pg.IDQuery{Partition: job.Partition, High: wireid.MaxOffset, Hash: hash[:]}
	if name.MessageID != uuid.Nil {
		return s.findByStoredID(ctx, name, job, query)
	}

	logged, err := s.env.DB.FindIDs(ctx, []pg.IDQuery{query}, anyAge)
	if err != nil {
		return located{}, err
	}
	if len(logged) > 0 {
		job.Offset, job.seenAt = logged[0].Offset, logged[0].CreatedAt
		return job, nil
	}

	recorded, err := store.FindInHistory(ctx, s.env.DB, job.Place)
	if err != nil {
		return located{}, err
	}
	if recorded != nil {
		job.Offset, job.seenAt = recorded.Offset, recorded.At
		return job, nil
	}

	id, err := uuid.Parse(job.TransactionID) // a message that was pushed without one shows its ID instead
	if err != nil {
		return located{}, ErrNoMessage
	}
	return s.findByID(ctx, name, job, id)
}

package job

import (
	"context"
	"errors"
	"net/http"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/feature"
	"waggle/feature/job/store"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/storage/migration"
	"waggle/pg"
	"waggle/pg/leasework"
)

// This file has the target's side of `waggle copy`. Its caller checks the grants, and bounds the time.

var (
	errOtherMessage = feature.Refuse(http.StatusConflict, "copy_mismatch",
		"the target does not have a job's message under its ID; delete the target queue and copy again")
	errTooFarAhead = feature.Refuse(http.StatusConflict, "copy_mismatch",
		"more unread messages precede a job than the group's maxOpen allows; copy again")
)

// Copied is messages and timers of one queue that keep the IDs which they had in another deployment.
type Copied struct {
	// Tenant owns Queue.
	Tenant uuid.UUID
	Queue  string
	// Messages are never deduplicated.
	Messages []broker.Accepted
	// IDs are those of the messages, and of the timers among the riders.
	IDs []uuid.UUID
	// Riders commit with the messages. One of them must fail if the request is repeated.
	Riders []broker.Rider
}

// CheckCopies returns an error unless the schema has everything that a copy of jobs reads and writes. It reports
// whether this broker can encrypt.
func (s *Service) CheckCopies(ctx context.Context) (canEncrypt bool, _ error) {
	return s.env.Keys.CanSeal(), s.env.DB.RequireStep(ctx, migration.Steps)
}

// StoreCopied commits the request, and records the places of its messages for handles and unique values.
func (s *Service) StoreCopied(ctx context.Context, copied *Copied) error {
	claim := func(ctx context.Context, tx *pg.BundleTx) error {
		for _, rider := range copied.Riders {
			if err := rider.Apply(ctx, tx); err != nil {
				return err
			}
		}
		store.QueueForgetDeferred(tx, copied.Tenant, copied.Queue, copied.IDs)
		return nil
	}
	request := broker.AppendRequest{Messages: copied.Messages, KeepDuplicates: true, RecordPlaces: true, Claim: claim}
	if err := s.env.Broker.Append(ctx, request); err != nil {
		return err
	}

	for _, rider := range copied.Riders {
		rider.Committed()
	}
	return nil
}

// Adopt gives jobs of the name's group and partition the state that they had in another deployment.
func (s *Service) Adopt(ctx context.Context, in Name, jobs []leasework.Adoption) error {
	ctx = pg.OneHistory(ctx)
	in.Offset = new(int64)
	found, err := s.findMessageOfGroup(ctx, in)
	if err != nil {
		return err
	}

	err = s.env.Broker.AdoptJobs(ctx, found, jobs)
	switch {
	case errors.Is(err, leasework.ErrOtherMessage):
		return errOtherMessage
	case errors.Is(err, leasework.ErrTooFarAhead):
		return errTooFarAhead
	case errors.Is(err, pg.ErrNoGroup):
		return ErrNoGroup
	}
	return err
}

func (s *Service) findMessageOfGroup(ctx context.Context, name Name) (jobinfo.Place, error) {
	scope, err := store.FindScope(ctx, s.env.DB, name.Tenant, name.Queue, name.Group, "")
	if err != nil {
		return jobinfo.Place{}, err
	}
	if !pg.TracksMessages(scope.Group) {
		return jobinfo.Place{}, ErrNoGroup
	}

	found, err := s.findMessage(ctx, name, scope)
	return found.Place, err
}

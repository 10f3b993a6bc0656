package flow

import (
	"context"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/feature/flow/store"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// This file has what package step needs for a job that waits for a flow.

// Key names a flow.
type Key struct {
	// Tenant owns it.
	Tenant uuid.UUID
	// ID is the client's.
	ID string
}

// Ended is a flow in which nothing runs or can start.
type Ended struct {
	// Ref is the broker's name for it.
	Ref uuid.UUID
	// Outcome is what a job that has run it gets.
	Outcome stepinfo.FlowOutcome
	// Sealed says that some of that was encrypted.
	Sealed bool
}

// WatchEnds sets the function that is told of most flows that end on this broker. It must precede Run, and the function
// must not block.
func (s *Service) WatchEnds(ended func(Key)) { s.ended = ended }

func (s *Service) noteEnd(flow *store.Flow) {
	if s.ended != nil {
		s.ended(Key{Tenant: flow.Tenant, ID: flow.ID})
	}
}

// admitAwaited requires a grant to read each job's outcome, which the waiting job will get.
func (s *Service) admitAwaited(ctx context.Context, u *submission) error {
	for _, j := range u.jobs {
		if err := grant.Require(ctx, grant.ToInspectGroup(j.Queue, j.GroupName)); err != nil {
			return err
		}
	}
	return s.env.DB.RequireStep(ctx, migration.Steps)
}

// ReadEnded returns nil unless the flow is awaited and has ended. Its submission has checked the grants.
func (s *Service) ReadEnded(ctx context.Context, key Key) (*Ended, error) {
	flow, err := store.Find(ctx, s.env.DB, key.Tenant, key.ID)
	if flow == nil || flow.EndedAt == nil {
		return nil, err
	}
	if awaited, err := store.IsAwaited(ctx, s.env.DB, flow.Ref); !awaited {
		return nil, err
	}

	selection := store.Selection{Flow: flow.Ref, MaxBytes: stepinfo.MaxOutcomeBytes}
	selection.First, selection.End = flow.Positions(flow.Stage)
	selection.Limit = selection.End - selection.First
	if flow.State() != client.FlowCompleted {
		selection.States, selection.Limit = store.FailedStates, 1
	}
	rows, err := store.ListJobs(ctx, s.env.DB, selection)
	if err != nil {
		return nil, err
	}

	ended := &Ended{Ref: flow.Ref, Outcome: stepinfo.FlowOutcome{
		State: string(flow.State()), Single: flow.Singles[len(flow.Singles)-1], Jobs: []stepinfo.JobOutcome{},
	}}
	return ended, s.addOutcomes(ended, rows)
}

func (s *Service) addOutcomes(ended *Ended, rows []*store.Listed) error {
	bytes := 0
	for _, row := range rows {
		described, err := s.describe(row)
		if err != nil {
			return err
		}

		// An encrypted body is compressed, and ListJobs leaves out those after the limit.
		bytes += max(len(row.Body), len(described.Result)+len(described.Error))
		if bytes >= stepinfo.MaxOutcomeBytes {
			ended.Outcome.Jobs, ended.Outcome.TooLarge = []stepinfo.JobOutcome{}, true
			return nil
		}

		ended.Sealed = ended.Sealed || row.Sealed
		ended.Outcome.Jobs = append(ended.Outcome.Jobs, stepinfo.JobOutcome{
			Task: described.Task, State: string(described.State), Result: described.Result, Error: described.Error,
		})
	}
	return nil
}

// Unmark records that no job waits for these flows any more.
func (s *Service) Unmark(ctx context.Context, refs []uuid.UUID) error {
	if len(refs) == 0 {
		return nil
	}
	return s.env.Transact(ctx, func(_ context.Context, tx *pg.BundleTx) error {
		store.UnmarkAwaited(tx, refs)
		return nil
	})
}

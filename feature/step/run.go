package step

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"strings"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/feature/flow"
	"waggle/feature/step/store"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// flowsPerTurn bounds the flows of one turn, and flowBytes their outcomes.
const flowsPerTurn, flowBytes = 200, 8 << 20

// noteFlow is told of every flow that ends on this broker.
func (s *Service) noteFlow(key flow.Key) {
	if strings.HasPrefix(key.ID, stepinfo.FlowPrefix) && s.env.DB.HasStep(migration.Steps) {
		s.flowLanes.add(key.Tenant, key.ID, struct{}{})
	}
}

// runBatch is the ended flows that the jobs of one queue wait for.
type runBatch struct {
	outcomes []store.RunOutcome
	refs     []uuid.UUID
}

// endRunWaits copies the outcomes of flows to their waits. It returns the flows that did not fit.
func (s *Service) endRunWaits(
	ctx context.Context, tenant uuid.UUID, flows map[string]struct{},
) (left map[string]struct{}, _ error) {
	left = map[string]struct{}{}
	batches := map[int64]*runBatch{}
	var handled []uuid.UUID
	var failure error

	bytes := 0
	for id := range flows {
		if bytes >= flowBytes {
			left[id] = struct{}{}
			continue
		}

		ended, outcome, err := s.readOutcome(ctx, flow.Key{Tenant: tenant, ID: id})
		switch {
		case err != nil || ended == nil:
			failure = cmp.Or(failure, err)
		case outcome == nil:
			handled = append(handled, ended.Ref)
		default:
			batch := cmp.Or(batches[outcome.Queue], &runBatch{})
			batch.outcomes = append(batch.outcomes, *outcome)
			batch.refs = append(batch.refs, ended.Ref)
			batches[outcome.Queue] = batch
			bytes += outcome.Value.Size
		}
	}

	for _, batch := range batches {
		err := s.storeOutcomes(ctx, tenant, batch.outcomes)
		if err == nil {
			handled = append(handled, batch.refs...)
		}
		failure = cmp.Or(failure, err)
	}
	return left, cmp.Or(s.flows.Unmark(ctx, handled), failure)
}

// readOutcome returns no flow unless it has ended, and no outcome unless a job waits for it.
func (s *Service) readOutcome(ctx context.Context, key flow.Key) (*flow.Ended, *store.RunOutcome, error) {
	ended, err := s.flows.ReadEnded(ctx, key)
	if ended == nil {
		return nil, nil, err
	}
	wait, err := store.FindRunWait(ctx, s.env.DB, key.Tenant, key.ID)
	if wait == nil {
		return ended, nil, err
	}

	// A result is JSON text as its worker sent it.
	text, err := jsonv2.Marshal(ended.Outcome, jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true))
	if err != nil {
		return nil, nil, err
	}
	seals := ended.Sealed || s.seals(wait.Options)
	value, err := encode(text, seals, s.env.Keys.Step(wait.Queue, wait.Job, wait.Name))
	return ended, &store.RunOutcome{RunWait: wait, Flow: key.ID, Value: value}, err
}

// storeOutcomes takes those of one queue.
func (s *Service) storeOutcomes(ctx context.Context, tenant uuid.UUID, outcomes []store.RunOutcome) error {
	first := outcomes[0]
	var jobs []uuid.UUID
	return s.wake(ctx, waking{
		tenant: tenant, queues: []string{first.QueueName},
		find:  func(batch *pgx.Batch) { store.EndRunWaits(batch, first.Queue, outcomes, &jobs) },
		found: func(*pg.BundleTx) map[int64][]uuid.UUID { return map[int64][]uuid.UUID{first.Queue: jobs} },
	})
}

package kafkatxn

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/broker"
	"waggle/fault"
	"waggle/feature"
	"waggle/feature/kafkatxn/store"
	"waggle/internal/domain/sequence"
	"waggle/pg"
)

const (
	// stageBytes and stageRequests bound one group commit. Each request may take an advisory lock.
	stageBytes    = 8 << 20
	stageRequests = 128
	// stageAttempts bounds how often records are encoded because their queue has changed.
	stageAttempts = 10
	// stageTimeout bounds the wait for a group commit.
	stageTimeout = 20 * time.Second
)

// stageRequest is the batches of one call of Stage.
type stageRequest struct {
	target  store.Target
	history pg.History
	// batches, segments and results have the same indexes.
	batches  []broker.ProduceBatch
	segments [][]pg.Append
	// results is nil if the segments were encoded for an outdated queue.
	results []broker.Produced
}

// Stage is broker.Produce for the transaction of the named ID. The records are durable when it returns, but not in the
// log. Their offsets are exact if nothing else is appended to the partition before the commit, and otherwise too low.
func (s *Service) Stage(ctx context.Context, name string, produce broker.ProduceRequest) ([]broker.Produced, error) {
	ctx, cancel := context.WithTimeout(ctx, stageTimeout)
	defer cancel()
	key := Key{Tenant: produce.Tenant, Name: name}
	if err := s.admit(ctx, key); err != nil {
		return nil, err
	}

	for range stageAttempts {
		results, err := s.stageOnce(ctx, key, produce)
		if err != nil {
			return nil, err
		}
		if results == nil {
			s.env.Broker.HandleInvalidation(&produce.Tenant, produce.Queue)
			continue
		}

		for i := range results {
			results[i].Err = s.abortIfOverdue(ctx, key, results[i].Err)
		}
		return results, nil
	}
	return nil, fault.Cause{Reason: fault.Contention}
}

func (s *Service) stageOnce(ctx context.Context, key Key, produce broker.ProduceRequest) ([]broker.Produced, error) {
	segments, history, err := s.env.Broker.EncodeProduce(ctx, produce)
	if err != nil {
		return nil, err
	}

	request := &stageRequest{history: history, batches: produce.Batches, segments: segments}
	request.target = store.Target{QueueID: segments[0][0].Queue, PartitionID: segments[0][0].Partition}
	request.target.Transaction = key.id()
	request.target.Partition = store.Partition{Topic: produce.Queue, Number: int32(produce.Partition)}

	weight := 0
	for _, batch := range segments {
		_, bytes := measure(batch)
		weight += int(bytes)
	}
	err = s.staging.Commit(ctx, request, max(weight, stageBytes/stageRequests))
	return request.results, err
}

func measure(segments []pg.Append) (records int32, bytes int64) {
	for i := range segments {
		records += int32(segments[i].Count)
		bytes += int64(segments[i].Size)
	}
	return records, bytes
}

// stageTogether returns the group commit of requests of any transactions.
func (s *Service) stageTogether(requests []*stageRequest) feature.Pipeline {
	var ids []uuid.UUID
	var targets []store.Target
	for _, request := range requests {
		ids = append(ids, request.target.Transaction)
		targets = append(targets, request.target)
	}

	return func(first *pgx.Batch) feature.Finish {
		round := &stageRound{limits: s.limits, added: map[store.Place]*store.Staged{}}
		round.transactions = store.Lock(first, ids, true)
		added, logs := store.LockTargets(first, targets)

		return func(ctx context.Context, tx *pg.BundleTx) error {
			round.writes = tx.Batch()
			for _, staged := range *added {
				round.added[staged.Place] = &staged
			}

			for i, request := range requests {
				log := (*logs)[i]
				request.results = nil
				if request.history == pg.HistoryOf(ctx) && log.QueueVersion == request.segments[0][0].Version {
					round.stage(request, log.End)
				}
			}

			round.segments.Insert(round.writes)
			for _, staged := range round.added {
				store.SavePartition(round.writes, staged)
			}
			return nil
		}
	}
}

// stageRound is one attempt of a group commit.
type stageRound struct {
	limits       Limits
	transactions map[uuid.UUID]*store.Transaction
	added        map[store.Place]*store.Staged
	segments     store.Segments
	writes       *pgx.Batch
}

func (r *stageRound) stage(request *stageRequest, logEnd int64) {
	for i, batch := range request.batches {
		offset, err := r.stageBatch(request.target, batch, request.segments[i], logEnd)
		request.results = append(request.results, broker.Produced{Offset: offset, Err: err})
	}
}

func (r *stageRound) stageBatch(target store.Target, batch broker.ProduceBatch, segments []pg.Append, logEnd int64,
) (offset int64, err error) {
	t := r.transactions[target.Transaction]
	if err := checkProducer(t, store.Producer{ID: batch.Producer, Epoch: batch.Epoch}); err != nil {
		return 0, err
	}
	staged := r.added[target.Place]
	if staged == nil {
		return 0, ErrState
	}
	if staged.PartitionID == 0 && batch.Sequence != 0 {
		return 0, broker.ErrOutOfOrder
	}
	if staged.PartitionID != 0 && staged.PartitionID != target.PartitionID {
		r.restart(staged, target.PartitionID)
	}

	records, bytes := measure(segments)
	numbered := sequence.Batch{Epoch: batch.Epoch, Sequence: batch.Sequence, Count: records}
	history := sequence.Decode(staged.Batches, batch.Epoch)
	verdict := history.Judge(numbered)
	if verdict.Outcome == sequence.Stored {
		return verdict.At, nil
	}
	if verdict.Outcome != sequence.New {
		return 0, broker.ErrOutOfOrder
	}
	if err := r.reserve(t, int64(len(segments)), bytes); err != nil {
		return 0, err
	}

	offset = logEnd + staged.Records
	history.Add(numbered, sequence.Verdict{Outcome: sequence.Stored, At: offset})
	staged.Batches = history.Encode()
	staged.PartitionID = target.PartitionID
	if staged.Stage == 0 {
		staged.Stage = -1 - rand.Int64()
	}
	for i := range segments {
		r.segments.Add(staged, &segments[i])
	}
	return offset, nil
}

// restart is for a topic that was deleted and created again. Any sequence number may follow, as clients differ.
func (r *stageRound) restart(staged *store.Staged, partitionID int64) {
	if staged.Stage != 0 {
		store.DiscardStage(r.writes, staged.Stage)
	}
	*staged = store.Staged{Place: staged.Place, PartitionID: partitionID, Batches: []byte{}}
}

// reserve does not see concurrent rounds, so a transaction can exceed its limits by the batches that are in flight.
func (r *stageRound) reserve(t *store.Transaction, segments, bytes int64) error {
	if t.Segments+segments > r.limits.Segments || t.Bytes+bytes > r.limits.Bytes {
		return fmt.Errorf("%w: %d batches or %d bytes; commit more often, or raise batch.size and linger.ms",
			ErrLimit, r.limits.Segments, r.limits.Bytes)
	}

	t.Segments += segments
	t.Bytes += bytes
	return nil
}

package sqs

import (
	"context"
	"crypto/sha256"
	"errors"
	"maps"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/txn"
	"waggle/pg"
)

// errAllDuplicates ends a send that has nothing left to append.
var errAllDuplicates = errors.New("all messages are duplicates")

// uniqueSend deduplicates across the partitions of a queue. It appends the messages, records the digests of their IDs
// in the same transaction, and starts again without those whose digest an earlier message holds.
type uniqueSend struct {
	commits     *commit.Service
	pushes      *commit.Tx
	queue       *catalog.Queue
	producerSub string
	items       []commit.PushItem
	digests     []uuid.UUID
	// originals maps the digests that are known to be taken to their messages.
	originals map[uuid.UUID]uuid.UUID
	// found has those that the last attempt found taken.
	found map[uuid.UUID]uuid.UUID

	// attempted has the digests of the current attempt, and results their results at the same indexes.
	attempted []uuid.UUID
	results   []commit.PushResult
}

func (svc *Service) sendUnique(
	ctx context.Context, send *SQSSend, items []commit.PushItem, results []commit.PushResult,
) error {
	q := send.Queue.queue
	s := &uniqueSend{
		commits: svc.commits, queue: q, producerSub: send.ProducerSub, items: items,
		originals: map[uuid.UUID]uuid.UUID{},
	}
	for _, id := range send.UniqueIDs {
		sum := sha256.Sum256([]byte(id))
		s.digests = append(s.digests, uuid.UUID(sum[:16]))
	}

	s.pushes = svc.commits.BatchPushes(s.resolve, commit.TxOptions{DropDuplicates: true})
	err := svc.transactions.Run(ctx, txn.Bundle{Pushes: s.pushes, Also: s.claimDigests, AttemptEnded: s.attemptEnded})
	if err != nil && !errors.Is(err, errAllDuplicates) {
		return err
	}

	s.pushes.Count()
	s.fill(results)
	return nil
}

// attemptEnded keeps the originals that the attempt has found.
func (s *uniqueSend) attemptEnded(err error) {
	// Any other error means that the synchronous standbys may lack the originals.
	if errors.Is(err, contract.ErrRetry) {
		maps.Copy(s.originals, s.found)
	}
	s.found = nil
}

// resolve returns the first item of each digest that is not known to be taken.
func (s *uniqueSend) resolve(ctx context.Context) ([]*commit.Batch, error) {
	var items []commit.PushItem
	s.attempted = nil
	seen := map[uuid.UUID]bool{}
	for i, digest := range s.digests {
		if _, taken := s.originals[digest]; taken || seen[digest] {
			continue
		}
		seen[digest] = true
		items = append(items, s.items[i])
		s.attempted = append(s.attempted, digest)
	}
	if len(items) == 0 {
		return nil, errAllDuplicates
	}

	s.results = make([]commit.PushResult, len(items))
	return s.commits.PlaceItemsWithin(ctx, s.queue, s.producerSub, items, s.results)
}

// claimDigests runs after the append, which has given the messages their places and so their IDs.
func (s *uniqueSend) claimDigests(_ context.Context, tx *pg.BundleTx) error {
	ids, err := s.pushes.NewIDs()
	if err != nil {
		return err
	}
	appended := map[uuid.UUID]uuid.UUID{}
	for i, digest := range s.attempted {
		if id, isNew := ids[&s.results[i]]; isNew {
			appended[digest] = id
		}
	}

	taken, err := tx.ClaimSQSDigests(s.queue.ID, appended, s.queue.Options.DedupWindowSeconds)
	if err != nil || len(taken) == 0 {
		return err
	}
	s.found = taken
	return contract.ErrRetry
}

// fill sets the results of all items after the commit.
func (s *uniqueSend) fill(results []commit.PushResult) {
	first := map[uuid.UUID]commit.PushResult{}
	for digest, id := range s.originals {
		first[digest] = commit.PushResult{MessageID: id, Status: commit.Duplicate}
	}
	for i, digest := range s.attempted {
		first[digest] = s.results[i]
	}

	for i, digest := range s.digests {
		results[i] = first[digest]
		first[digest] = commit.PushResult{MessageID: results[i].MessageID, Status: commit.Duplicate}
	}
}

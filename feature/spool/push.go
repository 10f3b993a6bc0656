package spool

import (
	"bufio"
	"context"
	"crypto/rand"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/fault"
)

const (
	// throttleTimeout bounds how long a push waits for replay before it is spooled.
	throttleTimeout = 2 * time.Second
	// orderTimeout bounds how long a write that cannot be spooled waits for replay.
	orderTimeout = 10 * time.Second
)

var errPending = fault.Cause{
	Reason: fault.SpoolPending,
	Detail: "the queue has spooled messages that must be stored first; nothing was applied, retry after the spool has been replayed",
}

// isOutage reports whether a write failed because of the database's state, and certainly stored nothing.
func isOutage(cause fault.Cause) bool {
	switch cause.Reason {
	case fault.DatabaseUnreachable, fault.DatabaseReadOnly, fault.DatabaseConnectionLimit, fault.DatabaseAuthentication,
		fault.DatabasePermission, fault.DatabaseDiskFull, fault.DatabaseTimeout:
		return true
	}
	return false
}

// Push stores the items or spools them. An item whose commit has an unknown outcome stays failed: spooling could store it twice.
func (s *Spool) Push(ctx context.Context, tenant uuid.UUID, producerSub string, items []broker.PushItem) []broker.PushResult {
	position := s.arrivals.join()
	defer position.leave()

	if s.paused() || s.backlog.Load() && s.throttle(ctx, tenant, items) {
		return s.buffer(ctx, position, tenant, producerSub, items)
	}
	results := s.Broker.Push(ctx, tenant, producerSub, items)
	var failed []broker.PushItem
	var indexes []int
	for i := range results {
		if isOutage(results[i].Cause) {
			failed, indexes = append(failed, items[i]), append(indexes, i)
		}
	}
	if len(failed) > 0 {
		s.noteOutage(results[indexes[0]].Cause.Reason)
		for k, result := range s.buffer(ctx, position, tenant, producerSub, failed) {
			results[indexes[k]] = result
		}
	}
	return results
}

// throttle reports whether the items must be spooled behind earlier messages. It holds such pushes to half the replay rate, so that
// replay catches up under any load.
func (s *Spool) throttle(ctx context.Context, tenant uuid.UUID, items []broker.PushItem) (behind bool) {
	ctx, cancel := context.WithTimeout(ctx, throttleTimeout)
	defer cancel()
	queues := queuesOf(tenant, items)
	s.await(ctx, func() bool {
		if behind = s.holdsAny(queues); !behind || s.paused() {
			return true
		}
		if s.credit < len(items) {
			return false
		}
		s.credit -= len(items)
		return true
	})
	return behind
}

func queuesOf(tenant uuid.UUID, items []broker.PushItem) []queueHash {
	var queues []queueHash
	for i := range items {
		if i == 0 || items[i].Queue != items[i-1].Queue {
			queues = append(queues, hashQueue(tenant, items[i].Queue))
		}
	}
	slices.Sort(queues)
	return slices.Compact(queues)
}

// holdsAny reports whether any of the queues has messages waiting for replay. The caller holds s.mu.
func (s *Spool) holdsAny(queues []queueHash) bool {
	return slices.ContainsFunc(s.files, func(f *file) bool {
		return f.kept == "" && slices.ContainsFunc(queues, func(q queueHash) bool { return f.queues[q] > f.replayed })
	})
}

// target stands for a partition. The keyed messages of a queue share one, because their partitions depend on the queue's options.
type target struct {
	tenant           uuid.UUID
	queue, partition string
	byKey            bool
}

func targetOf(tenant uuid.UUID, item *broker.PushItem) target {
	return target{tenant, item.Queue, item.Partition, item.ByKey}
}

// buffer writes the items to disk. As in the broker, the items of a partition fail together, and the first with a transaction ID wins.
func (s *Spool) buffer(
	ctx context.Context, position *arrival, tenant uuid.UUID, producerSub string, items []broker.PushItem,
) []broker.PushResult {
	type identity struct {
		target
		key, transactionID string
	}
	refused, first := s.precheck(ctx, tenant, items), map[identity]uuid.UUID{}
	results, messages := make([]broker.PushResult, len(items)), make([]broker.Accepted, 0, len(items))
	random := bufio.NewReaderSize(rand.Reader, min(16*len(items), 4096))
	for i := range items {
		item, id := &items[i], uuid.Must(uuid.NewV7FromReader(random))
		results[i] = broker.PushResult{MessageID: id, TransactionID: item.TransactionID, Status: broker.Buffered}
		if !item.HasTransactionID {
			results[i].TransactionID = id.String()
		}
		if err := refused[targetOf(tenant, item)]; err != nil {
			results[i].Status, results[i].Cause, results[i].Reason = broker.Failed, broker.CauseOf(err), err.Error()
			continue
		}
		if item.HasTransactionID {
			same := identity{target: targetOf(tenant, item), transactionID: item.TransactionID}
			if key, _ := item.Metadata.RawKey(); item.ByKey {
				same.key = string(key)
			}
			if original, repeated := first[same]; repeated {
				results[i].MessageID = original
				continue
			}
			first[same] = id
		}
		messages = append(messages, broker.Accepted{PushItem: *item, Tenant: tenant, ID: id, ProducerSub: producerSub})
	}
	if err := s.writeInOrder(position, messages); err != nil {
		for i := range results {
			if results[i].Status == broker.Buffered {
				results[i].Status, results[i].Cause = broker.Failed, broker.CauseOf(err)
			}
		}
	}
	return results
}

// precheck returns the targets that replay is known to refuse, and those that must not be written in clear.
func (s *Spool) precheck(ctx context.Context, tenant uuid.UUID, items []broker.PushItem) map[target]error {
	refused := map[target]error{}
	for i := range items {
		if i > 0 && len(items[i].Metadata) == 0 && targetOf(tenant, &items[i]) == targetOf(tenant, &items[i-1]) {
			continue
		}
		if err := s.Precheck(tenant, &items[i]); err != nil {
			refused[targetOf(tenant, &items[i])] = err
		}
	}

	byQueue := s.refusals(ctx, tenant, acceptedQueues(tenant, items, refused))
	for i := range items {
		target := targetOf(tenant, &items[i])
		if err := byQueue[target.queue]; err != nil && refused[target] == nil {
			refused[target] = err
		}
	}
	return refused
}

// writeInOrder writes the messages behind those of earlier pushes that the outage has failed too.
func (s *Spool) writeInOrder(position *arrival, messages []broker.Accepted) error {
	if len(messages) == 0 {
		return nil
	}
	frame, err := s.encode(messages)
	if err != nil {
		return err
	}

	if s.databaseIsDown() {
		position.awaitEarlier()
	}
	request := s.writer.enqueue(messages, frame)
	position.leave() // before the sync, so that later pushes can share it
	return s.writer.await(request)
}

// write returns nil once the messages are on disk.
func (s *Spool) write(messages []broker.Accepted) error {
	if len(messages) == 0 {
		return nil
	}
	frame, err := s.encode(messages)
	if err != nil {
		return err
	}
	return s.writer.append(messages, frame)
}

// encode fails once the database belongs to another cluster, whose brokers would not replay the frame.
func (s *Spool) encode(messages []broker.Accepted) ([]byte, error) {
	if err := s.config.DB.ClusterError(); err != nil {
		return nil, err
	}

	var cipher *seal.Cipher
	if s.config.Keys.CanSeal() {
		cipher = s.config.Keys.Spool(s.config.Cluster)
	}
	return encodeFrame(messages, cipher)
}

// Transact runs a transaction once the queues that it pushes to have no spooled messages.
func (s *Spool) Transact(ctx context.Context, t broker.Transaction) ([]broker.OperationResult, error) {
	if s.backlog.Load() {
		var items []broker.PushItem
		for _, operation := range t.Operations {
			if operation.Push != nil {
				items = append(items, *operation.Push)
			}
		}
		if !s.awaitQueues(ctx, t.Tenant, items) {
			return nil, &broker.Rollback{Reason: broker.ReasonDatabase, Text: errPending.Detail, Cause: errPending}
		}
	}
	return s.Broker.Transact(ctx, t)
}

// Cycle runs a stream cycle once the queues that it pushes to have no spooled messages.
func (s *Spool) Cycle(ctx context.Context, c broker.Cycle) (broker.CycleAnswer, error) {
	if s.backlog.Load() && !s.awaitQueues(ctx, c.Tenant, c.Pushes) {
		return broker.CycleAnswer{}, errPending
	}
	return s.Broker.Cycle(ctx, c)
}

func (s *Spool) awaitQueues(ctx context.Context, tenant uuid.UUID, items []broker.PushItem) (replayed bool) {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	queues := queuesOf(tenant, items)
	s.await(ctx, func() bool {
		replayed = !s.holdsAny(queues)
		return replayed || s.maintenance.Load()
	})
	return replayed
}

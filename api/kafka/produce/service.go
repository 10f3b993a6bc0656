package produce

import (
	"context"
	"runtime"
	"time"

	"golang.org/x/sync/semaphore"

	"waggle/broker"
	"waggle/feature/kafkatxn"
	"waggle/internal/lib/budget"
)

const (
	// appendBytes is the stored size at which an append takes no further batch.
	appendBytes = 8 << 20
	// maxDecoding bounds the appends that are being decoded, whose size is not known yet.
	maxDecoding = 4
	// sessionWorkers bounds the appends that one connection has in flight. Each takes a goroutine.
	sessionWorkers = 1024
	// sharedWorkers bounds those of all connections, not counting the first of each.
	sharedWorkers = 16 << 10
	// admissionTimeout is how long an append waits for its turn to decode and for memory.
	admissionTimeout = 5 * time.Second
)

// Log stores batches. *broker.Broker implements it.
type Log interface {
	// Produce appends the batches in one transaction.
	Produce(context.Context, broker.ProduceRequest) ([]broker.Produced, error)
}

// Service holds what the sessions of one listener share.
type Service struct {
	log          Log
	transactions *kafkatxn.Service
	limits       LimitSource
	decoding     *budget.Budget // counts appends, not bytes
	memory       *budget.Budget
	workers      *semaphore.Weighted
}

// NewService returns a service that appends to log. memoryBytes bounds the decoded batches of all connections.
func NewService(log Log, transactions *kafkatxn.Service, limits LimitSource, memoryBytes int64) *Service {
	return &Service{
		log:          log,
		transactions: transactions,
		limits:       limits,
		decoding:     budget.New(int64(min(runtime.GOMAXPROCS(0), maxDecoding))),
		memory:       budget.New(memoryBytes),
		workers:      semaphore.NewWeighted(sharedWorkers),
	}
}

// Scarce reports whether the memory for decoded batches is nearly used up.
func (s *Service) Scarce() bool { return s.memory.Scarce() }

// store appends the first of the batches, which are for one partition, and sets their results. It returns how many it
// has dealt with, at least one. It stops at a retriable failure.
func (s *Service) store(ctx context.Context, batches []*Batch) int {
	work, failure := s.admit(ctx, batches)
	if failure != nil {
		batches[0].Failure = failure
		return 1
	}
	defer work.memory.Release()
	if len(work.valid) == 0 {
		return work.taken
	}

	results, err := s.write(ctx, &work)
	for i, batch := range work.valid {
		switch {
		case err != nil:
			batch.Failure = failureOf(err)
		case results[i].Err != nil:
			batch.Failure = failureOf(results[i].Err)
		default:
			batch.Offset = results[i].Offset
		}
	}
	return work.taken
}

// write returns a result for each batch that it leaves in work.valid.
func (s *Service) write(ctx context.Context, work *appendWork) ([]broker.Produced, error) {
	first := work.valid[0]
	accepted, err := s.withinLimits(ctx, first.Target, work)
	if err != nil || len(accepted) == 0 {
		return nil, err
	}

	request := broker.ProduceRequest{
		Tenant:    first.Tenant,
		Queue:     first.Topic,
		Partition: int(first.Partition),
		Batches:   accepted,
	}
	transaction := first.transaction()
	if transaction == "" {
		return s.log.Produce(ctx, request)
	}
	return s.transactions.Stage(ctx, transaction, request)
}

// appendWork is the content of one append.
type appendWork struct {
	// taken counts the valid batches and those that Decode refused.
	taken int
	// valid and decoded have the same indexes, until withinLimits shortens valid.
	valid   []*Batch
	decoded []Decoded
	bytes   int64
	memory  budget.Hold
}

// admit decodes batches and reserves their memory. It keeps its turn until then, which bounds what is not reserved.
func (s *Service) admit(ctx context.Context, batches []*Batch) (appendWork, *Failure) {
	slot := s.decoding.NewHold()
	if slot.Resize(ctx, 1, admissionTimeout) != nil {
		return appendWork{}, errOverloaded
	}
	defer slot.Release()

	work := appendWork{memory: s.memory.NewHold()}
	for _, batch := range batches {
		if batch.transaction() != batches[0].transaction() {
			break
		}
		work.add(batch)
		if batch.Failure != nil || work.bytes >= appendBytes {
			break
		}
	}

	if work.memory.Resize(ctx, work.bytes, admissionTimeout) != nil {
		return appendWork{}, errOverloaded
	}
	return work, nil
}

func (w *appendWork) add(batch *Batch) {
	w.taken++
	decoded, failure := Decode(batch.Records, batch.Subject)
	if failure == nil && batch.TransactionalID == "" && isTransactional(batch.Records) {
		failure = errNoTransaction
	}
	if failure != nil {
		batch.Failure = failure
		return
	}

	decoded.Producer = batch.storedProducer(decoded.Producer)
	w.valid = append(w.valid, batch)
	w.decoded = append(w.decoded, decoded)
	for _, records := range decoded.Segments {
		w.bytes += int64(records.Segment().Size() + cap(records.IDs()))
	}
}

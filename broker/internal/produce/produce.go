package produce

import (
	"context"
	"errors"
	"strconv"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/producer"
	"waggle/broker/segment"
	"waggle/internal/domain/sequence"
	"waggle/pg"
)

// The refusals of a single batch.
var (
	// ErrOutOfOrder means that a batch does not continue its producer's sequence.
	ErrOutOfOrder = errors.New("the batch does not continue the producer's sequence")
	// ErrProducerEpoch means that a batch's producer has already written with a higher epoch.
	ErrProducerEpoch = errors.New("the producer has written with a higher epoch")
)

// ProduceRequest holds batches for one numbered partition of an existing queue.
type ProduceRequest struct {
	// Tenant owns the queue.
	Tenant uuid.UUID
	// Queue is never created.
	Queue string
	// Partition must be below the queue's keyPartitions.
	Partition int
	// Batches are appended in this order.
	Batches []ProduceBatch
}

// ProduceBatch is some records that get consecutive offsets.
type ProduceBatch struct {
	// Segments hold at least one record each, without transaction IDs. They belong to the broker from then on.
	Segments []*segment.Builder
	// Format is the lowest record format that holds the records.
	Format int16
	// Producer is the ID of an idempotent producer, or negative for none.
	Producer int64
	// Epoch rises when the producer starts its sequence again.
	Epoch int16
	// Sequence is the producer's number of the first record.
	Sequence int32
}

// Produced is the result of one batch.
type Produced struct {
	// Offset is that of the first record. For a repeated batch, it is that of the original.
	Offset int64
	// Err is ErrOutOfOrder or ErrProducerEpoch if the batch was refused.
	Err error
}

// Produce appends batches in one transaction, and returns their results at the same indexes. It marks the queue as
// UseTopic does. Calls are stored in order only if each waits for the one before it.
//
// An error applies to all batches. It is ErrUnknownTopic, or is classified by CauseOf. Nothing has been stored unless
// the outcome is unknown. ctx bounds the waits before the commit.
func (svc *Service) Produce(ctx context.Context, request ProduceRequest) ([]Produced, error) {
	call := newProduceCall(svc, request)
	room, admitted := svc.commits.Admit(ctx, call.bytes)
	if !admitted {
		return nil, contract.ErrOverloaded
	}
	defer room.Release()

	for range commit.MaxAttempts {
		results, err := pg.Reloaded(ctx, svc.db, call.attempt)
		if !errors.Is(err, commit.ErrReroute) {
			call.count(err)
			return results, err
		}
		if ctx.Err() != nil {
			break
		}
	}
	call.count(contract.ErrContention)
	return nil, contract.ErrContention
}

// produceCall is one call of Produce. Each attempt decides about the batches again.
type produceCall struct {
	svc *Service
	ProduceRequest
	// sequences and verdicts have the indexes of Batches.
	sequences []sequence.Batch
	verdicts  []sequence.Verdict
	format    int16
	bytes     int
	// attempts counts those that have begun.
	attempts int
	packed   bool

	// The rest is set by each attempt. state is nil if no batch is idempotent.
	queue     *catalog.Queue
	partition *catalog.Partition
	state     *producer.State
}

func newProduceCall(svc *Service, request ProduceRequest) *produceCall {
	call := &produceCall{svc: svc, ProduceRequest: request, sequences: make([]sequence.Batch, len(request.Batches))}
	for i, batch := range request.Batches {
		call.sequences[i] = sequence.Batch{Producer: batch.Producer, Epoch: batch.Epoch, Sequence: batch.Sequence}
		call.format = max(call.format, batch.Format)
		for _, records := range batch.Segments {
			call.sequences[i].Count += int32(records.Len())
			call.bytes += records.Size() + len(records.IDs())
		}
	}
	return call
}

// attempt returns commit.ErrReroute if it has stored nothing because what it knew was out of date.
func (c *produceCall) attempt(ctx context.Context) ([]Produced, error) {
	c.attempts++
	if err := c.resolve(ctx); err != nil {
		return nil, err
	}
	if err := c.decide(ctx); err != nil {
		return nil, err
	}

	offsets, err := c.store(ctx)
	if err != nil {
		return nil, err
	}
	return c.results(offsets), nil
}

// resolve finds the queue, and finds or creates the partition.
func (c *produceCall) resolve(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, c.svc.timing.Database)
	defer cancel()

	c.queue, err = c.svc.TopicQueue(ctx, catalog.QueueKey{Tenant: c.Tenant, Name: c.Queue}, c.Partition, c.format)
	if err != nil {
		return err
	}
	if c.svc.codec.LacksKey(c.queue) {
		c.svc.catalog.Evict(c.queue) // no flush would notice that encryption has been switched off
		return commit.ErrNoKey
	}

	key := catalog.PartitionKey{QueueID: c.queue.ID, Name: strconv.Itoa(c.Partition)}
	c.partition = c.svc.catalog.CachedPartition(key)
	if c.partition != nil {
		return pg.Rely(ctx, c.partition.History)
	}

	partitions, err := c.svc.catalog.EnsurePartitions(ctx, c.Tenant, []catalog.PartitionKey{key})
	if err != nil {
		return err
	}
	c.partition = partitions[key]
	if c.partition == nil {
		c.svc.catalog.Evict(c.queue)
		return commit.ErrReroute
	}
	return nil
}

// store appends the new batches, and returns their offsets in order.
func (c *produceCall) store(ctx context.Context) ([]int64, error) {
	c.pack()
	batches := commit.RecordBatches{Queue: c.queue, Partition: c.partition, Format: c.format, State: c.state}
	for i, verdict := range c.verdicts {
		if verdict.Outcome == sequence.New {
			batches.Sequences = append(batches.Sequences, c.sequences[i])
			batches.Segments = append(batches.Segments, c.Batches[i].Segments)
		}
	}
	return c.svc.commits.AppendBatches(ctx, batches)
}

// pack compresses large batches here, because a lane does one thing at a time.
func (c *produceCall) pack() {
	if c.packed || c.queue.Options.EncryptionEnabled {
		return
	}

	c.packed = true
	for _, batch := range c.Batches {
		for _, records := range batch.Segments {
			c.svc.commits.Compress(c.queue, c.partition, records)
		}
	}
}

func (c *produceCall) results(offsets []int64) []Produced {
	results := make([]Produced, len(c.verdicts))
	for i, verdict := range c.verdicts {
		switch verdict.Outcome {
		case sequence.New:
			results[i].Offset = offsets[0]
			offsets = offsets[1:]
		case sequence.Stored:
			results[i].Offset = verdict.At
		case sequence.Repeated:
			results[i] = results[verdict.At]
		case sequence.OutOfOrder:
			results[i].Err = ErrOutOfOrder
		case sequence.OldEpoch:
			results[i].Err = ErrProducerEpoch
		}
	}
	return results
}

var pushStatuses = map[sequence.Outcome]commit.PushStatus{
	sequence.New:        commit.Queued,
	sequence.Stored:     commit.Duplicate,
	sequence.Repeated:   commit.Duplicate,
	sequence.OutOfOrder: commit.Failed,
	sequence.OldEpoch:   commit.Failed,
}

// count adds the records to the metrics of pushes.
func (c *produceCall) count(err error) {
	for i, batch := range c.sequences {
		status := commit.Failed
		if err == nil {
			status = pushStatuses[c.verdicts[i].Outcome]
		}
		c.svc.commits.CountRecords(status, int(batch.Count))
	}
}

package produce

import (
	"context"
	"slices"
	"time"

	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/producer"
	"waggle/internal/domain/sequence"
)

const (
	// producerCacheBytes bounds the cached state of idempotent producers.
	producerCacheBytes = 64 << 20
	// producerPage is how many segments are read in one round trip.
	producerPage = 2048
)

// decide sets the verdicts. Only those of new batches are still to be confirmed, which their append does.
func (c *produceCall) decide(ctx context.Context) error {
	idempotent := func(batch sequence.Batch) bool { return batch.Producer >= 0 }
	if !slices.ContainsFunc(c.sequences, idempotent) {
		c.verdicts = make([]sequence.Verdict, len(c.sequences))
		return nil
	}

	began := time.Now()
	key := producer.Key{
		Epoch: int64(c.partition.History), Partition: c.partition.ID,
		Window: contract.Options(c.queue.Options).ProducerWindow(),
	}
	c.state = c.svc.producers.Get(key, began)

	// An append reads what its state lacks while it holds the partition's lock, so that must be little.
	_, current := c.state.Head()
	// A refusal confirms nothing.
	if c.attempts == 1 && began.Sub(current) < c.svc.timing.CatchUpAfter && !c.queue.Full() {
		c.verdicts, _ = c.state.Check(c.sequences)
		if commit.AllNew(c.verdicts) {
			return nil
		}
	}

	if err := c.svc.readProducers(ctx, c.partition.ID, c.state, began); err != nil {
		return err
	}
	c.verdicts, _ = c.state.Check(c.sequences)
	if commit.AllNew(c.verdicts) {
		return nil
	}
	return c.confirm(ctx)
}

// confirm checks what an append would have checked: that the queue is still the same, and that its log is durable.
func (c *produceCall) confirm(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.svc.timing.Database)
	defer cancel()

	versions, err := c.svc.catalog.StoredVersions(ctx, []int64{c.queue.ID})
	if err != nil {
		return err
	}
	if versions[c.queue.ID] != c.queue.Version {
		c.svc.catalog.Evict(c.queue)
		return commit.ErrReroute
	}
	return nil
}

// readProducers adds everything to the state that was committed before the given time.
func (svc *Service) readProducers(ctx context.Context, partition int64, state *producer.State, before time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, svc.timing.StateLoad)
	defer cancel()
	unlock, err := state.LockReading(ctx)
	if err != nil {
		return err
	}
	defer unlock()

	if err := svc.beginProducers(ctx, partition, state); err != nil {
		return err
	}
	for {
		head, current := state.Head()
		if !current.Before(before) {
			return nil
		}

		asked := time.Now()
		page, err := svc.db.ProducersFrom(ctx, partition, head, producerPage)
		if err != nil {
			return err
		}
		if n := len(page); n > 0 {
			head = page[n-1].Base + int64(page[n-1].Count)
		}
		if len(page) == producerPage {
			asked = time.Time{}
		}
		state.Add(page, head, asked)
	}
}

// beginProducers makes a new state start at the first segment within its window, or else at the end of the log.
func (svc *Service) beginProducers(ctx context.Context, partition int64, state *producer.State) error {
	if head, _ := state.Head(); head >= 0 {
		return nil
	}

	// The end is read first, so that an append between the two statements is not passed over.
	marks, err := svc.db.FetchMarks(ctx, []int64{partition})
	if err != nil {
		return err
	}
	first, err := svc.db.FirstSince(ctx, partition, state.Window())
	if err != nil {
		return err
	}

	if first < 0 {
		first = marks[0].High
	}
	state.Begin(first)
	return nil
}

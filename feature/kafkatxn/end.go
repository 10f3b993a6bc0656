package kafkatxn

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/broker"
	"waggle/feature/kafkatxn/store"
	"waggle/pg"
)

const (
	// largeRows is the most segments and offsets that a commit writes on the connections that pops and acks share.
	largeRows = 2000
	// largeTimeout bounds a larger commit. It outlasts the request, whose repetition then finds it done.
	largeTimeout = 2 * time.Minute
)

var errLarge = errors.New("the commit is large")

// Abort discards the open transaction. A repetition succeeds.
func (s *Service) Abort(ctx context.Context, sender Sender) error {
	var repeated bool
	err := s.serve(ctx, sender.Key, asOwner(sender, func(*pgx.Batch) decision {
		return func(t *store.Transaction, second *pgx.Batch) error {
			repeated = t.State == store.Aborted
			if t.Interrupted && (repeated || t.State == store.Empty) { // AddGroup has refused to open the transaction
				t.Interrupted = false
				store.Save(second, t)
				return nil
			}
			if repeated {
				return nil
			}
			return end(t, store.Aborted, second)
		}
	}))
	if errors.Is(err, errOutdatedCommit) {
		return ErrState
	}
	if errors.Is(err, errOutdated) { // nothing is open, and clients abort before they initialize again
		return nil
	}
	if err == nil && !repeated {
		s.aborted.Inc()
	}
	return err
}

func end(t *store.Transaction, result store.State, batch *pgx.Batch) error {
	if t.State != store.Ongoing {
		return ErrState
	}

	t.State = result
	t.Groups = nil
	t.Interrupted = false
	store.Clear(batch, t.ID)
	store.Save(batch, t)
	return nil
}

// commit is one call of Commit.
type commit struct {
	*Service
	sender Sender
	// started is the start of the transaction, once that has turned out to be large.
	started time.Time

	// The rest describes the last attempt. moved has the results of writeCursors.
	repeated bool
	appended []store.Staged
	moved    []Written
}

// Commit appends the records and commits the offsets of the open transaction, atomically. Records for a deleted topic
// are dropped. A repetition succeeds.
func (s *Service) Commit(ctx context.Context, sender Sender) error {
	c := &commit{Service: s, sender: sender}
	err := s.serve(ctx, sender.Key, asOwner(sender, c.begin))
	if errors.Is(err, errLarge) {
		err = s.abortIfOverdue(ctx, sender.Key, c.runLarge(ctx))
	}
	if err == nil && !c.repeated {
		c.announce()
	}
	return err
}

func (c *commit) begin(first *pgx.Batch) decision {
	added := store.ReadAdded(first, c.sender.id())
	offsets := store.LockOffsets(first, c.sender.id())

	return func(t *store.Transaction, second *pgx.Batch) error {
		rows := t.Segments
		for _, cursors := range *offsets {
			rows += int64(len(cursors.Offsets))
		}

		c.repeated = t.State == store.Committed
		switch {
		case c.repeated:
			return nil
		case c.started.IsZero() && rows > largeRows:
			c.started = t.ChangedAt
			return errLarge
		case !c.started.IsZero() && !c.started.Equal(t.ChangedAt):
			// The client may have committed through another broker, and begun its next transaction.
			return errStale
		}

		c.appended = slices.DeleteFunc(*added, func(staged store.Staged) bool { return staged.Stage == 0 })
		store.Publish(second, c.appended)

		c.moved = nil
		for _, cursors := range *offsets {
			c.moved = append(c.moved, c.writeCursors(second, cursors))
		}
		return end(t, store.Committed, second)
	}
}

func (c *commit) runLarge(ctx context.Context) error {
	select {
	case c.largeCommit <- struct{}{}:
		defer func() { <-c.largeCommit }()
	case <-ctx.Done():
		return ctx.Err()
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), largeTimeout)
	defer cancel()
	return store.WriteSlowly(ctx, c.env.DB, func(tx pg.Tx) error { return asOwner(c.sender, c.begin).in(ctx, tx) })
}

// announce tells consumers and statistics. If the broker dies first, their polls find the change.
func (c *commit) announce() {
	c.committed.Inc()
	for _, staged := range c.appended {
		at := broker.TopicPartition{Topic: staged.Topic, Partition: int(staged.Number)}
		c.env.Broker.AnnounceProduced(c.sender.Tenant, at, int(staged.Records))
	}

	for _, written := range c.moved {
		written.Count(c.env.Broker.Tally())
		c.env.Broker.TouchPartitions(slices.DeleteFunc(written.Partitions, func(id int64) bool { return id == 0 }))
	}
}

package kafkatxn

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/feature/kafkatxn/store"
)

var noProducer = store.Producer{ID: -1, Epoch: -1}

// Init aborts the open transaction of an ID, and returns a producer that fences all earlier ones. A new ID gets
// epoch 0. A sender with a producer must be the current one, or repeat its last request.
func (s *Service) Init(ctx context.Context, sender Sender, timeout time.Duration) (store.Producer, error) {
	if timeout <= 0 || timeout > s.limits.Timeout {
		return noProducer, ErrTimeout
	}

	id := sender.id()
	bucket := bucketOf(id, s.limits.IDs)
	var t *store.Transaction
	err := s.serve(ctx, sender.Key, func(first *pgx.Batch) func(*pgx.Batch) error {
		locked := store.Lock(first, []uuid.UUID{id}, false)
		others := store.CountIDs(first, sender.Tenant, id, bucket.first, bucket.last)
		return func(second *pgx.Batch) error {
			t = locked[id]
			if err := sender.checkFresh(t); err != nil {
				return err
			}

			switch {
			case t == nil && *others >= bucket.capacity:
				return fmt.Errorf("%w: the tenant has nearly %d transactional IDs; reuse them, or let idle ones expire",
					ErrLimit, s.limits.IDs)
			case t == nil:
				t = &store.Transaction{ID: id, Tenant: sender.Tenant, Name: sender.Name, Producer: newProducer()}
			case sender.Producer.ID < 0 || sender.Producer == t.Producer:
				fence(t, second)
			case sender.Producer == t.Previous:
				return nil
			default:
				return ErrFenced
			}

			// The lost history may have issued the next epochs already. The epoch does not return to 0, which tells
			// Flink that an ID has never been used.
			if t.Interrupted {
				t.Interrupted = false
				t.Producer.ID = newProducer().ID
			}

			// The last epoch is kept for fencing a producer whose transaction is overdue.
			if t.Producer.Epoch == math.MaxInt16 {
				t.Producer = newProducer()
			}
			t.Previous = sender.Producer
			t.State = store.Empty
			t.Timeout = timeout
			store.Save(second, t)
			return nil
		}
	})
	if err != nil {
		return noProducer, err
	}
	return t.Producer, nil
}

// newProducer returns a random ID, so that a restored database cannot issue one twice.
func newProducer() store.Producer { return store.Producer{ID: rand.Int64()} }

// fence aborts the transaction and raises the epoch. The caller saves it.
func fence(t *store.Transaction, batch *pgx.Batch) {
	if t.Producer.Epoch == math.MaxInt16 {
		t.Producer = newProducer()
	} else {
		t.Producer.Epoch++
	}
	t.Previous = noProducer
	t.State = store.Aborted
	t.Groups = nil

	store.Clear(batch, t.ID)
	store.ForgetSequences(batch, t.ID)
}

// AddPartitions lets the transaction write to existing partitions. It opens the transaction if necessary.
func (s *Service) AddPartitions(ctx context.Context, sender Sender, partitions []store.Partition) error {
	tooMany := fmt.Errorf("%w: %d partitions; commit more often", ErrLimit, s.limits.Partitions)
	if int64(len(partitions)) > s.limits.Partitions {
		return tooMany
	}

	return s.add(ctx, sender, asOwner(sender, func(first *pgx.Batch) decision {
		others := store.CountOpen(first, sender.Tenant, sender.id())
		added := store.AddPartitions(first, sender.Tenant, sender.id(), partitions)
		return func(t *store.Transaction, second *pgx.Batch) error {
			if *added > s.limits.Partitions {
				return tooMany
			}
			if t.State == store.Ongoing {
				return nil
			}
			return s.open(t, *others, second)
		}
	}))
}

// AddGroup lets the transaction commit offsets of a group. It opens the transaction if necessary.
func (s *Service) AddGroup(ctx context.Context, sender Sender, group string) error {
	return s.add(ctx, sender, asOwner(sender, func(first *pgx.Batch) decision {
		others := store.CountOpen(first, sender.Tenant, sender.id())
		return func(t *store.Transaction, second *pgx.Batch) error {
			if t.Interrupted { // its input may be lost, and some restores look like a crash or failover
				return outdated(t)
			}
			if slices.Contains(t.Groups, group) {
				return nil
			}
			if int64(len(t.Groups)) >= s.limits.Groups {
				return fmt.Errorf("%w: %d groups; commit more often", ErrLimit, s.limits.Groups)
			}

			t.Groups = append(t.Groups, group)
			return s.open(t, *others, second)
		}
	}))
}

// add serves a request that can open a transaction. An outdated producer may only have been idle, so it is treated like
// one whose ID has expired: clients can then abort and initialize again, whereas being fenced is fatal.
func (s *Service) add(ctx context.Context, sender Sender, w work) error {
	err := s.serve(ctx, sender.Key, w)
	if errors.Is(err, errOutdatedCommit) {
		if err := s.run(ctx, noteRefusedStart(sender)); err != nil {
			return err
		}
	}
	if errors.Is(err, errOutdated) {
		return ErrUnknownProducer
	}
	return err
}

// noteRefusedStart stores that the producer has moved on from its last commit, so that its next abort may succeed.
func noteRefusedStart(sender Sender) work {
	id := sender.id()
	return func(first *pgx.Batch) func(*pgx.Batch) error {
		locked := store.Lock(first, []uuid.UUID{id}, false)
		return func(second *pgx.Batch) error {
			t := locked[id]
			if t == nil || t.Producer != sender.Producer || !t.Interrupted || t.State != store.Committed {
				return nil
			}
			if err := sender.checkFresh(t); err != nil {
				return err
			}

			t.State = store.Aborted
			store.Save(second, t)
			return nil
		}
	}
}

func (s *Service) open(t *store.Transaction, others int64, batch *pgx.Batch) error {
	if others >= s.limits.Open {
		return fmt.Errorf("%w: the tenant has %d open transactions; end some", ErrLimit, s.limits.Open)
	}

	t.State = store.Ongoing
	store.Save(batch, t)
	store.NoteReplication(batch)
	return nil
}

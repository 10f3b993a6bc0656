package kafkatxn

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"waggle/broker"
	"waggle/feature"
	"waggle/feature/kafkatxn/store"
	"waggle/internal/domain/tally"
	"waggle/pg"
)

// maxName bounds a transactional ID, in bytes.
const maxName = 512

var (
	// ErrName refuses a transactional ID.
	ErrName = errors.New("transactional.id must be 1 to 512 bytes of UTF-8, without NUL")
	// ErrTimeout refuses a timeout.
	ErrTimeout = errors.New("transaction.timeout.ms must be positive, and within --kafka-transaction-max-timeout")
	// ErrUnknownProducer means that the ID does not exist, or has another producer ID.
	ErrUnknownProducer = errors.New("the producer does not own this transactional ID; initialize it again")
	// ErrFenced means that the sender's epoch is not the current one.
	ErrFenced = errors.New("a newer producer has this transactional ID, or the broker has aborted the transaction")
	// ErrState refuses a request that does not fit the transaction's state.
	ErrState = errors.New("the transaction is not open, or lacks the partition or group")
	// ErrLimit is wrapped by the refusals of Limits.
	ErrLimit = errors.New("transaction limit reached")

	// errOverdue becomes ErrFenced once the abort is stored.
	errOverdue = errors.New("the transaction is overdue")
	// errOutdated refuses a producer whose earlier requests the database may have lost.
	errOutdated = fmt.Errorf("%w: the database failed over, crashed or was restored; initialize the producer again",
		ErrFenced)
	// errOutdatedCommit is errOutdated for a producer that may have missed the response to its last commit.
	errOutdatedCommit = fmt.Errorf("%w; its last stored transaction is committed", errOutdated)
)

// Limits bound transactions. A zero field selects its default.
type Limits struct {
	// Timeout is the longest that a producer may ask for. The default is one hour.
	Timeout time.Duration
	// Open is for each tenant. The default is 10,000.
	Open int64
	// IDs bounds the transactional IDs of each tenant; see bucket. The default is 50 million.
	IDs int64
	// Segments and Bytes bound the staged records of a transaction. The defaults are 100,000 and 4 GiB.
	Segments, Bytes int64
	// Partitions and Groups bound what is added to it. The defaults are 20,000 and 100.
	Partitions, Groups int64
	// OffsetBytes bounds its pending offsets. The default is 8 MiB.
	OffsetBytes int64
}

func (l Limits) withDefaults() Limits {
	return Limits{
		Timeout:     cmp.Or(l.Timeout, time.Hour),
		Open:        cmp.Or(l.Open, 10_000),
		IDs:         cmp.Or(l.IDs, 50_000_000),
		Segments:    cmp.Or(l.Segments, 100_000),
		Bytes:       cmp.Or(l.Bytes, 4<<30),
		Partitions:  cmp.Or(l.Partitions, 20_000),
		Groups:      cmp.Or(l.Groups, 100),
		OffsetBytes: cmp.Or(l.OffsetBytes, 8<<20),
	}
}

// Key identifies a transactional ID.
type Key struct {
	// Tenant owns it.
	Tenant uuid.UUID
	// Name is as the client sent it.
	Name string
}

func (k Key) id() uuid.UUID {
	hash := sha256.Sum256(append(k.Tenant[:], k.Name...))
	return uuid.UUID(hash[:16])
}

// Sender is the origin of a request.
type Sender struct {
	Key
	// Producer is what Init has returned to it.
	Producer store.Producer
	// Arrived, unless zero, is when the broker read the request.
	Arrived time.Time
	// Gone, unless nil, is closed when the request's connection ends.
	Gone <-chan struct{}
}

// WriteCursors adds the statements that commit a group's offsets. The result is filled in when they run.
type WriteCursors func(*pgx.Batch, store.Cursors) Written

// Written is what became of each offset of a commit.
type Written struct {
	// Cursors are the offsets.
	Cursors store.Cursors
	// Partitions has row IDs, and 0 where the group has no cursor or does not use partition delivery.
	Partitions []int64
	// Passed has the number of records by which each cursor advanced.
	Passed []int64
}

// Count adds the passed records to the group's completed jobs. It is called after the commit.
func (w Written) Count(sheet *tally.Sheet) {
	for i, passed := range w.Passed {
		sheet.Add(tally.Group{Queue: w.Cursors.Queues[i], Name: w.Cursors.Group}, tally.Counts{Completed: passed})
	}
}

// Service serves the transactions that reach one broker. It is safe for concurrent use.
type Service struct {
	env          feature.Env
	limits       Limits
	writeCursors WriteCursors
	staging      *feature.Group[*stageRequest]
	// largeCommit admits one of them at a time to the general pool.
	largeCommit        chan struct{}
	committed, aborted prometheus.Counter
}

// New returns a service, which needs no background work.
func New(env feature.Env, limits Limits, writeCursors WriteCursors) *Service {
	ended := promauto.With(env.Registerer).NewCounterVec(prometheus.CounterOpts{
		Name: "waggle_kafka_transactions_total",
		Help: "Kafka transactions that their producers ended on this broker, by result: committed or aborted.",
	}, []string{"result"})

	s := &Service{
		env: env, limits: limits.withDefaults(), writeCursors: writeCursors, largeCommit: make(chan struct{}, 1),
		committed: ended.WithLabelValues("committed"), aborted: ended.WithLabelValues("aborted"),
	}
	s.staging = feature.NewGroup(env, stageBytes, s.stageTogether)
	return s
}

// admit checks what needs no lock.
func (s *Service) admit(ctx context.Context, key Key) error {
	if key.Name == "" || len(key.Name) > maxName || !utf8.ValidString(key.Name) || strings.Contains(key.Name, "\x00") {
		return ErrName
	}
	return s.env.DB.ConfirmServer(ctx)
}

// checkProducer returns nil if the producer may use the transactional ID. t is nil if that does not exist.
func checkProducer(t *store.Transaction, producer store.Producer) error {
	switch {
	case t == nil || t.Producer.ID != producer.ID:
		return ErrUnknownProducer
	case t.Producer.Epoch != producer.Epoch:
		return ErrFenced
	case t.Overdue:
		return errOverdue
	case t.Outdated:
		return outdated(t)
	}
	return nil
}

// outdated returns the refusal of an interrupted producer.
func outdated(t *store.Transaction) error {
	if t.State == store.Committed {
		return errOutdatedCommit
	}
	return errOutdated
}

// work is a database transaction of two round trips. It adds statements to the first, and returns the function that
// uses their results to fill the second, or fails and so rolls back. It may run several times.
type work func(first *pgx.Batch) func(second *pgx.Batch) error

// decision is the second part of work on one transactional ID.
type decision func(t *store.Transaction, second *pgx.Batch) error

// asOwner returns work under the exclusive lock of the sender's ID, which commits only if the sender owns that.
func asOwner(sender Sender, begin func(first *pgx.Batch) decision) work {
	id := sender.id()
	return func(first *pgx.Batch) func(*pgx.Batch) error {
		locked := store.Lock(first, []uuid.UUID{id}, false)
		decide := begin(first)
		return func(second *pgx.Batch) error {
			if err := checkProducer(locked[id], sender.Producer); err != nil {
				return err
			}
			if err := sender.checkFresh(locked[id]); err != nil {
				return err
			}
			return decide(locked[id], second)
		}
	}
}

// serve runs the work of a request.
func (s *Service) serve(ctx context.Context, key Key, w work) error {
	if err := s.admit(ctx, key); err != nil {
		return err
	}
	return s.abortIfOverdue(ctx, key, s.run(ctx, w))
}

func (s *Service) run(ctx context.Context, w work) error {
	pipeline := func(first *pgx.Batch) feature.Finish {
		finish := w(first)
		return func(_ context.Context, tx *pg.BundleTx) error { return finish(tx.Batch()) }
	}
	return feature.Pipeline(pipeline).Append(ctx, s.env.Broker, broker.AppendRequest{})
}

// in runs the work in a transaction that has begun.
func (w work) in(ctx context.Context, tx pg.Tx) error {
	var first, second pgx.Batch
	finish := w(&first)
	if err := tx.SendBatch(ctx, &first).Close(); err != nil {
		return err
	}
	if err := finish(&second); err != nil {
		return err
	}
	return tx.SendBatch(ctx, &second).Close()
}

package giveback

import (
	"context"
	"errors"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/leasecache"
	"waggle/broker/internal/process"
	"waggle/pg"
)

// Config has the dependencies of a Service. All are required.
type Config struct {
	// DB is the broker's database.
	DB *pg.DB
	// Logger receives warnings.
	Logger *zap.Logger
	// Hints notifies the peers.
	Hints contract.Hints
	// Tasks runs background work.
	Tasks *process.Tasks
	// Slots bounds the use of connections.
	Slots *process.Slots
	// Activities counts work by queue.
	Activities *process.Activities
	// Leases caches the leases that this broker has granted.
	Leases *leasecache.Cache
	// Delivery serves key and message delivery.
	Delivery *delivery.Engine
	// Offer passes a partition whose lease has ended to this broker's pops.
	Offer func(leasecache.Part)
	// Metrics registers the package's metrics.
	Metrics process.Metrics
}

// Service gives leases back. It is safe for concurrent use, and its methods do not block.
type Service struct {
	config    Config
	givenBack prometheus.Counter
}

// New returns a service, which needs no shutdown of its own.
func New(config Config) *Service {
	return &Service{config: config, givenBack: config.Metrics.Counter("leases_given_back_total",
		"Leases released because the client disconnected before the response started.")}
}

// Parts releases some partitions of a lease with partition delivery. All belong to one queue.
func (s *Service) Parts(lease uuid.UUID, parts []leasecache.Part) {
	cursors := make([]int64, len(parts))
	claims := make([]pg.Claiming, len(parts))
	for i, p := range parts {
		cursors[i] = p.Cursor
		claims[i] = pg.Claiming{Cursor: p.Cursor, Repeated: p.Repeated}
	}

	s.release(parts[0].Queue.Activity, lease, parts, func(ctx context.Context) error {
		if parts[0].Widened { // or many later batches would count as redeliveries
			return s.config.DB.UndoClaims(ctx, lease, claims)
		}
		return s.config.DB.GiveBack(ctx, lease, cursors)
	})
}

// Messages releases a lease with key or message delivery.
func (s *Service) Messages(group delivery.GroupRef, lease uuid.UUID) {
	s.release(s.config.Activities.Of(group.Queue), lease, nil, func(ctx context.Context) error {
		// In another history the ID may be another group's, but that cannot hold the lease.
		current, err := s.config.Delivery.Find(ctx, group.ID)
		if current == nil {
			return err
		}

		err = current.Release(lease)
		if errors.Is(err, pg.ErrNoGroup) {
			return nil
		}
		return err
	})
}

// Replay releases the lease of a replayed dead letter.
func (s *Service) Replay(lease uuid.UUID, held leasecache.Part) {
	undo := func(tx *pg.AckTx) error {
		replay, err := tx.LeasedReplay(held.Partition.ID, held.GroupName)
		if replay == nil || replay.Lease != lease {
			return err
		}
		replay.Attempts--
		return tx.RetryReplay(replay, 0)
	}

	s.release(held.Queue.Activity, lease, []leasecache.Part{held}, func(ctx context.Context) error {
		err := s.config.DB.AckSet(ctx, held.Queue.ID, held.Partition.ID, held.GroupName, undo)
		if errors.Is(err, pg.ErrNoCursor) {
			return nil
		}
		return err
	})
}

// Unconfirmed releases what claims on one queue may have leased in a commit whose response was lost. It then calls
// done, even after a failure.
func (s *Service) Unconfirmed(queue int64, claims []pg.Claim, done func()) {
	undo := func(ctx context.Context) error { return s.config.DB.ReturnClaims(ctx, claims) }
	s.config.Tasks.Go(func() {
		defer done()
		if err := s.config.Slots.RetryRelease(s.config.Activities.Of(queue), undo); err != nil {
			s.config.Logger.Warn("could not release the leases of an unconfirmed commit; they will expire",
				zap.String("code", "WG0424"), zap.Error(err))
		}
	})
}

// Undone offers a partition to the pops of all brokers, after its claim has been undone in the database.
func (s *Service) Undone(lease uuid.UUID, p leasecache.Part) {
	s.config.Leases.End(lease, p.Cursor)
	s.config.Offer(p)
	s.config.Hints.Wake(p.Queue.Tenant, p.Queue.Name, p.Partition.Name)
}

func (s *Service) release(
	queue *process.Activity, lease uuid.UUID, parts []leasecache.Part, undo func(context.Context) error,
) {
	s.givenBack.Inc()
	s.config.Tasks.Go(func() {
		if err := s.config.Slots.RetryRelease(queue, undo); err != nil {
			s.config.Logger.Warn("could not release an unused lease; it will expire",
				zap.String("code", "WG0409"), zap.Error(err))
			return
		}
		for _, p := range parts {
			s.Undone(lease, p)
		}
	})
}

package process

import (
	"context"
	"time"

	"waggle/internal/lib/retry"
	"waggle/pg"
)

// Slots divides the database connections between kinds of work, so that work that waits for a row lock cannot take all
// of them. Each channel is a semaphore.
type Slots struct {
	db     *pg.DB
	tasks  *Tasks
	timing *Timing
	lanes  int
	// hasFewConnections is that method of db.
	hasFewConnections func() bool

	// solo bounds the flushes that run beside the lanes, and wide those that claim very many partitions.
	solo, wide chan struct{}
	// blockingFlush bounds the solo flushes that wait for locks in a broker with few connections.
	blockingFlush chan struct{}
	// locking bounds the statements that may wait for locks, and enrolling those of them that register a group.
	locking, enrolling chan struct{}
	// bundling has a slot for each transaction connection. joint bounds the transactions that may wait for locks.
	bundling, joint chan struct{}
}

// NewSlots sizes the slots for the pools of db, in a broker with that many lanes.
func NewSlots(db *pg.DB, tasks *Tasks, lanes int, timing *Timing) *Slots {
	conns := int(db.Pool().Config().MaxConns)
	return &Slots{
		db:     db,
		tasks:  tasks,
		timing: timing,
		lanes:  lanes,

		hasFewConnections: db.HasFewConnections,

		solo:          newSemaphore(db.FlushConns() - lanes - 2),
		wide:          newSemaphore(1),
		blockingFlush: newSemaphore(1),
		locking:       newSemaphore(conns - 1),
		enrolling:     newSemaphore(conns - 2),
		bundling:      newSemaphore(db.BundleConns()),
		joint:         newSemaphore(db.BundleConns() - 1),
	}
}

// newSemaphore returns a semaphore with at least one slot. Send to acquire a slot; receive to release it.
func newSemaphore(size int) chan struct{} { return make(chan struct{}, max(size, 1)) }

func tryAcquire(semaphore chan struct{}) bool {
	select {
	case semaphore <- struct{}{}:
		return true
	default:
		return false
	}
}

// ForQueue runs a statement that may wait for the locks of one queue. A queue whose locks are held for long, as during
// its deletion, can then occupy only its share of the connections.
func (s *Slots) ForQueue(ctx context.Context, of *Activity, run func() error) error {
	return withSemaphores(ctx, run, s.ofQueue(of), s.locking) // waiting for the queue's own takes nobody else's
}

// TryForQueue is ForQueue that does not wait for a slot. It reports whether it has called run.
func (s *Slots) TryForQueue(of *Activity, run func()) bool {
	for _, turns := range []chan struct{}{s.ofQueue(of), s.locking} {
		if !tryAcquire(turns) {
			return false
		}
		defer func() { <-turns }()
	}

	run()
	return true
}

// ofQueue returns the semaphore that keeps one queue from occupying the general pool, which heartbeats need.
func (s *Slots) ofQueue(of *Activity) chan struct{} {
	if s.hasFewConnections() {
		return of.alone
	}
	return of.locking
}

// ForManyQueues runs a statement that may wait for the locks of several queues.
func (s *Slots) ForManyQueues(ctx context.Context, run func() error) error {
	return withSemaphores(ctx, run, s.locking)
}

// ForRegistration runs the registration of a consumer group, which can take minutes. A queue has one at a time.
func (s *Slots) ForRegistration(ctx context.Context, of *Activity, run func() error) error {
	defer of.registrations.Add(1)
	return withSemaphores(ctx, run, of.enrolling, s.enrolling, s.ofQueue(of), s.locking)
}

// ForTransaction runs a transaction that has a short lock timeout.
func (s *Slots) ForTransaction(ctx context.Context, run func() error) error {
	return withSemaphores(ctx, run, s.bundling)
}

// ForBlockingTransaction runs a transaction that may wait for locks. These leave one connection to ForTransaction.
func (s *Slots) ForBlockingTransaction(ctx context.Context, run func() error) error {
	return withSemaphores(ctx, run, s.joint, s.bundling)
}

// TryAcquireBlocking takes the slot of a transaction that may wait for locks, if one is free.
func (s *Slots) TryAcquireBlocking() bool { return tryAcquire(s.joint) }

// ReleaseBlocking returns the slot of TryAcquireBlocking.
func (s *Slots) ReleaseBlocking() { <-s.joint }

// ForBlockingFlush runs a flush beside the lanes that may wait for locks.
func (s *Slots) ForBlockingFlush(run func()) {
	if s.hasFewConnections() {
		s.blockingFlush <- struct{}{}
		defer func() { <-s.blockingFlush }()
	}

	s.solo <- struct{}{}
	defer s.ReleaseSolo()
	run()
}

// TryAcquireSolo takes the slot of a flush that runs beside the lanes, if one is free.
func (s *Slots) TryAcquireSolo() bool { return tryAcquire(s.solo) }

// ReleaseSolo returns the slot of TryAcquireSolo.
func (s *Slots) ReleaseSolo() { <-s.solo }

// AcquireWide waits for the single slot of flushes that claim very many partitions.
func (s *Slots) AcquireWide() { s.wide <- struct{}{} }

// ReleaseWide returns the slot of AcquireWide.
func (s *Slots) ReleaseWide() { <-s.wide }

// SlotCounts has a number for each kind of slot.
type SlotCounts struct {
	// Queue counts statements that may wait for locks, and Solo flushes beside the lanes.
	Queue, Solo int
	// Transaction counts all transactions, and Blocking those that may wait for locks.
	Transaction, Blocking int
}

// InUse counts the slots that are taken.
func (s *Slots) InUse() SlotCounts {
	return SlotCounts{Queue: len(s.locking), Solo: len(s.solo), Transaction: len(s.bundling), Blocking: len(s.joint)}
}

// Capacity counts all slots.
func (s *Slots) Capacity() SlotCounts {
	return SlotCounts{Queue: cap(s.locking), Solo: cap(s.solo), Transaction: cap(s.bundling), Blocking: cap(s.joint)}
}

// withSemaphores acquires the semaphores in order, and holds them during run.
func withSemaphores(ctx context.Context, run func() error, all ...chan struct{}) error {
	for _, turns := range all {
		select {
		case turns <- struct{}{}:
			defer func() { <-turns }()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return run()
}

// HasSpareConns reports whether each solo and wide slot stands for a flush connection that no lane needs.
func (s *Slots) HasSpareConns() bool {
	return s.db.FlushConns() >= pg.FlushConnsFor(s.lanes) && !s.db.Capped()
}

// OnAnyConn is ForTransaction that may borrow a spare flush connection while its own pool is busy. It sets
// work.Borrowed.
func (s *Slots) OnAnyConn(ctx context.Context, work *pg.Bundle, run func() error) error {
	var taken, solo, wide chan struct{}
	var overdue <-chan time.Time
	if s.HasSpareConns() {
		overdue = time.After(s.timing.BorrowAfter)
	}

	for taken == nil {
		select {
		case s.bundling <- struct{}{}:
			taken = s.bundling
		case solo <- struct{}{}:
			taken = solo
		case wide <- struct{}{}:
			taken = wide
		case <-overdue:
			solo, wide = s.solo, s.wide
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	defer func() { <-taken }()

	work.Borrowed = taken != s.bundling
	return run()
}

const (
	returnTries = 15
)

// RetryRelease runs a statement that releases leases, as in ForQueue, until it succeeds or has failed 15 times.
// Otherwise their messages would wait for the expiry. During shutdown it tries once.
func (s *Slots) RetryRelease(of *Activity, end func(context.Context) error) error {
	backoff := retry.Policy{Initial: s.timing.FirstReleaseDelay, Max: s.timing.MaxReleaseDelay}.Start()
	for try := 1; ; try++ {
		patience := s.timing.Database
		if s.tasks.Context().Err() != nil {
			patience = s.timing.MaxReleaseDelay
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(s.tasks.Context()), patience)
		err := s.ForQueue(ctx, of, func() error { return end(ctx) })
		cancel()
		if err == nil || try == returnTries || s.tasks.Context().Err() != nil {
			return err
		}
		_ = backoff.Wait(s.tasks.Context()) // shutdown ends the wait and leaves one last attempt
	}
}

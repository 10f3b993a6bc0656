package broker

import (
	"context"
	"time"

	"waggle/internal/lib/retry"
	"waggle/pg"
)

// slots divides the database connections between kinds of work, so that work that waits for a row lock cannot take all of them. Each field is a semaphore.
type slots struct {
	db     *pg.DB
	crew   *crew
	timing *processTiming
	lanes  int

	// solo bounds the flushes that run beside the lanes, and wide those that claim very many partitions.
	solo, wide chan struct{}
	// locking bounds the statements that may wait for locks, and enrolling those of them that register a group.
	locking, enrolling chan struct{}
	// bundling has a slot for each transaction connection. joint bounds the transactions that may wait for locks.
	bundling, joint chan struct{}
}

// newSlots sizes the slots for the pools of db, in a broker with that many lanes.
func newSlots(db *pg.DB, tasks *crew, lanes int, timing *processTiming) *slots {
	conns := int(db.Pool().Config().MaxConns)
	return &slots{
		db:        db,
		crew:      tasks,
		timing:    timing,
		lanes:     lanes,
		solo:      newSemaphore(db.FlushConns() - lanes - 2),
		wide:      newSemaphore(1),
		locking:   newSemaphore(conns - 1),
		enrolling: newSemaphore(conns - 2),
		bundling:  newSemaphore(db.BundleConns()),
		joint:     newSemaphore(db.BundleConns() - 1),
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

// inTurn runs what may wait for locks of a queue. Who waits for a lock holds a connection meanwhile: when somebody keeps those of a queue for
// long, who deletes it say, its calls must not take the connections of all others.
func (s *slots) inTurn(ctx context.Context, of *activity, run func() error) error {
	return inTurns(ctx, run, of.locking, s.locking) // waiting for the queue's own takes nobody else's
}

// ForManyQueues runs a statement that may wait for the locks of several queues.
func (s *slots) ForManyQueues(ctx context.Context, run func() error) error {
	return inTurns(ctx, run, s.locking)
}

// ForRegistration runs the registration of a consumer group, which can take minutes. A queue has one at a time.
func (s *slots) ForRegistration(ctx context.Context, of *activity, run func() error) error {
	defer of.registrations.Add(1)
	return inTurns(ctx, run, of.enrolling, s.enrolling, of.locking, s.locking)
}

// ForTransaction runs a transaction that has a short lock timeout.
func (s *slots) ForTransaction(ctx context.Context, run func() error) error {
	return inTurns(ctx, run, s.bundling)
}

// ForBlockingTransaction runs a transaction that may wait for locks. These leave one connection to ForTransaction.
func (s *slots) ForBlockingTransaction(ctx context.Context, run func() error) error {
	return inTurns(ctx, run, s.joint, s.bundling)
}

// TryAcquireBlocking takes the slot of a transaction that may wait for locks, if one is free.
func (s *slots) TryAcquireBlocking() bool { return tryAcquire(s.joint) }

// ReleaseBlocking returns the slot of TryAcquireBlocking.
func (s *slots) ReleaseBlocking() { <-s.joint }

// AcquireSolo waits for the slot of a flush that runs beside the lanes.
func (s *slots) AcquireSolo() { s.solo <- struct{}{} }

// TryAcquireSolo is AcquireSolo if a slot is free, and otherwise reports false.
func (s *slots) TryAcquireSolo() bool { return tryAcquire(s.solo) }

// ReleaseSolo returns the slot of AcquireSolo or TryAcquireSolo.
func (s *slots) ReleaseSolo() { <-s.solo }

// AcquireWide waits for the single slot of flushes that claim very many partitions.
func (s *slots) AcquireWide() { s.wide <- struct{}{} }

// ReleaseWide returns the slot of AcquireWide.
func (s *slots) ReleaseWide() { <-s.wide }

// slotCounts has a number for each kind of slot.
type slotCounts struct {
	// Queue counts statements that may wait for locks, and Solo flushes beside the lanes.
	Queue, Solo int
	// Transaction counts all transactions, and Blocking those that may wait for locks.
	Transaction, Blocking int
}

// InUse counts the slots that are taken.
func (s *slots) InUse() slotCounts {
	return slotCounts{Queue: len(s.locking), Solo: len(s.solo), Transaction: len(s.bundling), Blocking: len(s.joint)}
}

// Capacity counts all slots.
func (s *slots) Capacity() slotCounts {
	return slotCounts{Queue: cap(s.locking), Solo: cap(s.solo), Transaction: cap(s.bundling), Blocking: cap(s.joint)}
}

// inTurns acquires the semaphores in order, and holds them during run.
func inTurns(ctx context.Context, run func() error, all ...chan struct{}) error {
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

// hasSpareConns reports whether each slot of solo and wide stands for a flush connection that no lane needs.
func (s *slots) hasSpareConns() bool {
	return s.db.FlushConns() >= pg.FlushConnsFor(s.lanes) && !s.db.Capped()
}

// onAnyConn runs a hasty bundle on a connection of its own pool or, while all are busy, on a spare one of the flushes.
func (s *slots) onAnyConn(ctx context.Context, work *pg.Bundle, run func() error) error {
	var taken, solo, wide chan struct{}
	var overdue <-chan time.Time
	if s.hasSpareConns() {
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

// insist tries to end leases of a queue until the database has done so: nobody else gets their messages before they expire. A broker that
// stops tries once.
func (s *slots) insist(of *activity, end func(context.Context) error) error {
	backoff := retry.Policy{Initial: s.timing.FirstReleaseDelay, Max: s.timing.MaxReleaseDelay}.Start()
	for try := 1; ; try++ {
		patience := s.timing.Database
		if s.crew.context().Err() != nil {
			patience = s.timing.MaxReleaseDelay
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(s.crew.context()), patience)
		err := s.inTurn(ctx, of, func() error { return end(ctx) })
		cancel()
		if err == nil || try == returnTries || s.crew.context().Err() != nil {
			return err
		}
		_ = backoff.Wait(s.crew.context()) // shutdown ends the wait and leaves one last attempt
	}
}

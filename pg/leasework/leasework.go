// Package leasework describes writes that take effect only while a lease holds a job. A feature supplies the
// statements, and the round of the job's group runs them in its own transaction, after it has checked the lease.
// It also names the rows of undos, which both of them use.
package leasework

import (
	"errors"

	"github.com/google/uuid"

	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

// The refusals of a Call. Nothing has been written.
var (
	// ErrLeaseLost says that the lease does not hold the job.
	ErrLeaseLost = errors.New("the lease does not hold the job")
	// ErrRemoved says that the job cannot be suspended, because its message has left the log.
	ErrRemoved = errors.New("the job's message has been removed")
	// ErrNoTask says that the job's group is not that of an app's queue.
	ErrNoTask = errors.New("the job is not that of a task")
)

// Call is one conditional write.
type Call struct {
	// Tenant must own the job's queue.
	Tenant uuid.UUID
	// Lease must hold the job.
	Lease uuid.UUID
	// Job is as in the pop response.
	Job jobinfo.Ref
	// Suspends settles the job without an ending. Write must then store Held.Suspended in the table of replays. A job
	// that has been cancelled ends instead, and Write is not called.
	Suspends bool
	// StartsChild says that Write begins a wait for a flow. The group's cancellations then look for such waits.
	StartsChild bool
	// AddsUndoTo, unless it is zero, is the idempotency key of the job, for which Write stores a step with an undo. The
	// job then gets its own copy of its message, and the group's endings look for undos.
	AddsUndoTo uuid.UUID
	// Undone, unless it is nil, is stored instead of calling Write.
	Undone *Undone
	// Bytes is the size of the value that Write stores.
	Bytes int
	// Write queues statements for the commit. It runs under the group's lock, once for each attempt of the round, and
	// must not block. An error refuses only this call, so it must precede the first statement. A statement that fails
	// fails the whole round.
	Write func(tx *pg.BundleTx, job *Held) error
}

// Held is a job that its lease holds.
type Held struct {
	jobinfo.Place
	// App is the name of the job's app.
	App string
	// Seals says that what is stored for the job must be encrypted.
	Seals bool
	// Cancelled says that the job has been cancelled, and ends with its lease.
	Cancelled bool
	// Suspended is set only for a Call that Suspends.
	Suspended *Suspended
}

// Suspended is what a job needs to continue.
type Suspended struct {
	// Letter is its message, as a dead letter would hold it.
	Letter pg.DeadLetter
	// Task is the name of its task.
	Task string
	// KeyHash and TransactionHash are those of its open message.
	KeyHash, TransactionHash int64
	// Attempts leaves out the current delivery. Failures is the count so far. Expired leases are not carried over: a
	// run that ends in a suspension shows that the job does not crash its worker.
	Attempts, Failures int32
}

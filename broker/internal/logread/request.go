package logread

import (
	"errors"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/tail"
	"waggle/internal/storage/objectread"
	"waggle/pg"
)

// Request asks for the records of some partitions.
type Request struct {
	// Tenant owns the queues.
	Tenant uuid.UUID
	// Entries are served in order.
	Entries []Entry
	// Memory is reserved during each read. It also bounds the segments of one statement, and must be positive.
	Memory int
	// MaxWait is how long to wait until the sink has MinBytes.
	MaxWait  time.Duration
	MinBytes int
	// Frequent is for clients that repeat small requests all the time. They read on the probe pool, and begin to wait
	// without a statement if a recent one found nothing new. Other reads can be long, and leave that pool to pushes.
	Frequent bool
}

// Entry asks for the records of one partition.
type Entry struct {
	// Queue and Partition are names. A partition that does not exist is empty.
	Queue, Partition string
	// QueueID, unless it is 0, is the row that Queue must name.
	QueueID int64
	// Offset is the first offset that is wanted.
	Offset int64
	// MaxBytes is the stored size after which no further segment is read.
	MaxBytes int
	// Verify asks for Diverged unless the record before Offset was appended at LastMillis, which is 0 if unknown.
	Verify     bool
	LastMillis int64
}

// Problem says why an entry was not read. The zero value is none.
type Problem int

const (
	// NoQueue means that the queue does not exist, or has another ID than QueueID.
	NoQueue Problem = iota + 1
	// OutOfRange means that the offset is below the start of the log, or beyond its end.
	OutOfRange
	// Diverged means that the log has lost records that the client has seen. Log.Next is where to read again.
	Diverged
)

// Log answers an Entry. Its records are in the Sink.
type Log struct {
	pg.LogState
	// Problem is set only if there are no records.
	Problem Problem
	// Unreadable says why the segment at Next cannot be read or decoded. Records may precede it.
	Unreadable error
	// Next is where to continue. Every offset from the requested one up to Next is in the sink or was removed.
	Next int64
	// LastMillis goes with Next into the next Entry, if this one had Verify.
	LastMillis int64

	// bytes and segments count against the entry's limits. closed says that it gets no more.
	bytes, segments int
	closed          bool
}

// StoreFailure returns Unreadable if that is a failure to read a tiered body, and otherwise nil.
func (l *Log) StoreFailure() *objectread.Error {
	failure, _ := errors.AsType[*objectread.Error](l.Unreadable)
	return failure
}

// Sink builds an answer in the form of one protocol.
type Sink interface {
	// Reset discards all records.
	Reset()
	// Take adds an entry's records from the position from on, and returns the position at which it stopped. The first
	// record is not removed; later ones may be. The segment's memory is shared, and must not be modified.
	Take(entry int, partition int64, s *tail.Entry, from int) (end int, err error)
	// Full reports whether no further statement should be sent.
	Full() bool
	// Size returns the bytes that count towards MinBytes, and the memory to hold until the answer is released.
	Size() (bytes, memory int)
}

// Package logread reads partitions by offset, without a cursor, for HTTP fetches, Kafka fetches and the archive.
//
// Every answer rests on a statement that began after the request. The segment cache only supplies the bodies of
// segments that such a statement has listed, so it cannot show a deleted queue, removed offsets or an outdated end.
//
// A request that waits holds no memory and sends no statement. It reads again when a hint or the shared poll of package
// logwatch names one of its partitions. What differs between protocols, the form and limits of an answer, is in a Sink.
//
// A read waits for tiered bodies between its statements, with no connection. An entry ends before a body that is late
// or unreadable, and the other entries are served all the same.
//
// One statement (read_logs.sql) resolves the names, reads both ends of each log and lists up to 8 MiB of segments. The
// shared poll runs every 100 ms without the mesh, and every 400 ms with it. A response counts toward the memory limit
// of fetches until it is written. Reads that wait for tiered bodies hold at most half of that memory, and return their
// other entries after about 200 ms.
package logread

import (
	"context"
	"time"

	"github.com/google/uuid"

	"golang.org/x/sync/semaphore"

	"waggle/broker/internal/logwatch"
	"waggle/broker/internal/pollscope"
	"waggle/broker/internal/tail"
	"waggle/internal/lib/budget"
	"waggle/internal/storage/objectread"
	"waggle/pg"
)

// maxStatements run at once, which leaves a connection of the probe pool to deduplication.
const maxStatements = 3

// Source is what a Reader needs of its broker.
type Source interface {
	// Decode decrypts, decodes and caches a segment that was read in the given history.
	Decode(history pg.History, queue, partition int64, stored *pg.Segment) (*tail.Entry, error)
	// PartitionID guesses a row ID from memory, or returns 0. A wrong guess only costs a cache miss.
	PartitionID(name pg.LogName) int64
	// Interested asks the peers for the wakes of a queue.
	Interested(tenant uuid.UUID, queue string)
	// Wait returns how much of a wait is allowed, and a channel that ends it early when the broker drains.
	Wait(wanted time.Duration) (time.Duration, <-chan struct{})
}

// Config holds the parts of a Reader.
type Config struct {
	// DB has the logs, and Cache their recently used segments.
	DB    *pg.DB
	Cache *tail.Cache
	// Objects has the tiered bodies. It may be nil.
	Objects *objectread.Reader
	// Source is the broker.
	Source Source
	// Memory bounds all answers together.
	Memory *budget.Budget
	// PollInterval is the pause between shared polls.
	PollInterval time.Duration
	// Timeout bounds one read, with its waits for memory and a connection.
	Timeout time.Duration
}

// Reader serves the reads of one broker. It is safe for concurrent use.
type Reader struct {
	// Watcher takes the broker's hints.
	*logwatch.Watcher

	config     Config
	statements *semaphore.Weighted
	// storeMemory is the part of Config.Memory that reads may hold while they wait for the object store.
	storeMemory *budget.Budget
}

// New returns a reader. Its owner must call Poll.
func New(config Config) *Reader {
	r := &Reader{Watcher: logwatch.New(), config: config, statements: semaphore.NewWeighted(maxStatements)}
	if config.Memory != nil {
		r.storeMemory = budget.New(config.Memory.Size() / 2)
	}
	return r
}

// Poll runs the poll that waiting requests share, until ctx ends.
func (r *Reader) Poll(ctx context.Context) {
	logs := pollscope.NewLogs(pollscope.Selector{DB: r.config.DB, Sweep: pollscope.DefaultSweep}, r.Ends)
	r.Run(ctx, r.config.PollInterval, func(ctx context.Context, names []pg.LogName) ([]pg.LogState, error) {
		ctx, cancel := context.WithTimeout(ctx, r.config.Timeout)
		defer cancel()
		return logs.Poll(ctx, names)
	})
}

// Ends reads the state of each log from the database.
func (r *Reader) Ends(ctx context.Context, names []pg.LogName) ([]pg.LogState, error) {
	ctx, cancel := context.WithTimeout(ctx, r.config.Timeout)
	defer cancel()

	if err := r.statements.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer r.statements.Release(1)
	return r.config.DB.LogEnds(ctx, names)
}

// MemoryScarce reports whether a request is waiting for the memory that others hold.
func (r *Reader) MemoryScarce() bool { return r.config.Memory.Waiting() }

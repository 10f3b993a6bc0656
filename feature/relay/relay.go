// Package relay moves rows of a table into queues exactly once: the transaction that appends the messages also removes the rows. A row
// that cannot be stored is singled out, so that it holds up no other.
package relay

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"waggle/broker"
	"waggle/fault"
	"waggle/feature"
	"waggle/pg"
)

// Row is a table row of type T and its message.
type Row[T any] struct {
	Source  T
	Message broker.Accepted
}

// Take adds the removal of rows to the round trip that appends their messages. Afterwards, the function that it
// returns has the indexes of the rows that were removed.
type Take[T any] func(*pgx.Batch, []Row[T]) (removed func() ([]int, error))

// Mover moves rows of type T.
type Mover[T any] struct {
	Broker         *broker.Broker
	KeepDuplicates bool
	// RecordPlaces is that of broker.AppendRequest.
	RecordPlaces bool
	// Ordered fails the rows of a partition together, so that none overtakes another.
	Ordered bool
	// Take, if set, removes the rows. Those that it does not remove are left out.
	Take Take[T]
	// Moved is called after each commit.
	Moved func([]Row[T])
	// Failed is called for rows that were not stored because of their content or their partition.
	Failed func([]Row[T], fault.Cause)
	// Orphaned is called for each row whose message has the QueueID of a deleted queue. Only such messages need it.
	Orphaned func(Row[T])
	// Full is called with queues that have reached their size limit. It returns the rows to go on with, of which none
	// may be for those queues. The others stay in their table.
	Full func([]pg.QueueName, []Row[T]) []Row[T]
}

var errNotTaken = errors.New("rows changed concurrently")

// Move keeps the order of each partition's rows. It returns an error if the database fails as a whole.
func (m *Mover[T]) Move(ctx context.Context, rows []Row[T]) error {
	if len(rows) == 0 || ctx.Err() != nil {
		return ctx.Err()
	}
	taken, err := m.commit(ctx, rows)
	if err == nil {
		m.Moved(rows)
		return nil
	}
	if errors.Is(err, errNotTaken) {
		slices.Sort(taken)
		for i, at := range taken {
			rows[i] = rows[at]
		}
		return m.Move(ctx, rows[:len(taken)])
	}
	if gone, ok := errors.AsType[*broker.QueuesGoneError](err); ok {
		return m.Move(ctx, m.withoutOrphans(rows, gone.Indexes))
	}
	if full, ok := errors.AsType[*broker.QueuesFullError](err); ok {
		return m.Move(ctx, m.Full(full.Queues, rows))
	}
	cause := broker.CauseOf(err)
	ofContent := cause.Reason == fault.DatabaseError || cause.Reason == fault.Internal
	if !ofContent && cause.Reason != fault.Contention && fault.Retryable(cause.Reason) {
		return err
	}
	half := splitByPartition(rows)
	if half == 0 && ofContent && !m.Ordered {
		half = len(rows) / 2
	}
	if half == 0 {
		m.Failed(rows, cause)
		return nil
	}
	if err := m.Move(ctx, rows[:half]); err != nil {
		return err
	}
	return m.Move(ctx, rows[half:])
}

// withoutOrphans reports the rows at the sorted indexes as orphaned, and returns the others.
func (m *Mover[T]) withoutOrphans(rows []Row[T], indexes []int) []Row[T] {
	var others []Row[T]
	for i := range rows {
		if _, orphaned := slices.BinarySearch(indexes, i); orphaned {
			m.Orphaned(rows[i])
		} else {
			others = append(others, rows[i])
		}
	}
	return others
}

func (m *Mover[T]) commit(ctx context.Context, rows []Row[T]) (taken []int, err error) {
	messages := make([]broker.Accepted, len(rows))
	for i := range rows {
		messages[i] = rows[i].Message
	}
	request := broker.AppendRequest{Messages: messages, KeepDuplicates: m.KeepDuplicates, NoWait: true}
	request.RecordPlaces = m.RecordPlaces
	if m.Take == nil {
		return nil, m.Broker.Append(ctx, request)
	}

	var take feature.Pipeline = func(batch *pgx.Batch) feature.Finish {
		removed := m.Take(batch, rows)
		return func(context.Context, *pg.BundleTx) (err error) {
			taken, err = removed()
			if err == nil && len(taken) < len(rows) {
				return errNotTaken
			}
			return err
		}
	}
	err = take.Append(ctx, m.Broker, request)
	return taken, err
}

// splitByPartition sorts the rows by partition and returns the middle boundary, or 0 if there is only one partition. The keyed
// rows of a queue count as one.
func splitByPartition[T any](rows []Row[T]) int {
	compare := func(x, y Row[T]) int {
		a, b := &x.Message, &y.Message
		return cmp.Or(bytes.Compare(a.Tenant[:], b.Tenant[:]), cmp.Compare(a.Queue, b.Queue), cmp.Compare(a.Partition, b.Partition))
	}
	slices.SortStableFunc(rows, compare)
	starts := []int{0}
	for i := 1; i < len(rows); i++ {
		if compare(rows[i-1], rows[i]) != 0 {
			starts = append(starts, i)
		}
	}
	return starts[len(starts)/2]
}

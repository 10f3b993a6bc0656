package timesearch

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/api/kafka/timesearch/store"
	"waggle/broker"
	"waggle/feature"
	"waggle/pg"
)

// maxUnknownBytes ends a block once its segments without a stored maximum have that size.
const maxUnknownBytes = 16 << 20

// partitionLog reads the blocks, segments and records of one partition, for one search.
type partitionLog struct {
	pg.LogState
	env    feature.Env
	tenant uuid.UUID
	name   broker.TopicPartition
	// readOnly is set once a block could not be stored. Storing a later one would leave a hole.
	readOnly bool
}

// blocks returns at least one block from an offset on. Beyond the stored ones, it computes the next.
func (l *partitionLog) blocks(ctx context.Context, from int64) ([]store.Span, error) {
	stored, err := store.Blocks(ctx, l.env.DB, l.Partition, from)
	if err != nil {
		return nil, fmt.Errorf("read timestamp blocks: %w", err)
	}
	if len(stored) > 0 {
		return stored, nil
	}

	segments, full, err := l.segments(ctx, from, l.High)
	if err != nil {
		return nil, err
	}
	if !full {
		// The last block still grows, so its maximum is not worth computing.
		return []store.Span{{First: from, Next: l.High, Max: math.MaxInt64}}, nil
	}

	block := store.Span{First: from, Next: segments[len(segments)-1].Next}
	block.Max, err = l.maximum(ctx, segments)
	if err != nil {
		return nil, err
	}
	l.save(ctx, block)
	return []store.Span{block}, nil
}

// save stores a block if it can. Searches also work on a database that refuses writes.
func (l *partitionLog) save(ctx context.Context, block store.Span) {
	if l.readOnly {
		return
	}
	if err := store.AddBlock(ctx, l.env.DB, l.Partition, block); err != nil {
		l.env.Logger.Debug("timestamp block not stored", zap.Error(err))
		l.readOnly = true
	}
}

// segments lists at most one block's segments, and reports whether they fill it. Adjacent segments without a stored
// maximum become one span, so that they are read together.
func (l *partitionLog) segments(ctx context.Context, first, next int64) (spans []store.Span, full bool, err error) {
	rows, err := store.Segments(ctx, l.env.DB, l.Partition, first, next)
	if err != nil {
		return nil, false, fmt.Errorf("list segments: %w", err)
	}

	unknownBytes := 0
	for _, row := range rows {
		if row.Unknown {
			row.Max = math.MaxInt64
			unknownBytes += row.Bytes
		}

		if last := len(spans) - 1; row.Unknown && last >= 0 && spans[last].Unknown {
			spans[last].Next = row.Next
			spans[last].Bytes += row.Bytes
		} else {
			spans = append(spans, row)
		}
		if unknownBytes >= maxUnknownBytes {
			return spans, true, nil
		}
	}
	return spans, len(rows) == store.PageSize, nil
}

// maximum returns an upper bound for the timestamps of the segments.
func (l *partitionLog) maximum(ctx context.Context, segments []store.Span) (int64, error) {
	highest := int64(-1)
	note := func(r Record) bool {
		highest = max(highest, r.Timestamp)
		return true
	}

	for _, span := range segments {
		if !span.Unknown {
			highest = max(highest, span.Max)
		} else if err := l.read(ctx, span, note); err != nil {
			return 0, err
		}
	}
	return highest, nil
}

// read yields the retained records of a span in order, until yield returns false.
func (l *partitionLog) read(ctx context.Context, span store.Span, yield func(Record) bool) error {
	for span.First < span.Next {
		next, err := l.fetch(ctx, span, yield)
		if err != nil {
			return fmt.Errorf("read records: %w", err)
		}
		span.First = next
	}
	return nil
}

// fetch yields the first records of a span, and returns the offset at which to continue.
func (l *partitionLog) fetch(ctx context.Context, span store.Span, yield func(Record) bool) (int64, error) {
	entry := broker.TopicFetchEntry{TopicPartition: l.name, Offset: span.First, MaxBytes: span.Bytes}
	request := broker.TopicFetch{Tenant: l.tenant, Entries: []broker.TopicFetchEntry{entry}, MaxBytes: span.Bytes}
	request.Peek = true
	logs, release, err := l.env.Broker.FetchTopics(ctx, request)
	if err != nil {
		return 0, err
	}
	defer release()

	log := logs[0]
	switch {
	case log.Start > span.First: // retention has overtaken the search
		return log.Start, nil
	case log.Err != nil && !errors.Is(log.Err, broker.ErrOffsetOutOfRange):
		return 0, log.Err
	case log.High < span.Next:
		return 0, errors.New("the partition was replaced during the search")
	}

	for _, run := range log.Runs {
		for i := run.From; i < run.Segment.Len(); i++ {
			if run.Segment.Removed(i) {
				continue
			}
			if r := recordAt(run, i); r.Offset >= span.Next || !yield(r) {
				return span.Next, nil
			}
		}
	}
	return log.Next, nil
}

func recordAt(run broker.LogRun, i int) Record {
	metadata, _ := run.Segment.Content(i)
	timestamp, present := metadata.Timestamp()
	if !present {
		timestamp = run.CreatedAt.UnixMilli()
	}
	return Record{Offset: run.Base + int64(i), Timestamp: timestamp, AppendedAt: run.CreatedAt}
}

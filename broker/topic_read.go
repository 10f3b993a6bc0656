package broker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"waggle/broker/internal/logwatch"
	"waggle/broker/internal/tail"
	"waggle/pg"
)

const (
	// One statement lists about listedSegments segments, within these bounds for each partition.
	listedSegments    = 16384
	minListedSegments = 16
	maxListedSegments = 256
	// cachedRecordsAhead bounds the search for cached segments.
	cachedRecordsAhead = 32768
	// maxLogReads statements run at once, which leaves a connection of the probe pool to deduplication.
	maxLogReads = 3

	codeUnreadableSegment = "WG0915"
)

// ErrUnreadable means that a stored segment is corrupt, or that this broker lacks its key.
var ErrUnreadable = errors.New("stored records cannot be read")

// FetchMemoryScarce reports whether a fetch is waiting for the memory that other fetches hold.
func (b *Broker) FetchMemoryScarce() bool {
	// Even a request for nothing queues behind earlier ones.
	return !b.fetching.TryAcquire(0)
}

// read fills in the answer from the database, and reports whether it need not wait. It takes one statement, unless it
// finds only removed records before the end of a log, or the cache has lost a segment.
func (f *topicFetch) read(ctx context.Context, observed []logwatch.Observation) (complete bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, dbTimeout)
	defer cancel()

	err = f.b.fetching.Acquire(ctx, int64(f.request.MaxBytes))
	if err != nil {
		return false, fmt.Errorf("wait for fetch memory: %w", err)
	}
	f.held = int64(f.request.MaxBytes)

	var found readSummary
	for round := 1; round <= fetchRounds; round++ {
		found, err = f.readOnce(pg.InHistory(ctx, 0), observed)
		if pg.HistoryEnded(err) && round < fetchRounds {
			continue
		}
		if err != nil {
			return false, err
		}
		if found.bytes > 0 || found.failed || !found.more {
			break
		}
	}

	// The last segment may exceed the reservation. The response does so only for a single large record.
	needed := int64(min(found.bytes, max(f.request.MaxBytes, found.largest), fetchMemory))
	if needed <= f.held {
		f.b.fetching.Release(f.held - needed)
	} else {
		f.release()
		if err := f.b.fetching.Acquire(ctx, needed); err != nil {
			return false, fmt.Errorf("wait for fetch memory: %w", err)
		}
	}
	f.held = needed

	return found.failed || found.more || found.bytes >= min(f.request.MinBytes, f.request.MaxBytes), nil
}

// readSummary describes the answer after one statement.
type readSummary struct {
	// bytes is the stored size of all runs, and largest that of the largest record that begins a partition's runs.
	bytes, largest int
	// more says that a log goes on after its answer, and failed that one has an error.
	more, failed bool
}

func (f *topicFetch) readOnce(ctx context.Context, observed []logwatch.Observation) (readSummary, error) {
	queries := make([]pg.LogQuery, len(observed))
	for k, name := range f.known.names {
		query := pg.LogQuery{Queue: name.Queue, Partition: name.Partition, Offset: f.offsets[k]}
		query.Bytes = max(f.request.Entries[f.known.indexes[k]].MaxBytes, 1)
		query.CachedFrom, query.CachedTo = f.b.tail.Run(f.partitionID(k, observed[k]), query.Offset, cachedRecordsAhead)
		queries[k] = query
	}

	limit := min(max(listedSegments/len(queries), minListedSegments), maxListedSegments)
	var began time.Time
	var pages []pg.LogPage
	read := func() (err error) {
		began = time.Now()
		pages, err = f.b.db.ReadLogs(ctx, f.request.Tenant, queries, limit, f.request.MaxBytes)
		return err
	}
	if err := inTurns(ctx, read, f.b.logReads); err != nil {
		return readSummary{}, fmt.Errorf("read logs: %w", err)
	}
	f.subscription.Record(pages, began)

	cached, err := f.b.completeSegments(ctx, pages)
	if err != nil {
		return readSummary{}, err
	}

	var summary readSummary
	for k := range pages {
		log := f.logOf(pg.HistoryOf(ctx), k, &pages[k], cached[k])
		f.logs[f.known.indexes[k]] = log
		summary.add(&log)
		if log.Err == nil && len(log.Runs) == 0 {
			f.offsets[k] = log.Next
		}
	}
	return summary, nil
}

// partitionID guesses the row ID of the k-th known partition. A wrong guess only costs a cache miss.
func (f *topicFetch) partitionID(k int, observed logwatch.Observation) int64 {
	if observed.Partition != 0 {
		return observed.Partition
	}
	if p := f.b.catalog.cachedPartition(partitionKey{f.known.queues[k], f.known.names[k].Partition}); p != nil {
		return p.id
	}
	return 0
}

func (s *readSummary) add(log *TopicLog) {
	s.failed = s.failed || log.Err != nil
	s.more = s.more || log.Next < log.High
	for _, run := range log.Runs {
		s.bytes += run.Segment.SizeFrom(run.From)
	}
	if len(log.Runs) > 0 {
		metadata, payload := log.Runs[0].Segment.Content(log.Runs[0].From)
		s.largest = max(s.largest, len(metadata)+len(payload))
	}
}

// completeSegments returns the cache's entry, or nil, for each listed segment. It reads the bodies of those that came
// without one and are not cached. A segment that has been emptied or replaced since the listing stays without a body.
func (b *Broker) completeSegments(ctx context.Context, pages []pg.LogPage) ([][]*tail.Entry, error) {
	cached := make([][]*tail.Entry, len(pages))
	var places []pg.Place
	var missing []*pg.Segment
	for k := range pages {
		page := &pages[k]
		if page.EverCompacted {
			b.tail.MarkCompacted(page.Queue)
		}

		cached[k] = make([]*tail.Entry, len(page.Segments))
		for i := range page.Segments {
			s := &page.Segments[i]
			cached[k][i], _ = b.tail.Get(page.Partition, s.Base, s.CreatedAt)
			if cached[k][i] == nil && s.Body == nil {
				places = append(places, pg.Place{Partition: page.Partition, Base: s.Base})
				missing = append(missing, s)
			}
		}
	}
	if len(missing) == 0 {
		return cached, nil
	}

	read, err := b.db.ReadSegments(ctx, places)
	if err != nil {
		return nil, err
	}
	for i, s := range missing {
		if read[i].CreatedAt.Equal(s.CreatedAt) {
			*s = read[i]
		}
	}
	return cached, nil
}

// logOf builds the answer for the k-th known partition from a page that was read in the given history.
func (f *topicFetch) logOf(history pg.History, k int, page *pg.LogPage, cached []*tail.Entry) TopicLog {
	log := TopicLog{Start: page.Start, High: page.High, Next: f.offsets[k]}
	log.Err = f.b.checkTopic(f.known, k, page.LogState)
	switch {
	case log.Err != nil:
		return log
	case log.Next < page.Start || log.Next > page.High:
		log.Err = ErrOffsetOutOfRange
		return log
	case !page.HasRecords:
		log.Next = page.High
		return log
	}

	for i, entry := range cached {
		if entry == nil && page.Segments[i].Body == nil {
			break
		}
		if entry == nil {
			var err error
			entry, err = f.b.decode(history, page.Queue, page.Partition, &page.Segments[i])
			if err != nil {
				f.unreadable(k, &log, err)
				break
			}
		}

		from := int(max(log.Next-entry.Base, 0))
		for from < entry.Segment.Len() && entry.Segment.Removed(from) {
			from++
		}
		if from < entry.Segment.Len() {
			run := LogRun{Segment: entry.Segment, Base: entry.Base, From: from, CreatedAt: entry.CreatedAt}
			log.Runs = append(log.Runs, run)
		}
		log.Next = entry.End()
	}
	return log
}

// unreadable logs a segment that cannot be decoded. The records before it are delivered first.
func (f *topicFetch) unreadable(k int, log *TopicLog, err error) {
	key := queueKey{f.request.Tenant, f.known.names[k].Queue}
	err = f.b.unreadable(&queue{queueKey: key}, err)
	_, logged := errors.AsType[*SealedError](err)
	if !logged && f.b.alarms.due(alarm{key, codeUnreadableSegment}, time.Now()) {
		f.b.log.Error("fetch cannot decode a segment", zap.String("code", codeUnreadableSegment),
			zap.String("queue", key.name), zap.Stringer("tenant", key.tenant), zap.Error(err))
	}

	if len(log.Runs) == 0 {
		log.Err = fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
}

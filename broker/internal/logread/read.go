package logread

import (
	"context"
	"fmt"
	"slices"
	"time"

	"waggle/broker/internal/logread/store"
	"waggle/broker/internal/logwatch"
	"waggle/broker/internal/tail"
	"waggle/pg"
)

const (
	// StatementBytes bounds the segments of one statement, apart from the last.
	StatementBytes = 8 << 20
	// One statement lists about listedSegments segments, within these bounds for each partition.
	listedSegments    = 16384
	minListedSegments = 16
	maxListedSegments = 256
	// maxSegments bounds those of one entry.
	maxSegments = 1024
	// maxRounds bounds how often a read goes on after it has found only removed records, or another history.
	maxRounds = 8
	// cachedRecordsAhead bounds the search for cached segments.
	cachedRecordsAhead = 32768
)

// read fills in the answer from the database, and reports whether it need not wait.
func (f *fetch) read(ctx context.Context, observed []logwatch.Observation) (complete bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, f.config.Timeout)
	defer cancel()

	if err := f.memory.Acquire(ctx, int64(f.request.Memory)); err != nil {
		return false, fmt.Errorf("wait for fetch memory: %w", err)
	}
	for range maxRounds {
		err = f.readHistory(pg.InHistory(ctx, 0), observed)
		if !pg.HistoryEnded(err) {
			break
		}
	}
	if err != nil {
		return false, err
	}

	bytes, memory := f.sink.Size()
	if err := f.memory.Acquire(ctx, int64(memory)); err != nil {
		return false, fmt.Errorf("wait for fetch memory: %w", err)
	}

	complete = bytes >= f.request.MinBytes
	for i := range f.logs {
		entry, log := &f.request.Entries[i], &f.logs[i]
		complete = complete || log.Problem != 0 || log.Next < log.High
		if log.segments == 0 { // a request that waits passes removed records only once
			entry.Offset, entry.LastMillis = log.Next, log.LastMillis
		}
	}
	return complete, nil
}

// readHistory builds the whole answer from one history of the database. It usually takes one statement. Further ones
// serve what did not fit, and pass removed records, because a client that ignores Next would ask for them forever.
func (f *fetch) readHistory(ctx context.Context, observed []logwatch.Observation) error {
	f.sink.Reset()
	open := make([]int, len(f.logs))
	for i := range f.logs {
		open[i] = i
		f.logs[i] = Log{Next: f.request.Entries[i].Offset}
	}
	for i, o := range observed {
		f.logs[i].LogState = o.LogState
	}

	pages, began, err := f.list(ctx, open)
	if err != nil {
		return err
	}
	f.subscription.Record(pages, began)
	if err := f.checkPositions(ctx, pages); err != nil {
		return err
	}

	for emptyRounds := 0; ; {
		progressed, err := f.takePages(ctx, open, pages)
		if err != nil {
			return err
		}
		if !progressed {
			emptyRounds++
		}

		open = slices.DeleteFunc(open, f.isServed)
		if len(open) == 0 || emptyRounds == maxRounds || f.sink.Full() {
			return nil
		}
		pages, _, err = f.list(ctx, open)
		if err != nil {
			return err
		}
	}
}

func (f *fetch) isServed(i int) bool {
	log := &f.logs[i]
	return log.closed || log.Next >= log.High || log.segments > 0 && log.bytes >= f.request.Entries[i].MaxBytes
}

// list sends one statement for the entries at the given indexes.
func (f *fetch) list(ctx context.Context, open []int) (pages []store.LogPage, began time.Time, err error) {
	queries := make([]store.LogQuery, len(open))
	for k, i := range open {
		entry, log := &f.request.Entries[i], &f.logs[i]
		partition := log.Partition
		if partition == 0 {
			partition = f.config.Source.PartitionID(f.names[i])
		}

		query := store.LogQuery{Queue: entry.Queue, Partition: entry.Partition, Offset: log.Next}
		query.Bytes = max(entry.MaxBytes-log.bytes, 1)
		query.CachedFrom, query.CachedTo = f.config.Cache.Run(partition, log.Next, cachedRecordsAhead)
		queries[k] = query
	}
	limit := min(max(listedSegments/len(queries), minListedSegments), maxListedSegments)

	read := store.FetchLogs
	if f.request.Frequent {
		read = store.ReadLogs
		if err := f.statements.Acquire(ctx, 1); err != nil {
			return nil, began, fmt.Errorf("wait to read logs: %w", err)
		}
		defer f.statements.Release(1)
	}

	began = time.Now()
	pages, err = read(ctx, f.config.DB, f.request.Tenant, queries, limit, min(f.request.Memory, StatementBytes))
	if err != nil {
		return nil, began, fmt.Errorf("read logs: %w", err)
	}
	return pages, began, nil
}

// takePages passes the result of list to the sink. It reports whether an entry has received records or is served.
func (f *fetch) takePages(ctx context.Context, open []int, pages []store.LogPage) (progressed bool, err error) {
	cached, err := f.completeSegments(ctx, pages)
	if err != nil {
		return false, err
	}

	failed := f.resolve(ctx, open, pages, cached)
	for k, i := range open {
		before := f.logs[i].segments
		f.takePage(pg.HistoryOf(ctx), i, &pages[k], cached[k], failed)
		progressed = progressed || f.logs[i].segments > before || f.isServed(i)
	}
	return progressed, nil
}

// completeSegments returns the cache's entry, or nil, for each listed segment. It reads the bodies of those that came
// without one and are not cached. A segment that has been emptied or replaced since the listing stays without a body.
func (r *Reader) completeSegments(ctx context.Context, pages []store.LogPage) ([][]*tail.Entry, error) {
	cached := make([][]*tail.Entry, len(pages))
	var places []pg.Place
	var missing []*pg.Segment
	for k := range pages {
		page := &pages[k]
		if page.EverCompacted {
			r.config.Cache.MarkCompacted(page.Queue)
		}

		cached[k] = make([]*tail.Entry, len(page.Segments))
		for i := range page.Segments {
			s := &page.Segments[i]
			cached[k][i], _ = r.config.Cache.Get(page.Partition, s.Base, s.CreatedAt)
			if cached[k][i] == nil && s.Body == nil {
				places = append(places, pg.Place{Partition: page.Partition, Base: s.Base})
				missing = append(missing, s)
			}
		}
	}
	if len(missing) == 0 {
		return cached, nil
	}

	read, err := r.config.DB.ReadSegments(ctx, places)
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

func (f *fetch) takePage(history pg.History, i int, page *store.LogPage, cached []*tail.Entry, failed failures) {
	log := &f.logs[i]
	// After the first statement, a deletion or retention may overtake the read. The next request reports that.
	if log.Problem != 0 || page.Partition != log.Partition || page.Start > log.Next {
		log.closed = true
		return
	}

	log.High = page.High
	if !page.HasRecords {
		log.Next = page.High
		return
	}

	for k, s := range cached {
		stored := &page.Segments[k]
		if log.closed || s == nil && stored.Body == nil {
			return
		}

		log.Unreadable = failed[stored]
		if s == nil && log.Unreadable == nil {
			s, log.Unreadable = f.config.Source.Decode(history, page.Queue, page.Partition, stored)
		}
		if log.Unreadable != nil {
			log.closed = true
			return
		}
		f.takeSegment(i, s)
	}
}

func (f *fetch) takeSegment(i int, s *tail.Entry) {
	log := &f.logs[i]
	start := int(max(log.Next-s.Base, 0))
	at := start
	for at < s.Segment.Len() && s.Segment.Removed(at) {
		at++
	}

	if at < s.Segment.Len() {
		at, log.Unreadable = f.sink.Take(i, log.Partition, s, at)
		log.segments++
		log.closed = at < s.Segment.Len() || log.segments == maxSegments
		if start == 0 { // as the statement counts
			log.bytes += s.Segment.SizeFrom(0)
		}
	}

	log.Next = s.Base + int64(at)
	if at > start && f.request.Entries[i].Verify {
		log.LastMillis = s.CreatedAt.UnixMilli()
	}
}

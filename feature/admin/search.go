package admin

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"

	"waggle/broker/segment"
	"waggle/feature/admin/store"
	"waggle/internal/lib/textsearch"
	"waggle/internal/storage/objectref"
	"waggle/pg"
)

// MessageSearch selects messages for SearchMessages. An empty field selects all.
type MessageSearch struct {
	// Queue and Partition are names.
	Queue, Partition string
	// Content selects by key, header and payload.
	Content ContentFilter
	// Status is the state of a message in all groups together.
	Status MessageStatus
	// From and Before bound the time of the push. Before is exclusive.
	From, Before time.Time
	// After is the NextAfter of the previous result.
	After string
	// Limit is the most messages to return. Below 1 counts as 1.
	Limit int
}

// SearchResult is what one scan found, and how far it came.
type SearchResult struct {
	// Messages are the matches, newest first. There can be none although NextAfter is set.
	Messages []ListedMessage
	// Scanned counts the messages that were examined.
	Scanned int64
	// Unreadable counts the messages whose content could not be compared, for example for lack of an encryption key.
	Unreadable int64
	// Reached is the time back to which the scan came. It is set with NextAfter.
	Reached time.Time
	// NextAfter continues the scan. It is empty once the oldest selected message has been examined.
	NextAfter string
	// StoppedBy says why NextAfter is set.
	StoppedBy ScanStop
}

// ScanStop is the limit that ended a scan.
type ScanStop string

// The limits of a scan.
const (
	// StopPage means that the next match does not fit into the result.
	StopPage ScanStop = "page"
	// StopMessages means that the scan has examined as many messages as it may.
	StopMessages ScanStop = "messages"
	// StopBytes means that it has read as many bytes as it may.
	StopBytes ScanStop = "bytes"
	// StopTime means that it has run for as long as it may.
	StopTime ScanStop = "time"
)

// scanLimits bound one scan. It takes one step whatever they are, so that a repeated scan always ends.
type scanLimits struct {
	messages int64
	// bytes counts segments after decompression, and can be exceeded by one segment.
	bytes    int
	duration time.Duration
	// passedSegments is how many segments of any queue one statement may pass over, if there are many partitions.
	passedSegments int
}

var defaultScanLimits = scanLimits{
	messages: 100_000, bytes: 64 << 20, duration: 2 * time.Second, passedSegments: 20_000,
}

// scanPage is the most segments that a scan lists at a time.
const scanPage = 500

// endOfTime is later than any message.
var endOfTime = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

// scanPosition is the last message that a scan has examined. Messages are scanned by falling time, partition and
// offset. None of these ever changes, so new messages do not shift a position. With the partition 0, it follows all
// messages of its time.
type scanPosition struct {
	at                time.Time
	partition, offset int64
}

const scanPositionFormat = "%d.%d.%d"

func (p scanPosition) String() string {
	return fmt.Sprintf(scanPositionFormat, p.at.UnixMicro(), p.partition, p.offset)
}

func parseScanPosition(after string) (scanPosition, error) {
	if after == "" {
		return scanPosition{at: endOfTime}, nil
	}

	var p scanPosition
	var micros int64
	_, err := fmt.Sscanf(after, scanPositionFormat, &micros, &p.partition, &p.offset)
	p.at = time.UnixMicro(micros)
	if err != nil || p.String() != after || micros < 0 || p.at.After(endOfTime) || p.partition < 0 || p.offset < 0 {
		return p, ErrBadAfter
	}
	return p, nil
}

// SearchMessages scans a tenant's retained messages, newest first. It stops when the result is full, or after 100,000
// messages, 64 MiB or 2 s. It returns ErrBadAfter for a position that no result has named.
func (r *Reader) SearchMessages(ctx context.Context, tenant uuid.UUID, search MessageSearch) (*SearchResult, error) {
	return r.searchMessages(ctx, tenant, search, defaultScanLimits)
}

func (r *Reader) searchMessages(
	ctx context.Context, tenant uuid.UUID, search MessageSearch, limits scanLimits,
) (*SearchResult, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()

	start, err := parseScanPosition(search.After)
	if err != nil {
		return nil, err
	}
	search.Limit = max(search.Limit, 1)
	if search.Before.IsZero() {
		search.Before = endOfTime
	}

	s := &scan{
		reader: r, tenant: tenant, search: search, limits: limits, began: time.Now(),
		start: start, position: start, known: standings{}, pattern: textsearch.New(search.Content.Contains),
	}
	if err := s.run(ctx); err != nil {
		return nil, failed("search messages", err)
	}

	if s.stopped() {
		s.result.NextAfter, s.result.Reached = s.position.String(), s.position.at
	}
	return &s.result, nil
}

// scan is one call of SearchMessages.
type scan struct {
	reader *Reader
	tenant uuid.UUID
	search MessageSearch
	limits scanLimits
	began  time.Time
	known  standings
	// pattern is that of search.Content.Contains.
	pattern *textsearch.Pattern
	// batchWait is how long the current batch has waited for the object store.
	batchWait time.Duration

	start, position scanPosition
	// readBytes is the size of the segments that were opened, and foundBytes that of the matches.
	readBytes, foundBytes int
	result                SearchResult
}

func (s *scan) stopped() bool { return s.result.StoppedBy != "" }

// mayContinue stops the scan if it has made progress and reached a limit.
func (s *scan) mayContinue() bool {
	switch {
	case s.stopped() || s.position == s.start:
	case s.result.Scanned >= s.limits.messages:
		s.result.StoppedBy = StopMessages
	case s.readBytes >= s.limits.bytes:
		s.result.StoppedBy = StopBytes
	case time.Since(s.began)-s.batchWait >= s.limits.duration:
		s.result.StoppedBy = StopTime
	}
	return !s.stopped()
}

func (s *scan) run(ctx context.Context) error {
	filter := store.MessageFilter{Tenant: s.tenant, Queue: given(s.search.Queue), Partition: given(s.search.Partition)}
	partitions, err := store.MessagePartitions(ctx, s.reader.db, filter, fewPartitions+1)
	if err != nil || len(partitions) == 0 {
		return err
	}
	if len(partitions) > fewPartitions {
		partitions = nil
	}

	for s.mayContinue() {
		window, err := s.nextWindow(ctx, filter, partitions)
		if err != nil {
			return err
		}
		page, err := store.MessageSegments(ctx, s.reader.db, window)
		if err != nil {
			return err
		}
		if err := s.scanSegments(ctx, page); err != nil {
			return err
		}

		if s.stopped() || len(page) == window.Limit {
			continue
		}
		if window.From.Equal(s.search.From) {
			return nil
		}
		s.position = scanPosition{at: window.From}
	}
	return nil
}

// nextWindow selects the segments that follow the position. Without a list of partitions the database passes over the
// segments of other queues, so the window then ends where these would be too many.
func (s *scan) nextWindow(
	ctx context.Context, filter store.MessageFilter, partitions []int64,
) (store.SegmentWindow, error) {
	window := store.SegmentWindow{
		Filter: filter, Partitions: partitions, From: s.search.From, Before: s.search.Before, Limit: scanPage,
		After: &store.SegmentRef{CreatedAt: s.position.at, Partition: s.position.partition, Base: s.position.offset},
	}
	if s.search.Content.isEmpty() && s.search.Status == "" {
		window.Limit = min(s.search.Limit+1, scanPage)
	}
	if partitions != nil {
		return window, nil
	}

	newest := s.position.at
	if s.search.Before.Before(newest) {
		newest = s.search.Before
	}
	floor, err := store.SegmentTimeFloor(ctx, s.reader.db, newest, s.limits.passedSegments)
	if floor.After(window.From) {
		window.From = floor
	}
	return window, err
}

// scanSegments reads bodies in batches that grow with the scan, so that a search with many matches reads little.
func (s *scan) scanSegments(ctx context.Context, page []store.SegmentRef) error {
	for len(page) > 0 && s.mayContinue() {
		wanted := max(s.search.Limit+1, int(s.result.Scanned))
		n, messages, size := 1, page[0].Count, page[0].Bytes
		for n < len(page) && messages < wanted && size+page[n].Bytes <= readBytes {
			messages += page[n].Count
			size += page[n].Bytes
			n++
		}

		if err := s.scanBatch(ctx, page[:n]); err != nil {
			return err
		}
		page = page[n:]
	}
	return nil
}

func (s *scan) scanBatch(ctx context.Context, batch []store.SegmentRef) error {
	places, err := s.reader.places(ctx, s.tenant, batch)
	if err != nil {
		return err
	}
	if err := s.known.meet(ctx, s.reader.db, batch); err != nil {
		return err
	}
	stored, err := s.reader.db.ReadSegments(ctx, segmentPlaces(batch))
	if err != nil {
		return err
	}

	// The wait counts toward the time limit only after the batch, which would otherwise have been read in vain.
	bodies := s.reader.bodies(bodyWait)
	failures := bodies.resolve(ctx, stored)
	s.batchWait = bodyWait - bodies.remaining
	defer func() { s.batchWait = 0 }()

	for i, ref := range batch {
		if !s.mayContinue() {
			break
		}

		at := places[ref.Partition]
		if at != nil && stored[i].Body != nil { // otherwise it was deleted meanwhile
			s.scanSegment(at, ref, &stored[i], clientText(failures[i]))
		}
		if !s.stopped() {
			s.position = scanPosition{ref.CreatedAt, ref.Partition, ref.Base}
		}
	}
	return nil
}

// scanSegment examines the messages of a segment that follow the position, up to a match that does not fit.
func (s *scan) scanSegment(at *place, ref store.SegmentRef, stored *pg.Segment, readError string) {
	opened, err := s.reader.openSegment(at.QueueID, at.PartitionID, stored)
	readable := err == nil && opened.Len() >= ref.Count
	s.readBytes += max(objectref.BodySize(stored.Body), opened.Size())

	end := ref.Count
	if s.position.partition == ref.Partition {
		end = int(min(int64(end), s.position.offset-ref.Base))
	}

	var found []pick
	for i := end - 1; i >= ref.Deleted; i-- {
		if readable && opened.Removed(i) {
			continue
		}
		var record segment.Record
		if readable {
			record = opened.Record(i)
		}

		offset := ref.Base + int64(i)
		if s.selects(at, offset, &record, readable) {
			if !s.makeRoom(len(s.result.Messages)+len(found), &record) {
				s.result.StoppedBy = StopPage
				break
			}
			found = append(found, pick{offset: offset})
		}
		s.result.Scanned++
		s.position = scanPosition{ref.CreatedAt, ref.Partition, offset}
	}

	if len(found) > 0 {
		shown := s.reader.showSegment(at, stored, s.known[at.PartitionID], found)
		for i := range shown {
			shown[i].ReadError = readError
		}
		s.result.Messages = append(s.result.Messages, shown...)
	}
}

// selects reports whether a message matches. It counts those of which that cannot be said.
func (s *scan) selects(at *place, offset int64, record *segment.Record, readable bool) bool {
	if s.search.Status != "" && s.known[at.PartitionID].judge(offset).status != s.search.Status {
		return false
	}
	if s.search.Content.isEmpty() {
		return true
	}

	if !readable {
		s.result.Unreadable++
		return false
	}
	return s.search.Content.matches(s.pattern, record.Metadata, record.Payload)
}

// makeRoom reports whether a match fits after count others. The first always does.
func (s *scan) makeRoom(count int, record *segment.Record) bool {
	s.foundBytes += len(record.Payload) + len(record.Metadata)
	return count == 0 || count < s.search.Limit && s.foundBytes <= maxMessageBytes
}

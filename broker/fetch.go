package broker

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/broker/segment"
	"waggle/internal/lib/retry"
	"waggle/pg"
)

// FetchRequest reads logs by offset, without a cursor. It waits up to MaxWait until MinBytes of payload are there.
type FetchRequest struct {
	Tenant   uuid.UUID
	Entries  []FetchEntry
	MaxWait  time.Duration
	MinBytes int
}

// FetchEntry asks for records of one partition from Offset on, as many as fit MaxBytes of payload, but one at least.
type FetchEntry struct {
	Queue     string
	Partition string
	Offset    int64
	MaxBytes  int
	// Verify asks for LogDiverged if the records below Offset are no longer those that the reader has seen.
	Verify bool
	// LastMillis is the Fetched.LastMillis that came with Offset, or zero if the reader has none. It needs Verify.
	LastMillis int64
}

// FetchProblem says why an entry brought nothing.
type FetchProblem string

// Per-entry fetch errors, as reported to HTTP clients.
const (
	UnknownTopic     FetchProblem = "UNKNOWN_TOPIC_OR_PARTITION"
	OffsetOutOfRange FetchProblem = "OFFSET_OUT_OF_RANGE"
	// LogDiverged means that the log has lost records that the reader has seen, and may have reused their offsets.
	// Fetched.Next is where to read again.
	LogDiverged FetchProblem = "LOG_DIVERGED"
)

// Fetched answers an entry at the same index. High is the offset that the next record will get, Start the lowest retained
// one; they are equal when nothing is retained.
type Fetched struct {
	Records []FetchedRecord
	High    int64
	Start   int64
	Problem FetchProblem
	// Next is the offset at which to continue: after the last record, and after any removed records that were passed.
	Next int64
	// LastMillis is when the last record before Next was appended, in Unix milliseconds. It is set only for an entry
	// with Verify, and is zero if it is unknown.
	LastMillis int64
}

// FetchedRecord is a message and its place.
type FetchedRecord struct {
	Offset int64
	Message
}

const (
	// fetchBytes bounds the payloads of one answer, fetchRecords the records of one entry.
	fetchBytes   = 64 << 20
	fetchRecords = 10000
	// fetchMemory bounds what all fetches read at one time.
	fetchMemory   = 4 * fetchBytes
	fetchSegments = 1024
	// fetchPage is how many segments are read in one round trip.
	fetchPage = 64
	// fetchRounds bounds how often one poll reads on because it found only removed records.
	fetchRounds = 8
	// A waiting fetch that no hint reaches looks again after firstFetchPause, then more and more rarely.
	firstFetchPause = 100 * time.Millisecond
	lastFetchPause  = 2 * time.Second
	// newsPause lies at least between two looks, however often something is written to the queue.
	newsPause = 25 * time.Millisecond
)

// Fetch answers every entry. Records are in offset order without gaps, but for what retention or compaction
// took. The memory of the answer is shared with other readers; release must be called once it has been written.
func (b *Broker) Fetch(ctx context.Context, req FetchRequest) (answers []Fetched, release func(), err error) {
	req.Entries = slices.Clone(req.Entries) // their offsets move past removed records
	wanted := int64(0)
	queues := make([]string, len(req.Entries))
	for i := range req.Entries {
		wanted += int64(req.Entries[i].MaxBytes)
		queues[i] = req.Entries[i].Queue
	}
	wanted = min(wanted, fetchBytes)
	news, stop := b.tidings.listen(queues)
	defer stop()
	drained := b.watch.drained
	if b.watch.isDraining() {
		req.MaxWait, drained = min(req.MaxWait, drainingWait), nil
	}
	deadline := time.NewTimer(req.MaxWait)
	defer deadline.Stop()
	var looked time.Time
	backoff := retry.Policy{Initial: firstFetchPause, Max: lastFetchPause}.Start()
	last := req.MaxWait <= 0 || len(req.Entries) == 0
	for {
		if err := b.fetching.Acquire(ctx, wanted); err != nil {
			return nil, nil, err
		}
		release = func() { b.fetching.Release(wanted) }
		if !last {
			for _, queue := range queues {
				b.interested(queueKey{req.Tenant, queue})
			}
		}
		looked = time.Now()
		read, cancel := context.WithTimeout(ctx, dbTimeout)
		answers, err = b.fetchPastRemoved(read, req)
		cancel()
		if err != nil {
			release()
			return nil, nil, unavailable(err)
		}
		if last || enough(answers, req.MinBytes) {
			return answers, release, nil
		}
		release()
		look := time.NewTimer(backoff.Next())
		select {
		case <-news:
			time.Sleep(newsPause - time.Since(looked))
		case <-look.C:
		case <-deadline.C:
			last = true
		case <-drained:
			last = true
		case <-ctx.Done():
			look.Stop()
			return nil, nil, ctx.Err()
		}
		look.Stop()
	}
}

// enough tells whether the answer need not wait: it has the bytes, an entry that more is there for than it may bring, or a
// problem that waiting does not mend.
func enough(answers []Fetched, bytes int) bool {
	for i := range answers {
		if answers[i].Problem != "" {
			return true
		}
		if len(answers[i].Records) > 0 && answers[i].Next < answers[i].High {
			return true
		}
		for k := range answers[i].Records {
			bytes -= answers[i].Records[k].size()
		}
	}
	return bytes <= 0
}

// fetchPastRemoved reads on while it finds nothing but removed records, because a client that ignores Next would ask
// for the same offset forever. It moves the offsets of empty entries, so that a long poll passes such records once.
func (b *Broker) fetchPastRemoved(ctx context.Context, req FetchRequest) ([]Fetched, error) {
	for round := 1; ; round++ {
		answers, err := b.fetchOnce(pg.InHistory(ctx, 0), req)
		if pg.HistoryEnded(err) && round < fetchRounds {
			continue
		}
		if err != nil {
			return nil, err
		}

		found, more := false, false
		for i := range answers {
			entry, answer := &req.Entries[i], &answers[i]
			if len(answer.Records) > 0 {
				found = true
			} else if answer.Problem == "" {
				entry.Offset, entry.LastMillis = answer.Next, answer.LastMillis
				more = more || answer.Next < answer.High
			}
		}
		if found || !more || round >= fetchRounds {
			return answers, nil
		}
	}
}

// fetchOnce looks names up in the database and not in memory: a deleted queue must not look like an empty one.
func (b *Broker) fetchOnce(ctx context.Context, req FetchRequest) ([]Fetched, error) {
	answers := make([]Fetched, len(req.Entries))
	if len(req.Entries) == 0 {
		return answers, nil
	}
	queues, names := make([]string, len(req.Entries)), make([]string, len(req.Entries))
	for i := range req.Entries {
		queues[i], names[i] = storableText(req.Entries[i].Queue), storableText(req.Entries[i].Partition)
	}
	found, err := b.db.FetchResolve(ctx, req.Tenant, queues, names)
	if err != nil {
		return nil, err
	}
	ids, verified := make([]int64, len(found)), make([]int64, len(found))
	for i := range found {
		ids[i] = found[i].Partition
		if req.Entries[i].Verify {
			verified[i] = req.Entries[i].Offset
		}
		if found[i].EverCompacted {
			b.tail.MarkCompacted(found[i].Queue)
		}
	}
	marks, err := b.db.FetchMarksAt(ctx, ids, verified)
	if err != nil {
		return nil, err
	}
	var open []int
	var partitions, offsets, bytes []int64
	for i := range answers {
		entry, answer := &req.Entries[i], &answers[i]
		answer.High, answer.Start, answer.Next = marks[i].High, marks[i].Start, entry.Offset
		if entry.Verify && found[i].Queue != 0 {
			if err := b.verifyPosition(ctx, ids[i], marks[i], entry, answer); err != nil {
				return nil, err
			}
		}

		switch {
		case answer.Problem != "":
		case found[i].Queue == 0:
			answer.Problem = UnknownTopic
		case entry.Offset < answer.Start || entry.Offset > answer.High:
			answer.Problem = OffsetOutOfRange
		case entry.Offset < answer.High:
			open = append(open, i)
			partitions, offsets = append(partitions, ids[i]), append(offsets, entry.Offset)
			bytes = append(bytes, int64(entry.MaxBytes))
		}
	}
	if len(open) == 0 {
		return answers, nil
	}
	segments, err := b.db.FetchSegments(ctx, partitions, offsets, bytes, fetchSegments)
	if err != nil {
		return nil, err
	}
	logs, err := b.catalog.partitionsByID(ctx, partitions)
	if err != nil {
		return nil, err
	}
	left, brought := fetchBytes, false
	var refusal *SealedError
	for k, i := range open {
		p := logs[partitions[k]]
		if p == nil || left <= 0 {
			continue
		}
		err := b.fetchPartition(ctx, p, segments[k], &req.Entries[i], &answers[i], &left)
		if err != nil {
			closed := &queue{queueKey: queueKey{req.Tenant, req.Entries[i].Queue}}
			if err = b.unreadable(closed, err); !errors.As(err, &refusal) {
				return nil, err
			}
		}
		brought = brought || len(answers[i].Records) > 0
	}
	if refusal != nil && !brought { // what can be read does not wait for what cannot
		return nil, refusal
	}
	return answers, nil
}

// verifyPosition sets the answer's LastMillis, or LogDiverged and the offset to go back to.
//
// Append times do not fall within a partition. So a record below the reader's offset that is newer than the last one
// that it read was appended after the log had lost its end.
func (b *Broker) verifyPosition(
	ctx context.Context, partition int64, marks pg.Marks, entry *FetchEntry, answer *Fetched,
) error {
	if entry.Offset <= marks.Start { // no retained record can be skipped
		answer.LastMillis = entry.LastMillis
		if entry.LastMillis == 0 && entry.Offset == marks.Start {
			answer.LastMillis = unixMillis(marks.Before)
		}
		return nil
	}

	stored, isBeyond := unixMillis(marks.Before), entry.Offset > marks.High
	if !isBeyond && (entry.LastMillis == 0 || entry.LastMillis == stored) {
		answer.LastMillis = stored
		return nil
	}
	if entry.LastMillis == 0 {
		return nil // OffsetOutOfRange, because nothing tells how far to go back
	}

	// An older record in the place of the last one means that the new server's clock is behind, so times are no guide.
	rewind := marks.Start
	if isBeyond || stored > entry.LastMillis {
		var err error
		end, since := min(entry.Offset, marks.High), time.UnixMilli(entry.LastMillis+1)
		rewind, err = b.db.FetchRewind(ctx, partition, marks.Start, end, since)
		if err != nil {
			return err
		}
	}

	if rewind == entry.Offset { // only removed records are newer, as after a merge by compaction
		answer.LastMillis = stored
		return nil
	}

	answer.Problem, answer.Next = LogDiverged, rewind
	if rewind > marks.Start {
		there, err := b.db.FetchMarksAt(ctx, []int64{partition}, []int64{rewind})
		if err != nil {
			return err
		}
		answer.LastMillis = unixMillis(there[0].Before)
	}
	return nil
}

// unixMillis returns zero for the zero time.
func unixMillis(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

// pass moves an answer past the record at an offset.
func (f *Fetched) pass(entry *FetchEntry, offset int64, createdAt time.Time) {
	f.Next = offset + 1
	if entry.Verify {
		f.LastMillis = createdAt.UnixMilli()
	}
}

// fetchPartition reads segments until the entry has what it may have. What comes before one that cannot be opened is in the
// answer.
func (b *Broker) fetchPartition(ctx context.Context, p *partition, segments []pg.Segment, entry *FetchEntry, answer *Fetched, left *int) error {
	if len(segments) == 0 { // no row from the offset on has a body
		answer.Next = answer.High
		return nil
	}

	room := min(entry.MaxBytes, *left)
	taken, page := 0, fetchPage
	for len(segments) > 0 {
		n := min(page, len(segments))
		read, err := b.segmentsOf(ctx, p, &pg.Claiming{Segments: segments[:n]})
		if err != nil && n > 1 { // one of them cannot be opened: which?
			page = 1
			continue
		}
		if err != nil {
			return err
		}
		listed := segments[:n]
		segments = segments[n:]
		for k := range listed {
			answer.Next = max(answer.Next, listed[k].Base)
			if k == len(read) || read[k].Base != listed[k].Base {
				return nil // it was emptied or rewritten after the listing; the next fetch lists again
			}

			s := read[k]
			answer.High = max(answer.High, s.End())
			for at := max(s.Base, entry.Offset); at < s.End(); at++ {
				if s.Segment.Removed(int(at - s.Base)) {
					answer.pass(entry, at, s.CreatedAt)
					continue
				}
				m, err := messageAt(s.Segment, int(at-s.Base), s.CreatedAt, at, p.id)
				if err != nil {
					return err
				}
				if n := len(answer.Records); n == fetchRecords || n > 0 && taken+m.size() > room {
					return nil
				}
				if entry.MaxBytes < segment.MaxBytes {
					m.detach() // a few records would keep all of the segment in memory
				}
				taken += m.size()
				*left -= m.size()
				answer.Records = append(answer.Records, FetchedRecord{Offset: at, Message: m})
				answer.pass(entry, at, s.CreatedAt)
			}
		}
	}
	return nil
}

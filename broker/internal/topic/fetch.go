package topic

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/logread"
	"waggle/broker/internal/tail"
	"waggle/broker/segment"
	"waggle/fault"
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
	// StorageError means that the next record is in the object store, and cannot be read. Fetched.Cause says why.
	StorageError FetchProblem = "STORAGE_ERROR"
)

// Fetched answers an entry at the same index. High is the offset that the next record will get, Start the lowest
// retained one; they are equal when nothing is retained.
type Fetched struct {
	Records []FetchedRecord
	High    int64
	Start   int64
	Problem FetchProblem
	// Cause is set with StorageError.
	Cause fault.Cause
	// Next is the offset at which to continue: after the last record, and after any removed records that were passed.
	Next int64
	// LastMillis is when the last record before Next was appended, in Unix milliseconds. It is set only for an entry
	// with Verify, and is zero if it is unknown.
	LastMillis int64
}

// FetchedRecord is a message and its place.
type FetchedRecord struct {
	Offset int64
	contract.Message
}

const (
	// fetchBytes bounds the payloads of one answer, fetchRecords the records of one entry.
	fetchBytes   = 64 << 20
	fetchRecords = 10000
	// recordCost is about what a FetchedRecord takes besides its content.
	recordCost = 200
)

var fetchProblems = map[logread.Problem]FetchProblem{
	logread.NoQueue: UnknownTopic, logread.OutOfRange: OffsetOutOfRange, logread.Diverged: LogDiverged,
}

// Fetch answers every entry. Records are in offset order without gaps, but for what retention or compaction
// took. The memory of the answer is shared with other readers; release must be called once it has been written.
// If every entry would get StorageError, Fetch fails instead, so that a reader of one partition cannot overlook it.
func (svc *Service) Fetch(ctx context.Context, req FetchRequest) (answers []Fetched, release func(), err error) {
	n := len(req.Entries)
	if n == 0 {
		req.MaxWait = 0
	}

	sink := &recordSink{entries: req.Entries, answers: make([]Fetched, n), taken: make([]int, n)}
	request := logread.Request{Tenant: req.Tenant, MaxWait: req.MaxWait, MinBytes: req.MinBytes}
	for _, entry := range req.Entries {
		sink.memory = min(sink.memory+min(max(entry.MaxBytes, 0), fetchBytes), fetchBytes)
		request.Entries = append(request.Entries, logread.Entry{
			Queue: contract.CleanText(entry.Queue), Partition: contract.CleanText(entry.Partition),
			Offset:   entry.Offset,
			MaxBytes: entry.MaxBytes, Verify: entry.Verify, LastMillis: entry.LastMillis,
		})
	}
	// Even one record is read with its whole segment.
	request.Memory = max(sink.memory, min(n*segment.MaxBytes, logread.StatementBytes))

	logs, release, err := svc.logs.Fetch(ctx, request, sink)
	if err != nil && ctx.Err() != nil {
		return nil, nil, ctx.Err()
	}
	if err != nil {
		return nil, nil, contract.ReadFailure(err)
	}

	hasRecords := slices.ContainsFunc(sink.answers, func(answer Fetched) bool { return len(answer.Records) > 0 })
	stopped := 0
	for i, log := range logs {
		answer := &sink.answers[i]
		answer.High, answer.Start, answer.Problem = log.High, log.Start, fetchProblems[log.Problem]
		answer.Next, answer.LastMillis = log.Next, log.LastMillis
		if log.Unreadable == nil {
			continue
		}

		err := svc.codec.Report(&catalog.Queue{QueueKey: catalog.QueueKey{
			Tenant: req.Tenant, Name: req.Entries[i].Queue,
		}}, log.Unreadable)
		if failure := log.StoreFailure(); failure != nil {
			if len(answer.Records) == 0 {
				answer.Problem, answer.Cause = StorageError, failure.Cause()
				stopped++
			}
			continue
		}

		// What can be read does not wait for a missing key.
		if _, sealed := errors.AsType[*contract.SealedError](err); !sealed || !hasRecords {
			release()
			return nil, nil, contract.ReadFailure(err)
		}
	}

	if n > 0 && stopped == n {
		release()
		return nil, nil, contract.ReadFailure(logs[0].Unreadable)
	}
	return sink.answers, release, nil
}

// recordSink is the logread.Sink of Fetch. It takes single messages, and counts their payloads.
type recordSink struct {
	entries []FetchEntry
	answers []Fetched
	// taken has the bytes of each answer, and bytes their sum.
	taken []int
	bytes int
	// read is the size of the segments that the records are from, and memory the most that the answer is charged.
	read, memory int
}

func (r *recordSink) Reset() {
	clear(r.answers)
	clear(r.taken)
	r.bytes, r.read = 0, 0
}

func (r *recordSink) Full() bool { return r.bytes >= fetchBytes }

// Size counts the segments twice, to allow for the encoded response.
func (r *recordSink) Size() (bytes, memory int) { return r.bytes, min(2*r.read, r.memory) }

func (r *recordSink) Take(entry int, partition int64, s *tail.Entry, from int) (int, error) {
	answer, limit := &r.answers[entry], r.entries[entry].MaxBytes
	r.read += s.Segment.SizeFrom(0) + recordCost*s.Segment.Len()
	for i := from; i < s.Segment.Len(); i++ {
		if s.Segment.Removed(i) {
			continue
		}
		offset := s.Base + int64(i)
		m, err := contract.MessageAt(s.Segment, i, s.CreatedAt, offset, partition)
		if err != nil {
			return i, err
		}

		room := min(limit-r.taken[entry], fetchBytes-r.bytes)
		if n := len(answer.Records); r.Full() || n == fetchRecords || n > 0 && contract.SizeOf(&m) > room {
			return i, nil
		}
		if limit < segment.MaxBytes {
			detach(&m) // a few records would keep all of the segment in memory
		}
		r.taken[entry] += contract.SizeOf(&m)
		r.bytes += contract.SizeOf(&m)
		answer.Records = append(answer.Records, FetchedRecord{Offset: offset, Message: m})
	}
	return s.Segment.Len(), nil
}

// detach gives the message bytes of its own.
func detach(m *contract.Message) {
	m.TransactionID = strings.Clone(m.TransactionID)
	m.ProducerSub = strings.Clone(m.ProducerSub)
	m.Payload = bytes.Clone(m.Payload)
	m.Metadata = bytes.Clone(m.Metadata)
}

package topic

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/logread"
	"waggle/broker/internal/tail"
	"waggle/broker/segment"
	"waggle/internal/storage/objectread"
)

const (
	// MaxTopicFetchBytes bounds the records of one FetchTopics call, apart from a single larger record.
	MaxTopicFetchBytes = logread.StatementBytes

	codeUnreadableSegment = "WG0915"
)

// ErrUnreadable means that a stored segment is corrupt, or that this broker lacks its key or cannot read its object.
var ErrUnreadable = errors.New("stored records cannot be read")

// ErrOffsetOutOfRange means that an offset is below the start of its log, or beyond the end.
var ErrOffsetOutOfRange = errors.New("offset out of range")

// TopicFetch reads partitions by offset, for the Kafka protocol.
type TopicFetch struct {
	// Tenant owns the topics.
	Tenant uuid.UUID
	// Entries are served in order until MaxBytes is reached.
	Entries []TopicFetchEntry
	// MaxBytes is the size after which no further segment is read.
	MaxBytes int
	// MinBytes is the size that ends the wait.
	MinBytes int
	// MaxWait is how long to wait for MinBytes.
	MaxWait time.Duration
	// Peek leaves the queues unmarked, for a read whose records reach no client.
	Peek bool
}

// TopicFetchEntry asks for the records of one partition.
type TopicFetchEntry struct {
	TopicPartition
	// Offset is the first offset that is wanted.
	Offset int64
	// MaxBytes is the size after which no further segment of this partition is read.
	MaxBytes int
}

// TopicLog answers a TopicFetchEntry.
type TopicLog struct {
	// Err is ErrUnknownTopic, ErrOffsetOutOfRange, ErrUnreadable or a temporary failure.
	Err error
	// Start is the lowest retained offset, and High the offset of the next record.
	Start, High int64
	// Runs are in order. Each begins with a record that is not removed.
	Runs []LogRun
	// Next is where to continue. Every offset from the requested one up to Next is in Runs or was removed.
	Next int64
}

// LogRun is the records of a segment from the position From on. Its memory is shared, and must not be modified.
type LogRun struct {
	// Segment may hold removed records.
	Segment segment.Segment
	// Base is the offset of the segment's first record.
	Base int64
	// From is the position of the first record that was asked for.
	From int
	// CreatedAt is when the segment was appended.
	CreatedAt time.Time
}

// FetchTopics answers each entry at the same index. Unless it fails, the caller must call release once it has written
// the records.
func (svc *Service) FetchTopics(ctx context.Context, request TopicFetch) (logs []TopicLog, release func(), err error) {
	logs = make([]TopicLog, len(request.Entries))
	partitions := make([]TopicPartition, len(request.Entries))
	for i := range request.Entries {
		partitions[i] = request.Entries[i].TopicPartition
		logs[i].Err = contract.ErrUnknownTopic
	}
	lookup := svc.UseTopic
	if request.Peek {
		lookup = svc.PeekTopic
	}
	known, err := svc.lookUpTopics(ctx, lookup, request.Tenant, partitions)
	if err != nil {
		return nil, nil, contract.ReadFailure(err)
	}

	read := request.read(known, svc.timing.MaxFetchWait)
	sink := &runSink{limit: read.Memory, runs: make([][]LogRun, len(read.Entries))}
	found, release, err := svc.logs.Fetch(ctx, read, sink)
	if err != nil {
		return nil, nil, contract.ReadFailure(err)
	}

	for k, log := range found {
		answer := TopicLog{Start: log.Start, High: log.High, Next: log.Next, Runs: sink.runs[k]}
		switch {
		case log.Problem == logread.NoQueue:
			answer.Err = svc.checkTopic(known, k, log.LogState)
		case log.Problem == logread.OutOfRange:
			answer.Err = ErrOffsetOutOfRange
		case log.Unreadable != nil:
			svc.topicUnreadable(catalog.QueueKey{Tenant: request.Tenant, Name: known.names[k].Queue}, &answer,
				log.Unreadable)
		}
		logs[known.indexes[k]] = answer
	}
	return logs, release, nil
}

// FetchMemoryScarce reports whether a fetch is waiting for the memory that other fetches hold.
func (svc *Service) FetchMemoryScarce() bool { return svc.logs.MemoryScarce() }

// read returns the request for the known partitions. It does not wait if there are others.
func (f *TopicFetch) read(known knownPartitions, maxWait time.Duration) logread.Request {
	limit := min(max(f.MaxBytes, 1), MaxTopicFetchBytes)
	request := logread.Request{Tenant: f.Tenant, Memory: limit, MinBytes: min(f.MinBytes, limit), Frequent: true}
	if len(known.indexes) == len(f.Entries) {
		request.MaxWait = min(f.MaxWait, maxWait)
	}

	request.Entries = make([]logread.Entry, len(known.indexes))
	for k, i := range known.indexes {
		request.Entries[k] = logread.Entry{
			Queue: known.names[k].Queue, Partition: known.names[k].Partition, QueueID: known.queues[k],
			Offset: f.Entries[i].Offset, MaxBytes: f.Entries[i].MaxBytes,
		}
	}
	return request
}

// topicUnreadable logs a segment that cannot be decoded. The records before it are delivered first.
func (svc *Service) topicUnreadable(key catalog.QueueKey, log *TopicLog, err error) {
	err = svc.codec.Report(&catalog.Queue{QueueKey: key}, err)
	_, logged := errors.AsType[*contract.SealedError](err)
	if _, isTiered := errors.AsType[*objectread.Error](err); isTiered {
		logged = true
	}
	if !logged && svc.alarms.Due(key, codeUnreadableSegment) {
		svc.log.Error("fetch cannot decode a segment", zap.String("code", codeUnreadableSegment),
			zap.String("queue", key.Name), zap.Stringer("tenant", key.Tenant), zap.Error(err))
	}

	if len(log.Runs) == 0 {
		log.Err = fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
}

// runSink is the logread.Sink of FetchTopics. It takes the whole segments of one statement.
type runSink struct {
	limit int
	runs  [][]LogRun
	// bytes is the stored size of all runs, and largest that of the largest record that begins a partition's runs.
	bytes, largest int
}

func (r *runSink) Reset() {
	clear(r.runs)
	r.bytes, r.largest = 0, 0
}

func (r *runSink) Full() bool { return r.bytes > 0 }

// Size allows for a last segment that exceeds the limit. The response does so only for a single large record.
func (r *runSink) Size() (bytes, memory int) { return r.bytes, min(r.bytes, max(r.limit, r.largest)) }

func (r *runSink) Take(entry int, _ int64, s *tail.Entry, from int) (int, error) {
	if len(r.runs[entry]) == 0 {
		metadata, payload := s.Segment.Content(from)
		r.largest = max(r.largest, len(metadata)+len(payload))
	}

	r.bytes += s.Segment.SizeFrom(from)
	r.runs[entry] = append(r.runs[entry], LogRun{Segment: s.Segment, Base: s.Base, From: from, CreatedAt: s.CreatedAt})
	return s.Segment.Len(), nil
}

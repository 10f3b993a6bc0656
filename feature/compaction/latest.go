package compaction

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/broker/segment"
	"waggle/broker/wireid"
	"waggle/feature"
	"waggle/feature/compaction/store"
	"waggle/internal/lib/retry"
)

// The refusals of Latest. Each is a *feature.Error, with the HTTP status and code to answer.
var (
	// ErrNoQueue means that the tenant has no such queue.
	ErrNoQueue = feature.Refuse(http.StatusNotFound, "queue_not_found", "the queue does not exist")
	// ErrNotCompacted means that the queue has no key index.
	ErrNotCompacted = feature.Refuse(http.StatusConflict, "not_compacted",
		"only a compacted queue can be read by key: set the queue option compaction to true")
	// ErrNoKey means that the key has no message, or that its latest one is a tombstone or is no longer retained.
	ErrNoKey = feature.Refuse(http.StatusNotFound, "key_not_found", "the key has no value")
	// ErrIndexing means that too much of the queue is not indexed yet. A later call succeeds.
	ErrIndexing = feature.Refuse(http.StatusServiceUnavailable, "index_behind",
		"the leader is still indexing the queue's keys: retry shortly, and run `waggle doctor` if this lasts")
)

const (
	// maxReads is the number of concurrent reads on a broker. Each holds one tail in memory.
	maxReads = 8
	// readTimeout bounds a read, including its wait for a slot.
	readTimeout = 10 * time.Second
	// catchUpWait is how long a read waits for the job before its second and last attempt.
	catchUpWait = 500 * time.Millisecond
)

var defaultTailLimits = store.TailLimits{FewPartitions: 128, Recent: 50_000, Segments: 4096, Bytes: 16 << 20}

// Service reads compacted queues by key, and makes the leader's job. It is safe for concurrent use.
type Service struct {
	env     feature.Env
	metrics *metrics
	limits  store.TailLimits
	reads   chan struct{} // semaphore
}

// New returns the service and registers its metrics.
func New(env feature.Env) *Service {
	return &Service{
		env:     env,
		metrics: newMetrics(env.Registerer),
		limits:  defaultTailLimits,
		reads:   make(chan struct{}, maxReads),
	}
}

// Value is the latest message of a key, and its place.
type Value struct {
	// Partition is the name of the message's partition.
	Partition string
	// Offset is the message's offset in that partition.
	Offset int64
	broker.Message
}

// Latest returns the latest message of a key, including every push that was acknowledged before the call. If partition
// is nil, the latest append in any partition wins.
//
// Its errors include ErrNoQueue, ErrNotCompacted, ErrNoKey and ErrIndexing. If this broker cannot
// decrypt the queue, the error is a *feature.Error with the code "encryption_key_missing".
func (s *Service) Latest(
	ctx context.Context, tenant uuid.UUID, queue string, key []byte, partition *string,
) (*Value, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()

	if !storable(queue) {
		return nil, ErrNoQueue
	}
	if partition != nil && !storable(*partition) {
		return nil, ErrNoKey
	}

	value, err := s.read(ctx, tenant, queue, key, partition)
	if errors.Is(err, ErrIndexing) && retry.Sleep(ctx, catchUpWait) == nil {
		value, err = s.read(ctx, tenant, queue, key, partition)
	}
	s.metrics.countRead(err)

	if missing, ok := errors.AsType[*seal.KeyError](err); ok {
		const format = "%s %v; add it to --encryption-keys-file of every broker"
		status := http.StatusServiceUnavailable
		return nil, feature.Refuse(status, "encryption_key_missing", format, broker.CodeKeyMissing, missing)
	}
	return value, err
}

// storable reports whether PostgreSQL accepts the name as text.
func storable(name string) bool { return utf8.ValidString(name) && !strings.ContainsRune(name, 0) }

// read is one attempt of Latest.
func (s *Service) read(
	ctx context.Context, tenant uuid.UUID, queue string, key []byte, partition *string,
) (*Value, error) {
	select {
	case s.reads <- struct{}{}:
		defer func() { <-s.reads }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	target, err := store.FindTarget(ctx, s.env.DB, tenant, queue, partition)
	switch {
	case err != nil:
		return nil, fmt.Errorf("find queue: %w", err)
	case target == nil:
		return nil, ErrNoQueue
	case !target.Compacted:
		return nil, ErrNotCompacted
	case partition != nil && target.Partition == 0:
		return nil, ErrNoKey
	}

	hasher, err := newHasher(s.env.Keys, target.Index)
	if err != nil {
		return nil, err
	}
	candidates, err := store.Candidates(ctx, s.env.DB, target, hasher.hash(key), s.limits)
	if err != nil {
		return nil, fmt.Errorf("read key index: %w", err)
	}

	for i := range candidates {
		value, err := s.search(target.Queue, &candidates[i], key)
		if err != nil || value != nil {
			return value, err
		}
	}
	return nil, ErrNoKey
}

// search returns the last message with the key in a candidate. It returns nil and no error if the search must go on.
func (s *Service) search(queue int64, c *store.Candidate, key []byte) (*Value, error) {
	if c.Overflow {
		return nil, ErrIndexing
	}
	if c.Body == nil {
		return nil, ErrNoKey
	}

	var records segment.Segment
	var err error
	first, cipher := c.Base, s.env.Keys.Segment(queue, c.Partition)
	if c.Position >= 0 {
		first += int64(c.Position)
		records, err = segment.OpenOne(c.Format, c.Count, c.Body, c.Position, cipher)
	} else {
		records, err = segment.Open(c.Format, c.Count, c.Body, cipher)
	}
	if err != nil {
		return nil, fmt.Errorf("open segment %d of partition %d: %w", c.Base, c.Partition, err)
	}

	for i := records.Len() - 1; i >= 0; i-- {
		record := records.Record(i)
		found, hasKey := record.Metadata.RawKey()
		if record.Removed || !hasKey || !bytes.Equal(found, key) {
			continue
		}
		if isTombstone(&record) || first+int64(i) < c.Start {
			return nil, ErrNoKey
		}
		return valueOf(&record, c, first+int64(i))
	}
	return nil, nil
}

// valueOf copies a record out of its segment, with the IDs that a pop would show.
func valueOf(record *segment.Record, c *store.Candidate, offset int64) (*Value, error) {
	message := broker.Message{
		ID:          record.ID,
		TraceID:     record.TraceID,
		ProducerSub: record.ProducerSub,
		CreatedAt:   c.CreatedAt.UTC(),
		Payload:     bytes.Clone(record.Payload),
		Metadata:    bytes.Clone(record.Metadata),
	}
	if message.ID == uuid.Nil {
		id, err := wireid.Message(c.CreatedAt, offset, c.Partition)
		if err != nil {
			return nil, err
		}
		message.ID = id
	}

	message.TransactionID = message.ID.String()
	if record.TransactionID != nil {
		message.TransactionID = *record.TransactionID
	}
	return &Value{Partition: c.PartitionName, Offset: offset, Message: message}, nil
}

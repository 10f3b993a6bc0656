package broker

import (
	"context"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/tail"
	"waggle/broker/segment"
	"waggle/internal/domain/retryqueue"
	"waggle/internal/storage/objectread"
	"waggle/pg"
)

// refusesClearText tells that the queue wants encryption and there is no key here: nothing is stored in clear.
func (c *codecService) refusesClearText(q *catalog.Queue) bool {
	if !q.Options.EncryptionEnabled || c.keys.CanSeal() {
		return false
	}
	if c.alarms.Due(q.QueueKey, contract.CodeNoKey) {
		c.log.Error("queue wants encryption and this broker has no key, pushes to it fail: set --encryption-key or --encryption-keys-file", zap.String("code", "WG0031"),
			zap.String("reason", contract.CodeNoKey), zap.String("queue", q.Name), zap.Stringer("tenant", q.Tenant))
	}
	return true
}

// unreadable gives an error of reading stored data of the queue its code, and logs it.
func (c *codecService) unreadable(q *catalog.Queue, err error) error {
	if failure, ok := errors.AsType[*objectread.Error](err); ok {
		c.logUnreadable(q, failure)
		return err
	}

	err = contract.AsSealedError(q.Name, err)
	var sealed *contract.SealedError
	if errors.As(err, &sealed) && c.alarms.Due(q.QueueKey, sealed.Code) {
		c.log.Error("stored data cannot be opened, nothing of it is handed out", zap.String("code", sealed.Code),
			zap.String("queue", q.Name), zap.Stringer("tenant", q.Tenant), zap.String("key", sealed.Key), zap.Error(err))
	}
	return err
}

// open decodes a stored segment. Only a sealed one costs more than before there were any.
func (c *codecService) open(queue, partition int64, s *pg.Segment) (segment.Segment, error) {
	if !segment.IsSealed(s.Body) {
		return segment.Decode(s.Format, s.Count, s.Body)
	}
	return segment.Open(s.Format, s.Count, s.Body, c.keys.Segment(queue, partition))
}

// openOne decodes one record of a stored segment, as a segment of its own.
func (c *codecService) openOne(queue, partition int64, s *pg.Segment, i int) (segment.Segment, error) {
	return segment.OpenOne(s.Format, s.Count, s.Body, i, c.keys.Segment(queue, partition))
}

// letterPayload turns a record's payload into what its dead letter holds: sealed anew under the letter's own place, if the
// queue is encrypted or the record was.
func (c *codecService) letterPayload(q *catalog.Queue, l *pg.DeadLetter, metadata segment.Metadata, wasSealed bool) error {
	return c.unreadable(q, c.encodeLetter(l, metadata, wasSealed || q.Options.EncryptionEnabled))
}

// encodeLetter replaces the letter's payload with its stored form.
func (c *codecService) encodeLetter(l *pg.DeadLetter, metadata segment.Metadata, sealed bool) error {
	var sealer segment.Sealer
	if sealed {
		sealer = c.keys.DeadLetter(l.Queue, l.Partition, l.Offset, l.Group)
	}
	payload, err := segment.EncodeLetter(metadata, l.Payload, sealer)
	if err != nil {
		return err
	}
	l.Payload, l.Sealed = payload, sealer != nil
	return nil
}

// logUnreadable logs a failure of the object store, once a minute for each queue and code.
func (c *codecService) logUnreadable(q *catalog.Queue, failure *objectread.Error) {
	if isDownloading(failure) || errors.Is(failure.Err, context.Canceled) {
		return
	}
	if c.alarms.Due(q.QueueKey, failure.Code()) {
		c.log.Error("tiered messages cannot be read", zap.String("code", failure.Code()),
			zap.String("queue", q.Name), zap.Stringer("tenant", q.Tenant), zap.Error(failure))
	}
}

// errDownloading is the failure of a body that a pop has stopped waiting for.
var errDownloading = &objectread.Error{Err: errors.New("the download has not finished")}

func isDownloading(failure *objectread.Error) bool { return failure == errDownloading }

// keep decodes a committed segment and remembers it.
func (c *codecService) keep(p *catalog.Partition, s *pg.Segment) (*tail.Entry, error) {
	return c.decode(p.History, p.QueueID, p.ID, s)
}

// decode is keep for row IDs of a history.
func (c *codecService) decode(history pg.History, queue, partition int64, s *pg.Segment) (*tail.Entry, error) {
	decoded, err := c.open(queue, partition, s)
	if err != nil {
		return nil, fmt.Errorf("segment %d of partition %d: %w", s.Base, partition, err)
	}
	if len(s.IDs) != s.Count*segment.HashSize {
		return nil, fmt.Errorf("segment %d of partition %d: %w: ids", s.Base, partition, segment.ErrCorrupt)
	}
	c.tail.AddRead(history, queue, partition, s, decoded)
	return &tail.Entry{Base: s.Base, CreatedAt: s.CreatedAt, Segment: decoded, IDs: s.IDs}, nil
}

// letterPlace is what the encryption of a dead letter or replay is bound to.
type letterPlace struct {
	queue, partition, offset int64
	group                    string
}

// openLetter decodes a dead letter or pending replay for delivery. Its attempts start again, also in a retry queue.
func (c *codecService) openLetter(at letterPlace, stored []byte, sealed bool) (segment.Metadata, []byte, error) {
	var opener segment.Opener
	if sealed {
		opener = c.keys.DeadLetter(at.queue, at.partition, at.offset, at.group)
	}
	metadata, payload, err := segment.DecodeLetter(stored, opener)
	if len(metadata) > 0 {
		metadata = metadata.WithoutHeader(retryqueue.FailuresHeader)
	}
	return metadata, payload, err
}

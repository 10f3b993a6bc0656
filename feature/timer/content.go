package timer

import (
	"context"
	"errors"
	"sync"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/klauspost/compress/zstd"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/broker/segment"
	"waggle/fault"
	"waggle/feature"
	"waggle/feature/timer/store"
	"waggle/internal/domain/retryqueue"
	"waggle/pg"
)

// MaxPayloadBytes limits a payload before and after decompression.
const MaxPayloadBytes = 1 << 20

// MaxMetadataBytes limits the key and headers of a timer, which in their wire form could exceed a batch of due timers.
const MaxMetadataBytes = 1 << 20

// The window is that of common streaming encoders. The output limit is checked separately.
var decoder = sync.OnceValues(
	func() (*zstd.Decoder, error) { return zstd.NewReader(nil, zstd.WithDecoderMaxMemory(8<<20)) },
)

// Payload returns the payload that a client's bytes stand for. The error is a *feature.Error if it is too large.
func Payload(data []byte, compressed bool) ([]byte, error) {
	d, err := decoder()
	if err == nil && compressed && len(data) <= MaxPayloadBytes {
		data, err = d.DecodeAll(data, nil)
	}
	if len(data) > MaxPayloadBytes || errors.Is(err, zstd.ErrDecoderSizeExceeded) ||
		errors.Is(err, zstd.ErrWindowSizeExceeded) {
		return nil, feature.TooLarge("payload", MaxPayloadBytes)
	}
	return data, err
}

// Pack returns a timer for the message, without key, ID and time. The content is encrypted if the broker has a key.
func (s *Service) Pack(tenant uuid.UUID, producerSub string, m broker.PushItem) (t Timer, err error) {
	t = Timer{
		ID: ID{Tenant: tenant, Queue: m.Queue}, TransactionID: m.TransactionID, ProducerSub: []byte(producerSub),
		Size: len(m.Payload) + len(m.Metadata), Sealed: s.env.Keys.CanSeal(),
	}
	if !m.ByKey {
		t.Partition = &m.Partition
	}
	var sealer segment.Sealer
	if t.Sealed {
		sealer = s.env.Keys.Timer(tenant, m.Queue)
	}
	t.Content, err = segment.EncodeLetter(m.Metadata, m.Payload, sealer)
	if err == nil && m.NeedsWire() {
		t.Content = segment.MarkWireLetter(t.Content)
	}
	return t, err
}

// Unpack reverses Pack. A compressed payload stays compressed.
func (s *Service) Unpack(t *Timer) (m broker.PushItem, err error) {
	m = broker.PushItem{
		Queue:            t.Queue,
		TransactionID:    t.TransactionID,
		HasTransactionID: true,
		ByKey:            t.Partition == nil,
	}
	if !m.ByKey {
		m.Partition = *t.Partition
	}
	var opener segment.Opener
	if t.Sealed {
		opener = s.env.Keys.Timer(t.Tenant, t.Queue)
	}

	m.Decrypted = t.Sealed
	m.Metadata, m.Payload, err = segment.DecodeLetter(t.Content, opener)
	if err == nil || !t.Sealed {
		return m, err
	}

	if errors.As(err, new(*seal.KeyError)) {
		detail := broker.CodeKeyMissing + " " + err.Error() + "; add it to --encryption-keys-file of every broker"
		return m, missingKeyError{fault.Cause{Reason: fault.Encryption, Detail: detail}}
	}
	return m, fault.Cause{Reason: fault.Encryption, Detail: broker.CodeTampered + " stored payload: " + err.Error()}
}

// missingKeyError reports content that a broker with another key can decrypt.
type missingKeyError struct{ fault.Cause }

// Unwrap returns the cause that clients are given.
func (e missingKeyError) Unwrap() error { return e.Cause }

// errNoKey refuses to store the payload of an encrypted queue in clear.
var errNoKey = fault.Cause{
	Reason: fault.Encryption,
	Detail: broker.CodeNoKey + " the queue requires encryption and this broker has no key; set --encryption-keys-file",
}

// RequireEncryption returns an error if a timer's content is not encrypted although its queue, or the queue that this
// is the retry queue of, requires that. Unlike Check, it does not rely on cached options.
func RequireEncryption(ctx context.Context, tx pg.Tx, timers ...*Timer) error {
	var batch pgx.Batch
	var required bool
	queueEncryptionCheck(&batch, timers, &required)
	if err := tx.SendBatch(ctx, &batch).Close(); err != nil {
		return err
	}

	if required {
		return errNoKey
	}
	return nil
}

// queueEncryptionCheck adds the query of RequireEncryption to a batch, if any timer has unencrypted content.
func queueEncryptionCheck(batch *pgx.Batch, timers []*Timer, required *bool) {
	queues := map[pg.QueueName]bool{}
	for _, t := range timers {
		if t.Content != nil && !t.Sealed {
			queues[pg.QueueName{Tenant: t.Tenant, Name: t.Queue}] = true
		}
	}

	var names []pg.QueueName
	for queue := range queues {
		names = append(names, queue)
		for _, parent := range retryqueue.Parents(queue.Name) {
			names = append(names, pg.QueueName{Tenant: queue.Tenant, Name: parent})
		}
	}
	if len(names) > 0 {
		store.QueueAnyEncrypted(batch, names, required)
	}
}

package timer

import (
	"errors"
	"sync"

	"github.com/google/uuid"
	"github.com/klauspost/compress/zstd"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/fault"
	"waggle/internal/feature"
)

// MaxPayloadBytes limits a payload before and after decompression.
const MaxPayloadBytes = 1 << 20

// The window is that of common streaming encoders. The output limit is checked separately.
var decoder = sync.OnceValues(func() (*zstd.Decoder, error) { return zstd.NewReader(nil, zstd.WithDecoderMaxMemory(8<<20)) })

// Payload returns the payload that a client's bytes stand for. The error is a *feature.Error if it is too large.
func Payload(data []byte, compressed bool) ([]byte, error) {
	d, err := decoder()
	if err == nil && compressed && len(data) <= MaxPayloadBytes {
		data, err = d.DecodeAll(data, nil)
	}
	if len(data) > MaxPayloadBytes || errors.Is(err, zstd.ErrDecoderSizeExceeded) || errors.Is(err, zstd.ErrWindowSizeExceeded) {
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
	return t, err
}

// Unpack reverses Pack. A compressed payload stays compressed.
func (s *Service) Unpack(t *Timer) (m broker.PushItem, err error) {
	m = broker.PushItem{Queue: t.Queue, TransactionID: t.TransactionID, HasTransactionID: true, ByKey: t.Partition == nil}
	if !m.ByKey {
		m.Partition = *t.Partition
	}
	var opener segment.Opener
	if t.Sealed {
		opener = s.env.Keys.Timer(t.Tenant, t.Queue)
	}
	if m.Metadata, m.Payload, err = segment.DecodeLetter(t.Content, opener); err != nil && t.Sealed {
		return m, fault.Cause{Reason: fault.Encryption, Detail: "stored payload: " + err.Error()}
	}
	return m, err
}

package client

import (
	"fmt"
	"time"
	"unicode/utf8"

	"waggle/internal/domain/compact"
	"waggle/internal/domain/payload"
)

// encodeCompactPush writes a compact push request; see docs/reference/compact.md. Every item must have a transaction
// ID.
func encodeCompactPush(items []Item) ([]byte, error) {
	dst := make([]byte, 0, compactPushSize(items))
	dst = append(dst, compact.PushMark)
	dst = compact.AppendNumber(dst, len(items))

	for i := range items {
		item := &items[i]
		if !hasValidText(item) {
			const format = "%w: item %d: queue, partition, transaction ID, key and headers must be valid UTF-8"
			return nil, fmt.Errorf(format, ErrInvalid, i)
		}
		if item.Payload != nil && !isValidJSON(item.Payload) {
			return nil, &InvalidPayloadError{Index: i}
		}

		stored, encoding, err := item.stored()
		if err != nil {
			return nil, fmt.Errorf("%w: item %d: %w", ErrInvalid, i, err)
		}
		dst = appendCompactItem(dst, item, encoding)
		dst = compact.AppendField(dst, stored)
	}
	return dst, nil
}

// compactPushSize estimates the size of a request.
func compactPushSize(items []Item) int {
	const lengthsAndFlags = 12

	size := lengthsAndFlags
	for i := range items {
		item := &items[i]
		size += lengthsAndFlags + len(item.Queue) + len(item.Partition) + len(item.TransactionID) + len(item.Key)
		size += len(item.Payload) + len(item.Bytes) + item.Wire.Size()
		for name, value := range item.Headers {
			size += lengthsAndFlags + len(name) + len(value)
		}
	}
	return size
}

func hasValidText(item *Item) bool {
	for name, value := range item.Headers {
		if !utf8.ValidString(name) || !utf8.ValidString(value) {
			return false
		}
	}
	return utf8.ValidString(item.Queue) && utf8.ValidString(item.Partition) &&
		utf8.ValidString(item.TransactionID) && utf8.ValidString(item.Key)
}

// appendCompactItem appends everything but the payload.
func appendCompactItem(dst []byte, item *Item, encoding payload.Encoding) []byte {
	flags := compactFlags(item)
	dst = compact.AppendNumber(dst, flags)
	dst = compact.AppendField(dst, item.Queue)

	if flags&compact.HasPartition != 0 {
		dst = compact.AppendField(dst, item.Partition)
	}
	dst = compact.AppendField(dst, item.TransactionID)
	if flags&compact.HasKey != 0 {
		dst = compact.AppendField(dst, item.Key)
	}
	if flags&compact.HasHeaders != 0 {
		dst = compact.AppendNumber(dst, len(item.Headers))
		for name, value := range item.Headers {
			dst = compact.AppendField(dst, name)
			dst = compact.AppendField(dst, value)
		}
	}
	if flags&compact.HasSchemaVersion != 0 {
		dst = compact.AppendNumber(dst, item.SchemaVersion)
	}
	if flags&compact.HasWire != 0 {
		wire := item.Wire.compact(encoding)
		dst = compact.AppendWire(dst, &wire)
	}
	if flags&compact.HasDelay != 0 {
		dst = compact.AppendSigned(dst, item.delayMillis())
	}
	if flags&compact.HasDeliverAt != 0 {
		dst = compact.AppendField(dst, item.DeliverAt.UTC().Format(time.RFC3339Nano))
	}
	return dst
}

func compactFlags(item *Item) int {
	flags := compact.HasTransactionID
	if item.Partition != "" {
		flags |= compact.HasPartition
	}
	if item.Key != "" {
		flags |= compact.HasKey
	}
	if len(item.Headers) > 0 {
		flags |= compact.HasHeaders
	}
	if item.SchemaVersion > 0 {
		flags |= compact.HasSchemaVersion
	}
	if item.Bytes != nil || item.Wire != nil {
		flags |= compact.HasWire
	}
	if item.Delay != 0 {
		flags |= compact.HasDelay
	}
	if !item.DeliverAt.IsZero() {
		flags |= compact.HasDeliverAt
	}
	return flags
}

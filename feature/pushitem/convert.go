package pushitem

import (
	"cmp"
	"slices"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/client"
	"waggle/internal/domain/compact"
	"waggle/internal/domain/payload"
)

// Convert checks items and returns them in the broker's form. The results share their payloads with items.
func Convert(items []client.Item) ([]broker.PushItem, error) {
	converted := make([]broker.PushItem, len(items))
	var arena segment.Metadata // holds the metadata of all items
	for i := range items {
		item := &items[i]
		stored, encoding, err := item.Stored()
		if err != nil {
			return nil, err
		}

		start := len(arena)
		arena, err = appendWire(appendMetadata(arena, item), start, item.Wire, encoding)
		if err != nil {
			return nil, err
		}

		metadata := slices.Clip(arena[start:])
		_, hasKey := metadata.RawKey()
		converted[i] = broker.PushItem{
			Queue:            item.Queue,
			Partition:        cmp.Or(item.Partition, broker.DefaultPartition),
			ByKey:            hasKey && item.Partition == "",
			TransactionID:    item.TransactionID,
			HasTransactionID: item.TransactionID != "",
			Payload:          stored,
			Metadata:         metadata,
		}

		if err := Check(&converted[i]); err != nil {
			return nil, err
		}
	}
	return converted, nil
}

func appendMetadata(metadata segment.Metadata, item *client.Item) segment.Metadata {
	if item.Key != "" {
		metadata = metadata.WithKey([]byte(item.Key))
	}
	for name, value := range item.Headers {
		metadata = metadata.WithHeader([]byte(name), []byte(value))
	}
	if item.SchemaVersion > 0 {
		metadata = metadata.WithSchemaVersion(item.SchemaVersion)
	}
	return metadata
}

// appendWire takes a nil wire for an item without one.
func appendWire(
	arena segment.Metadata, start int, wire *client.Wire, encoding client.Encoding,
) (_ segment.Metadata, err error) {
	if wire == nil && encoding == "" {
		return arena, nil
	}

	var members compact.Wire
	members.Encoding, err = payload.ParseEncoding(string(encoding))
	if err != nil {
		return nil, err
	}

	if wire != nil {
		members.Key, members.Timestamp = wire.Key, wire.Timestamp
		members.Attributes = sentAttributes(wire.Attributes)
		for _, header := range wire.Headers {
			members.Headers = append(members.Headers, compact.Header(header))
		}
	}
	return AppendWire(arena, start, &members)
}

// ClientWire returns a copy of a stored message's wire object in the SDK's form, or nil if it has none.
func ClientWire(metadata segment.Metadata) *client.Wire {
	members := WireOf(metadata)
	if members.IsZero() {
		return nil
	}

	wire := client.Wire{Encoding: client.Encoding(members.Encoding.String()), Key: members.Key}
	wire.Timestamp = members.Timestamp
	wire.Attributes = clientAttributes(&members.Attributes)
	for _, header := range members.Headers {
		wire.Headers = append(wire.Headers, client.WireHeader(header))
	}
	return wire.Clone()
}

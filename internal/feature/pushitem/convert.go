package pushitem

import (
	"cmp"
	"slices"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/client"
)

// Convert checks items and returns them in the broker's form. The results share their payloads with items.
func Convert(items []client.Item) ([]broker.PushItem, error) {
	converted := make([]broker.PushItem, len(items))
	var arena segment.Metadata // holds the metadata of all items
	for i := range items {
		item := &items[i]
		start := len(arena)
		arena = appendMetadata(arena, item)

		converted[i] = broker.PushItem{
			Queue:            item.Queue,
			Partition:        cmp.Or(item.Partition, broker.DefaultPartition),
			ByKey:            item.Key != "" && item.Partition == "",
			TransactionID:    item.TransactionID,
			HasTransactionID: item.TransactionID != "",
			Payload:          item.Payload,
			Metadata:         slices.Clip(arena[start:]),
		}
		if item.Payload == nil {
			converted[i].Payload = []byte("null")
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

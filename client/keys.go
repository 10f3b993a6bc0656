package client

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/url"
	"unicode/utf8"
)

// maxTextKeyBytes is the longest key that a broker takes as text.
const maxTextKeyBytes = 1024

// Tombstone returns an item that deletes a key from a compacted queue. Consumers receive it as a message whose payload
// is null. If the key's messages were pushed with a partition, set the same Partition on the item.
func Tombstone(queue, key string) Item {
	return Item{Queue: queue, Key: key, Payload: json.RawMessage("null")}
}

// KeyQuery selects a key of a compacted queue.
type KeyQuery struct {
	// Queue must have the option compaction.
	Queue string
	// Key is the Key of the pushed items, or the bytes of their Wire.Key.
	Key string
	// Partition limits the search to one partition. By default, the latest message in any partition wins.
	Partition string
}

// LatestMessage is the current value of a key.
type LatestMessage struct {
	// Queue and Partition say where the message is stored.
	Queue     string `json:"queue"`
	Partition string `json:"partition"`
	// ID is the message ID.
	ID string `json:"id"`
	Record
}

// Latest returns the latest message of a key in a compacted queue, without consuming it. It sees every push that was
// stored before the call.
//
// The error matches ErrNotFound if the queue does not exist, or if the key has no message or was deleted by a
// tombstone. It matches ErrUnsupported if the broker is too old, or its upgrade is not finalized.
func (c *Client) Latest(ctx context.Context, q KeyQuery) (LatestMessage, error) {
	query := url.Values{"queue": {q.Queue}, "key": {q.Key}}
	if len(q.Key) > maxTextKeyBytes || !utf8.ValidString(q.Key) {
		query.Del("key")
		query.Set("keyBase64", base64.StdEncoding.EncodeToString([]byte(q.Key)))
	}
	if q.Partition != "" {
		query.Set("partition", q.Partition)
	}

	var latest LatestMessage
	request := call{method: http.MethodGet, path: "/api/v1/resources/keys?" + query.Encode(), key: q.Queue}
	_, err := c.doJSON(ctx, request, &latest)
	return latest, err
}

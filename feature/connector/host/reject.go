package host

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/connector"
	"waggle/feature/pushitem"
)

// rejectedPayload is the payload of a source's dead letter or dead inbox row.
type rejectedPayload struct {
	// Body is null for a Kafka tombstone.
	Body []byte `json:"base64"`
	// Key is set if the dead letter's own key cannot hold the message's key.
	Key []byte `json:"keyBase64,omitempty"`
}

// reject stores a dead letter or a dead inbox row for a message that cannot be stored because of r.Error.
func (s *source) reject(ctx context.Context, r arrival, m connector.Message) (err error) {
	if m.Body == nil && m.Key != "" && !r.exact {
		r.Error = "the message is a tombstone: it has a key and no body"
	}

	r = arrival{Received: r.Received} // the payload becomes JSON
	r.Headers = s.storableHeaders(r)
	payload := rejectedPayload{Body: m.Body}
	if m.Key != r.Aggregate {
		payload.Key = []byte(m.Key)
	}
	r.Payload, err = json.Marshal(payload)
	if err != nil {
		return err
	}

	if _, err := s.store(ctx, r); err != nil {
		return err
	}
	s.report(0, fmt.Errorf("a message was dead-lettered: %s", r.Error))
	return nil
}

// storableHeaders returns the headers that are valid and fit a message.
func (s *source) storableHeaders(r arrival) map[string]string {
	all := r.Headers
	kept := map[string]string{}
	r.Payload = nil
	for _, name := range slices.Sorted(maps.Keys(all)) {
		r.Headers = maps.Clone(kept)
		r.Headers[name] = all[name]

		_, err := pushitem.Convert([]client.Item{s.item(r)})
		if err == nil && !strings.ContainsRune(all[name], 0) { // jsonb cannot hold NUL
			kept[name] = all[name]
		}
	}
	return kept
}

// storeDeadLetter puts the dead letter in the partition of its key, so that a replay joins that key's other messages.
func (s *source) storeDeadLetter(ctx context.Context, r arrival) error {
	items, err := pushitem.Convert([]client.Item{s.item(r)})
	if err != nil {
		return err
	}

	tenant := cmp.Or(s.config.Tenant, broker.DefaultTenant)
	return s.host.env.Broker.Reject(ctx, tenant, items[0], "source:"+s.name, r.Error)
}

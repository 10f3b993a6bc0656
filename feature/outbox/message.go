package outbox

import (
	"encoding/json"
	"errors"
	"math"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/connector"
	"waggle/feature/outbox/store"
	"waggle/feature/pushitem"
	"waggle/internal/lib/topicpattern"
)

// compile translates patterns in which * stands for text without dots, and ** for any text.
func compile(routes []connector.Route) (patterns []*topicpattern.Set) {
	for _, route := range routes {
		patterns = append(patterns, topicpattern.Compile(route.TopicPattern))
	}
	return patterns
}

// messagesOf returns one message for each queue that the row is routed to.
func (r *run) messagesOf(row *store.Row) ([]broker.PushItem, error) {
	item := client.Item{Queue: row.Topic, TransactionID: row.ID, Key: row.Key, Payload: row.Payload}
	if r.Table.Own != nil && r.column("id").Type != "uuid" { // other tables may use the same IDs
		item.TransactionID = r.Name + ":" + row.ID
	}
	switch version := row.SchemaVersion; {
	case row.Topic == "":
		return nil, errors.New("topic must not be empty")
	case row.Payload == nil:
		return nil, errors.New("payload exceeds 16 MiB")
	case row.Headers != "" && row.Headers != "{}" && json.Unmarshal([]byte(row.Headers), &item.Headers) != nil:
		return nil, errors.New("headers must be an object of strings, at most 16 KiB in all")
	case version != nil && (*version < 1 || *version > math.MaxUint32):
		return nil, errors.New("schema_version must be from 1 to 4294967295")
	case version != nil:
		item.SchemaVersion = uint32(*version)
	}
	r.applyReplay(&item)
	if len(r.patterns) == 0 {
		return pushitem.Convert([]client.Item{item})
	}
	client.WithHeader(connector.TopicHeader, row.Topic)(&item)
	var items []client.Item
	for _, target := range r.targetsOf(row.Topic) {
		payload, err := r.payloadFor(row, target.route)
		if err != nil {
			return nil, err
		}

		item.Payload = payload
		for _, item.Queue = range target.queues {
			items = append(items, item)
		}
	}
	if len(items) == 0 {
		return nil, errors.New("no route matches the topic")
	}
	return pushitem.Convert(items)
}

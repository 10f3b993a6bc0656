package queuecopy

import "waggle/client"

// itemOf returns the item that stores a record unchanged. A record with a wire object may have Kafka consumers, which
// see the order of headers and tell an empty key from none, so both travel in the wire object.
func itemOf(queue string, r *client.Record) client.Item {
	item := r.Item(queue)
	if r.Wire == nil {
		return item
	}

	wire := *r.Wire
	item.Wire = &wire
	if len(wire.Headers) == 0 {
		wire.Headers = r.ExactHeaders()
		item.Headers = nil // the broker derives them from the list
	}
	return item
}

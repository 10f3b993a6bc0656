package client

// Bytes returns the payload as its producer sent it. That is Data for JSON, and nil for EncodingNull.
func (m *Message) Bytes() []byte {
	if m.Raw != nil {
		return m.Raw
	}
	return m.Wire.decode(m.Data)
}

// Item returns an item that stores the same payload, key, headers, schema version and Wire in a queue. It shares their
// memory. Partition and TransactionID are left to the caller.
func (m *Message) Item(queue string) Item {
	item := Item{Queue: queue, Key: m.Key, Headers: m.Headers, SchemaVersion: m.SchemaVersion, Wire: m.Wire}
	if m.Raw != nil {
		item.Bytes = m.Raw
	} else {
		item.Payload = m.Data
	}
	return item
}

// Bytes returns the payload as its producer sent it; see Message.Bytes.
func (r *Record) Bytes() []byte { return r.Wire.decode(r.Data) }

// Item returns an item that stores the same message in a queue; see Message.Item.
func (r *Record) Item(queue string) Item {
	return Item{
		Queue: queue, Payload: r.Data, Key: r.Key, Headers: r.Headers, SchemaVersion: r.SchemaVersion, Wire: r.Wire,
	}
}

// Bytes returns the payload as its producer sent it; see Message.Bytes.
func (m *DeadLetterMessage) Bytes() []byte { return m.Wire.decode(m.Data) }

// Item returns an item that stores the same message in a queue; see Message.Item.
func (m *DeadLetterMessage) Item(queue string) Item {
	return Item{
		Queue: queue, Payload: m.Data, Key: m.Key, Headers: m.Headers, SchemaVersion: m.SchemaVersion, Wire: m.Wire,
	}
}

// Bytes returns the payload as its producer sent it; see Message.Bytes. With PayloadZstd, it is still compressed.
func (m *TimerMessage) Bytes() []byte { return m.Wire.decode(m.Payload) }

// Item returns an item that stores the same message in a queue; see Message.Item. With PayloadZstd, decompress Payload
// first.
func (m *TimerMessage) Item(queue string) Item {
	return Item{
		Queue: queue, Payload: m.Payload, Key: m.Key, Headers: m.Headers, SchemaVersion: m.SchemaVersion, Wire: m.Wire,
	}
}

// Bytes returns the payload as its producer sent it; see Message.Bytes.
func (s *Schedule) Bytes() []byte { return s.Wire.decode(s.Payload) }

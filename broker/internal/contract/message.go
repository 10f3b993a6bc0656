package contract

import (
	"time"

	"github.com/google/uuid"

	"waggle/broker/segment"
	"waggle/broker/wireid"
)

// MessageAt returns the i-th record of a segment. It derives missing IDs from the record's time and position.
func MessageAt(s segment.Segment, i int, createdAt time.Time, offset, partition int64) (Message, error) {
	r := s.Record(i)
	m := Message{
		ID: r.ID, TraceID: r.TraceID, ProducerSub: r.ProducerSub, CreatedAt: createdAt, Payload: r.Payload,
		Metadata: r.Metadata,
	}
	if m.ID == uuid.Nil {
		id, err := wireid.Message(createdAt, offset, partition)
		if err != nil {
			return m, err
		}
		m.ID = id
	}
	if r.TransactionID != nil {
		m.TransactionID = *r.TransactionID
	} else {
		m.TransactionID = m.ID.String()
	}
	return m, nil
}

// Message is one delivered record. Payload, TransactionID and ProducerSub must not be changed: they are shared
// with other readers.
type Message struct {
	ID            uuid.UUID
	TransactionID string
	// TraceID is the zero UUID when there is none.
	TraceID     uuid.UUID
	ProducerSub string
	CreatedAt   time.Time
	Payload     []byte
	Metadata    segment.Metadata
}

// SizeOf returns what the message counts against byte limits.
func SizeOf(m *Message) int { return len(m.Payload) + len(m.Metadata) }

// ParseMessageID returns the position that a message ID encodes, or nil unless the text is such an ID in canonical
// form.
func ParseMessageID(transactionID string) *wireid.Place {
	id, err := uuid.Parse(transactionID)
	if err != nil || id.String() != transactionID {
		return nil
	}
	at, ok := wireid.ParseMessage(id)
	if !ok {
		return nil
	}
	return &at
}

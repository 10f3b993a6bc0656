package broker

import (
	"time"

	"github.com/google/uuid"

	"waggle/broker/segment"
	"waggle/broker/wireid"
)

// messageAt is the record as clients see it.
func messageAt(s segment.Segment, i int, createdAt time.Time, offset, partition int64) (Message, error) {
	r := s.Record(i)
	m := Message{
		ID: r.ID, TraceID: r.TraceID, ProducerSub: r.ProducerSub, CreatedAt: createdAt, Payload: r.Payload, Metadata: r.Metadata,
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

// size is what the message counts against byte limits.
func sizeOf(m *Message) int { return len(m.Payload) + len(m.Metadata) }

// derivedFrom reads a text as a message id, in the one spelling that ids have.
func derivedFrom(transactionID string) *wireid.Place {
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

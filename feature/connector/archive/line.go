package archive

import (
	"bytes"
	"encoding/json"
	"time"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/pushitem"
	"waggle/internal/domain/payload"
)

// envelope is a line without its data. The names are those of a popped message, which `waggle push --messages` reads.
type envelope struct {
	Queue         string            `json:"queue"`
	Partition     string            `json:"partition"`
	Offset        int64             `json:"offset"`
	ID            uuid.UUID         `json:"id"`
	TransactionID string            `json:"transactionId"`
	TraceID       uuid.UUID         `json:"traceId,omitzero"`
	ProducerSub   string            `json:"producerSub,omitempty"`
	CreatedAt     time.Time         `json:"createdAt"`
	Key           *string           `json:"key,omitempty"`
	Headers       map[string]string `json:"headers,omitempty"`
	SchemaVersion uint32            `json:"schemaVersion,omitempty"`
	Wire          *client.Wire      `json:"wire,omitempty"`
}

// lineEncoder turns the messages of one partition into lines.
type lineEncoder struct {
	queue, partition string
	buffer           bytes.Buffer
}

// encode returns a line that is valid until the next call.
func (e *lineEncoder) encode(record *broker.FetchedRecord) ([]byte, error) {
	e.buffer.Reset()
	encoder := json.NewEncoder(&e.buffer)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(e.envelopeOf(record)); err != nil {
		return nil, err
	}

	// The data bypasses the encoder, which would refuse deep nesting and remove spaces.
	e.buffer.Truncate(e.buffer.Len() - len("}\n"))
	e.buffer.WriteString(`,"data":`)
	data := payload.JSON(record.Metadata.Encoding(), record.Payload)

	// In JSON, a line break can only be white space between tokens.
	for {
		at := bytes.IndexAny(data, "\r\n")
		if at < 0 {
			break
		}
		e.buffer.Write(data[:at])
		data = data[at+1:]
	}
	e.buffer.Write(data)
	e.buffer.WriteString("}\n")
	return e.buffer.Bytes(), nil
}

func (e *lineEncoder) envelopeOf(record *broker.FetchedRecord) *envelope {
	line := &envelope{
		Queue: e.queue, Partition: e.partition, Offset: record.Offset,
		ID: record.ID, TransactionID: record.TransactionID, TraceID: record.TraceID,
		ProducerSub: record.ProducerSub, CreatedAt: record.CreatedAt.UTC(),
		SchemaVersion: record.Metadata.SchemaVersion(), Wire: pushitem.ClientWire(record.Metadata),
	}

	if key, present := record.Metadata.Key(); present {
		line.Key = new(string(key))
	}
	for name, value := range record.Metadata.Headers() {
		if line.Headers == nil {
			line.Headers = map[string]string{}
		}
		line.Headers[string(name)] = string(value)
	}
	return line
}

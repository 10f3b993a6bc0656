package action

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"math/big"
	"strings"
	"time"

	"github.com/google/uuid"

	"waggle/api/sqs/protocol"
	"waggle/broker"
	"waggle/broker/segment"
	"waggle/internal/domain/payload"
)

const (
	// maxTokenBytes limits group IDs and deduplication IDs.
	maxTokenBytes = 128
	// maxHeaderBytes is how much of names and values an HTTP push may have in its headers.
	maxHeaderBytes = 16 << 10
	// tokenSeparator joins the group ID and the deduplication ID in a transaction ID. Neither can contain it.
	tokenSeparator = " "
)

// incoming is a message that meets the rules of SQS and of its queue.
type incoming struct {
	body       []byte
	attributes segment.Attributes
	group      string
	// requestTrace is stored as the trace header if the attributes have none. The response's digests leave it out.
	requestTrace string
	// deduplicationID is set for FIFO queues, and delay only for standard ones.
	deduplicationID string
	delay           time.Duration
}

// sizeOf returns the bytes that count towards the limits of a message and of a batch.
func sizeOf(in *protocol.Outgoing) int {
	size := len(in.MessageBody)
	for name, value := range in.MessageAttributes {
		size += len(name) + len(value.DataType) + len(value.StringValue) + len(value.BinaryValue)
	}
	return size
}

// parseMessage validates a message for the queue. requestTrace is the trace header of the HTTP request. An invalid one
// is ignored, because a proxy may have added it without the sender's knowledge.
func parseMessage(in *protocol.Outgoing, q *queue, requestTrace string) (m *incoming, err error) {
	limit := q.settings.maxMessageBytes()
	switch {
	case in.MessageBody == "":
		return nil, protocol.MissingParameter.Errorf("the request must contain the parameter MessageBody")
	case sizeOf(in) > limit:
		return nil, protocol.InvalidParameterValue.Errorf("the message and its attributes exceed %d bytes; "+
			"store large data elsewhere and send a reference", limit)
	case !allowedText(in.MessageBody):
		return nil, protocol.InvalidMessageContents.Errorf("the body has a character outside #x9, #xA, #xD, " +
			"#x20 to #xD7FF, #xE000 to #xFFFD and #x10000 to #x10FFFF; encode it, for example in base64")
	case in.MessageGroupID != "" && !validToken(in.MessageGroupID):
		return nil, invalidToken("MessageGroupId")
	}

	m = &incoming{body: []byte(in.MessageBody), group: in.MessageGroupID}
	if m.attributes.Message, err = parseAttributes(in.MessageAttributes); err != nil {
		return nil, err
	}
	if m.attributes.TraceHeader, err = parseTraceHeader(in.MessageSystemAttributes); err != nil {
		return nil, err
	}
	if validTraceHeader(requestTrace) {
		m.requestTrace = requestTrace
	}

	if q.fifo() {
		return m, m.parseFIFO(in, q)
	}
	return m, m.parseStandard(in, q)
}

func (m *incoming) parseStandard(in *protocol.Outgoing, q *queue) error {
	if in.MessageDeduplicationID != "" {
		return protocol.InvalidParameterValue.Errorf("MessageDeduplicationId needs a FIFO queue; leave it out")
	}

	seconds, err := numberOr(in.DelaySeconds, "DelaySeconds", 0, maxDelaySeconds, q.settings.DelaySeconds)
	m.delay = time.Duration(seconds) * time.Second
	return err
}

func (m *incoming) parseFIFO(in *protocol.Outgoing, q *queue) error {
	m.deduplicationID = in.MessageDeduplicationID
	switch {
	case m.group == "":
		return protocol.MissingParameter.Errorf("the request must contain the parameter MessageGroupId")
	case in.DelaySeconds != nil && *in.DelaySeconds != 0:
		return protocol.InvalidParameterValue.Errorf("a FIFO message cannot have DelaySeconds; set it on the queue")
	case m.deduplicationID == "" && !q.settings.ContentBasedDeduplication:
		return protocol.InvalidParameterValue.Errorf("the message needs a MessageDeduplicationId, " +
			"or the queue needs ContentBasedDeduplication")
	case m.deduplicationID == "":
		sum := sha256.Sum256(m.body)
		m.deduplicationID = hex.EncodeToString(sum[:])
	case !validToken(m.deduplicationID):
		return invalidToken("MessageDeduplicationId")
	}
	return nil
}

// numberOr returns a parameter that is within its range, or otherwise if it is absent.
func numberOr(value *int64, name string, low, high, otherwise int64) (int64, error) {
	if value == nil {
		return otherwise, nil
	}
	if *value < low || *value > high {
		return 0, protocol.InvalidParameterValue.Errorf("%s must be between %d and %d, not %d", name, low, high, *value)
	}
	return *value, nil
}

// validToken reports whether the text can be a group ID or a deduplication ID.
func validToken(text string) bool {
	outside := func(r rune) bool { return r <= ' ' || r > '~' }
	return text != "" && len(text) <= maxTokenBytes && !strings.ContainsFunc(text, outside)
}

func invalidToken(name string) error {
	return protocol.InvalidParameterValue.Errorf("%s must be up to %d ASCII letters, digits and punctuation marks",
		name, maxTokenBytes)
}

// item returns the stored form. A FIFO message goes to the partition of its group instead of the given one.
func (m *incoming) item(q *queue, partition string) broker.PushItem {
	item := broker.PushItem{Queue: q.Name(), Partition: partition, Payload: m.body}
	if q.fifo() {
		item.ByKey = true
		item.TransactionID = m.group + tokenSeparator + m.deduplicationID
		item.HasTransactionID = true
	}

	attributes := m.attributes
	attributes.TraceHeader = cmp.Or(attributes.TraceHeader, m.requestTrace)

	if m.group != "" {
		item.Metadata = item.Metadata.WithKey([]byte(m.group))
	}
	item.Metadata = withHeaders(item.Metadata, m.attributes.Message)
	item.Metadata = item.Metadata.WithEncoding(payload.Classify(m.body))
	item.Metadata = item.Metadata.WithAttributes(attributes)
	if m.delay > 0 {
		item.Metadata = item.Metadata.WithTimestamp(time.Now().UnixMilli())
	}
	return item
}

// withHeaders shows string and number attributes to other protocols, as far as they fit.
func withHeaders(metadata segment.Metadata, attributes []segment.Attribute) segment.Metadata {
	room := maxHeaderBytes
	for _, attribute := range attributes {
		size := len(attribute.Name) + len(attribute.Value)
		if baseType(attribute.Type) != typeBinary && size <= room {
			metadata = metadata.WithHeader([]byte(attribute.Name), attribute.Value)
			room -= size
		}
	}
	return metadata
}

// sent describes the message once it has an ID.
func (m *incoming) sent(id uuid.UUID) protocol.Sent {
	sent := protocol.Sent{
		MessageID:              id.String(),
		MD5OfMessageBody:       digestOf(m.body),
		MD5OfMessageAttributes: digestOfAttributes(m.attributes.Message),
	}
	if m.deduplicationID != "" {
		sent.SequenceNumber = sequenceNumber(id)
	}
	if m.attributes.TraceHeader != "" {
		header := segment.Attribute{Name: traceHeaderName, Type: typeString, Value: []byte(m.attributes.TraceHeader)}
		sent.MD5OfMessageSystemAttributes = digestOfAttributes([]segment.Attribute{header})
	}
	return sent
}

// sequenceNumber returns a message ID as a decimal number.
func sequenceNumber(id uuid.UUID) string { return new(big.Int).SetBytes(id[:]).String() }

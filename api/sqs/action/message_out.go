package action

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"waggle/api/sqs/protocol"
	"waggle/broker"
	"waggle/broker/segment"
	"waggle/internal/domain/payload"
)

// A received message may come from any protocol, so everything in it is checked against the rules of SQS again.

const (
	selectAll = "All"
	// del is the one character that SQS allows, but that makes a payload binary.
	del = 0x7f
)

// selection is what a receive asks to see of each message.
type selection struct {
	// system and message are the requested names of the two kinds of attributes.
	system, message []string
}

// present converts a message for a consumer.
func (s *Service) present(m *broker.SQSMessage, q *queue, wanted selection) protocol.Message {
	body := bodyOf(m.Metadata.Encoding(), m.Payload)
	out := protocol.Message{
		MessageID:     m.ID.String(),
		ReceiptHandle: m.Handle,
		Body:          body,
		MD5OfBody:     digestOf([]byte(body)),
	}
	if len(wanted.system) == 0 && len(wanted.message) == 0 {
		return out
	}

	stored := m.Metadata.Attributes()
	out.Attributes = s.systemAttributes(m, stored, q, wanted)

	selected := slices.DeleteFunc(messageAttributes(m.Metadata, stored), wanted.omits)
	out.MD5OfMessageAttributes = digestOfAttributes(selected)
	out.MessageAttributes = attributeValues(selected)
	return out
}

// bodyOf returns the original text if SQS allows it, and otherwise the payload's JSON form.
func bodyOf(encoding payload.Encoding, stored []byte) string {
	isText := encoding != payload.Base64 || bytes.IndexByte(stored, del) >= 0
	if text := string(stored); isText && text != "" && allowedText(text) {
		return text
	}

	// Forbidden characters can only be inside JSON strings. Invalid bytes become U+FFFD.
	var escaped strings.Builder
	for _, r := range string(payload.JSON(encoding, stored)) {
		if allowedRune(r) {
			escaped.WriteRune(r)
		} else {
			fmt.Fprintf(&escaped, `\u%04x`, r)
		}
	}
	return escaped.String()
}

// messageAttributes returns the first ten valid attributes, sorted by name. Without stored ones, headers stand in.
func messageAttributes(metadata segment.Metadata, stored segment.Attributes) []segment.Attribute {
	candidates := stored.Message
	if len(candidates) == 0 {
		candidates = headerAttributes(metadata)
	}

	var valid []segment.Attribute
	for _, candidate := range candidates {
		repeated := slices.ContainsFunc(valid, func(a segment.Attribute) bool { return a.Name == candidate.Name })
		if len(valid) < maxAttributes && !repeated && checkAttribute(candidate) == nil {
			valid = append(valid, candidate)
		}
	}
	sortAttributes(valid)
	return valid
}

// headerAttributes returns the valid headers as strings, in their producer's order. It leaves out those that do not fit
// in maxHeaderBytes, because a Kafka record's headers can be far larger than an SQS message.
func headerAttributes(metadata segment.Metadata) []segment.Attribute {
	var attributes []segment.Attribute
	room := maxHeaderBytes
	for name, value := range metadata.RawHeaders() {
		size := len(name) + len(value)
		if size > room {
			continue
		}

		attribute := segment.Attribute{Name: string(name), Type: typeString, Value: value}
		if checkAttribute(attribute) == nil {
			attributes = append(attributes, attribute)
			room -= size
		}
	}
	return attributes
}

// omits reports whether no requested name selects the attribute. A name that ends in .* selects by prefix.
func (s selection) omits(attribute segment.Attribute) bool {
	for _, name := range s.message {
		prefix, isPattern := strings.CutSuffix(name, ".*")
		if name == selectAll || name == "*" || name == attribute.Name {
			return false
		}
		if isPattern && strings.HasPrefix(attribute.Name, prefix) {
			return false
		}
	}
	return true
}

func attributeValues(attributes []segment.Attribute) map[string]protocol.AttributeValue {
	if len(attributes) == 0 {
		return nil
	}

	values := make(map[string]protocol.AttributeValue, len(attributes))
	for _, attribute := range attributes {
		value := protocol.AttributeValue{DataType: attribute.Type}
		if baseType(attribute.Type) == typeBinary {
			value.BinaryValue = attribute.Value
		} else {
			value.StringValue = string(attribute.Value)
		}
		values[attribute.Name] = value
	}
	return values
}

// systemAttributes returns the requested ones that the message has.
func (s *Service) systemAttributes(m *broker.SQSMessage, stored segment.Attributes, q *queue, wanted selection,
) map[string]string {
	var attributes map[string]string
	all := slices.Contains(wanted.system, selectAll)
	add := func(name, value string) {
		if value == "" || !all && !slices.Contains(wanted.system, name) {
			return
		}
		if attributes == nil {
			attributes = map[string]string{}
		}
		attributes[name] = textOrBase64(value)
	}

	key, _ := m.Metadata.RawKey()
	add("SenderId", cmp.Or(m.ProducerSub, account))
	add("SentTimestamp", strconv.FormatInt(sentAt(&m.Message), 10))
	add("ApproximateReceiveCount", strconv.Itoa(m.Receives))
	add("ApproximateFirstReceiveTimestamp", strconv.FormatInt(m.FirstReceivedAt.UnixMilli(), 10))
	add("MessageGroupId", string(key))
	add(traceHeaderName, stored.TraceHeader)
	if validName(stored.DeadLetterSource) {
		add("DeadLetterQueueSourceArn", s.queueARN(stored.DeadLetterSource))
	}
	if q.fifo() {
		add("SequenceNumber", sequenceNumber(m.ID))
		add("MessageDeduplicationId", deduplicationIDOf(m, stored))
	}
	return attributes
}

// deduplicationIDOf returns the message ID for a dead letter, as AWS does. Its source queue still remembers the
// original deduplication ID, and would drop the message if it were sent back under that. The transaction ID cannot
// decide, because release 0.4.0 moves it unchanged.
func deduplicationIDOf(m *broker.SQSMessage, stored segment.Attributes) string {
	if stored.DeadLetterSource != "" {
		return m.ID.String()
	}

	key, _ := m.Metadata.RawKey()
	return strings.TrimPrefix(m.TransactionID, string(key)+tokenSeparator)
}

func textOrBase64(value string) string {
	if allowedText(value) {
		return value
	}
	return base64.StdEncoding.EncodeToString([]byte(value))
}

// sentAt returns when a message was first sent, in Unix milliseconds.
func sentAt(m *broker.Message) int64 {
	if millis, present := m.Metadata.Timestamp(); present {
		return millis
	}
	return m.CreatedAt.UnixMilli()
}

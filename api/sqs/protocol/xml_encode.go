package protocol

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"unicode/utf8"
)

const (
	xmlDeclaration = `<?xml version="1.0" encoding="UTF-8"?>`
	xmlNamespace   = "http://queue.amazonaws.com/doc/2012-11-05/"
)

// xmlWriter writes the responses of the Query encoding. Element names never come from a request.
type xmlWriter struct{ buffer *bytes.Buffer }

func (w xmlWriter) response(action string, output any, requestID string) error {
	w.openRoot(action + "Response")
	if _, empty := output.(*Empty); !empty {
		w.open(action + "Result")
		if err := w.result(action, output); err != nil {
			return err
		}
		w.close(action + "Result")
	}

	w.open("ResponseMetadata")
	w.element("RequestId", requestID)
	w.close("ResponseMetadata")
	w.close(action + "Response")
	return nil
}

func (w xmlWriter) errorResponse(refusal *Error, requestID string) {
	w.openRoot("ErrorResponse")
	w.open("Error")
	w.element("Type", refusal.Code.faultName())
	w.element("Code", refusal.Code.Legacy)
	w.element("Message", refusal.Message)
	w.element("Detail", "")
	w.close("Error")

	w.element("RequestId", requestID)
	w.close("ErrorResponse")
}

func (w xmlWriter) result(action string, output any) error {
	switch out := output.(type) {
	case *Sent:
		w.sent(out)
	case *SentBatch:
		for _, entry := range out.Successful {
			w.open("SendMessageBatchResultEntry")
			w.element("Id", entry.ID)
			w.sent(&entry.Sent)
			w.close("SendMessageBatchResultEntry")
		}
		w.failed(out.Failed)
	case *ChangedBatch:
		for _, entry := range out.Successful {
			w.open(action + "ResultEntry")
			w.element("Id", entry.ID)
			w.close(action + "ResultEntry")
		}
		w.failed(out.Failed)
	case *Received:
		for i := range out.Messages {
			w.message(&out.Messages[i])
		}
	case *QueueURL:
		w.element("QueueUrl", out.QueueURL)
	case *QueueList:
		w.queues(out.QueueURLs, out.NextToken)
	case *SourceList:
		w.queues(out.QueueURLs, out.NextToken)
	case *QueueAttributes:
		w.pairs("Attribute", "Name", out.Attributes)
	case *QueueTags:
		w.pairs("Tag", "Key", out.Tags)
	default:
		return fmt.Errorf("%T is not an output", output)
	}
	return nil
}

func (w xmlWriter) sent(sent *Sent) {
	w.element("MessageId", sent.MessageID)
	w.element("MD5OfMessageBody", sent.MD5OfMessageBody)
	w.optional("MD5OfMessageAttributes", sent.MD5OfMessageAttributes)
	w.optional("MD5OfMessageSystemAttributes", sent.MD5OfMessageSystemAttributes)
	w.optional("SequenceNumber", sent.SequenceNumber)
}

func (w xmlWriter) failed(entries []FailedEntry) {
	for _, entry := range entries {
		w.open("BatchResultErrorEntry")
		w.element("Id", entry.ID)
		w.element("SenderFault", strconv.FormatBool(entry.SenderFault))
		w.element("Code", entry.Code)
		w.element("Message", entry.Message)
		w.close("BatchResultErrorEntry")
	}
}

func (w xmlWriter) message(message *Message) {
	w.open("Message")
	w.element("MessageId", message.MessageID)
	w.element("ReceiptHandle", message.ReceiptHandle)
	w.element("MD5OfBody", message.MD5OfBody)
	w.element("Body", message.Body)
	w.pairs("Attribute", "Name", message.Attributes)
	w.optional("MD5OfMessageAttributes", message.MD5OfMessageAttributes)

	for _, name := range slices.Sorted(maps.Keys(message.MessageAttributes)) {
		value := message.MessageAttributes[name]
		w.open("MessageAttribute")
		w.element("Name", name)
		w.open("Value")
		w.optional("StringValue", value.StringValue)
		w.optional("BinaryValue", base64.StdEncoding.EncodeToString(value.BinaryValue))
		w.element("DataType", value.DataType)
		w.close("Value")
		w.close("MessageAttribute")
	}
	w.close("Message")
}

func (w xmlWriter) queues(urls []string, nextToken string) {
	for _, url := range urls {
		w.element("QueueUrl", url)
	}
	w.optional("NextToken", nextToken)
}

// pairs writes a flattened map.
func (w xmlWriter) pairs(element, keyElement string, entries map[string]string) {
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		w.open(element)
		w.element(keyElement, key)
		w.element("Value", entries[key])
		w.close(element)
	}
}

func (w xmlWriter) openRoot(name string) {
	w.buffer.WriteString(xmlDeclaration)
	w.open(name + ` xmlns="` + xmlNamespace + `"`)
}

func (w xmlWriter) open(name string) {
	w.buffer.WriteByte('<')
	w.buffer.WriteString(name)
	w.buffer.WriteByte('>')
}

func (w xmlWriter) close(name string) {
	w.buffer.WriteString("</")
	w.buffer.WriteString(name)
	w.buffer.WriteByte('>')
}

func (w xmlWriter) element(name, text string) {
	w.open(name)
	w.text(text)
	w.close(name)
}

func (w xmlWriter) optional(name, text string) {
	if text != "" {
		w.element(name, text)
	}
}

// text writes character data. Unlike xml.EscapeText, it leaves quotes and line feeds, which JSON bodies are full of.
func (w xmlWriter) text(text string) {
	written := 0
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRuneInString(text[i:])
		if escaped := escapeXML(r); escaped != "" {
			w.buffer.WriteString(text[written:i])
			w.buffer.WriteString(escaped)
			written = i + size
		}
		i += size
	}
	w.buffer.WriteString(text[written:])
}

// escapeXML returns what replaces the character, or "" if it stands for itself. Invalid UTF-8 arrives as U+FFFD.
func escapeXML(r rune) string {
	switch r {
	case '&':
		return "&amp;"
	case '<':
		return "&lt;"
	case '>':
		return "&gt;"
	case '\r':
		return "&#xD;"
	case '\t', '\n':
		return ""
	}
	if r < ' ' || r >= utf8.RuneError && r <= 0xffff {
		return string(utf8.RuneError)
	}
	return ""
}

package api

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"

	"waggle/api/jsonwire"
	"waggle/broker/segment"
	"waggle/feature/pushitem"
	"waggle/internal/domain/payload"
)

// wireInput is the decoded wire object of a push item. The zero value adds nothing to a message.
type wireInput struct {
	encoding payload.Encoding
	// key is nil if it is absent.
	key          []byte
	headers      []segment.Header
	timestamp    int64
	hasTimestamp bool
	attributes   segment.Attributes
}

// readWire decodes a valid JSON value, which may be absent. Each error begins with the name of a field.
func readWire(raw []byte) (wireInput, error) {
	var wire wireInput
	if isAbsent(raw) {
		return wire, nil
	}

	members, ok := objectOf(raw)
	if !ok {
		return wire, errors.New("wire must be an object with encoding, key, headers, timestamp or attributes")
	}

	for name, value := range members {
		if isAbsent(value) {
			continue
		}
		if err := wire.readMember(name, value); err != nil {
			return wireInput{}, err
		}
	}
	return wire, nil
}

// readMember refuses an unknown member, because ignoring it would lose a part of the message.
func (w *wireInput) readMember(name string, raw []byte) (err error) {
	switch name {
	case "encoding":
		text, _ := textOf(raw)
		w.encoding, err = payload.ParseEncoding(text)
		if err != nil || w.encoding == payload.Plain {
			return errors.New(`wire.encoding must be "text", "base64" or "null"; omit it for a JSON payload`)
		}
	case "key":
		w.key, err = readBase64("wire.key", raw)
	case "headers":
		w.headers, err = readWireHeaders(raw)
	case "timestamp":
		w.timestamp, err = strconv.ParseInt(string(raw), 10, 64)
		if err != nil {
			return errors.New("wire.timestamp must be an integer, in Unix milliseconds")
		}
		w.hasTimestamp = true
	case "attributes":
		w.attributes, err = readWireAttributes(raw)
	default:
		const format = "wire has the unknown member %.64q; use encoding, key, headers, timestamp and attributes"
		return fmt.Errorf(format, name)
	}
	return err
}

func readWireHeaders(raw []byte) ([]segment.Header, error) {
	elements, ok := arrayOf(raw, pushitem.MaxWireHeaders)
	if !ok {
		return nil, errors.New(`wire.headers must be an array of {"name":BASE64,"value":BASE64 or null}`)
	}
	if len(elements) > pushitem.MaxWireHeaders {
		return nil, pushitem.ErrWireHeaders
	}

	headers := make([]segment.Header, len(elements))
	for i, element := range elements {
		header, err := readWireHeader(element)
		if err != nil {
			return nil, fmt.Errorf("wire.headers[%d]: %w", i, err)
		}
		headers[i] = header
	}
	return headers, nil
}

func readWireHeader(raw []byte) (header segment.Header, err error) {
	members, ok := objectOf(raw)
	if !ok || len(members) != 2 || members["name"] == nil || members["value"] == nil {
		return header, errors.New(`a header must be {"name":BASE64,"value":BASE64 or null}`)
	}

	header.Name, err = readBase64("name", members["name"])
	if err != nil || isAbsent(members["value"]) {
		return header, err
	}

	header.Value, err = readBase64("value", members["value"])
	return header, err
}

// readBase64 decodes a JSON string. Without an error, the result is never nil.
func readBase64(field string, raw []byte) ([]byte, error) {
	var scanner jsonwire.Scanner
	scanner.Reset(raw)
	text, ok := scanner.String()

	decoded, err := base64.StdEncoding.AppendDecode([]byte{}, text)
	if !ok || err != nil {
		return nil, fmt.Errorf("%s must be a string in standard base64 with padding", field)
	}
	return decoded, nil
}

// storedPayload returns the bytes to store for an item's payload or payloadBase64, of which either may be absent. The
// item's metadata gives the encoding. The result is nil only if the item has neither field and no encoding.
func storedPayload(metadata segment.Metadata, data, encoded []byte) ([]byte, error) {
	encoding := metadata.Encoding()
	switch {
	case !isAbsent(encoded) && data != nil:
		return nil, errors.New("payloadBase64 and payload are both set; send only one of them")
	case !isAbsent(encoded):
		return readBase64("payloadBase64", encoded)
	case encoding == payload.Plain:
		return data, nil
	case data == nil:
		return nil, errors.New("payload is required with wire.encoding")
	}

	stored, err := payload.FromJSON(encoding, data)
	if err != nil {
		return nil, fmt.Errorf("payload does not match wire.encoding: %w", err)
	}
	if stored == nil {
		return []byte{}, nil
	}
	return stored, nil
}

// appendData appends the JSON value that shows a stored payload.
func appendData(dst []byte, metadata segment.Metadata, stored []byte) []byte {
	return payload.AppendJSON(dst, metadata.Encoding(), stored)
}

// appendWire appends the wire object with a leading comma, if the message has one.
func appendWire(dst []byte, m segment.Metadata) []byte {
	if !m.HasWire() {
		return dst
	}

	dst = append(dst, `,"wire":`...)
	start := len(dst)
	dst = appendNonEmpty(dst, `,"encoding":`, m.Encoding().String())
	if key, present := m.WireKey(); present {
		dst = appendBase64(append(dst, `,"key":`...), key)
	}
	dst = appendWireHeaders(dst, m)
	if millis, present := m.Timestamp(); present {
		dst = appendCount(dst, `,"timestamp":`, millis)
	}
	dst = appendWireAttributes(dst, m)

	if len(dst) == start {
		return append(dst, "{}"...)
	}
	dst[start] = '{' // replaces the comma before the first member
	return append(dst, '}')
}

func appendWireHeaders(dst []byte, m segment.Metadata) []byte {
	headers, present := m.WireHeaders()
	if !present {
		return dst
	}

	dst = append(dst, `,"headers":[`...)
	separator := ""
	for name, value := range headers {
		dst = append(dst, separator...)
		dst = appendBase64(append(dst, `{"name":`...), name)
		dst = appendBase64(append(dst, `,"value":`...), value)
		dst = append(dst, '}')
		separator = ","
	}
	return append(dst, ']')
}

// appendBase64 appends a JSON string, or null for nil.
func appendBase64(dst, value []byte) []byte {
	if value == nil {
		return append(dst, "null"...)
	}

	dst = append(dst, '"')
	dst = base64.StdEncoding.AppendEncode(dst, value)
	return append(dst, '"')
}

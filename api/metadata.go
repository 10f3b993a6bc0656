package api

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/broker/segment"
	"waggle/feature/pushitem"
	"waggle/internal/domain/payload"
)

const (
	maxKeyBytes    = pushitem.MaxKey
	maxHeaders     = pushitem.MaxHeaders
	maxHeaderBytes = pushitem.MaxHeaderBytes
)

// rawMetadata holds the metadata fields of a push item as valid JSON values. Absent fields are nil.
type rawMetadata struct{ key, headers, schemaVersion, wire, payloadBase64 []byte }

// metadataOf returns the metadata fields of an object.
func metadataOf(fields object) rawMetadata {
	return rawMetadata{
		key: fields["key"], headers: fields["headers"], schemaVersion: fields["schemaVersion"],
		wire: fields["wire"], payloadBase64: fields["payloadBase64"],
	}
}

// readWire returns the wire object, with the encoding that payloadBase64 implies.
func (raw *rawMetadata) readWire() (wireInput, error) {
	wire, err := readWire(raw.wire)
	switch {
	case err != nil:
		return wire, err
	case wire.key != nil && !isAbsent(raw.key):
		return wire, errors.New("key and wire.key are both set; send only one of them")
	case isAbsent(raw.payloadBase64):
		return wire, nil
	case wire.encoding != payload.Plain && wire.encoding != payload.Base64:
		return wire, errors.New(`payloadBase64 is always stored as "base64"; remove wire.encoding, or send payload`)
	}

	wire.encoding = payload.Base64
	return wire, nil
}

func isAbsent(raw []byte) bool { return raw == nil || string(raw) == "null" }

// metadataDecoder validates and encodes metadata. The items of one request share its memory.
type metadataDecoder struct {
	scanner jsonwire.Scanner
	arena   segment.Metadata
}

// decode sets the item's metadata. Each error begins with the name of a field.
func (d *metadataDecoder) decode(raw *rawMetadata, hasPartition bool, item *broker.PushItem) error {
	if raw.key == nil && raw.headers == nil && raw.schemaVersion == nil && raw.wire == nil && raw.payloadBase64 == nil {
		return nil
	}
	wire, err := raw.readWire()
	if err != nil {
		return err
	}

	if len(d.arena) > maxArena {
		d.arena = nil // growing it further would copy what earlier items already point to
	}
	start := len(d.arena)
	if !isAbsent(raw.key) {
		d.scanner.Reset(raw.key)
		key, ok := d.scanner.String()
		if !ok || len(key) > maxKeyBytes {
			return fmt.Errorf("key must be a string of at most %d bytes", maxKeyBytes)
		}
		d.arena, item.ByKey = d.arena.WithKey(key), !hasPartition
	}
	if wire.key != nil {
		d.arena, item.ByKey = d.arena.WithRawKey(wire.key), !hasPartition
	}
	if err := d.allHeaders(raw.headers, wire.headers); err != nil {
		return err
	}
	if !isAbsent(raw.schemaVersion) {
		version, err := strconv.ParseUint(string(raw.schemaVersion), 10, 32)
		if err != nil || version == 0 {
			return fmt.Errorf("schemaVersion must be an integer from 1 to %d", uint32(math.MaxUint32))
		}
		d.arena = d.arena.WithSchemaVersion(uint32(version))
	}
	d.arena = d.arena.WithEncoding(wire.encoding)
	if wire.hasTimestamp {
		d.arena = d.arena.WithTimestamp(wire.timestamp)
	}
	d.arena = d.arena.WithAttributes(wire.attributes)
	item.Metadata = slices.Clip(d.arena[start:])
	if err := pushitem.CheckTags(item.Metadata); err != nil {
		return err
	}
	if raw.wire == nil {
		return nil
	}
	return pushitem.CheckWire(item.Metadata)
}

// allHeaders adds the text headers and the exact list. Without text headers, it derives them from the list.
func (d *metadataDecoder) allHeaders(raw []byte, exact []segment.Header) error {
	start := len(d.arena)
	if !isAbsent(raw) {
		if err := d.headers(raw); err != nil {
			return err
		}
	}

	switch {
	case len(exact) == 0:
	case len(d.arena) == start:
		d.arena = d.arena.WithRawHeaders(exact)
	default:
		d.arena = d.arena.WithWireHeaders(exact)
	}
	return nil
}

func (d *metadataDecoder) headers(raw []byte) error {
	s := &d.scanner
	s.Reset(raw)
	s.BeginObject()
	start, count, size := len(d.arena), 0, 0
	var name []byte
	for key, ok := s.NextKey(); ok; key, ok = s.NextKey() {
		name = append(name[:0], key...) // the scanner reuses its buffer for the value
		value, _ := s.String()
		if count, size = count+1, size+len(name)+len(value); count > maxHeaders || size > maxHeaderBytes {
			return fmt.Errorf("headers must have at most %d entries and %d bytes of names and values", maxHeaders, maxHeaderBytes)
		}
		for earlier := range d.arena[start:].Headers() {
			if bytes.Equal(earlier, name) {
				return fmt.Errorf("headers has the name %.100q twice", name)
			}
		}
		d.arena = d.arena.WithHeader(name, value)
	}
	if s.End() != nil {
		return errors.New("headers must be an object of strings")
	}
	return nil
}

// appendMetadata appends the fields that are present, each with a leading comma.
func appendMetadata(dst []byte, m segment.Metadata) []byte {
	if len(m) == 0 {
		return dst
	}
	if key, present := m.Key(); present {
		dst = jsonwire.AppendString(append(dst, `,"key":`...), key)
	}
	separator, end := `,"headers":{`, ""
	for name, value := range m.Headers() {
		dst = jsonwire.AppendString(append(dst, separator...), name)
		dst = jsonwire.AppendString(append(dst, ':'), value)
		separator, end = ",", "}"
	}
	dst = append(dst, end...)
	if version := m.SchemaVersion(); version > 0 {
		dst = appendCount(dst, `,"schemaVersion":`, int64(version))
	}
	return appendWire(dst, m)
}

// readDelay reads the delayMs of an ack. It returns nil if there is none.
func readDelay(raw []byte) (*time.Duration, error) {
	if isAbsent(raw) {
		return nil, nil
	}
	// Fractions are common, because consumers compute delays with random jitter.
	millis, err := strconv.ParseFloat(string(raw), 64)
	if limit := broker.MaxRetryDelay.Milliseconds(); err != nil || millis < 0 || millis > float64(limit) {
		return nil, fmt.Errorf("delayMs must be a number from 0 to %d", limit)
	}
	return new(time.Duration(math.Ceil(millis)) * time.Millisecond), nil
}

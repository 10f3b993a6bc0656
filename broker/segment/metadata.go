package segment

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"
)

// WithMetadata is the first format whose records can carry metadata or be marked as removed.
const WithMetadata int16 = 3

// ErrMetadataLoss is returned by Reformat for a body that the target format cannot hold.
var ErrMetadataLoss = errors.New("segment holds message metadata, which needs record format 3: " +
	"wait for retention, run `waggle queue purge`, or cancel the downgrade with `waggle migrate queue up`")

// Metadata is a message's key, headers, schema version and wire members in stored form: a list of tagged fields. Fields
// with an unknown tag are skipped when reading and kept when copying. The zero value is empty. The With methods extend
// it as append does.
type Metadata []byte

const (
	tagKey = 1 + iota
	tagHeader
	tagSchemaVersion
	tagEncoding
	tagWireKey
	tagWireHeaders
	tagTimestamp
	tagAttributes
)

// WithKey adds the message key.
func (m Metadata) WithKey(key []byte) Metadata { return appendField(append(m, tagKey), key) }

// WithHeader adds a header.
func (m Metadata) WithHeader(name, value []byte) Metadata {
	m = binary.AppendUvarint(append(m, tagHeader), uint64(fieldSize(name)+len(value)))
	return append(appendField(m, name), value...)
}

// WithSchemaVersion adds the version of the payload's schema.
func (m Metadata) WithSchemaVersion(version uint32) Metadata {
	var buffer [binary.MaxVarintLen32]byte
	return appendField(append(m, tagSchemaVersion), binary.AppendUvarint(buffer[:0], uint64(version)))
}

// Key returns the message key, which can be present and empty.
func (m Metadata) Key() (key []byte, present bool) {
	key, _, present = m.find(tagKey)
	return key, present
}

// SchemaVersion returns 0 if there is none.
func (m Metadata) SchemaVersion() uint32 {
	field, _, _ := m.find(tagSchemaVersion)
	version, _ := binary.Uvarint(field)
	return uint32(version)
}

// Headers yields names and values in the order they were added.
func (m Metadata) Headers() iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		for field, rest, found := m.find(tagHeader); found; field, rest, found = rest.find(tagHeader) {
			if name, value, err := takeField(field); err != nil || !yield(name, value) {
				return
			}
		}
	}
}

// WithoutHeader returns a copy in which Headers does not yield the name. Wire headers are unchanged.
func (m Metadata) WithoutHeader(name string) Metadata {
	return m.without(func(tag byte, field []byte) bool {
		if tag != tagHeader {
			return false
		}
		found, _, _ := takeField(field)
		return string(found) == name
	})
}

func (m Metadata) without(drop func(tag byte, field []byte) bool) Metadata {
	kept := make(Metadata, 0, len(m))
	for len(m) > 0 {
		field, rest, err := takeField(m[1:])
		if err != nil {
			break
		}

		if !drop(m[0], field) {
			kept = append(kept, m[:len(m)-len(rest)]...)
		}
		m = rest
	}
	return kept
}

func (m Metadata) find(tag byte) (field []byte, rest Metadata, found bool) {
	for len(m) > 0 {
		field, rest, err := takeField(m[1:])
		if err != nil || m[0] == tag {
			return field, rest, err == nil
		}
		m = rest
	}
	return nil, nil, false
}

func (m Metadata) check() error {
	for len(m) > 0 {
		field, rest, err := takeField(m[1:])
		if err == nil && m[0] == tagHeader {
			_, _, err = takeField(field)
		}
		if err != nil {
			return err
		}
		m = rest
	}
	return nil
}

func fieldSize(field []byte) int {
	var buffer [binary.MaxVarintLen64]byte
	return binary.PutUvarint(buffer[:], uint64(len(field))) + len(field)
}

// splitMetadata separates the content of a record that has flagMetadata.
func splitMetadata(content []byte) (metadata Metadata, payload []byte, err error) {
	if metadata, payload, err = takeField(content); err != nil {
		return nil, nil, err
	}
	return metadata, payload, metadata.check()
}

// checkContent validates the decrypted content of the record with the given head.
func checkContent(head, content []byte) (err error) {
	if head[0]&flagMetadata != 0 {
		_, _, err = splitMetadata(content)
	}
	return err
}

// checkFits reports whether the records, sealed or not, can be stored in the format.
func checkFits(format int16, records []byte) (err error) {
	for format < WithBinary && len(records) > 0 && err == nil {
		if records[0]&flagBinary != 0 {
			return ErrBinaryLoss
		}
		if format < WithMetadata && records[0]&(flagMetadata|flagRemoved) != 0 {
			return ErrMetadataLoss
		}
		_, _, records, err = splitRecord(records)
	}
	return err
}

// letterMark begins a dead letter that has metadata. Neither JSON nor a sealed payload can begin with it. It stays outside the
// encryption, so that a downgrade finds these dead letters without a key.
const letterMark = "\x00"

// binaryLetterMark replaces letterMark if the payload has an encoding. Release 0.3.0 reads its last five bytes as an
// impossible metadata length, so it reports corruption instead of taking the payload for JSON. SQL looks for it too.
const binaryLetterMark = letterMark + "\xff\xff\xff\xff\x7f"

// EncodeLetter returns the stored form of a dead letter's content. A nil sealer leaves it unencrypted.
func EncodeLetter(metadata Metadata, payload []byte, sealer Sealer) (stored []byte, err error) {
	if stored = payload; len(metadata) > 0 {
		stored = append(appendField(nil, metadata), payload...)
	}
	if sealer != nil {
		if stored, err = SealPayload(stored, sealer); err != nil {
			return nil, err
		}
	}
	switch metadata.Format() {
	case WithMetadata:
		stored = append([]byte(letterMark), stored...)
	case WithBinary:
		stored = append([]byte(binaryLetterMark), stored...)
	}
	return stored, nil
}

// MarkWireLetter gives a result of EncodeLetter that has metadata the mark of a binary payload, so that releases which
// ignore the wire members refuse it.
func MarkWireLetter(stored []byte) []byte {
	if bytes.HasPrefix(stored, []byte(binaryLetterMark)) {
		return stored
	}
	return slices.Concat([]byte(binaryLetterMark), stored[len(letterMark):])
}

// DecodeLetter reverses EncodeLetter. The opener is nil for an unencrypted dead letter.
func DecodeLetter(stored []byte, opener Opener) (metadata Metadata, payload []byte, err error) {
	payload, marked := bytes.CutPrefix(stored, []byte(binaryLetterMark))
	if !marked {
		payload, marked = bytes.CutPrefix(stored, []byte(letterMark))
	}
	if opener != nil {
		payload, err = OpenPayload(payload, opener)
	}
	if err != nil || !marked {
		return nil, payload, err
	}
	if metadata, payload, err = splitMetadata(payload); err != nil {
		return nil, nil, fmt.Errorf("dead letter metadata: %w", err)
	}
	return metadata, payload, nil
}

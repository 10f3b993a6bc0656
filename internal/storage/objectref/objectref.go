// Package objectref encodes references, which take the place of segment bodies that have moved to an object store.
//
//	reference = encoding byte 4 · the body's record format · the body's encoding byte ·
//	            length · position · CRC-32C · run start · run end · object name
//
// The five numbers have 32 bits each, in big-endian order. A row with a reference has record format 5.
package objectref

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
)

const (
	// Format is the first record format that has references.
	Format int16 = 5
	// Encoding is the first byte of a reference. Package segment has the lower values.
	Encoding byte = 4
	// MaxSize bounds an encoded reference, in bytes. It is below the size of the smallest body that moves.
	MaxSize = 255

	headerSize = 23
	// maxObjectSize is the size of the largest value that PostgreSQL stores.
	maxObjectSize = 1 << 30
)

// ErrMalformed is returned for bytes that are no valid reference.
var ErrMalformed = errors.New("malformed reference to the object store")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Reference says where a body is, and how to check it.
type Reference struct {
	// Object is the name of the object, without the store's prefix.
	Object string
	// Position and Length locate the body in the object, in bytes.
	Position, Length int64
	// RunStart and RunEnd enclose the bodies of the same partition in the object, or all bodies of a direct write.
	// They bound read-ahead.
	RunStart, RunEnd int64
	// Checksum is the CRC-32C of the body.
	Checksum uint32
	// Format is the record format that the body was written in.
	Format int16
	// Encoding is the first byte of the body.
	Encoding byte
}

// To returns the reference to a body, which must not be empty. Its run is that body alone.
func To(object string, position int64, format int16, body []byte) Reference {
	length := int64(len(body))
	return Reference{
		Object: object, Position: position, Length: length, RunStart: position, RunEnd: position + length,
		Checksum: crc32.Checksum(body, castagnoli), Format: format, Encoding: body[0],
	}
}

// Is reports whether a stored body is a reference.
func Is(stored []byte) bool { return len(stored) > 0 && stored[0] == Encoding }

// HasEncoding reports whether stored is a reference to a body with that encoding.
func HasEncoding(stored []byte, encoding byte) bool {
	return Is(stored) && len(stored) > headerSize && stored[2] == encoding
}

// BodySize returns the length of a stored body, or of the body that it refers to.
func BodySize(stored []byte) int {
	if !Is(stored) || len(stored) <= headerSize {
		return len(stored)
	}
	return int(min(binary.BigEndian.Uint32(stored[3:]), maxObjectSize))
}

// Parse decodes a reference.
func Parse(stored []byte) (Reference, error) {
	if !Is(stored) || len(stored) <= headerSize || len(stored) > MaxSize {
		return Reference{}, ErrMalformed
	}

	r := Reference{
		Format:   int16(stored[1]),
		Encoding: stored[2],
		Length:   int64(binary.BigEndian.Uint32(stored[3:])),
		Position: int64(binary.BigEndian.Uint32(stored[7:])),
		Checksum: binary.BigEndian.Uint32(stored[11:]),
		RunStart: int64(binary.BigEndian.Uint32(stored[15:])),
		RunEnd:   int64(binary.BigEndian.Uint32(stored[19:])),
		Object:   string(stored[headerSize:]),
	}
	isInRun := r.RunStart <= r.Position && r.End() <= r.RunEnd
	if r.Length == 0 || !isInRun || r.RunEnd > maxObjectSize || r.Encoding == Encoding {
		return Reference{}, ErrMalformed
	}
	return r, nil
}

// Encode returns the stored form.
func (r *Reference) Encode() []byte {
	stored := make([]byte, 0, headerSize+len(r.Object))
	stored = append(stored, Encoding, byte(r.Format), r.Encoding)
	for _, number := range []int64{r.Length, r.Position, int64(r.Checksum), r.RunStart, r.RunEnd} {
		stored = binary.BigEndian.AppendUint32(stored, uint32(number))
	}
	return append(stored, r.Object...)
}

// End returns the position after the body.
func (r *Reference) End() int64 { return r.Position + r.Length }

// Matches reports whether body has the length and the checksum of the body that was uploaded.
func (r *Reference) Matches(body []byte) bool {
	return int64(len(body)) == r.Length && crc32.Checksum(body, castagnoli) == r.Checksum
}

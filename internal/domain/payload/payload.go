// Package payload converts between the stored bytes of a message and the JSON value that shows them.
//
// Most payloads are JSON, and responses embed them unchecked. Any other payload is stored as it arrived and marked with
// an Encoding. Everything that needs JSON must therefore go through AppendJSON or JSON.
package payload

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"

	"waggle/internal/lib/jsonscan"
)

// Encoding says how stored bytes appear in JSON. The numbers are stored, and never change.
type Encoding uint8

const (
	// Plain bytes are valid JSON, and appear unchanged.
	Plain Encoding = iota
	// Text is printable UTF-8, and appears as a JSON string.
	Text
	// Base64 is any bytes, and appears as {"base64":"..."}.
	Base64
	// Null is an absent value. No bytes are stored, and it appears as null.
	Null
)

const null = "null"

// String returns the value of wire.encoding, which is empty for Plain.
func (e Encoding) String() string {
	switch e {
	case Plain:
		return ""
	case Text:
		return "text"
	case Null:
		return null
	default:
		return "base64"
	}
}

// ParseEncoding reverses String.
func ParseEncoding(name string) (Encoding, error) {
	for _, encoding := range []Encoding{Plain, Text, Base64, Null} {
		if encoding.String() == name {
			return encoding, nil
		}
	}
	return Plain, errors.New(`encoding must be "text", "base64" or "null"`)
}

// Classify chooses the encoding of a value that came without one. A nil value is Null, and an empty one is Text.
// So is the text null, which would otherwise delete its key in a compacted queue.
func Classify(value []byte) Encoding {
	switch {
	case value == nil:
		return Null
	case isStrictJSON(value) && string(value) != null:
		return Plain
	case IsText(value):
		return Text
	default:
		return Base64
	}
}

// isStrictJSON rejects surrounding white space, which a client that parses a response would lose.
func isStrictJSON(value []byte) bool {
	if len(value) == 0 || jsonscan.SkipSpace(value, 0) != 0 {
		return false
	}

	end, fault := jsonscan.SkipValue(value, 0)
	return fault == "" && end == len(value) && utf8.Valid(value)
}

// IsText reports whether value is UTF-8 without ASCII control characters other than tab, line feed and carriage return.
func IsText(value []byte) bool {
	rest := value
	for len(rest) >= 8 && isPrintableASCII(binary.LittleEndian.Uint64(rest)) {
		rest = rest[8:]
	}

	for _, c := range rest {
		if c == 0x7f || c < ' ' && c != '\t' && c != '\n' && c != '\r' {
			return false
		}
	}
	return utf8.Valid(rest)
}

// isPrintableASCII reports whether all eight bytes are from 0x20 to 0x7e.
func isPrintableASCII(word uint64) bool {
	const ones, high = 0x0101010101010101, 0x8080808080808080
	below, above := word-0x20*ones, word+ones
	return (word|below|above)&high == 0
}

// IsNull reports whether stored bytes stand for an absent value, which is a tombstone in a compacted queue.
func IsNull(encoding Encoding, stored []byte) bool {
	if encoding != Plain {
		return encoding == Null
	}

	// Only one JSON value begins with this letter.
	start := jsonscan.SkipSpace(stored, 0)
	return start < len(stored) && stored[start] == 'n'
}

// JSON returns the JSON value of stored bytes. For Plain, that is stored itself.
func JSON(encoding Encoding, stored []byte) []byte {
	if encoding == Plain {
		return stored
	}
	return AppendJSON(nil, encoding, stored)
}

// AppendJSON appends the JSON value of stored bytes.
func AppendJSON(dst []byte, encoding Encoding, stored []byte) []byte {
	switch encoding {
	case Plain:
		return append(dst, stored...)
	case Text:
		return appendText(dst, stored)
	case Null:
		return append(dst, null...)
	default:
		dst = append(dst, `{"base64":"`...)
		dst = base64.StdEncoding.AppendEncode(dst, stored)
		return append(dst, `"}`...)
	}
}

// appendText appends a JSON string. It is valid even if the text breaks the rules of IsText.
func appendText(dst, text []byte) []byte {
	dst = append(dst, '"')
	for _, r := range string(text) {
		switch {
		case r == '"' || r == '\\':
			dst = append(dst, '\\', byte(r))
		case r == '\n':
			dst = append(dst, `\n`...)
		case r == '\r':
			dst = append(dst, `\r`...)
		case r == '\t':
			dst = append(dst, `\t`...)
		case r < ' ':
			dst = fmt.Appendf(dst, `\u%04x`, r)
		default:
			dst = utf8.AppendRune(dst, r)
		}
	}
	return append(dst, '"')
}

// FromJSON reverses JSON. data must be valid JSON. The result is nil only for Null.
func FromJSON(encoding Encoding, data []byte) ([]byte, error) {
	switch encoding {
	case Plain:
		return data, nil
	case Text:
		return textFromJSON(data)
	case Null:
		if !IsNull(Plain, data) {
			return nil, errors.New(`the encoding "null" needs the payload null`)
		}
		return nil, nil
	default:
		return base64FromJSON(data)
	}
}

func textFromJSON(data []byte) ([]byte, error) {
	var text *string
	err := json.Unmarshal(data, &text)
	if err != nil || text == nil {
		return nil, errors.New(`the encoding "text" needs a string as the payload`)
	}

	stored := append([]byte{}, *text...)
	if !IsText(stored) {
		return nil, errors.New(`the encoding "text" does not allow control characters; use payloadBase64`)
	}
	return stored, nil
}

func base64FromJSON(data []byte) ([]byte, error) {
	var members map[string]*string
	err := json.Unmarshal(data, &members)
	if err != nil || len(members) != 1 || members["base64"] == nil {
		return nil, errors.New(`the encoding "base64" needs a payload of the form {"base64":"..."}`)
	}

	stored, err := base64.StdEncoding.AppendDecode([]byte{}, []byte(*members["base64"]))
	if err != nil {
		return nil, fmt.Errorf("the payload is not standard base64 with padding: %w", err)
	}
	return stored, nil
}

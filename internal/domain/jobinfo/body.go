package jobinfo

import (
	"fmt"
	"math/bits"
	"slices"

	"waggle/internal/domain/compact"
)

// RowSpan is how many consecutive offsets a row of open messages or of history covers.
const RowSpan = 64

// LargeBodyBytes is a size that a stored body exceeds only if its value exceeds LargeValueBytes. It allows for the
// error text and for encryption. An encrypted body is compressed, so a smaller one can have a large value too.
const LargeBodyBytes = LargeValueBytes + 4<<10

// EncodeBody returns the body of a history row: the error text, and then the result or progress of each member in
// offset order. Each is a length and its bytes. If all are empty, so is the body.
func EncodeBody(errorText string, values []string) []byte {
	if errorText == "" && !slices.ContainsFunc(values, func(value string) bool { return value != "" }) {
		return []byte{}
	}

	body := compact.AppendField(nil, errorText)
	for _, value := range values {
		body = compact.AppendField(body, value)
	}
	return body
}

// DecodeBody returns the error text of a history row, and the value of its member at the offset.
func DecodeBody(body []byte, members, offset int64) (errorText, value string, err error) {
	if len(body) == 0 {
		return "", "", nil
	}

	reader := compact.Reader{Rest: body}
	errorText = string(reader.Field())
	earlier := uint64(members) & (1<<(offset%RowSpan) - 1)
	for range bits.OnesCount64(earlier) {
		reader.Field()
	}
	value = string(reader.Field())

	if reader.Err != nil {
		return "", "", fmt.Errorf("a row of message_history is corrupt: %w", reader.Err)
	}
	return errorText, value, nil
}

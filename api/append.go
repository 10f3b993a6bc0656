package api

import (
	"time"

	"github.com/google/uuid"

	"waggle/api/jsonwire"
)

// appendObjects appends an array of n objects. fields appends what is between the braces.
func appendObjects(dst []byte, before string, n int, fields func(dst []byte, i int) []byte) []byte {
	dst = append(append(dst, before...), '[')
	for i := range n {
		dst = appendSeparator(dst, i)
		dst = append(fields(append(dst, '{'), i), '}')
	}
	return append(dst, ']')
}

// appendSeparator begins the element of a list at the index.
func appendSeparator(dst []byte, index int) []byte {
	if index == 0 {
		return dst
	}
	return append(dst, ',')
}

func appendID(dst []byte, before string, id uuid.UUID) []byte {
	return jsonwire.AppendUUID(append(dst, before...), id)
}

func appendField[Text string | []byte](dst []byte, before string, text Text) []byte {
	return jsonwire.AppendString(append(dst, before...), text)
}

func appendNullable(dst []byte, before string, text *string) []byte {
	if text == nil {
		return append(append(dst, before...), "null"...)
	}
	return appendField(dst, before, *text)
}

func appendTime(dst []byte, before string, t *time.Time) []byte {
	if dst = append(dst, before...); t == nil {
		return append(dst, "null"...)
	}
	return jsonwire.AppendMillis(dst, *t)
}

// appendPageEnd appends the paging fields. last is the key of the last row.
func appendPageEnd(dst []byte, truncated bool, last string) []byte {
	if truncated {
		return appendField(dst, `,"truncated":true,"nextAfter":`, last)
	}
	return append(dst, `,"truncated":false,"nextAfter":null`...)
}

// appendList appends an array whose elements are written by element.
func appendList[T any](dst []byte, before string, list []T, element func([]byte, *T) []byte) []byte {
	dst = append(append(dst, before...), '[')
	for i := range list {
		dst = element(appendSeparator(dst, i), &list[i])
	}
	return append(dst, ']')
}

func appendNonEmpty(dst []byte, before, value string) []byte {
	if value == "" {
		return dst
	}
	return jsonwire.AppendString(append(dst, before...), value)
}

// Package pushitem holds the rules that a message must meet before it is stored.
//
// The HTTP API, the in-process client, the outbox and the sources all apply them, so they accept the same messages.
package pushitem

import (
	"errors"
	"fmt"
	"unicode/utf8"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/internal/domain/payload"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/lib/jsonscan"
)

const (
	// MaxName is the length limit of a queue, partition or group name, in bytes.
	MaxName = 1024
	// MaxTransactionID is the length limit of a transaction ID, in bytes.
	MaxTransactionID = 65535
	// MaxKey is the length limit of a message key, in bytes.
	MaxKey = 1024
	// MaxHeaders is the number of headers that a message may have.
	MaxHeaders = 64
	// MaxHeaderBytes limits the names and values of a message's headers together.
	MaxHeaderBytes = 16 << 10
	// MaxWireKey is the length limit of a key in its wire form, in bytes. The wire limits admit every record that
	// the Kafka listener stores.
	MaxWireKey = 64 << 20
	// MaxWireHeaders is the number of headers that a message may have in their wire form.
	MaxWireHeaders = 1 << 16
	// MaxWireHeaderBytes limits the names and values of those headers together.
	MaxWireHeaderBytes = 64 << 20
)

var (
	// ErrWireKey is the refusal of a key above MaxWireKey.
	ErrWireKey = fmt.Errorf("wire.key must be at most %d bytes; use a shorter key", MaxWireKey)
	// ErrWireHeaders is the refusal of headers above MaxWireHeaders or MaxWireHeaderBytes.
	ErrWireHeaders = fmt.Errorf("wire.headers must have at most %d entries and %d bytes of names and values",
		MaxWireHeaders, MaxWireHeaderBytes)
)

// Check returns an error that names the first rule the item breaks. Invalid JSON is a *jsonscan.Error.
func Check(item *broker.PushItem) error {
	key, _ := item.Metadata.Key()
	valid := utf8.Valid(key) && utf8.ValidString(item.TransactionID)
	headers, headerBytes := 0, 0
	for name, value := range item.Metadata.Headers() {
		headers++
		headerBytes += len(name) + len(value)
		valid = valid && utf8.Valid(name) && utf8.Valid(value)
	}

	switch {
	case !valid:
		return errors.New("transactionId, key and headers must be valid UTF-8")
	case len(item.TransactionID) > MaxTransactionID || HasControl(item.TransactionID):
		return fmt.Errorf("transactionId must be at most %d bytes without control characters", MaxTransactionID)
	case len(key) > MaxKey:
		return fmt.Errorf("key must be a string of at most %d bytes", MaxKey)
	case headers > MaxHeaders || headerBytes > MaxHeaderBytes:
		const format = "headers must have at most %d entries and %d bytes of names and values"
		return fmt.Errorf(format, MaxHeaders, MaxHeaderBytes)
	}

	if err := CheckName("queue", item.Queue); err != nil {
		return err
	}
	if err := CheckName("partition", item.Partition); err != nil {
		return err
	}
	if err := CheckWire(item.Metadata); err != nil {
		return err
	}
	if err := CheckTags(item.Metadata); err != nil {
		return err
	}
	return checkPayload(item.Metadata.Encoding(), item.Payload)
}

// CheckTags refuses the job of a task whose tags are invalid. Other messages may use that header as they like.
func CheckTags(metadata segment.Metadata) error {
	var tags []byte
	var hasTask, hasTags bool
	for name, value := range metadata.Headers() {
		switch string(name) {
		case taskinfo.TaskHeader:
			hasTask = true
		case taskinfo.TagsHeader:
			tags, hasTags = value, true
		}
	}
	if !hasTask || !hasTags {
		return nil
	}

	if len(tags) == 0 {
		return fmt.Errorf("headers has an empty %s: omit it for a job without tags", taskinfo.TagsHeader)
	}
	if _, err := taskinfo.ParseTags(string(tags)); err != nil {
		return fmt.Errorf("headers has an invalid %s: %w", taskinfo.TagsHeader, err)
	}
	return nil
}

// CheckWire applies the limits of a key and headers in their wire form, and the rules of attributes.
func CheckWire(metadata segment.Metadata) error {
	key, hasWireKey := metadata.WireKey()
	if len(key) > MaxWireKey {
		return ErrWireKey
	}
	if _, hasKey := metadata.Key(); hasKey && hasWireKey {
		return errors.New("key and wire.key are both set; send only one of them")
	}

	if err := checkAttributes(metadata.Attributes()); err != nil {
		return err
	}

	headers, present := metadata.WireHeaders()
	if !present {
		return nil
	}

	count, size := 0, 0
	for name, value := range headers {
		count++
		size += len(name) + len(value)
	}
	if count > MaxWireHeaders || size > MaxWireHeaderBytes {
		return ErrWireHeaders
	}
	return nil
}

// checkPayload makes sure that the JSON form of a payload restores its bytes.
func checkPayload(encoding payload.Encoding, stored []byte) error {
	switch {
	case encoding == payload.Plain:
		return jsonscan.Check(stored)
	case encoding == payload.Text && !payload.IsText(stored):
		return errors.New(`the encoding "text" needs UTF-8 without control characters; use "base64"`)
	case encoding == payload.Null && len(stored) > 0:
		return errors.New(`the encoding "null" allows no payload bytes; use "base64"`)
	}
	return nil
}

// CheckName validates a queue or partition name, and calls it field in the error. The empty name is valid, because the
// HTTP contract allows a queue called "".
func CheckName(field, name string) error {
	switch {
	case len(name) > MaxName:
		return fmt.Errorf("%s is longer than %d bytes", field, MaxName)
	case HasControl(name):
		return fmt.Errorf("%s contains a control character", field)
	case !utf8.ValidString(name):
		return fmt.Errorf("%s is not valid UTF-8", field)
	}
	return nil
}

// HasControl reports whether text contains a byte below 0x20.
func HasControl(text string) bool {
	for i := range len(text) {
		if text[i] < 0x20 {
			return true
		}
	}
	return false
}

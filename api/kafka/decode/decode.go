// Package decode reads Kafka requests with kmsg, and bounds the memory that this takes.
//
// kmsg checks an array's length only against the remaining bytes, and then allocates a struct for each element. It also
// allocates a map for each struct with unknown tags. A request can therefore cost a hundred times its size.
//
// Only Produce may be large, and its elements are counted before it is decoded. Every other request is charged its
// worst case while it is decoded, and its number of elements afterwards.
package decode

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// MaxProduceBytes limits the size of a Produce request.
	MaxProduceBytes = 100 << 20
	// MaxOtherBytes limits the size of every other request.
	MaxOtherBytes = 2 << 20
	// MaxElements limits the topics, partitions and other array elements of a request, taken together.
	MaxElements = 1 << 18

	// amplification is the most that kmsg allocates for one byte of a request.
	amplification = 128
	// elementBytes covers the struct of one element and its counterpart in the response.
	elementBytes = 256
	// tagElements is the number of elements that a map with one unknown tag weighs.
	tagElements = 2
)

// ErrTooManyElements is returned for a request with more than MaxElements.
var ErrTooManyElements = fmt.Errorf("the request has more than %d topics, partitions and other elements; split it",
	MaxElements)

// Header is the start of every request.
type Header struct {
	// Key is the request type, and Version its version.
	Key, Version int16
	// Correlation is repeated in the response.
	Correlation int32
	// ClientID is untrusted text.
	ClientID string
}

// Charge sets the bytes that a request occupies besides its frame. It may wait for memory.
type Charge func(bytes int) error

// Request decodes a frame without its length prefix. Byte slices in the request refer to the frame; strings do not.
func Request(frame []byte, charge Charge) (Header, kmsg.Request, error) {
	reader := kbin.Reader{Src: frame}
	header := Header{Key: reader.Int16(), Version: reader.Int16(), Correlation: reader.Int32()}
	if clientID := reader.NullableString(); clientID != nil {
		header.ClientID = *clientID
	}

	request := kmsg.RequestForKey(header.Key)
	if request == nil {
		return header, nil, fmt.Errorf("request type %d is unknown", header.Key)
	}
	request.SetVersion(header.Version)
	if request.IsFlexible() {
		kmsg.SkipTags(&reader)
	}
	if !reader.Ok() {
		return header, nil, errors.New("the request header is truncated")
	}

	read := readOther
	if header.Key == kmsg.Produce.Int16() {
		read = readProduce
	}
	chargeWithHeader := func(bytes int) error { return charge(bytes + len(header.ClientID)) }
	return header, request, read(request, reader.Src, chargeWithHeader)
}

func readOther(request kmsg.Request, body []byte, charge Charge) error {
	if err := charge(len(body) * amplification); err != nil {
		return err
	}
	if err := request.ReadFrom(body); err != nil {
		return err
	}

	elements := prune(reflect.ValueOf(request).Elem())
	if elements > MaxElements {
		return ErrTooManyElements
	}
	// Strings are copies of parts of the body.
	return charge(len(body) + elements*elementBytes)
}

var tagsType = reflect.TypeFor[kmsg.Tags]()

// prune drops the unknown tags of a struct and its descendants, and returns the number of their array elements.
func prune(value reflect.Value) (elements int) {
	if value.Type() == tagsType {
		value.SetZero()
		return 0
	}

	for i := range value.NumField() {
		field := value.Field(i)
		switch {
		case field.Kind() == reflect.Struct:
			elements += prune(field)
		case field.Kind() == reflect.Slice:
			elements += pruneSlice(field)
		}
	}
	return elements
}

func pruneSlice(slice reflect.Value) (elements int) {
	kind := slice.Type().Elem().Kind()
	if kind == reflect.Uint8 {
		return 0
	}

	if kind == reflect.Struct {
		for i := range slice.Len() {
			elements += prune(slice.Index(i))
		}
	}
	return elements + slice.Len()
}

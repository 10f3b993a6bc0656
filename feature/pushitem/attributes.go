package pushitem

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"waggle/broker/segment"
	"waggle/client"
	"waggle/internal/domain/compact"
)

// The limits of wire.attributes admit every message that the SQS listener stores.
const (
	// MaxAttributeName is the length limit of an attribute's name, and of its type, in bytes.
	MaxAttributeName = 256
	// MaxAttributeBytes limits the values of a message's attributes together.
	MaxAttributeBytes = 1 << 20
	// MaxTraceHeader is the length limit of the trace header, in bytes.
	MaxTraceHeader = 4096
)

// sqsTextRule describes isSQSText in errors.
const sqsTextRule = "UTF-8 without U+FFFE, U+FFFF or control characters other than tab and line breaks"

// checkAttributes applies the limits, and refuses what an SQS response could not carry.
func checkAttributes(attributes segment.Attributes) error {
	if len(attributes.Message) > compact.MaxAttributes {
		return compact.ErrAttributeCount
	}

	size := 0
	for i, attribute := range attributes.Message {
		if err := checkAttribute(attribute, attributes.Message[:i]); err != nil {
			return fmt.Errorf("wire.attributes.message[%d]: %w", i, err)
		}
		size += len(attribute.Value)
	}
	if size > MaxAttributeBytes {
		const format = "wire.attributes.message must have at most %d bytes of values; move the rest into the payload"
		return fmt.Errorf(format, MaxAttributeBytes)
	}

	if err := checkSQSText("wire.attributes.traceHeader", attributes.TraceHeader, MaxTraceHeader); err != nil {
		return err
	}
	return checkSQSText("wire.attributes.deadLetterSource", attributes.DeadLetterSource, MaxName)
}

func checkAttribute(attribute segment.Attribute, earlier []segment.Attribute) error {
	if err := checkSQSText("name", attribute.Name, MaxAttributeName); err != nil {
		return err
	}
	if err := checkSQSText("type", attribute.Type, MaxAttributeName); err != nil {
		return err
	}

	kind, _, _ := strings.Cut(attribute.Type, ".")
	sameName := func(other segment.Attribute) bool { return other.Name == attribute.Name }
	switch {
	case attribute.Name == "" || len(attribute.Value) == 0:
		return errors.New("name and value must not be empty; set them, or omit the attribute")
	case slices.ContainsFunc(earlier, sameName):
		return fmt.Errorf("the name %q is repeated; send each name once", attribute.Name)
	case kind != "String" && kind != "Number" && kind != "Binary":
		return errors.New("type must be String, Number or Binary, optionally followed by a dot and a label")
	case kind != "Binary" && !isSQSText(attribute.Value):
		return fmt.Errorf("a %s value must be %s; use the type Binary", kind, sqsTextRule)
	}
	return nil
}

func checkSQSText(field, text string, limit int) error {
	if len(text) > limit || !isSQSText([]byte(text)) {
		return fmt.Errorf("%s must be at most %d bytes of %s", field, limit, sqsTextRule)
	}
	return nil
}

// isSQSText reports whether XML, and so a response of the SQS Query protocol, can hold the text.
func isSQSText(text []byte) bool {
	isForbidden := func(r rune) bool {
		return r < ' ' && r != '\t' && r != '\n' && r != '\r' || r == 0xfffe || r == 0xffff
	}
	return utf8.Valid(text) && !bytes.ContainsFunc(text, isForbidden)
}

// storedAttributes converts the attributes of a wire block. The result shares their values.
func storedAttributes(block *compact.Attributes) segment.Attributes {
	stored := segment.Attributes{TraceHeader: block.TraceHeader, DeadLetterSource: block.DeadLetterSource}
	for _, attribute := range block.Message {
		stored.Message = append(stored.Message, segment.Attribute(attribute))
	}
	return stored
}

// compactAttributes reverses storedAttributes.
func compactAttributes(stored segment.Attributes) compact.Attributes {
	block := compact.Attributes{TraceHeader: stored.TraceHeader, DeadLetterSource: stored.DeadLetterSource}
	for _, attribute := range stored.Message {
		block.Message = append(block.Message, compact.Attribute(attribute))
	}
	return block
}

// sentAttributes converts the attributes of an SDK item, which may be nil. The result shares their values.
func sentAttributes(sent *client.WireAttributes) compact.Attributes {
	if sent == nil {
		return compact.Attributes{}
	}

	block := compact.Attributes{TraceHeader: sent.TraceHeader, DeadLetterSource: sent.DeadLetterSource}
	for _, attribute := range sent.Message {
		block.Message = append(block.Message, compact.Attribute(attribute))
	}
	return block
}

// clientAttributes reverses sentAttributes.
func clientAttributes(block *compact.Attributes) *client.WireAttributes {
	if block.IsZero() {
		return nil
	}

	shown := &client.WireAttributes{TraceHeader: block.TraceHeader, DeadLetterSource: block.DeadLetterSource}
	for _, attribute := range block.Message {
		shown.Message = append(shown.Message, client.WireAttribute(attribute))
	}
	return shown
}

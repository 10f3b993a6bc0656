package api

import (
	"errors"
	"fmt"

	"waggle/api/jsonwire"
	"waggle/broker/segment"
	"waggle/internal/domain/compact"
)

// attributeForm shows an element of wire.attributes.message in errors.
const attributeForm = `{"name":STRING,"type":STRING,"value":BASE64}`

// readWireAttributes decodes wire.attributes. It leaves the rules for their content to pushitem.CheckWire.
func readWireAttributes(raw []byte) (segment.Attributes, error) {
	const known = "message, traceHeader and deadLetterSource"

	members, ok := objectOf(raw)
	if !ok {
		return segment.Attributes{}, errors.New("wire.attributes must be an object with any of " + known)
	}

	var attributes segment.Attributes
	for name, value := range members {
		if isAbsent(value) {
			continue
		}

		var err error
		switch name {
		case "message":
			attributes.Message, err = readMessageAttributes(value)
		case "traceHeader":
			attributes.TraceHeader, err = readAttributesText(name, value)
		case "deadLetterSource":
			attributes.DeadLetterSource, err = readAttributesText(name, value)
		default:
			err = fmt.Errorf("wire.attributes has the unknown member %.64q; use %s", name, known)
		}
		if err != nil {
			return segment.Attributes{}, err
		}
	}
	return attributes, nil
}

func readAttributesText(name string, raw []byte) (string, error) {
	text, ok := textOf(raw)
	if !ok {
		return "", fmt.Errorf("wire.attributes.%s must be a string", name)
	}
	return text, nil
}

func readMessageAttributes(raw []byte) ([]segment.Attribute, error) {
	elements, ok := arrayOf(raw, compact.MaxAttributes)
	if !ok {
		return nil, errors.New("wire.attributes.message must be an array of " + attributeForm)
	}
	if len(elements) > compact.MaxAttributes {
		return nil, compact.ErrAttributeCount
	}

	attributes := make([]segment.Attribute, len(elements))
	for i, element := range elements {
		attribute, err := readMessageAttribute(element)
		if err != nil {
			return nil, fmt.Errorf("wire.attributes.message[%d]: %w", i, err)
		}
		attributes[i] = attribute
	}
	return attributes, nil
}

func readMessageAttribute(raw []byte) (segment.Attribute, error) {
	members, isObject := objectOf(raw)
	name, hasName := textOf(members["name"])
	dataType, hasType := textOf(members["type"])
	if !isObject || len(members) != 3 || !hasName || !hasType || isAbsent(members["value"]) {
		return segment.Attribute{}, errors.New("an attribute must be " + attributeForm)
	}

	value, err := readBase64("value", members["value"])
	return segment.Attribute{Name: name, Type: dataType, Value: value}, err
}

// appendWireAttributes appends wire.attributes with a leading comma, if the message has any.
func appendWireAttributes(dst []byte, m segment.Metadata) []byte {
	attributes := m.Attributes()
	if attributes.IsZero() {
		return dst
	}

	dst = append(dst, `,"attributes":`...)
	start := len(dst)
	dst = appendMessageAttributes(dst, attributes.Message)
	dst = appendNonEmpty(dst, `,"traceHeader":`, attributes.TraceHeader)
	dst = appendNonEmpty(dst, `,"deadLetterSource":`, attributes.DeadLetterSource)

	dst[start] = '{' // replaces the comma before the first member
	return append(dst, '}')
}

func appendMessageAttributes(dst []byte, attributes []segment.Attribute) []byte {
	if len(attributes) == 0 {
		return dst
	}

	separator := `,"message":[`
	for _, attribute := range attributes {
		dst = append(dst, separator...)
		dst = jsonwire.AppendString(append(dst, `{"name":`...), attribute.Name)
		dst = jsonwire.AppendString(append(dst, `,"type":`...), attribute.Type)
		dst = appendBase64(append(dst, `,"value":`...), attribute.Value)
		dst = append(dst, '}')
		separator = ","
	}
	return append(dst, ']')
}

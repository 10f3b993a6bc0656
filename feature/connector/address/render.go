package address

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Message holds what placeholders can name.
type Message struct {
	Topic, Key, Queue, Partition string
	Headers                      map[string]string
	// Payload has no fields unless it is JSON.
	Payload []byte
}

// Render returns the message's address. An error is final: the same message always gets it.
func (t *Template) Render(m Message) (string, error) {
	var address strings.Builder
	for _, p := range t.parts {
		text, err := t.renderPart(p, m)
		if err != nil {
			return "", fmt.Errorf("no %s for this message: {{ %s }}: %w", t.kind.noun, p.name, err)
		}
		address.WriteString(text)
	}

	if err := t.kind.checkWhole(address.String()); err != nil {
		return "", fmt.Errorf("no %s for this message: %w", t.kind.noun, err)
	}
	return address.String(), nil
}

func (t *Template) renderPart(p part, m Message) (string, error) {
	if p.name == "" {
		return p.text, nil
	}

	value, err := p.valueIn(m)
	switch {
	case err != nil:
		return "", err
	case value == "" && p.hasDefault:
		return p.text, nil
	case value == "":
		return "", errors.New("the value is missing or empty; set it, or give the placeholder a default")
	case len(value) > t.kind.maxBytes:
		return "", fmt.Errorf("the value has %d bytes, and the limit is %d", len(value), t.kind.maxBytes)
	}
	return value, t.kind.checkCharacters(value)
}

// valueIn returns "" for a missing value.
func (p part) valueIn(m Message) (string, error) {
	switch {
	case p.path != nil:
		return fieldText(m.Payload, p.path)
	case p.header != "":
		return headerValue(m.Headers, p.header), nil
	case p.name == "topic":
		return m.Topic, nil
	case p.name == "key":
		return m.Key, nil
	case p.name == "queue":
		return m.Queue, nil
	default:
		return m.Partition, nil
	}
}

// headerValue prefers the exact name to one in another case.
func headerValue(headers map[string]string, name string) string {
	if value, found := headers[name]; found {
		return value
	}

	for _, other := range slices.Sorted(maps.Keys(headers)) {
		if strings.EqualFold(name, other) {
			return headers[other]
		}
	}
	return ""
}

// fieldText returns a string's content, and a number or a boolean as it is written. Null counts as missing.
func fieldText(payload []byte, path []string) (string, error) {
	value := jsontext.Value(payload)
	for _, step := range path {
		value = child(value, step)
	}

	if value == nil {
		return "", nil
	}
	switch value.Kind() {
	case 'n':
		return "", nil
	case '{', '[':
		return "", errors.New("the value is an object or an array; name a string, a number or a boolean")
	case '"':
		text, err := jsontext.AppendUnquote(nil, value)
		if err != nil {
			return "", errors.New("the value is not valid Unicode")
		}
		return string(text), nil
	default:
		return string(value), nil
	}
}

// child returns an object's member or an array's element, or nil. Of members with one name the last counts, as in
// PostgreSQL and JavaScript.
func child(parent jsontext.Value, step string) jsontext.Value {
	// A decoder reads a bytes.Buffer in place.
	input := bytes.NewBuffer(parent)
	decoder := jsontext.NewDecoder(input, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))

	first, err := decoder.ReadToken()
	if err != nil {
		return nil
	}
	container := first.Kind()
	if container != '{' && container != '[' {
		return nil
	}

	var found jsontext.Value
	for index := 0; decoder.PeekKind() != '}' && decoder.PeekKind() != ']'; index++ {
		name, err := nextName(decoder, container, index)
		if err != nil {
			return nil
		}
		value, err := decoder.ReadValue()
		if err != nil {
			return nil
		}

		if name == step {
			end := int(decoder.InputOffset())
			found = parent[end-len(value) : end]
		}
	}
	return found
}

// nextName reads the name of an object's member. An array's element is named by its index.
func nextName(decoder *jsontext.Decoder, container jsontext.Kind, index int) (string, error) {
	if container == '[' {
		return strconv.Itoa(index), nil
	}

	name, err := decoder.ReadToken()
	if err != nil {
		return "", err
	}
	return name.String(), nil
}

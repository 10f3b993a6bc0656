package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
)

// object reads the fields of a JSON object that other routes than the hot ones take. Its errors are texts for the client.
type object map[string]json.RawMessage

// objectOf takes apart a value of a document that checkJSON has passed; false when it is no object. What it returns
// are pieces of the document. Of a repeated key the last one counts. No object of a request has as many as maxKeys.
func objectOf(raw []byte) (object, bool) {
	var s jsonwire.Scanner
	s.Reset(raw)
	if s.Peek() != '{' {
		return nil, false
	}
	fields := object{}
	s.BeginObject()
	for key, ok := s.NextKey(); ok; key, ok = s.NextKey() {
		name := string(key)
		if fields[name] = s.Raw(); len(fields) > maxKeys {
			return nil, false
		}
	}
	return fields, s.End() == nil
}

// maxKeys keeps a small body from becoming a map of millions.
const maxKeys = 1000

// arrayOf takes an array apart like objectOf an object. It stops at one element more than limit: a small body can hold millions.
func arrayOf(raw []byte, limit int) ([]json.RawMessage, bool) {
	var s jsonwire.Scanner
	s.Reset(raw)
	if s.Peek() != '[' {
		return nil, false
	}
	items := []json.RawMessage{}
	s.BeginArray()
	for s.NextElement() {
		if items = append(items, s.Raw()); len(items) > limit {
			return items, true
		}
	}
	return items, s.End() == nil
}

func textOf(raw []byte) (string, bool) {
	var s jsonwire.Scanner
	s.Reset(raw)
	if s.Peek() != '"' {
		return "", false
	}
	text, _ := s.String()
	return string(text), s.End() == nil
}

// text is a string; null and absent are the same. Required texts must be there.
func (o object) text(name string, required bool) (*string, error) {
	raw := o[name]
	if raw == nil || string(raw) == "null" {
		if required {
			return nil, fmt.Errorf("%s is required and must be a string", name)
		}
		return nil, nil
	}
	text, ok := textOf(raw)
	if !ok {
		return nil, fmt.Errorf("%s must be a string", name)
	}
	return &text, nil
}

// number is a whole number within the bounds; what lies above the upper one is refused too.
func (o object) number(name string, otherwise, low, high int64) (int64, error) {
	raw := o[name]
	if raw == nil || string(raw) == "null" {
		return otherwise, nil
	}
	n, err := strconv.ParseInt(string(raw), 10, 64)
	if err != nil || n < low || n > high {
		return 0, fmt.Errorf("%s must be an integer from %d to %d", name, low, high)
	}
	return n, nil
}

// maxTexts bounds the lists of names and keys that a request may hold.
const maxTexts = 10_000

func tooMany(name string, limit int) error {
	return fmt.Errorf("%s has more than %d elements", name, limit)
}

// texts is an array of strings; null and absent are the empty one.
func (o object) texts(name string) ([]string, error) {
	raw := o[name]
	if raw == nil || string(raw) == "null" {
		return nil, nil
	}
	items, ok := arrayOf(raw, maxTexts)
	if !ok {
		return nil, fmt.Errorf("%s must be an array of strings", name)
	}
	if len(items) > maxTexts {
		return nil, tooMany(name, maxTexts)
	}
	var texts []string
	for i, item := range items {
		text, ok := textOf(item)
		if !ok {
			return nil, fmt.Errorf("%s[%d] must be a string", name, i)
		}
		texts = append(texts, text)
	}
	return texts, nil
}

// flag is a boolean.
func (o object) flag(name string, otherwise bool) (bool, error) {
	switch raw := string(o[name]); raw {
	case "", "null":
		return otherwise, nil
	case "true", "false":
		return raw == "true", nil
	}
	return false, fmt.Errorf("%s must be true or false", name)
}

// bodyObject returns the fields of a body that must be a JSON object.
func bodyObject(data []byte) (object, error) {
	if err := jsonwire.Check(data); err != nil {
		return nil, badBody(err)
	}
	fields, ok := objectOf(data)
	if !ok {
		return nil, errors.New("bad body: expected an object")
	}
	return fields, nil
}

// parseRequest reads the body and releases it, so parse must copy what it keeps. After false, the request is answered.
func parseRequest[T any](x *web.Exchange, parse func(*web.Exchange, []byte) (T, error)) (parsed T, ok bool) {
	b := x.ReadBody()
	if b == nil {
		return parsed, false
	}

	parsed, err := parse(x, b.Data)
	b.Release()
	if err != nil {
		x.FailRequest(err)
	}
	return parsed, err == nil
}

// parseBody is parseRequest for a parser that needs only the body.
func parseBody[T any](x *web.Exchange, parse func([]byte) (T, error)) (parsed T, ok bool) {
	return parseRequest(x, func(_ *web.Exchange, data []byte) (T, error) { return parse(data) })
}

package protocol

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"
)

const targetPrefix = "AmazonSQS."

// jsonDecoder reads one request. Its methods return an *Error, or a syntax error.
type jsonDecoder struct {
	tokens jsontext.Decoder
	// scratch holds the latest string that had escapes.
	scratch []byte
	// values counts the elements of lists and maps.
	values int
}

func decodeJSON(target, path string, body []byte) (Request, *Error) {
	action, isSQS := strings.CutPrefix(target, targetPrefix)
	if !isSQS {
		return Request{}, InvalidAction.Errorf("the target %.80q does not begin with %q", target, targetPrefix)
	}
	input, refusal := inputOf(action)
	if refusal != nil {
		return Request{}, refusal
	}

	err := new(jsonDecoder).document(body, input)
	if refusal, ok := errors.AsType[*Error](err); ok {
		return Request{Action: action}, refusal
	}
	if err != nil {
		return Request{Action: action}, InvalidParameterValue.Errorf("the request is not valid JSON: %.200q", err)
	}

	defaultQueue(input, path)
	return Request{Action: action, Input: input}, nil
}

func (d *jsonDecoder) document(body []byte, input structure) error {
	if len(body) == 0 {
		return nil
	}

	// The decoder reads a bytes.Buffer in place. It checks the syntax of strings, and unquote their text.
	d.tokens.Reset(bytes.NewBuffer(body), jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true))
	if err := d.structure(input); err != nil {
		return err
	}

	if _, err := d.tokens.ReadToken(); !errors.Is(err, io.EOF) {
		return errors.New("text follows the object")
	}
	return nil
}

func (d *jsonDecoder) structure(into structure) error {
	if err := d.begin('{', "an object"); err != nil {
		return err
	}

	for d.tokens.PeekKind() != '}' {
		name, err := d.text()
		if err != nil {
			return err
		}
		if err := d.value(into.member(name)); err != nil {
			return err
		}
	}
	return d.end()
}

// value reads the next value into a field from structure.member. null leaves the field as it is.
func (d *jsonDecoder) value(field any) error {
	if field == nil || d.tokens.PeekKind() == 'n' {
		return d.tokens.SkipValue()
	}

	switch field := field.(type) {
	case *string:
		text, err := d.text()
		*field = string(text)
		return err
	case **int64:
		return d.integer(field)
	case *[]byte:
		return d.binary(field)
	case *[]string:
		return readJSONList(d, field, nil)
	case *[][]byte:
		return readJSONList(d, field, nil)
	case *[]SendEntry:
		return readJSONList(d, field, errTooManyEntries)
	case *[]DeleteEntry:
		return readJSONList(d, field, errTooManyEntries)
	case *[]VisibilityEntry:
		return readJSONList(d, field, errTooManyEntries)
	case *map[string]string:
		return readJSONMap(d, field)
	case *map[string]AttributeValue:
		return readJSONMap(d, field)
	case structure:
		return d.structure(field)
	default:
		panic(fmt.Sprintf("protocol: no JSON decoder for %T", field))
	}
}

// readJSONList appends to a list. tooMany, unless nil, replaces the usual refusal of a long one.
func readJSONList[T any](d *jsonDecoder, list *[]T, tooMany *Error) error {
	if err := d.begin('[', "an array"); err != nil {
		return err
	}

	for d.tokens.PeekKind() != ']' {
		if len(*list) == maxElements && tooMany != nil {
			return tooMany
		}
		if err := d.countElement(len(*list)); err != nil {
			return err
		}

		var element T
		*list = append(*list, element)
		if err := d.value(&(*list)[len(*list)-1]); err != nil {
			return err
		}
	}
	return d.end()
}

func readJSONMap[T any](d *jsonDecoder, entries *map[string]T) error {
	if d.tokens.PeekKind() == '[' {
		return d.emptyArray()
	}
	if err := d.begin('{', "an object"); err != nil {
		return err
	}

	for d.tokens.PeekKind() != '}' {
		if err := d.countElement(len(*entries)); err != nil {
			return err
		}
		text, err := d.text()
		if err != nil {
			return err
		}

		name := string(text)
		var value T
		if err := d.value(&value); err != nil {
			return err
		}
		if refusal := addEntry(entries, name, value); refusal != nil {
			return refusal
		}
	}
	return d.end()
}

// emptyArray reads [] in place of a map, which is how PHP encodes an empty one.
func (d *jsonDecoder) emptyArray() error {
	if err := d.begin('[', "an object"); err != nil {
		return err
	}
	if d.tokens.PeekKind() != ']' {
		return d.mustBe("an object")
	}
	return d.end()
}

// countElement admits one more element to a list or map of this length.
func (d *jsonDecoder) countElement(length int) error {
	d.values++
	if d.values > maxValues {
		return errTooManyValues
	}
	if length == maxElements {
		return errTooManyElements(string(d.tokens.StackPointer().Parent()))
	}
	return nil
}

// text reads a string, which is valid until the next read.
func (d *jsonDecoder) text() ([]byte, error) {
	raw, err := d.tokens.ReadValue()
	if err != nil {
		return nil, err
	}
	if raw.Kind() != '"' {
		return nil, d.mustBe("a string")
	}
	return d.unquote(raw), nil
}

// unquote returns the text of a string whose syntax is valid. Invalid text stays invalid UTF-8, and does not grow.
func (d *jsonDecoder) unquote(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}

	var err error
	d.scratch, err = jsontext.AppendUnquote(d.scratch[:0], quoted)
	if err != nil {
		// AppendUnquote has replaced invalid bytes and lone surrogates.
		return bytes.ReplaceAll(d.scratch, []byte(string(utf8.RuneError)), []byte{0xff})
	}
	return d.scratch
}

// integer also reads digits in quotes, which clients without static types send.
func (d *jsonDecoder) integer(field **int64) error {
	raw, err := d.tokens.ReadValue()
	if err != nil {
		return err
	}
	if raw.Kind() == '"' {
		raw = d.unquote(raw)
	}

	number, valid := parseInteger(string(raw))
	if !valid {
		return d.mustBe("an integer")
	}
	*field = &number
	return nil
}

func (d *jsonDecoder) binary(field *[]byte) error {
	text, err := d.text()
	if err != nil {
		return err
	}

	*field, err = base64.StdEncoding.AppendDecode(nil, text)
	if err != nil {
		return d.mustBe("base64")
	}
	return nil
}

func (d *jsonDecoder) begin(kind jsontext.Kind, description string) error {
	token, err := d.tokens.ReadToken()
	if err != nil {
		return err
	}
	if token.Kind() != kind {
		return d.mustBe(description)
	}
	return nil
}

func (d *jsonDecoder) end() error {
	_, err := d.tokens.ReadToken()
	return err
}

// mustBe refuses the value that was read last.
func (d *jsonDecoder) mustBe(description string) error {
	pointer := string(d.tokens.StackPointer())
	if pointer == "" {
		return InvalidParameterValue.Errorf("the request must be %s", description)
	}
	return errMustBe(pointer, description)
}

package task

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	jsonv1 "github.com/go-json-experiment/json/v1"

	"waggle/client"
)

var errNoObject = errors.New("they must be a JSON object, such as a struct or a map")

// encoding is that of client.JSONCodec, but writes nil slices and maps as empty ones, which other languages expect.
var encoding = json.JoinOptions(jsonv1.DefaultOptionsV1(), jsontext.EscapeForHTML(false), jsontext.EscapeForJS(false),
	json.FormatNilSliceAsNull(false), json.FormatNilMapAsNull(false))

// validator is an optional interface of a task's arguments.
type validator interface{ Validate() error }

func encodeArgs[A any](args A) ([]byte, error) {
	encoded, err := json.Marshal(&args, encoding)
	if err != nil {
		return nil, err
	}

	if !isObject(encoded) {
		return nil, errNoObject
	}
	return encoded, validate(&args)
}

func decodeArgs[A any](m *client.Message) (args A, err error) {
	isBinary := m.Wire != nil && m.Wire.Encoding != ""
	if isBinary || !isObject(m.Data) {
		return args, errNoObject
	}
	if err := decode(m.Data, &args); err != nil {
		return args, err
	}

	err = validate(&args)
	return args, err
}

func isObject(encoded []byte) bool { return bytes.HasPrefix(bytes.TrimSpace(encoded), []byte("{")) }

func validate[A any](args *A) error {
	if v, ok := any(args).(validator); ok {
		return v.Validate()
	}
	if v, ok := any(*args).(validator); ok { // A is itself a pointer
		return v.Validate()
	}
	return nil
}

// decode names the field that does not fit, but not its value: errors are stored in clear, even on an encrypted queue.
func decode[T any](encoded []byte, value *T) error {
	err := client.JSONCodec[T]{}.Decode(encoded, value)
	if err == nil {
		return nil
	}

	semantic, ok := errors.AsType[*json.SemanticError](err)
	switch {
	case !ok:
		return errors.New("invalid JSON")
	case semantic.JSONPointer == "":
		return fmt.Errorf("the value is not a valid %v", semantic.GoType)
	}
	return fmt.Errorf("field %.200q is not a valid %v", semantic.JSONPointer[1:], semantic.GoType)
}

func setResult[R any](job *Delivery, result R) error {
	encoded, err := json.Marshal(&result, encoding)
	if err != nil {
		return fmt.Errorf("%w: encode the result: %w", client.ErrInvalid, err)
	}
	return job.message.SetResult(jsontext.Value(encoded))
}

// decodeResult returns the zero value for a job without a result, and for None whatever the result is.
func decodeResult[R any](encoded []byte) (result R, err error) {
	if _, isNone := any(&result).(*None); isNone || len(encoded) == 0 {
		return result, nil
	}
	if err := decode(encoded, &result); err != nil {
		return result, fmt.Errorf("the result does not fit its Go type: %w", err)
	}
	return result, nil
}

// encodedJSON is the codec of an app's queues. It passes payloads through, because each task has its own type.
type encodedJSON struct{}

func (encodedJSON) WritesJSON() {}

func (encodedJSON) Encode(encoded []byte) ([]byte, error) { return encoded, nil }

func (encodedJSON) Decode(data []byte, value *[]byte) error {
	*value = data
	return nil
}

package task

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/go-json-experiment/json/jsontext"

	"waggle/client"
	"waggle/client/internal/taskjson"
)

var errNoObject = errors.New("they must be a JSON object, such as a struct or a map")

// validator is an optional interface of a task's arguments.
type validator interface{ Validate() error }

func encodeArgs[A any](task *definition, args A) ([]byte, error) {
	encoded, err := taskjson.Encode(&args)
	if err != nil {
		return nil, err
	}
	if !isObject(encoded) {
		return nil, errNoObject
	}

	receiver := taskjson.SameType
	if task.run == nil {
		receiver = taskjson.OtherProgram
	}
	omitted, err := taskjson.CheckArrival(&args, encoded, receiver)
	if err != nil {
		return nil, err
	}

	task.warnOfFields(omittedFieldWarning, omitted)
	return encoded, validate(&args)
}

func decodeArgs[A any](task *definition, m *client.Message) (args A, err error) {
	isBinary := m.Wire != nil && m.Wire.Encoding != ""
	if isBinary || !isObject(m.Data) {
		return args, errNoObject
	}

	args, unknown, err := taskjson.Decode[A](m.Data)
	if err != nil {
		return args, err
	}
	task.warnOfFields(unknownFieldWarning, unknown)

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

// setResult accepts more than encodeArgs does, because a refusal dead-letters a job whose work is done.
func setResult[R any](task *definition, job *Delivery, result R) error {
	encoded, isRepaired, err := taskjson.EncodeRepairing(&result)
	if err != nil {
		return fmt.Errorf("%w: encode the result: %w", client.ErrInvalid, err)
	}
	omitted, err := taskjson.CheckArrival(&result, encoded, taskjson.ResultReader)
	if err != nil {
		return fmt.Errorf("%w: encode the result: %w", client.ErrInvalid, err)
	}

	if isRepaired {
		task.warn(repairedResultWarning)
	}
	task.warnOfFields(lossyResultWarning, omitted)
	return job.message.SetResult(jsontext.Value(encoded))
}

// decodeResult returns the zero value for a job without a result, and for None whatever the result is.
func decodeResult[R any](encoded []byte) (result R, err error) {
	if _, isNone := any(&result).(*None); isNone || len(encoded) == 0 {
		return result, nil
	}

	result, _, err = taskjson.Decode[R](encoded)
	if err != nil {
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

package protocol

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

const (
	// MaxRequestBytes bounds a request's body. The largest encoding of a 1 MiB message has 8 MiB: a binary attribute
	// in JSON, with every base64 digit escaped.
	MaxRequestBytes = 9 << 20

	// maxElements bounds each list and map. The action layer enforces the lower limits of SQS.
	maxElements = 100
	// maxValues bounds the elements of all lists and maps of a JSON request, and the parameters of a Query request.
	maxValues = 5000
)

var (
	errTooManyEntries = TooManyEntriesInBatchRequest.Errorf("a batch may have at most 10 entries; split it")
	errTooManyValues  = InvalidParameterValue.Errorf("the request has more than %d values; split it", maxValues)
)

// Request is a decoded request.
type Request struct {
	// Action is one of Actions. It is also set for a request with invalid parameters, and is otherwise empty.
	Action string
	// Input is from NewInput, or nil if the request was refused.
	Input any
}

// Actions returns the sorted names of the actions that are served.
func Actions() []string { return slices.Sorted(maps.Keys(inputs)) }

// NewInput returns a pointer to an empty input of the action, or nil if the action is not served.
func NewInput(action string) any {
	if create := inputs[action]; create != nil {
		return create()
	}
	return nil
}

// inputOf is NewInput with the refusal for an action that is not served.
func inputOf(action string) (structure, *Error) {
	if input, served := NewInput(action).(structure); served {
		return input, nil
	}

	switch action {
	case "":
		return nil, MissingAction.Errorf("the request needs the header X-Amz-Target or the parameter Action")
	case "AddPermission", "RemovePermission":
		return nil, UnsupportedOperation.Errorf("%s is not supported; give credentials a role or grants", action)
	case "StartMessageMoveTask", "CancelMessageMoveTask", "ListMessageMoveTasks":
		return nil, UnsupportedOperation.Errorf("%s is not supported; receive the messages and send them again", action)
	default:
		return nil, InvalidAction.Errorf("%.80q is not an action of SQS", action)
	}
}

// defaultQueue makes the request's path the queue of an input that names none.
func defaultQueue(input structure, path string) {
	queue, hasQueue := input.member([]byte("QueueUrl")).(*string)
	if hasQueue && *queue == "" && path != "/" {
		*queue = path
	}
}

func errTooManyElements(name string) *Error {
	return InvalidParameterValue.Errorf("%.80q has more than %d elements; send fewer", name, maxElements)
}

func errMustBe(name, description string) *Error {
	return InvalidParameterValue.Errorf("the value of %.120q must be %s", name, description)
}

// addEntry adds to a map, which it creates if necessary. It refuses a repeated name.
func addEntry[T any](entries *map[string]T, name string, value T) *Error {
	if _, repeated := (*entries)[name]; repeated {
		return InvalidParameterValue.Errorf("the attribute or tag %.80q occurs more than once; send it once", name)
	}

	if *entries == nil {
		*entries = map[string]T{}
	}
	(*entries)[name] = value
	return nil
}

// parseInteger also reads "10.0", which Python clients send for a wait that is configured as a float.
func parseInteger(text string) (number int64, valid bool) {
	number, err := strconv.ParseInt(strings.TrimSuffix(text, ".0"), 10, 64)
	return number, err == nil
}

func newOf[T any]() any { return new(T) }

var inputs = map[string]func() any{
	"SendMessage":                  newOf[SendMessage],
	"SendMessageBatch":             newOf[SendMessageBatch],
	"ReceiveMessage":               newOf[ReceiveMessage],
	"DeleteMessage":                newOf[DeleteMessage],
	"DeleteMessageBatch":           newOf[DeleteMessageBatch],
	"ChangeMessageVisibility":      newOf[ChangeMessageVisibility],
	"ChangeMessageVisibilityBatch": newOf[ChangeMessageVisibilityBatch],
	"CreateQueue":                  newOf[CreateQueue],
	"DeleteQueue":                  newOf[DeleteQueue],
	"PurgeQueue":                   newOf[PurgeQueue],
	"GetQueueUrl":                  newOf[GetQueueURL],
	"ListQueues":                   newOf[ListQueues],
	"GetQueueAttributes":           newOf[GetQueueAttributes],
	"SetQueueAttributes":           newOf[SetQueueAttributes],
	"ListDeadLetterSourceQueues":   newOf[ListDeadLetterSourceQueues],
	"TagQueue":                     newOf[TagQueue],
	"UntagQueue":                   newOf[UntagQueue],
	"ListQueueTags":                newOf[ListQueueTags],
}

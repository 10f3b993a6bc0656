package task

import (
	"encoding/json"
	"fmt"

	"waggle/client"
	"waggle/client/internal/taskjson"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/lib/jsonscan"
)

// encodeValue encodes the result of a step or the value of a signal or message. It refuses what a broker would.
func encodeValue[V any](value V, receiver taskjson.Receiver, limit int) (json.RawMessage, error) {
	if _, isNone := any(value).(None); isNone {
		return nil, nil
	}

	encoded, err := taskjson.Encode(&value)
	if err != nil {
		return nil, fmt.Errorf("%w: encode the value: %w", client.ErrInvalid, err)
	}
	if err := checkValue(encoded, limit); err != nil {
		return nil, err
	}
	if err := taskjson.CheckArrival(&value, encoded, receiver); err != nil {
		return nil, fmt.Errorf("%w: encode the value: %w", client.ErrInvalid, err)
	}
	return encoded, nil
}

// checkValue applies a broker's limits.
func checkValue(encoded []byte, limit int) error {
	if len(encoded) > limit {
		return fmt.Errorf("%w: the value has %d bytes of JSON, and the limit is %d: "+
			"store it elsewhere and pass a reference", client.ErrTooLarge, len(encoded), limit)
	}
	if err := jsonscan.Check(encoded); err != nil {
		return fmt.Errorf("%w: encode the value: %w", client.ErrInvalid, err)
	}
	if err := jobinfo.CheckNesting(encoded); err != nil {
		return fmt.Errorf("%w: the value %w", client.ErrInvalid, err)
	}
	return nil
}

package contract

import (
	"errors"
	"fmt"

	"waggle/broker/seal"
)

// What an operator reads of queues whose data is encrypted. Each is logged once a minute and queue.
const (
	// CodeNoKey: a queue wants encryption and this broker has no key. Nothing is stored.
	CodeNoKey = "WG0031"
	// CodeKeyMissing: stored data is sealed with a key that this broker does not have. Nothing is handed out.
	CodeKeyMissing = "WG0032"
	// CodeTampered: stored data does not open with the key that it names.
	CodeTampered = "WG0033"
)

// SealedError means that this broker cannot decrypt stored data. Its text has the key's ID and no secret.
type SealedError struct {
	// Code is CodeNoKey, CodeKeyMissing or CodeTampered.
	Code  string
	Queue string
	// Key is the id of the key that the data names.
	Key   string
	cause error
}

func (e *SealedError) Error() string {
	if e.Code == CodeKeyMissing {
		return fmt.Sprintf("%s queue %q: %v; add it to --encryption-keys-file of every broker", e.Code, e.Queue,
			e.cause)
	}
	return fmt.Sprintf("%s queue %q: stored data %v", e.Code, e.Queue, e.cause)
}

func (e *SealedError) Unwrap() error { return e.cause }

// ClientText is what a client is told.
func (e *SealedError) ClientText() string { return e.Error() }

// AsSealedError turns a decryption failure into a *SealedError. It returns other errors unchanged.
func AsSealedError(queue string, err error) error {
	var missing *seal.KeyError
	var tampered *seal.TamperedError
	switch {
	case errors.As(err, &missing) && missing.ID != "":
		return &SealedError{Code: CodeKeyMissing, Queue: queue, Key: missing.ID, cause: missing}
	case errors.As(err, &missing):
		return &SealedError{Code: CodeNoKey, Queue: queue, cause: missing}
	case errors.As(err, &tampered):
		return &SealedError{Code: CodeTampered, Queue: queue, Key: tampered.Key, cause: tampered}
	default:
		return err
	}
}

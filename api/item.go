package api

import (
	"cmp"
	"errors"
	"fmt"
	"unicode/utf8"

	"waggle/broker"
)

// CheckItem applies the push route's rules to an item that did not come over HTTP.
func CheckItem(item *broker.PushItem) error {
	key, _ := item.Metadata.Key()
	headers, size, valid := 0, 0, utf8.Valid(key) && utf8.ValidString(item.TransactionID)
	for name, value := range item.Metadata.Headers() {
		headers, size, valid = headers+1, size+len(name)+len(value), valid && utf8.Valid(name) && utf8.Valid(value)
	}
	switch {
	case !valid:
		return errors.New("transactionId, key and headers must be valid UTF-8")
	case len(item.TransactionID) > maxTransactionID || hasControl(item.TransactionID):
		return fmt.Errorf("transactionId must be at most %d bytes without control characters", maxTransactionID)
	case len(key) > maxKeyBytes:
		return fmt.Errorf("key must be a string of at most %d bytes", maxKeyBytes)
	case headers > maxHeaders || size > maxHeaderBytes:
		return fmt.Errorf("headers must have at most %d entries and %d bytes of names and values", maxHeaders, maxHeaderBytes)
	}
	return cmp.Or(checkName("queue", item.Queue), checkName("partition", item.Partition), checkJSON(item.Payload))
}

// CheckPop applies the pop route's rules to a request that did not come over HTTP.
func CheckPop(r *broker.PopRequest) error {
	if refusal := refuseConflation(r); refusal != "" {
		return errors.New(refusal)
	}
	return cmp.Or(checkName("queue", r.Queue), checkName("partition", r.Partition), checkGroup(r.Group))
}

package api

import (
	"bytes"
	"slices"

	"waggle/feature/kv"
)

// An atomic request is refused if any of its objects has a field that would be ignored, even with Settings.StrictQueen.
// A field that is null or empty asks for nothing, and is accepted under any name.

// fieldSet lists the fields that one kind of object accepts.
type fieldSet struct {
	// of names the object in errors.
	of    string
	names []string
	// tolerated are accepted as well, but not suggested: clients send them, and ignoring them loses nothing.
	tolerated []string
	// advice holds the remedies for fields that exist elsewhere.
	advice map[string]string
}

// poppedFields let a client send a popped message back as its ack.
var poppedFields = []string{
	"id", "transactionId", "traceId", "data", "producerSub", "createdAt", "queue", "partitionId", "partition",
	"leaseId", "consumerGroup", "deliveryAttempt", "offset", "key", "headers", "schemaVersion", "wire",
}

// pushItemFields has traceId and producerSub because Queen accepts them on every item.
var pushItemFields = []string{
	"queue", "partition", "payload", "transactionId", "key", "headers", "schemaVersion", "delayMs", "deliverAt",
	"traceId", "producerSub", "payloadBase64", "wire",
}

// The objects of a transaction.
var (
	transactionFields = fieldSet{
		of:     "a transaction",
		names:  []string{"operations", "requiredLeases", "kv", "timers"},
		advice: map[string]string{"positions": "advance a group with ack operations, or move it with a seek"},
	}
	transactionItemFields = fieldSet{of: "a pushed item", names: pushItemFields, tolerated: []string{"data"}}
	flatPushFields        = fieldSet{
		of: "a push operation", names: slices.Concat(pushItemFields, []string{"type", "items"}),
		tolerated: []string{"data"},
	}
	pushOperationFields = fieldSet{
		of: "a push operation with items", names: []string{"type", "items"},
		advice: sameAdvice(pushItemFields, "set it in each item"),
	}
	ackOperationFields = fieldSet{
		of: "an ack operation",
		names: []string{
			"type", "transactionId", "partitionId", "status", "leaseId", "error", "consumerGroup", "sequential",
			"offset", "delayMs", "preferQueueBackoff", "result", "retryLimit",
		},
		tolerated: poppedFields,
	}
)

// The objects of a stream cycle.
var (
	cycleFields = fieldSet{
		of: "a cycle",
		names: []string{
			"query_id", "partition_id", "consumer_group", "state_ops", "push_items", "ack", "release_lease",
		},
	}
	stateOpFields   = fieldSet{of: "a state operation", names: []string{"type", "key", "value"}}
	cycleItemFields = fieldSet{
		of: "an item of a cycle",
		names: []string{
			"queue", "partition", "payload", "transactionId", "key", "headers", "schemaVersion", "traceId",
			"payloadBase64", "wire",
		},
		tolerated: []string{"data", "messageId", "producerSub"},
		advice:    sameAdvice([]string{"delayMs", "deliverAt"}, "send delayed messages in a transaction"),
	}
	cycleAckFields = fieldSet{
		of:        "the ack of a cycle",
		names:     []string{"leaseId", "status", "transactionId", "count"},
		tolerated: slices.Concat(poppedFields, []string{"error"}),
	}
)

// The objects of the other atomic requests.
var (
	batchFields = fieldSet{of: "a batch", names: []string{"operations"}}
	timerFields = fieldSet{
		of: "a timer operation",
		names: []string{
			"op", "queue", "timerKey", "txn", "delayMs", "deliverAt", "payload", "payloadZstd", "payloadBase64", "wire",
			"encrypted", "partition", "key", "headers", "schemaVersion",
		},
	}
	kvFields = map[kv.Kind]*fieldSet{
		kv.Get:        kvFieldsOf("get", "key"),
		kv.GetMany:    kvFieldsOf("getMany", "keys"),
		kv.GetPrefix:  kvFieldsOf("getPrefix", "prefix", "after", "limit", "keysOnly"),
		kv.Put:        kvFieldsOf("put", "key", "value", "expect", "ttlSeconds", "forever", "required"),
		"putIfAbsent": kvFieldsOf("putIfAbsent", "key", "value", "expect", "ttlSeconds", "forever", "required"),
		kv.Delete:     kvFieldsOf("delete", "key", "expect", "required"),
		kv.Incr:       kvFieldsOf("incr", "key", "delta", "min", "max", "ttlSeconds", "forever", "required"),
	}
	ephemeralPushFields    = fieldSet{of: "an ephemeral push", names: []string{"queue", "partition", "messages"}}
	ephemeralMessageFields = fieldSet{
		of: "an ephemeral message", names: []string{"payload"}, tolerated: []string{"id", "attempts"},
		advice: map[string]string{"partition": "set it beside messages"},
	}
	replayFields        = fieldSet{of: "a replay", names: []string{"scope", "queue", "partition", "restart"}}
	messageReplayFields = fieldSet{of: "a replay by transaction ID", names: []string{"scope", "restart"}}
)

// kvFieldsOf tolerates the options that the Go client's WithTTL and OrRollback add to any operation.
func kvFieldsOf(op string, names ...string) *fieldSet {
	return &fieldSet{
		of:        "the operation " + op,
		names:     append([]string{"op", "ns"}, names...),
		tolerated: []string{"ttlSeconds", "forever", "required"},
	}
}

func sameAdvice(names []string, remedy string) map[string]string {
	advice := make(map[string]string, len(names))
	for _, name := range names {
		advice[name] = remedy
	}
	return advice
}

// check returns an error for the first unknown field in alphabetical order. It begins with the field's name.
func (s *fieldSet) check(fields object) error {
	var unknown []string
	for name, value := range fields {
		if !slices.Contains(s.names, name) && !slices.Contains(s.tolerated, name) && !isEmptyValue(value) {
			unknown = append(unknown, name)
		}
	}
	if len(unknown) == 0 {
		return nil
	}

	name := slices.Min(unknown)
	return unknownName(name, "a field of "+s.of, s.remedy(name, "fields"))
}

// isEmptyValue reports whether a valid JSON value is null, "", [] or {}.
func isEmptyValue(raw []byte) bool {
	if isAbsent(raw) || string(raw) == `""` {
		return true
	}

	isContainer := raw[0] == '[' || raw[0] == '{'
	return isContainer && len(bytes.TrimSpace(raw[1:len(raw)-1])) == 0
}

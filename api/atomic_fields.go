package api

import (
	"slices"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/feature/kv"
)

// An atomic request is refused if any of its objects has a field that would be ignored, even with Settings.StrictQueen.
// A field that is null or empty asks for nothing, and is accepted under any name.

// fieldSet lists the fields of an object that a handler checks itself.
type fieldSet web.FieldSet

// pushItemFields has traceId and producerSub because Queen accepts them on every item.
var pushItemFields = []string{
	"queue", "partition", "payload", "transactionId", "key", "headers", "schemaVersion", "delayMs", "deliverAt",
	"traceId", "producerSub", "payloadBase64", "wire",
}

// The objects of a transaction.
var (
	transactionFields = fieldSet{
		Of:     "a transaction",
		Names:  []string{"operations", "requiredLeases", "kv", "timers"},
		Advice: map[string]string{"positions": "advance a group with ack operations, or move it with a seek"},
	}
	transactionItemFields = fieldSet{Of: "a pushed item", Names: pushItemFields, Tolerated: []string{"data"}}
	flatPushFields        = fieldSet{
		Of: "a push operation", Names: slices.Concat(pushItemFields, []string{"type", "items"}),
		Tolerated: []string{"data"},
	}
	pushOperationFields = fieldSet{
		Of: "a push operation with items", Names: []string{"type", "items"},
		Advice: sameAdvice(pushItemFields, "set it in each item"),
	}
	ackOperationFields = fieldSet{
		Of: "an ack operation",
		Names: []string{
			"type", "transactionId", "partitionId", "status", "leaseId", "error", "consumerGroup", "sequential",
			"offset", "delayMs", "preferQueueBackoff", "result", "retryLimit",
		},
		Tolerated: web.PoppedFields,
	}
)

// The objects of a stream cycle.
var (
	cycleFields = fieldSet{
		Of: "a cycle",
		Names: []string{
			"query_id", "partition_id", "consumer_group", "state_ops", "push_items", "ack", "release_lease",
		},
	}
	stateOpFields   = fieldSet{Of: "a state operation", Names: []string{"type", "key", "value"}}
	cycleItemFields = fieldSet{
		Of: "an item of a cycle",
		Names: []string{
			"queue", "partition", "payload", "transactionId", "key", "headers", "schemaVersion", "traceId",
			"payloadBase64", "wire",
		},
		Tolerated: []string{"data", "messageId", "producerSub"},
		Advice:    sameAdvice([]string{"delayMs", "deliverAt"}, "send delayed messages in a transaction"),
	}
	cycleAckFields = fieldSet{
		Of:        "the ack of a cycle",
		Names:     []string{"leaseId", "status", "transactionId", "count"},
		Tolerated: slices.Concat(web.PoppedFields, []string{"error"}),
	}
)

// The objects of the other atomic requests.
var (
	batchFields = fieldSet{Of: "a batch", Names: []string{"operations"}}
	timerFields = fieldSet{
		Of: "a timer operation",
		Names: []string{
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
	ephemeralPushFields    = fieldSet{Of: "an ephemeral push", Names: []string{"queue", "partition", "messages"}}
	ephemeralMessageFields = fieldSet{
		Of: "an ephemeral message", Names: []string{"payload"}, Tolerated: []string{"id", "attempts"},
		Advice: map[string]string{"partition": "set it beside messages"},
	}
	replayFields        = fieldSet{Of: "a replay", Names: []string{"scope", "queue", "partition", "restart"}}
	messageReplayFields = fieldSet{Of: "a replay by transaction ID", Names: []string{"scope", "restart"}}
)

// kvFieldsOf tolerates the options that the Go client's WithTTL and OrRollback add to any operation.
func kvFieldsOf(op string, names ...string) *fieldSet {
	return &fieldSet{
		Of:        "the operation " + op,
		Names:     append([]string{"op", "ns"}, names...),
		Tolerated: []string{"ttlSeconds", "forever", "required"},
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
		if !slices.Contains(s.Names, name) && !slices.Contains(s.Tolerated, name) && !jsonwire.IsEmpty(value) {
			unknown = append(unknown, name)
		}
	}
	if len(unknown) == 0 {
		return nil
	}

	name := slices.Min(unknown)
	return web.UnknownName(name, "a field of "+s.Of, (*web.FieldSet)(s).Remedy(name, "fields"))
}

package conformance

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBinaryPayloadsAreReturnedEverywhere(t *testing.T) {
	t.Parallel()
	headers := list{object{"name": "aA==", "value": "/w=="}, object{"name": "aA==", "value": nil}}
	for name, sent := range map[string]object{
		"bytes": {"payload": object{"base64": "AP8i"}, "wire": object{"encoding": "base64"}},
		"empty": {"payload": "", "wire": object{"encoding": "text"}},
		"null":  {"payload": nil, "wire": object{"encoding": "null", "key": "/wA=", "headers": headers}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, q := plainServer.get(t), unique("binary")
			check := func(got *answer, field string, path ...any) {
				t.Helper()
				require.EqualValues(t, sent["payload"], got.at(t, append(path, field)...))
				require.EqualValues(t, sent["wire"], got.at(t, append(path, "wire")...))
			}

			item := object{"queue": q, "partition": "p", "transactionId": "t"}
			maps.Copy(item, sent)
			require.Equal(t, "queued", s.post(t, "/api/v1/push", object{"items": list{item}}).text(t, 0, "status"))
			popped := pop(t, s, q, "")
			check(popped, "data", "messages", 0)
			fetched := s.post(t, "/api/v1/fetch", object{"entries": list{object{"queue": q, "partition": "p"}}})
			check(fetched, "payload", "entries", 0, "records", 0)
			check(s.get(t, "/api/v1/messages?queue="+q), "data", "messages", 0)
			detail := "/api/v1/messages/" + popped.text(t, "partitionId") + "/t"
			check(s.get(t, detail), "payload")

			s.post(t, "/api/v1/ack", ackOf(popped, t, 0, "dlq"))
			s.post(t, "/api/v1/purge", object{"queue": q})
			check(s.get(t, "/api/v1/dlq?queue="+q), "data", "messages", 0)
			check(s.get(t, detail), "data")
			s.post(t, "/api/v1/dlq/"+letterID(t, s, q)+"/replay", object{"scope": "queue"})
			popped = pop(t, s, q, "")
			check(popped, "data", "messages", 0)

			item["transactionId"] = "u"
			s.post(t, "/api/v1/transaction", object{"operations": list{pushOperation(item)}}).is(t, 200, committedForm)
			acks := list{ackOf(popped, t, 0, "completed")}
			next := s.post(t, "/api/v1/ack/batch", object{"acknowledgments": acks, "pop": object{"queue": q}})
			check(next, "data", "pop", "messages", 0)
		})
	}
}

func TestPayloadBase64InAStreamCycle(t *testing.T) {
	t.Parallel()
	s, q, sink := plainServer.get(t), unique("source"), unique("sink")
	push(t, s, q, "p", "1")
	s.post(t, "/streams/v1/cycle", object{
		"query_id":     register(t, s, unique("query"), q, "h", false).text(t, "query_id"),
		"partition_id": pop(t, s, q, "").text(t, "partitionId"),
		"push_items":   list{object{"queue": sink, "payloadBase64": "MQ=="}},
	}).is(t, 200, cycleForm)

	// These bytes are valid JSON, and are still shown as they were sent.
	require.Equal(t, "MQ==", pop(t, s, sink, "").text(t, "messages", 0, "data", "base64"))
}

func TestAWireKeyRoutesLikeAKey(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("wirekey")
	item := object{"queue": q, "payload": 1, "wire": object{"key": "Zm9vYmFy"}}
	s.post(t, "/api/v1/push", object{"items": list{item}})

	popped := pop(t, s, q, "")
	require.Equal(t, "14", popped.text(t, "partition"))
	require.Equal(t, "foobar", popped.text(t, "messages", 0, "key"))
	require.NotContains(t, popped.at(t, "messages", 0), "wire")
}

func TestInvalidBinaryItemsAreRefused(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("invalid")
	for problem, item := range map[string]object{
		"payloadBase64 must be":     {"payloadBase64": "A"},
		"payloadBase64 and payload": {"payloadBase64": "AA==", "payload": nil},
		"remove wire.encoding":      {"payloadBase64": "AA==", "wire": object{"encoding": "text"}},
		"wire must be":              {"payload": 1, "wire": "text"},
		"unknown member":            {"payload": 1, "wire": object{"colour": 1}},
		"wire.attributes must be":   {"payload": 1, "wire": object{"attributes": 1}},
		"wire.encoding must be":     {"payload": 1, "wire": object{"encoding": "hex"}},
		"needs a string":            {"payload": 1, "wire": object{"encoding": "text"}},
		"control characters":        {"payload": "\x00", "wire": object{"encoding": "text"}},
		"needs the payload null":    {"payload": 1, "wire": object{"encoding": "null"}},
		"of the form":               {"payload": "AA==", "wire": object{"encoding": "base64"}},
		"key and wire.key":          {"payload": 1, "key": "k", "wire": object{"key": "/w=="}},
		"wire.key must be":          {"payload": 1, "wire": object{"key": 1}},
		"wire.headers must be":      {"payload": 1, "wire": object{"headers": object{}}},
		"wire.headers[0]":           {"payload": 1, "wire": object{"headers": list{object{"name": "aA=="}}}},
		"wire.timestamp":            {"payload": 1, "wire": object{"timestamp": 1.5}},
	} {
		item["queue"] = q
		items := list{object{"queue": q, "payload": 1}, item}
		s.post(t, "/api/v1/push", object{"items": items}).refuses(t, 400, "items[1]", problem)
		transaction := object{"operations": list{pushOperation(items...)}}
		s.post(t, "/api/v1/transaction", transaction).refuses(t, 400, "items[1]", problem)
	}
	popsNothing(t, s, q, "")
}

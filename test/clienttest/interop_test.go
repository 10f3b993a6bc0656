package clienttest_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	. "waggle/test/clienttest"
)

const sampleDelayMs = 1_500

func samples() []Message {
	everyByte := make([]byte, 256)
	for i := range everyByte {
		everyByte[i] = byte(i)
	}

	return []Message{
		{ID: "2^53+1", Integer: "9007199254740993"},
		{ID: "-2^63", Integer: "-9223372036854775808"},
		{ID: "2^64-1", Integer: "18446744073709551615"},
		{ID: "10^30+1", Integer: "1000000000000000000000000000001"},
		{ID: "small", Integer: "7"},
		{ID: "fraction", JSON: json.RawMessage(`[0.1,-2.5,true,null,[],{}]`)},
		{ID: "digits as text", JSON: json.RawMessage(`{"9007199254740993":"9007199254740993"}`)},
		{ID: "null", JSON: json.RawMessage(`null`)},
		{ID: "special names", JSON: json.RawMessage(`{"__proto__":{"n":1},"constructor":2,"toJSON":3}`)},
		{ID: "looks binary", JSON: json.RawMessage(`{"base64":"AAEC"}`)},
		{ID: "text ✓", Key: "ключ 🐝", JSON: json.RawMessage(`"\ufeffzażółć 日本語 🐝 \u0000\u2028 \"\\ <&>"`)},
		{ID: "every byte", Bytes: everyByte},
		{ID: "no bytes", Bytes: []byte{}},
		{ID: "bytes that are JSON", Bytes: []byte(`{ "n": 9007199254740993 }`)},
		{ID: "bytes that are text", Bytes: []byte("\ufeffplain text\n")},
		{
			ID: "metadata", Key: "a/b?c", JSON: json.RawMessage(`1`), SchemaVersion: 4_000_000_000,
			Headers: map[string]string{"Trace-ID": "1", "größe": "🐝", "empty": "", "__proto__": "x"},
		},
		{
			ID: "delayed", Key: "later", Integer: "9007199254740993", DelayMs: sampleDelayMs, SchemaVersion: 2,
			Headers: map[string]string{"a": "b"},
		},
		{ID: "delayed bytes", Bytes: everyByte, DelayMs: sampleDelayMs},
	}
}

// Each subject's worker reads what all producers sent, and sends the decoded values on.
func TestEveryWorkerReadsEveryProducer(t *testing.T) {
	scenario(t)
	brokers := startBrokers(t, 2)
	source := newQueue(t, subjects[0], brokers).sibling("samples")

	sent := map[string]Message{}
	sentAfter := map[string]float64{}
	var producers []*process
	for _, s := range subjects {
		producers = append(producers, s.start(t, source.options(nil)))
	}
	for i, s := range subjects {
		producer := producers[i]
		for n, m := range samples() {
			m.ID = s.name + ": " + m.ID
			sent[m.ID] = m
			sentAfter[m.ID] = nowMs()
			producer.do(Command{Send: &m})
			if n == 0 {
				producer.await(1, Sent) // the program's start must not count towards a delay
			}
		}
		producer.await(len(samples()), Sent)
		producer.finish()
	}

	eachQueue(t, brokers, func(t *testing.T, relayed *queue) {
		options := Options{URLs: source.urls, Queue: source.name, RelayTo: relayed.name}
		options.Worker = &Worker{Group: relayed.name}
		worker := relayed.subject.start(t, options)
		worker.await(len(sent), Received)
		worker.stop()

		stored := recordsByID(t, source.on(t).stored())
		copies := recordsByID(t, relayed.stored())
		require.Len(t, stored, len(sent))
		require.Len(t, copies, len(sent))
		require.Len(t, worker.seen(Received), len(sent))

		for _, got := range worker.seen(Received) {
			want := sent[got.ID]
			requirePayload(t, want, stored[got.ID])
			requirePayload(t, want, copies[got.ID])

			require.Equal(t, string(stored[got.ID].Bytes()), string(got.Bytes), got.ID)
			require.Equal(t, want.Bytes != nil, got.Binary, got.ID)
			require.Equal(t, want.Key, got.Key, got.ID)
			require.Equal(t, want.SchemaVersion, got.SchemaVersion, got.ID)
			require.Equal(t, fmt.Sprint(want.Headers), fmt.Sprint(got.Headers), got.ID)

			storedAt := float64(stored[got.ID].CreatedAt.UnixMilli())
			require.GreaterOrEqual(t, storedAt-sentAfter[got.ID], float64(want.DelayMs-1), got.ID)
		}
	})
}

func TestOneTransactionIDFromAllLanguagesIsStoredOnce(t *testing.T) {
	scenario(t)
	brokers := startBrokers(t, 2)
	shared := newQueue(t, subjects[0], brokers).sibling("shared")

	// The lengths cover every remainder of the hash's block size.
	var ids []string
	for _, id := range []string{"a", "ab", "abc", "abcd", "order-1234567", "zażółć", "日本語", "🐝", "ÿÿÿ"} {
		ids = append(ids, id, id+id+"!")
	}

	eachSubject(t, func(t *testing.T, s *subject) {
		producer := s.start(t, shared.options(nil))
		for _, id := range ids {
			producer.do(Command{Send: &Message{ID: id, JSON: json.RawMessage(`1`)}})
		}
		producer.await(len(ids), Sent)
		producer.finish()
	})

	// This also compares a single subject with the Go SDK.
	stream := client.NewStream[int](shared.client, shared.name)
	for _, id := range ids {
		require.NoError(t, stream.Send(t.Context(), 1, client.WithTransactionID(id)))
	}
	require.Len(t, recordsByID(t, shared.stored()), len(ids))
}

func recordsByID(t *testing.T, records []client.Record) map[string]*client.Record {
	t.Helper()
	byID := map[string]*client.Record{}
	for _, record := range records {
		require.Nil(t, byID[record.TransactionID], "%s is stored twice", record.TransactionID)
		byID[record.TransactionID] = &record
	}
	return byID
}

// requirePayload compares bytes exactly, and JSON by value with all digits.
func requirePayload(t *testing.T, want Message, got *client.Record) {
	t.Helper()
	require.NotNil(t, got, want.ID)

	if want.Bytes != nil {
		require.NotNil(t, got.Wire, want.ID)
		require.Equal(t, client.EncodingBase64, got.Wire.Encoding, want.ID)
		require.Equal(t, string(want.Bytes), string(got.Bytes()), want.ID)
		return
	}

	if want.Integer != "" {
		want.JSON = json.RawMessage(`{"n":` + want.Integer + `}`)
	}
	require.Nil(t, got.Wire, want.ID)
	require.Equal(t, decodeExactly(t, want.JSON), decodeExactly(t, got.Data), want.ID)
}

func decodeExactly(t *testing.T, text []byte) (value any) {
	t.Helper()
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	require.NoError(t, decoder.Decode(&value))
	return value
}

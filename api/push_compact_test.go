package api

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/internal/domain/compact"
	"waggle/internal/lib/jsonscan"
)

// bodyRecorder offers the compact encoding and then refuses it, so that the SDK sends a push in both encodings.
type bodyRecorder struct{ compactBody, jsonBody []byte }

func (b *bodyRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	w := httptest.NewRecorder()
	switch {
	case string(body) == `{"items":[]}`:
		w.Header().Set(compact.PushHeader, "1")
		w.Header().Set(delayHeader, "true")
		w.Body.WriteString("[]")
	case r.Header.Get("Content-Type") == compact.PushMediaType:
		b.compactBody = body
		w.WriteHeader(http.StatusBadRequest)
	default:
		b.jsonBody = body
		w.WriteHeader(http.StatusBadRequest)
	}
	return w.Result(), err
}

func encodeBothWays(tb testing.TB, items ...client.Item) (compactBody, jsonBody []byte) {
	recorder := &bodyRecorder{}
	c, err := client.New(client.Config{HTTP: &http.Client{Transport: recorder}})
	require.NoError(tb, err)
	_, err = c.Push(tb.Context(), nil)
	require.NoError(tb, err)

	_, err = c.Push(tb.Context(), items)
	require.NotNil(tb, recorder.compactBody, err)
	require.NotNil(tb, recorder.jsonBody, err)
	return recorder.compactBody, recorder.jsonBody
}

// describeDecoded lists what a decoder has found. Its headers are sorted, because the SDK sends them in any order.
func describeDecoded(d *pushDecoder, items []broker.PushItem) (lines []string) {
	for _, item := range items {
		var headers []string
		for name, value := range item.Metadata.Headers() {
			headers = append(headers, fmt.Sprintf("%q=%q", name, value))
		}
		slices.Sort(headers)

		key, hasKey := item.Metadata.Key()
		lines = append(lines, fmt.Sprintf("%q %q %q %v %v %q %v %v %d %s %q",
			item.Queue, item.Partition, item.TransactionID, item.HasTransactionID, item.ByKey, key, hasKey, headers,
			item.Metadata.SchemaVersion(), appendWire(nil, item.Metadata), item.Payload))
	}
	for i, push := range d.delayed.pushes {
		if !push.At.IsZero() {
			push.Delay = 0 // it depends on the clock
		}
		lines = append(lines, fmt.Sprint(d.delayed.indexes[i], push.Delay, push.At))
	}
	return lines
}

func anyOf[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }

func randomClientItem(random *rand.Rand) client.Item {
	text := func() string { return anyOf(random, "", "a", `é "\`, strings.Repeat("x", 200)) }
	raw := func() []byte { return anyOf(random, nil, []byte{}, []byte("a"), []byte{0xff, 0, '"'}) }

	item := client.Item{Queue: text(), Partition: text(), TransactionID: text(), Key: text()}
	item.SchemaVersion = anyOf(random, 0, 1, random.Uint32())
	item.Headers = anyOf(random, nil, map[string]string{text(): text(), "other": text()})
	item.Delay = anyOf(random, 0, 0, 0, 0, 1500*time.Microsecond, -time.Second)
	item.DeliverAt = anyOf(random, time.Time{}, time.Time{}, time.Time{}, time.Now().Add(time.Hour))

	wire := &client.Wire{Key: anyOf(random, nil, nil, raw()), Timestamp: anyOf(random, nil, new(-random.Int64()))}
	for range random.IntN(3) {
		wire.Headers = append(wire.Headers, client.WireHeader{Name: raw(), Value: raw()})
	}

	attributes := &client.WireAttributes{TraceHeader: text(), DeadLetterSource: text()}
	for i := range random.IntN(3) {
		attributes.Message = append(attributes.Message, client.WireAttribute{
			Name: fmt.Sprint(text(), i), Type: anyOf(random, "Binary", "Binary.gif", "String"),
			Value: append(raw(), '1'),
		})
	}
	wire.Attributes = anyOf(random, nil, attributes)

	switch random.IntN(6) {
	case 0:
		item.Bytes = raw()
	case 1:
		item.Bytes, wire.Encoding, item.Wire = []byte(text()), client.EncodingText, wire
	case 2:
		item.Payload, wire.Encoding, item.Wire = []byte(`{"base64":"/wA="}`), client.EncodingBase64, wire
	case 3:
		wire.Encoding, item.Wire = client.EncodingNull, wire
	default:
		item.Payload = []byte(anyOf(random, "null", " {\"a\": [1]}\n", `"é"`))
		item.Wire = anyOf(random, nil, wire)
	}
	return item
}

func TestCompactAndJSONPushesDecodeAlike(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	accepted := 0
	for range 600 {
		compactBody, jsonBody := encodeBothWays(t, randomClientItem(random), randomClientItem(random))
		fromJSON, fromCompact := takePushDecoder(), takePushDecoder()
		want, wantErr := fromJSON.decode(jsonBody)
		got, err := fromCompact.decodeCompact(compactBody)
		if wantErr != nil {
			require.EqualError(t, err, wantErr.Error(), "%s", jsonBody)
			continue
		}

		accepted++
		require.NoError(t, err, "%s", jsonBody)
		require.Equal(t, describeDecoded(fromJSON, want), describeDecoded(fromCompact, got), "%s", jsonBody)

		_, err = takePushDecoder().decodeCompact(compactBody[:random.IntN(len(compactBody))])
		require.Error(t, err, "a truncated request")
	}
	require.Greater(t, accepted, 100)
}

func TestACompactPushHasTheLimitsOfJSON(t *testing.T) {
	t.Parallel()
	headers := func(count int) map[string]string {
		all := map[string]string{}
		for i := range count {
			all[fmt.Sprint(i)] = ""
		}
		return all
	}
	long := func(size int) string { return strings.Repeat("x", size) }

	// Each function returns an item at the limit for 0, and beyond it for 1.
	limits := map[string]func(over int) client.Item{
		"queue":         func(over int) client.Item { return client.Item{Queue: long(maxName + over)} },
		"partition":     func(over int) client.Item { return client.Item{Partition: long(maxName + over)} },
		"transactionId": func(over int) client.Item { return client.Item{TransactionID: long(65535 + over)} },
		"control":       func(over int) client.Item { return client.Item{Queue: string(rune(' ' - over))} },
		"key":           func(over int) client.Item { return client.Item{Key: long(maxKeyBytes + over)} },
		"64 entries":    func(over int) client.Item { return client.Item{Headers: headers(maxHeaders + over)} },
		"16384 bytes": func(over int) client.Item {
			return client.Item{Headers: map[string]string{"": long(maxHeaderBytes + over)}}
		},
		"wire.headers": func(over int) client.Item {
			return client.Item{Wire: &client.Wire{Headers: make([]client.WireHeader, 1<<16+over)}}
		},
		"10 entries": func(over int) client.Item {
			attributes := &client.WireAttributes{}
			for name := range headers(10 + over) {
				attribute := client.WireAttribute{Name: name, Type: "Number", Value: []byte("1")}
				attributes.Message = append(attributes.Message, attribute)
			}
			return client.Item{Wire: &client.Wire{Attributes: attributes}}
		},
		"deadLetterSource": func(over int) client.Item {
			attributes := &client.WireAttributes{DeadLetterSource: long(maxName + over)}
			return client.Item{Wire: &client.Wire{Attributes: attributes}}
		},
		"too deep": func(over int) client.Item {
			depth := jsonscan.MaxDepth + over
			return client.Item{Payload: []byte(strings.Repeat("[", depth) + strings.Repeat("]", depth))}
		},
		"90 days": func(over int) client.Item {
			return client.Item{Queue: "q", Delay: timerHorizon + time.Duration(over)}
		},
	}
	for text, item := range limits {
		for over := range 2 {
			compactBody, jsonBody := encodeBothWays(t, item(over))
			_, jsonErr := takePushDecoder().decode(jsonBody)
			_, err := takePushDecoder().decodeCompact(compactBody)
			if over == 0 {
				require.NoError(t, jsonErr, text)
				require.NoError(t, err, text)
				continue
			}
			require.ErrorContains(t, jsonErr, text)
			require.ErrorContains(t, err, text)
		}
	}
}

// malformedCompactPushes maps bodies that the SDK never sends to their refusals.
var malformedCompactPushes = map[string]string{
	"":                               "begins with the byte 1",
	`{"items":[]}`:                   "begins with the byte 1",
	"\x01":                           "truncated",
	"\x01\xff\xff\x7f":               "200000",
	"\x01\x01\x00\x01q\x011x":        "follow the last item",
	"\x01\x01\x80\x02\x01q\x011":     "unknown flags 0x100",
	"\x01\x01\x00\x01q\x01x":         "expected a value",
	"\x01\x01\x00\x01q\x03\"\xff\"":  "invalid UTF-8",
	"\x01\x01\x00\x01\xff\x011":      "queue is not valid UTF-8",
	"\x01\x01\x04\x01q\x01\xff\x011": "must be valid UTF-8",
	"\x01\x01\x08\x01q\x02\x01a\x00\x01a\x00":    "twice",
	"\x01\x01\x08\x01q\xff\x7f":                  "64 entries",
	"\x01\x01\x10\x01q\x00\x011":                 "schemaVersion",
	"\x01\x01\x20\x01q\x20\x011":                 "unknown flag or encoding",
	"\x01\x01\x20\x01q\x10\xff\x7f":              "at most 10 entries",
	"\x01\x01\x20\x01q\x10\x01\x01n":             "truncated",
	"\x01\x01\x20\x01q\x10\x00\x01\xff\x00\x011": "traceHeader must be",
	"\x01\x01\x20\x01q\x01\x04\x011":             "unknown flag or encoding",
	"\x01\x01\x20\x01q\x01\x01\x01\x00":          `the encoding "text"`,
	"\x01\x01\x20\x01q\x01\x03\x011":             `the encoding "null"`,
	"\x01\x01\x80\x01\x01q\x01\xff\x011":         "RFC 3339",
}

func TestAMalformedCompactPushIsRefused(t *testing.T) {
	t.Parallel()
	for body, text := range malformedCompactPushes {
		_, err := takePushDecoder().decodeCompact([]byte(body))
		require.ErrorContains(t, err, text, "%q", body)
	}
}

// FuzzCompactPush checks that an accepted item can be shown as JSON, and that a JSON push of that is accepted, too.
func FuzzCompactPush(f *testing.F) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 20 {
		body, _ := encodeBothWays(f, randomClientItem(random))
		f.Add(body)
	}
	for body := range malformedCompactPushes {
		f.Add([]byte(body))
	}

	f.Fuzz(func(t *testing.T, body []byte) {
		d := takePushDecoder()
		defer d.release()
		items, _ := d.decodeCompact(body)

		for _, item := range items {
			shown := appendMetadata([]byte(`{"items":[{"queue":"q"`), item.Metadata)
			shown = appendData(append(shown, `,"payload":`...), item.Metadata, item.Payload)
			again, err := takePushDecoder().decode(append(shown, "}]}"...))
			require.NoError(t, err, "%s", shown)
			require.True(t, bytes.Equal(item.Payload, again[0].Payload), "%s", shown)
		}
	})
}

package worker_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
	"waggle/engine"
	"waggle/engine/enginetest"
	"waggle/internal/domain/compact"
)

// sample is a message with the JSON and the bytes that readers must see.
type sample struct {
	item  client.Item
	data  string
	bytes []byte
	wire  *client.Wire
}

func samples() []sample {
	full := &client.Wire{
		Encoding: client.EncodingBase64, Key: []byte{0xff, 0}, Timestamp: new(int64(-5)),
		Headers:    []client.WireHeader{{Name: []byte("a"), Value: []byte{}}, {Name: []byte("a")}},
		Attributes: &client.WireAttributes{TraceHeader: "Root=1", DeadLetterSource: "orders"},
	}
	binary := &client.Wire{Encoding: client.EncodingBase64}
	text := &client.Wire{Encoding: client.EncodingText}
	null := &client.Wire{Encoding: client.EncodingNull}
	stamped := &client.Wire{Timestamp: new(int64(7))}
	typed := &client.Wire{Attributes: &client.WireAttributes{Message: []client.WireAttribute{
		{Name: "n", Type: "Number.int", Value: []byte("7")}, {Name: "b", Type: "Binary", Value: []byte{0xff, 0}},
	}}}

	return []sample{
		{client.Item{Bytes: []byte{0, 0xff}, Wire: full}, `{"base64":"AP8="}`, []byte{0, 0xff}, full},
		{client.Item{Bytes: []byte{}}, `{"base64":""}`, []byte{}, binary},
		{client.Item{Bytes: []byte("a \"b\"\n"), Wire: text}, `"a \"b\"\n"`, []byte("a \"b\"\n"), text},
		{client.Item{Wire: null}, `null`, nil, null},
		{client.Item{Payload: []byte(`{"a": 1}`), Wire: stamped}, `{"a": 1}`, []byte(`{"a": 1}`), stamped},
		{client.Item{Payload: []byte(`2`), Wire: typed}, `2`, []byte(`2`), typed},
		{client.Item{Payload: []byte(`{"base64":"AA=="}`)}, `{"base64":"AA=="}`, []byte(`{"base64":"AA=="}`), nil},
	}
}

func (s sample) check(t require.TestingT, data, bytes []byte, wire *client.Wire) {
	require.Equal(t, s.data, string(data))
	require.Equal(t, s.bytes, bytes)
	require.Equal(t, s.wire, wire)
}

func TestBinaryPayloads(t *testing.T) {
	t.Parallel()
	b := enginetest.New(t, func(c *engine.Config) { c.Listen = "127.0.0.1:0" })
	remote, err := client.New(client.Config{URLs: []string{b.URL()}})
	require.NoError(t, err)
	t.Cleanup(remote.Close)

	cases := map[string]func(*fixture){
		"copies": everyCopyKeepsBytesAndWire, "set aside": setAsideKeepsBytesAndWire,
		"codec": codecsRoundTrip, "wire key": aWireKeyStaysInOrder,
	}
	var running sync.WaitGroup
	for transport, c := range map[string]*client.Client{"http": remote, "embedded": b.Client()} {
		for name, test := range cases {
			running.Go(func() {
				t.Run(transport+"/"+name, func(t *testing.T) { test(newFixture(t, c)) })
			})
		}
	}
	running.Wait()

	t.Run("a client of version 1 gets JSON", func(t *testing.T) {
		_, err := remote.Push(t.Context(), []client.Item{{Queue: "v1", Bytes: []byte{0, 0xff}}})
		require.NoError(t, err)

		request, err := http.NewRequestWithContext(t.Context(), "GET", b.URL()+"/api/v1/pop/queue/v1?wait=true", nil)
		require.NoError(t, err)
		request.Header.Set("Accept", compact.MediaType+", application/json")
		request.Close = true
		response, err := http.DefaultClient.Do(request)
		require.NoError(t, err)
		defer func() { _ = response.Body.Close() }()

		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		require.Equal(t, compact.MediaType, response.Header.Get("Content-Type"))
		require.Contains(t, string(body), "\x00\x11"+`{"base64":"AP8="}`)
	})
}

func (f *fixture) pushSamples() {
	var items []client.Item
	for i, s := range samples() {
		s.item.Queue, s.item.Partition, s.item.SchemaVersion = f.Name(), "p", uint32(i+1)
		items = append(items, s.item)
	}
	_, err := f.client.Push(f.Context(), items)
	require.NoError(f, err)
}

// popSamples completes all samples of a queue.
func (f *fixture) popSamples(request client.PopRequest) (messages []client.Message) {
	request.Mode, request.Wait, request.Partitions = "all", true, -1
	for len(messages) < len(samples()) {
		got, err := f.client.Pop(f.Context(), request)
		require.NoError(f, err)
		require.NotNil(f, got, request.Queue)
		_, err = f.client.AckBatch(f.Context(), request.Group, got.Completed())
		require.NoError(f, err)
		messages = append(messages, got.Messages...)
	}
	return messages
}

func everyCopyKeepsBytesAndWire(f *fixture) {
	ctx := f.Context()
	f.pushSamples()

	fetched, err := f.client.Fetch(ctx, f.Name(), "p", 0)
	require.NoError(f, err)
	require.Len(f, fetched.Records, len(samples()))
	for i, r := range fetched.Records {
		samples()[i].check(f, r.Data, r.Bytes(), r.Wire)
		_, err := f.client.Push(ctx, []client.Item{r.Item(f.Name() + ".fetched")})
		require.NoError(f, err)
	}

	raw := f.popSamples(client.PopRequest{Queue: f.Name(), Group: "raw", Compact: true, RawOnly: true})
	require.Nil(f, raw[0].Data, "nothing was encoded as base64")
	for i, m := range raw {
		delayed := m.Item(f.Name() + ".delayed")
		delayed.Delay = time.Millisecond
		_, err := f.client.Push(ctx, []client.Item{delayed, m.Item(f.Name() + ".pushed")})
		require.NoError(f, err)

		_, err = f.client.Transact(ctx, client.Transaction{
			Push:   []client.Item{m.Item(f.Name() + ".transacted")},
			Timers: []client.TimerOp{client.TimerAfter("t", time.Hour, m.Item(f.Name()))},
		})
		require.NoError(f, err)

		timer, err := f.client.Timer(ctx, f.Name(), "t")
		require.NoError(f, err)
		samples()[i].check(f, timer.Payload, timer.Bytes(), timer.Wire)
	}

	for _, suffix := range []string{"", ".fetched", ".pushed", ".transacted", ".delayed"} {
		for _, isCompact := range []bool{false, true} {
			request := client.PopRequest{Queue: f.Name() + suffix, Group: fmt.Sprint(isCompact), Compact: isCompact}
			for _, m := range f.popSamples(request) {
				samples()[m.SchemaVersion-1].check(f, m.Data, m.Bytes(), m.Wire)
			}
		}
	}
}

func setAsideKeepsBytesAndWire(f *fixture) {
	f.pushSamples()
	f.config.SetAside = 1
	fail := func(context.Context, worker.Message[[]byte]) error { return errFailed }
	f.start(f.Context(), worker.HandleWithCodec(client.BytesCodec{}, fail).OtherVersions())

	require.EventuallyWithT(f, func(t *assert.CollectT) {
		letters, err := f.client.DeadLetters(f.Context(), client.DeadLetterQuery{Queue: f.config.RetryQueue()})
		require.NoError(t, err)
		require.Len(t, letters, len(samples()))
		for _, m := range letters {
			samples()[m.SchemaVersion-1].check(t, m.Data, m.Bytes(), m.Wire)
		}
	}, time.Minute, 50*time.Millisecond)
}

// oneByte encodes zero as no bytes.
type oneByte struct{}

func (oneByte) Encode(value int) ([]byte, error) {
	if value == 0 {
		return nil, nil
	}
	return []byte{byte(value)}, nil
}

func (oneByte) Decode(data []byte, value *int) error {
	switch {
	case data == nil || len(data) > 1:
		return errors.New("unexpected payload " + string(data))
	case len(data) == 1:
		*value = int(data[0])
	}
	return nil
}

func codecsRoundTrip(f *fixture) {
	f.send(4711)
	f.stream = client.NewStreamWithCodec(f.client, f.Name(), oneByte{}, client.WithKey("k"))
	f.send(0, 255)

	f.config.Middleware = []worker.Middleware{func(next worker.Func) worker.Func {
		return func(ctx context.Context, messages []client.Message) error {
			f.events <- string(messages[0].Data)
			return next(ctx, messages)
		}
	}}
	f.start(f.Context(), worker.HandleWithCodec(oneByte{}, func(_ context.Context, m message) error {
		f.events <- fmt.Sprint(m.Value)
		return nil
	}))
	f.expect(`4711 {"base64":""} 0 {"base64":"/w=="} 255`)

	f.expectDead(f.Name(), "4711")
	letters, err := f.client.DeadLetters(f.Context(), client.DeadLetterQuery{Queue: f.Name()})
	require.NoError(f, err)
	require.Contains(f, letters[0].Error, "oneByte")
	require.NotContains(f, letters[0].Error, "4711")
}

// Some messages fail once. Later ones must wait for them, also those that the same lease holds.
func aWireKeyStaysInOrder(f *fixture) {
	var items []client.Item
	for value := range 40 {
		items = append(items, client.Item{Payload: fmt.Append(nil, value), Wire: &client.Wire{Key: []byte{0xff}}})
	}
	require.NoError(f, f.stream.SendItems(f.Context(), items...))

	f.config.Delivery = worker.PerKey
	f.start(f.Context(), worker.Handle(func(_ context.Context, m message) error {
		if m.Value%10 == 5 && m.DeliveryAttempt == 1 {
			return errFailed
		}
		f.events <- fmt.Sprint(m.Value)
		return nil
	}))
	for value := range items {
		f.expect(fmt.Sprint(value))
	}
}

package queuecopy_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/engine"
)

var binaryKey = []byte{0xff, 0}

func (p pair) pushBinary(side *engine.Engine) {
	headers := []client.WireHeader{{Name: []byte("h")}, {Name: []byte("h"), Value: []byte{0xfe}}}
	attributes := &client.WireAttributes{
		Message:     []client.WireAttribute{{Name: "b", Type: "Binary", Value: []byte{0xfe}}},
		TraceHeader: "Root=1", DeadLetterSource: "orders",
	}
	items := []client.Item{
		{Bytes: []byte{0, 0xff}, Wire: &client.Wire{Headers: headers, Timestamp: new(int64(1234567))}},
		{Bytes: []byte(" text\n"), Wire: &client.Wire{Encoding: client.EncodingText}},
		{Bytes: []byte{}, Wire: &client.Wire{}},
		{Wire: &client.Wire{Encoding: client.EncodingNull}},
		{Payload: []byte(`{"base64": "AA=="}`), Wire: &client.Wire{Attributes: attributes}},
	}
	for i := range items {
		items[i].Queue, items[i].Wire.Key = p.queue, binaryKey
	}

	_, err := side.Client().Push(p.Context(), items)
	require.NoError(p, err)
}

// onlyPartition returns the messages of a queue that has one partition.
func (p pair) onlyPartition(side *engine.Engine) (items []client.Item) {
	ranges, _, err := side.Client().ChangedPartitions(p.Context(), p.queue, time.Time{})
	require.NoError(p, err)
	require.Len(p, ranges, 1)

	page, err := side.Client().Fetch(p.Context(), p.queue, ranges[0].Name, 0)
	require.NoError(p, err)
	for _, record := range page.Records {
		items = append(items, record.Item(p.queue))
	}
	return items
}

func TestCopyOfBinaryMessages(t *testing.T) {
	t.Parallel()
	source, target := openEngine(t), openEngine(t)

	t.Run("bytes, wire and routing are kept", func(t *testing.T) {
		p := pair{t, source, target, "kept"}
		p.pushBinary(source)
		require.EqualValues(t, 5, p.complete(p.newCopy()).Verified)
		require.Equal(t, p.onlyPartition(source), p.onlyPartition(target))
		require.Equal(t, "orders", p.onlyPartition(target)[4].Wire.Attributes.DeadLetterSource)

		p.pushBinary(target)
		require.Len(t, p.onlyPartition(target), 10, "later messages of the key join the copied ones")
	})

	t.Run("the order of headers and an empty key are kept", func(t *testing.T) {
		p := pair{t, source, target, "ordered"}
		wire := &client.Wire{Key: []byte{}, Timestamp: new(int64(1))}
		for _, name := range "qwertzuiopasdfghjkl" {
			wire.Headers = append(wire.Headers, client.WireHeader{Name: []byte(string(name)), Value: []byte{}})
		}
		_, err := source.Client().Transact(t.Context(), client.Transaction{
			Push: []client.Item{{Queue: p.queue, Partition: "p", Wire: wire}},
		})
		require.NoError(t, err)
		p.complete(p.newCopy())

		page, err := target.Client().Fetch(t.Context(), p.queue, "p", 0)
		require.NoError(t, err)
		require.Empty(t, page.Records[0].Wire.Headers, "the map shows all of them")
		require.Equal(t, wire.Headers, page.Records[0].ExactHeaders())
		require.Equal(t, []byte{}, page.Records[0].ExactKey())
		require.Equal(t, []byte{}, page.Records[0].Item("q").Wire.Key)
	})

	t.Run("a changed timestamp is found", func(t *testing.T) {
		p := pair{t, source, target, "changed"}
		p.pushBinary(source)
		q := p.interceptedCopy(func(body []byte) []byte {
			return bytes.ReplaceAll(body, []byte(":1234567"), []byte(":7654321"))
		})
		require.NoError(t, q.Pass(t.Context()))

		_, err := q.Finish(t.Context())
		require.ErrorContains(t, err, "differs from target offset")
	})

	t.Run("a changed attribute is found", func(t *testing.T) {
		p := pair{t, source, target, "attribute"}
		p.pushBinary(source)
		q := p.interceptedCopy(func(body []byte) []byte {
			return bytes.ReplaceAll(body, []byte(`"Binary"`), []byte(`"Binary.changed"`))
		})
		require.NoError(t, q.Pass(t.Context()))

		_, err := q.Finish(t.Context())
		require.ErrorContains(t, err, "differs from target offset")
	})
}

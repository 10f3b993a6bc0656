package pushitem_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/pushitem"
	"waggle/internal/lib/jsonscan"
)

// check puts a valid item first, whose metadata must not count against the second.
func check(item client.Item) error {
	_, err := pushitem.Convert([]client.Item{{Key: "k", Headers: map[string]string{"first": "v"}}, item})
	return err
}

// text returns n bytes, mostly in characters of two bytes.
func text(n int) string { return strings.Repeat("é", n/2) + strings.Repeat("x", n%2) }

func withHeaders(n int) client.Item {
	item := client.Item{Headers: map[string]string{}}
	for i := range n {
		item.Headers[fmt.Sprint(i)] = ""
	}
	return item
}

func withHeaderBytes(n int) client.Item {
	return client.Item{Headers: map[string]string{"a": text(100), "b": text(n - 102)}}
}

func withDepth(n int) client.Item {
	return client.Item{Payload: []byte(strings.Repeat("[", n) + strings.Repeat("]", n))}
}

func TestEachLimitHoldsAtItsBoundary(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		want  string
		limit int
		item  func(n int) client.Item
	}{
		{"queue is longer", 1024, func(n int) client.Item { return client.Item{Queue: text(n)} }},
		{"partition is longer", 1024, func(n int) client.Item { return client.Item{Partition: text(n)} }},
		{"transactionId must", 65535, func(n int) client.Item { return client.Item{TransactionID: text(n)} }},
		{"key must", 1024, func(n int) client.Item { return client.Item{Key: text(n)} }},
		{"64 entries", 64, withHeaders},
		{"16384 bytes", 16384, withHeaderBytes},
		{"nested too deep", 512, withDepth},
	} {
		require.NoError(t, check(row.item(row.limit)), row.want)
		require.ErrorContains(t, check(row.item(row.limit+1)), row.want)
	}
}

func TestInvalidTextIsRefused(t *testing.T) {
	t.Parallel()
	const notUTF8 = "must be valid UTF-8"
	for _, row := range []struct {
		item client.Item
		want string
	}{
		{client.Item{Queue: "\x1f"}, "queue contains a control character"},
		{client.Item{Partition: "p\x00"}, "partition contains a control character"},
		{client.Item{TransactionID: "\x1f"}, "without control characters"},
		{client.Item{Queue: "\xff"}, "queue is not valid UTF-8"},
		{client.Item{Partition: "\xff"}, "partition is not valid UTF-8"},
		{client.Item{TransactionID: "\xff"}, notUTF8},
		{client.Item{Key: "\xff"}, notUTF8},
		{client.Item{Headers: map[string]string{"\xff": "v"}}, notUTF8},
		{client.Item{Headers: map[string]string{"h": "\xff"}}, notUTF8},
	} {
		require.ErrorContains(t, check(row.item), row.want, "%+v", row.item)
	}

	require.ErrorAs(t, check(client.Item{Payload: []byte{}}), new(*jsonscan.Error))
	require.NoError(t, check(client.Item{Queue: " \x7f", TransactionID: " ", Key: "\n"}))
}

func TestConvertAppliesDefaultsAndKeepsMetadataApart(t *testing.T) {
	t.Parallel()
	items, err := pushitem.Convert([]client.Item{
		{Queue: "q", Key: "a", Headers: map[string]string{"h": "v"}, SchemaVersion: 2},
		{Queue: "q", Key: "b", Partition: "p", TransactionID: "t", Payload: []byte(" 1 ")},
		{Queue: "q"},
	})
	require.NoError(t, err)

	keyed, pinned, plain := items[0], items[1], items[2]
	require.True(t, keyed.ByKey)
	require.EqualValues(t, 2, keyed.Metadata.SchemaVersion())

	key, _ := pinned.Metadata.Key()
	require.Equal(t, "b", string(key))
	require.False(t, pinned.ByKey)
	require.True(t, pinned.HasTransactionID)
	require.Equal(t, " 1 ", string(pinned.Payload))

	require.Equal(t, broker.DefaultPartition, plain.Partition)
	require.Equal(t, "null", string(plain.Payload))
	require.False(t, plain.ByKey || plain.HasTransactionID)
	require.Empty(t, plain.Metadata)
}

package pushitem_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/feature/pushitem"
	"waggle/internal/domain/payload"
)

func checkStored(metadata segment.Metadata, stored string) error {
	return pushitem.Check(&broker.PushItem{Queue: "q", Metadata: metadata, Payload: []byte(stored)})
}

func TestAMarkedPayloadMustFitItsEncoding(t *testing.T) {
	t.Parallel()
	var none segment.Metadata
	require.NoError(t, checkStored(none.WithEncoding(payload.Base64), "\xff\x00"))
	require.NoError(t, checkStored(none.WithEncoding(payload.Text), "a\nb"))
	require.NoError(t, checkStored(none.WithEncoding(payload.Null), ""))

	require.ErrorContains(t, checkStored(none.WithEncoding(payload.Text), "\xff"), `use "base64"`)
	require.ErrorContains(t, checkStored(none.WithEncoding(payload.Null), "null"), `use "base64"`)
	require.Error(t, checkStored(none.WithTimestamp(1), "not JSON"))
}

func TestWireLimitsHoldAtTheirBoundaries(t *testing.T) {
	t.Parallel()
	var none segment.Metadata
	for extra := range 2 {
		many := slices.Repeat([]segment.Header{{Name: []byte{}}}, pushitem.MaxWireHeaders+extra)
		large := []segment.Header{{Name: []byte("h"), Value: make([]byte, pushitem.MaxWireHeaderBytes-1+extra)}}
		for name, metadata := range map[string]segment.Metadata{
			"key":          none.WithRawKey(make([]byte, pushitem.MaxWireKey+extra)),
			"header count": none.WithWireHeaders(many),
			"header bytes": none.WithWireHeaders(large),
		} {
			require.Equal(t, extra == 0, checkStored(metadata, "1") == nil, name)
		}
	}

	both := none.WithKey([]byte("k")).WithRawKey([]byte{0xff})
	require.ErrorContains(t, checkStored(both, "1"), "both set")
}

package segment_test

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker/segment"
)

func bodyWith(records ...segment.Record) []byte {
	var b segment.Builder
	for i := range records {
		b.AppendEncoded(segment.AppendRecord(nil, &records[i]), segment.Hash{})
	}
	return new(segment.Packer).Body(&b, segment.WithMetadata)
}

func TestMetadataRoundTrips(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	text := func() []byte { return bytes.Repeat([]byte{byte(random.Int())}, random.IntN(300)) }
	for range 200 {
		key, version, payload := text(), random.Uint32(), text()
		metadata := segment.Metadata{200, 1, 'x'}.WithKey(key).WithSchemaVersion(version) // begins with an unknown tag
		var headers, gotHeaders [][]byte
		for range random.IntN(5) {
			name, value := text(), text()
			metadata, headers = metadata.WithHeader(name, value), append(headers, name, value)
		}
		decoded, err := segment.Decode(segment.WithMetadata, 2, bodyWith(segment.Record{Removed: true}, segment.Record{Metadata: metadata, Payload: payload}))
		require.NoError(t, err)
		require.True(t, decoded.Removed(0))
		got := decoded.Record(1)
		require.Equal(t, segment.Record{Metadata: metadata, Payload: payload}, got)
		gotKey, present := got.Metadata.Key()
		require.True(t, present)
		require.Equal(t, key, gotKey)
		require.Equal(t, version, got.Metadata.SchemaVersion())
		for name, value := range got.Metadata.Headers() {
			gotHeaders = append(gotHeaders, name, value)
		}
		require.Equal(t, headers, gotHeaders)
	}
}

func TestStoredFormOfMetadata(t *testing.T) {
	t.Parallel()
	metadata := segment.Metadata(nil).WithKey([]byte("k")).WithHeader([]byte("a"), []byte("b")).WithSchemaVersion(7)
	const content = "\x0b" + "\x01\x01k" + "\x02\x03\x01ab" + "\x03\x01\x07" + "1"
	require.Equal(t, "\x00\x10\x0d"+content+"\x20\x00", string(bodyWith(segment.Record{Metadata: metadata, Payload: []byte("1")}, segment.Record{Removed: true})))
	require.Equal(t, "\x00\x00\x011", string(bodyWith(segment.Record{Payload: []byte("1")})), "no overhead without metadata")
	letter, err := segment.EncodeLetter(metadata, []byte("1"), nil)
	require.NoError(t, err)
	require.Equal(t, "\x00"+content, string(letter))
}

func TestReformatNeverDropsMetadata(t *testing.T) {
	t.Parallel()
	for _, record := range []segment.Record{{Metadata: segment.Metadata(nil).WithKey(nil)}, {Removed: true}} {
		_, err := segment.Reformat(segment.WithMetadata, segment.Indexed, 2, bodyWith(segment.Record{}, record))
		require.ErrorIs(t, err, segment.ErrMetadataLoss)
	}
}

func FuzzMetadata(f *testing.F) {
	f.Add([]byte("\x03\x01\x01k1"))
	f.Add([]byte("\x03\x02\x01\x09"))
	f.Add([]byte("\x7f"))
	f.Fuzz(func(t *testing.T, content []byte) {
		raw := segment.AppendRecord([]byte{0}, &segment.Record{Payload: content})
		raw[1] = 0x10 // the metadata flag
		decoded, err := segment.Decode(segment.WithMetadata, 1, raw)
		metadata, payload, letterErr := segment.DecodeLetter(append([]byte{0}, content...), nil)
		require.Equal(t, err == nil, letterErr == nil)
		if err == nil {
			require.Equal(t, segment.Record{Metadata: metadata, Payload: payload}, decoded.Record(0))
		}
	})
}

package segment

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/payload"
)

// randomField is empty, short text that tends to repeat, binary, or text around the limits of HTTP.
func randomField(random *rand.Rand) []byte {
	switch random.IntN(8) {
	case 0:
		return []byte{}
	case 1:
		return []byte{0xff, byte(random.Int())}
	case 2:
		return bytes.Repeat([]byte("x"), maxTextKey+random.IntN(2))
	case 3:
		return bytes.Repeat([]byte("x"), random.IntN(maxTextHeaderBytes))
	default:
		return []byte{'a' + byte(random.IntN(26)), 'a' + byte(random.IntN(26))}
	}
}

func randomHeaders(random *rand.Rand) []Header {
	var headers []Header
	for range random.IntN([]int{3, 3, 300}[random.IntN(3)]) {
		header := Header{Name: randomField(random)}
		if random.IntN(8) > 0 {
			header.Value = randomField(random)
		}
		headers = append(headers, header)
	}
	return headers
}

func rawHeaders(m Metadata) []Header {
	var headers []Header
	for name, value := range m.RawHeaders() {
		headers = append(headers, Header{name, value})
	}
	return headers
}

// requireText checks that the key and headers which HTTP shows meet its rules.
func requireText(t *testing.T, m Metadata) {
	key, _ := m.Key()
	require.True(t, utf8.Valid(key) && len(key) <= maxTextKey)

	names, size := map[string]bool{}, 0
	for name, value := range m.Headers() {
		require.True(t, utf8.Valid(name) && utf8.Valid(value) && !names[string(name)])
		names[string(name)] = true
		size += len(name) + len(value)
	}
	require.LessOrEqual(t, len(names), maxTextHeaders)
	require.LessOrEqual(t, size, maxTextHeaderBytes)
}

func TestWireMembersRoundTrip(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(3, 5))
	for range 100 {
		key, headers, millis := randomField(random), randomHeaders(random), int64(random.Uint64())
		encoding := Encoding(random.IntN(4))
		sent := Metadata(nil).WithRawKey(key).WithRawHeaders(headers).WithEncoding(encoding).WithTimestamp(millis)
		attributes := randomAttributes(random)
		sent = sent.WithAttributes(attributes)

		record, _, err := readRecord(AppendRecord(nil, &Record{Metadata: sent, Payload: key}))
		require.NoError(t, err)
		m := record.Metadata
		require.NoError(t, m.check())
		require.Equal(t, key, record.Payload)

		gotKey, hasKey := m.RawKey()
		require.True(t, hasKey)
		require.Equal(t, key, gotKey)
		require.Equal(t, headers, rawHeaders(m))
		require.Equal(t, encoding, m.Encoding())
		require.Equal(t, encoding != payload.Plain, m.Format() == WithBinary)
		gotMillis, hasTimestamp := m.Timestamp()
		require.True(t, hasTimestamp && m.HasWire())
		require.Equal(t, millis, gotMillis)
		require.Equal(t, attributes, m.Attributes())
		requireText(t, m)
	}
}

func TestTextNeedsNoWireMembers(t *testing.T) {
	t.Parallel()
	name := []byte("h")
	m := Metadata(nil).WithRawKey([]byte("k")).WithRawHeaders([]Header{{name, []byte{}}}).WithEncoding(payload.Plain)
	require.Equal(t, Metadata(nil).WithKey([]byte("k")).WithHeader(name, nil), m)
	require.False(t, m.HasWire())
}

func TestTextHeadersKeepTheLastValue(t *testing.T) {
	t.Parallel()
	name := []byte("h")
	m := Metadata(nil).WithRawHeaders([]Header{{name, []byte("1")}, {name, []byte("2")}, {name, nil}})

	var shown []string
	for name, value := range m.Headers() {
		shown = append(shown, string(name)+"="+string(value))
	}
	require.Equal(t, []string{"h=2"}, shown)
}

func TestReformatKeepsBinaryPayloadsInFormat4(t *testing.T) {
	t.Parallel()
	bodies := func(metadata Metadata) [][]byte {
		var b Builder
		b.AppendEncoded(AppendRecord(nil, &Record{Payload: []byte("1")}), Hash{})
		b.AppendEncoded(AppendRecord(nil, &Record{Payload: []byte("2"), Metadata: metadata}), Hash{})
		sealed, err := new(Packer).Sealed(&b, glass{})
		require.NoError(t, err)
		return [][]byte{sealed, new(Packer).Body(&b, WithBinary)}
	}

	for _, body := range bodies(Metadata(nil).WithEncoding(payload.Base64)) {
		for format := Format; format < WithBinary; format++ {
			_, err := Reformat(WithBinary, format, 2, body)
			require.ErrorIs(t, err, ErrBinaryLoss)
		}
		_, err := Reformat(WithBinary, WithBinary, 2, body)
		require.NoError(t, err)
	}

	others := Metadata(nil).WithRawKey([]byte{0xff}).WithTimestamp(1).WithAttributes(sampleAttributes)
	for _, body := range bodies(others) {
		lowered, err := Reformat(WithBinary, WithMetadata, 2, body)
		require.NoError(t, err)
		records, err := Open(WithMetadata, 2, lowered, glass{})
		require.NoError(t, err)
		require.Equal(t, others, records.Record(1).Metadata)
	}
}

// decodeLetterOf030 is DecodeLetter as release 0.3.0 has it.
func decodeLetterOf030(stored []byte, opener Opener) (err error) {
	content, marked := bytes.CutPrefix(stored, []byte{0})
	if opener != nil {
		content, err = OpenPayload(content, opener)
	}
	if err != nil || !marked {
		return err
	}

	_, _, err = splitMetadata(content)
	return err
}

func TestABinaryLetterIsUnreadableOnlyForEarlierReleases(t *testing.T) {
	t.Parallel()
	ciphers := []struct {
		sealer Sealer
		opener Opener
	}{{}, {glass{}, glass{}}}
	for _, cipher := range ciphers {
		for _, sent := range [][]byte{{}, {0}, {encodingSealed}, []byte(binaryLetterMark), []byte("1")} {
			for _, encoding := range []Encoding{payload.Plain, payload.Base64} {
				metadata := Metadata(nil).WithTimestamp(1).WithEncoding(encoding)
				stored, err := EncodeLetter(metadata, sent, cipher.sealer)
				require.NoError(t, err)
				require.Equal(t, encoding == payload.Plain, decodeLetterOf030(stored, cipher.opener) == nil)

				gotMetadata, got, err := DecodeLetter(stored, cipher.opener)
				require.NoError(t, err)
				require.Equal(t, metadata, gotMetadata)
				require.Equal(t, sent, got)
			}
		}
	}
}

// FuzzWire reads any bytes as metadata. What it finds must survive being written again.
func FuzzWire(f *testing.F) {
	headers := []Header{{[]byte("a"), nil}, {[]byte("a"), []byte{0xff}}}
	f.Add([]byte(Metadata(nil).WithRawKey([]byte{0xff}).WithRawHeaders(headers).WithEncoding(1).WithTimestamp(-1)))
	f.Add([]byte{tagWireHeaders, 3, 0, 0xff, 0x7f})
	f.Add([]byte{tagEncoding, 0, tagTimestamp, 1, 0x80, tagWireKey, 9})
	f.Add([]byte(Metadata(nil).WithAttributes(sampleAttributes).WithKey([]byte("k"))))
	f.Add([]byte{tagAttributes, 7, 9, 0, tagMessageAttribute, 1, 5, tagTraceHeader, 9})
	f.Fuzz(func(t *testing.T, data []byte) {
		m := Metadata(data)
		key, _ := m.RawKey()
		millis, _ := m.Timestamp()
		require.True(t, m.HasWire() || m.Format() < WithBinary)

		again := Metadata(nil).WithRawKey(key).WithRawHeaders(rawHeaders(m))
		again = again.WithEncoding(m.Encoding()).WithTimestamp(millis).WithAttributes(m.Attributes())
		require.NoError(t, again.check())
		require.Equal(t, m.Attributes(), again.Attributes())
		require.True(t, m.HasWire() || m.Attributes().IsZero())
		require.Zero(t, m.WithoutAttributes().Attributes())
		require.Equal(t, rawHeaders(m), rawHeaders(m.WithoutAttributes()))
		require.Equal(t, rawHeaders(m), rawHeaders(again))
		require.Equal(t, m.Encoding(), again.Encoding())
		gotKey, _ := again.RawKey()
		require.Equal(t, string(key), string(gotKey))
		requireText(t, again)
	})
}

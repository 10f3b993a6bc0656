package objectref_test

import (
	"encoding/hex"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/objectref"
)

func TestTheStoredFormIsFixed(t *testing.T) {
	t.Parallel()
	reference := objectref.To("a/b", 258, 3, []byte("123456789")) // the check value of CRC-32C is e3069283
	want := "04 03 31 00000009 00000102 e3069283 00000102 0000010b 612f62"
	require.Equal(t, strings.ReplaceAll(want, " ", ""), hex.EncodeToString(reference.Encode()))
}

func TestReferencesRoundTripAndMatchOnlyTheirBody(t *testing.T) {
	t.Parallel()
	source := rand.NewChaCha8([32]byte{1})
	random := rand.New(source)
	for range 500 {
		body := make([]byte, 1+random.IntN(500))
		_, _ = source.Read(body)
		body[0] %= objectref.Encoding
		want := objectref.To(strings.Repeat("n", 1+random.IntN(200)), random.Int64N(1<<24), 4, body)
		want.RunStart = random.Int64N(want.Position + 1)
		want.RunEnd += random.Int64N(1 << 24)

		stored := want.Encode()
		got, err := objectref.Parse(stored)
		require.NoError(t, err)
		require.Equal(t, want, got)
		require.Equal(t, len(body), objectref.BodySize(stored))
		require.Equal(t, len(body), objectref.BodySize(body))

		require.True(t, got.Matches(body))
		require.False(t, got.Matches(body[1:]))
		body[random.IntN(len(body))] ^= 1 << random.IntN(8)
		require.False(t, got.Matches(body))
	}
}

func TestMalformedReferencesAreRefused(t *testing.T) {
	t.Parallel()
	for name, reference := range map[string]objectref.Reference{
		"no name":        {Length: 1, RunEnd: 1},
		"long name":      {Object: strings.Repeat("n", 255), Length: 1, RunEnd: 1},
		"empty":          {Object: "n"},
		"huge":           {Object: "n", Length: 1 << 31, RunEnd: 1 << 31},
		"beyond its run": {Object: "n", Length: 2, RunEnd: 1},
		"nested":         {Object: "n", Length: 1, RunEnd: 1, Encoding: objectref.Encoding},
	} {
		_, err := objectref.Parse(reference.Encode())
		require.ErrorIs(t, err, objectref.ErrMalformed, name)
	}
}

func FuzzParse(f *testing.F) {
	seed := objectref.To("a/b", 7, 4, []byte{0, 1})
	f.Add(seed.Encode())
	f.Add([]byte{objectref.Encoding})
	f.Fuzz(func(t *testing.T, stored []byte) {
		require.GreaterOrEqual(t, objectref.BodySize(stored), 0)
		if reference, err := objectref.Parse(stored); err == nil {
			require.Equal(t, stored, reference.Encode())
		}
	})
}

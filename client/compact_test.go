package client

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/lib/compact"
)

func compactPop(text string, version uint32) []byte {
	id := make([]byte, 16)
	field := compact.AppendField(nil, text)
	return slices.Concat(id, field, []byte{1}, field, field, id, []byte{1}, id, field, field, field, compact.AppendNumber([]byte{5, 2}, version), field, []byte{1}, field, field, []byte{0}, field)
}

func TestCompactPopIsReadWholeOrNotAtAll(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for range 200 {
		text, version := strings.Repeat("\x01é", random.IntN(100)), random.Uint32()
		body := compactPop(text, version)
		got, err := readCompactPop(body)
		require.NoError(t, err)
		m := got.Messages[0]
		require.Equal(t, strings.Repeat(text, 4), m.Key+m.Headers[text]+string(m.Data)+m.Partition)
		require.Equal(t, version, m.SchemaVersion)
		got, err = readCompactPop(body[:random.IntN(len(body))])
		require.True(t, err != nil || len(got.Messages) == 0)
	}
}

func FuzzCompactPop(f *testing.F) {
	f.Add(compactPop("a", 1))
	f.Fuzz(func(t *testing.T, body []byte) {
		got, _ := readCompactPop(body)
		require.LessOrEqual(t, len(got.Messages), 1+len(body)/minCompactMessage)
	})
}

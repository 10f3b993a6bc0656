package client

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/compact"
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

// compactPopV2 has one message, whose attempt is 2.
func compactPopV2(results string, delivery DeliveryMode, offset int64) []byte {
	const firstMessage = 40 // where it starts in compactPop("a", 1)

	lease := compactPop("a", 1)
	lease = slices.Insert(lease, len(lease)-2, 0) // an empty wire block before the payload
	if delivery != "" {
		lease = slices.Insert(lease, firstMessage, compact.AppendNumber(nil, offset)...)
	}
	return slices.Concat(compact.AppendField(nil, results), compact.AppendField(nil, string(delivery)), lease)
}

func TestCompactPopV2IsReadWholeOrNotAtAll(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(2, 0))
	for range 50 {
		results, offset := strings.Repeat("r", random.IntN(200)), random.Int64()>>random.IntN(64)
		body := compactPopV2(results, PerKey, offset)

		got, gotResults, err := readCompactPopV2(body, false)
		require.NoError(t, err)
		require.Equal(t, results, string(gotResults))
		require.Equal(t, PerKey, got.Delivery)
		require.Equal(t, offset, got.Messages[0].Offset)
		require.Equal(t, 2, got.Messages[0].DeliveryAttempt)

		for size := range len(body) {
			got, _, err := readCompactPopV2(body[:size], false)
			require.True(t, err != nil || len(got.Messages) == 0)
		}
	}
}

func FuzzCompactPopV2(f *testing.F) {
	f.Add(compactPopV2("[]", "", 0))
	f.Add(compactPopV2("", PerMessage, 300))
	f.Fuzz(func(t *testing.T, body []byte) {
		got, _, _ := readCompactPopV2(body, len(body)%2 == 0)
		require.LessOrEqual(t, len(got.Messages), 1+len(body)/minCompactMessage)
	})
}

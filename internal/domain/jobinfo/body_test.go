package jobinfo_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/jobinfo"
)

func TestEachMemberReadsItsOwnValue(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		members := int64(random.Uint64())
		errorText := strings.Repeat("e", random.IntN(2))
		longest := 1 + 200*random.IntN(2)
		var offsets []int64
		var values []string
		for bit := range int64(jobinfo.RowSpan) {
			if members&(1<<bit) != 0 {
				offsets = append(offsets, 3*jobinfo.RowSpan+bit)
				values = append(values, strings.Repeat("v", random.IntN(longest)))
			}
		}

		body := jobinfo.EncodeBody(errorText, values)
		for i, offset := range offsets {
			text, value, err := jobinfo.DecodeBody(body, members, offset)
			require.NoError(t, err)
			require.Equal(t, [2]string{errorText, values[i]}, [2]string{text, value})
		}
	}
}

func TestTheStoredFormDoesNotChange(t *testing.T) {
	require.Equal(t, "\x02no\x00\x017", string(jobinfo.EncodeBody("no", []string{"", "7"})))
	_, _, err := jobinfo.DecodeBody([]byte("\x02no\x00\x01"), 3, 1)
	require.Error(t, err)
}

func FuzzDecodeBody(f *testing.F) {
	f.Add(jobinfo.EncodeBody("no", []string{"", "7"}), int64(3), uint16(1))
	f.Fuzz(func(t *testing.T, body []byte, members int64, offset uint16) {
		text, value, _ := jobinfo.DecodeBody(body, members, int64(offset))
		require.LessOrEqual(t, len(text)+len(value), len(body))
	})
}

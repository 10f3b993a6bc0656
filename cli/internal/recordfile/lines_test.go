package recordfile

import (
	"bufio"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestLineReader(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		limit := rapid.IntRange(1, 200_000).Draw(t, "limit")
		lengths := rapid.SliceOfN(rapid.IntRange(0, 300_000), 0, 5).Draw(t, "lengths")
		var input strings.Builder
		for i, n := range lengths {
			input.WriteString(strings.Repeat("1", n))
			if i < len(lengths)-1 || rapid.Bool().Draw(t, "ends") || n == 0 {
				input.WriteByte('\n')
			}
		}
		r := lineReader{in: bufio.NewReader(strings.NewReader(input.String())), max: limit}
		for i, n := range lengths {
			record, err := r.next()
			require.NoError(t, err)
			require.Equal(t, int64(i+1), record.Number)
			if n > limit {
				require.ErrorContains(t, record.Refused, "--max-line")
				continue
			}
			require.Len(t, record.Text, n)
		}
		_, err := r.next()
		require.ErrorIs(t, err, io.EOF)
	})
}

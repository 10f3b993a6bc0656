package recordfile

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRawInputIsOneBoundedRecord(t *testing.T) {
	t.Parallel()
	for input, fits := range map[string]bool{"": true, "\ufeff\n": true, "\x1f\x8b\x08\x00": true, "12345": false} {
		records, err := Open(strings.NewReader(input), Options{Format: Raw, MaxRecord: 4})
		require.NoError(t, err)

		record, err := records.Next()
		require.NoError(t, err)
		if fits {
			require.Equal(t, Record{Number: 1, Text: []byte(input)}, record)
		} else {
			require.ErrorContains(t, record.Refused, "longer than --max-line 4")
		}

		_, err = records.Next()
		require.ErrorIs(t, err, io.EOF)
	}
}

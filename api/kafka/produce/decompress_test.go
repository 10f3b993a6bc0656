package produce

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAStreamIsRefusedAndNotCutAtTheLimit(t *testing.T) {
	t.Parallel()
	stream := bytes.NewReader(make([]byte, MaxPlainBytes+2))

	_, err := readBounded(stream, nil)
	require.ErrorIs(t, err, errTooLarge)
	require.Equal(t, 1, stream.Len(), "reading stops after the first byte over the limit")
}

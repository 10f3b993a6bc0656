package segment

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/objectref"
)

func TestAReferenceIsNeverDecoded(t *testing.T) {
	t.Parallel()
	for _, encoding := range []byte{encodingPlain, encodingZstd, encodingSealed, encodingBlocks} {
		reference := objectref.To("object", 0, WithBinary, []byte{encoding, 0, 0})
		stored := reference.Encode()
		require.Equal(t, encoding == encodingSealed, IsSealed(stored))

		_, err := Decode(objectref.Format, 1, stored)
		require.ErrorIs(t, err, errReference)
		_, err = Open(objectref.Format, 1, stored, nil)
		require.ErrorIs(t, err, errReference)
		_, err = OpenOne(objectref.Format, 1, stored, 0, nil)
		require.ErrorIs(t, err, errReference)
		_, err = Reformat(objectref.Format, WithBinary, 1, stored)
		require.ErrorIs(t, err, errReference)
	}
}

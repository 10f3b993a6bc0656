package textfile_test

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"waggle/internal/lib/textfile"
)

func TestByteOrderMarks(t *testing.T) {
	t.Parallel()
	for input, want := range map[string]string{
		"": "", "é": "é", "\xef\xbb": "\xef\xbb", "\ufeffé": "é", "\xff\xfe\xe9\x00": "é", "\xfe\xff\x00\xe9": "é",
		"\xff\xfe\x00\x00\xe9\x00\x00\x00": "é", "\x00\x00\xfe\xff\x00\x00\x00\xe9": "é",
	} {
		decoded, err := textfile.Decode([]byte(input))
		require.NoError(t, err)
		require.Equal(t, want, string(decoded))
		read, err := io.ReadAll(textfile.NewReader(iotest.OneByteReader(strings.NewReader(input))))
		require.NoError(t, err)
		require.Equal(t, want, string(read))
	}
}

func TestReadFileIsBounded(t *testing.T) {
	t.Parallel()
	_, err := textfile.ReadFile("/dev/zero")
	require.ErrorContains(t, err, "larger than 1 MiB")
}

package topicname_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/api/kafka/topicname"
)

func TestOnlyKafkasCharactersAreValid(t *testing.T) {
	t.Parallel()
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	for c := range 256 {
		name := string([]byte{'a', byte(c)})
		require.Equal(t, strings.IndexByte(allowed, byte(c)) >= 0, topicname.Valid(name), "%q", name)
	}
}

func TestReservedAndLongNamesAreInvalid(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"", ".", "..", strings.Repeat("a", 250)} {
		require.False(t, topicname.Valid(name), "%q", name)
	}
	for _, name := range []string{"...", strings.Repeat("a", 249)} {
		require.True(t, topicname.Valid(name), "%q", name)
	}
}

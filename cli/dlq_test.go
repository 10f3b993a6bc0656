package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
)

func TestDeadLettersAreListedWithoutStackTraces(t *testing.T) {
	t.Parallel()
	var listed strings.Builder
	writeDeadLetters(&listed, []client.DeadLetterMessage{{Error: "panic: \x1b[2J\ngoroutine 7 [running]:"}})
	require.True(t, strings.HasSuffix(listed.String(), `  panic: \u001b[2J`+"\n"), listed.String())
}

package cli

import (
	"encoding/json"
	"math/rand"
	"net/http"
	"strings"
	"testing"
	"testing/quick"

	"waggle/cli/internal/show"

	"github.com/stretchr/testify/require"
)

const (
	rawControls     = "a\x1b[2J\nrow\t\r\u009b\u202e"
	escapedControls = `a\u001b[2J\nrow\t\r\u009b\u202e`
)

func TestCommandsEscapeUserText(t *testing.T) {
	t.Parallel()
	for command, response := range map[string]string{
		"dlq list":         `{"messages":[{"transactionId":"TEXT"}]}`,
		"dlq list --json":  `{"messages":[{"errorMessage":"TEXT"}]}`,
		"dlq replay 1":     `{"success":true,"queue":"TEXT"}`,
		"group list":       `[{"name":"TEXT"}]`,
		"queue list":       `{"queues":[{"id":"i","name":"TEXT"}]}`,
		"queue describe q": `{"partitions":[{"name":"TEXT"}]}`,
		"why q":            `{"queue":"TEXT","subscription":{}}`,
	} {
		f := answering(t, http.StatusOK, strings.ReplaceAll(response, "TEXT", escapedControls))
		withNothingPaused(f)
		got := run(t, "", append(strings.Fields(command), "--url", f.URL)...)
		requireCode(t, ExitDone, got)
		require.Contains(t, got.stdout, escapedControls, command)
		require.NotContains(t, got.stdout, "\nrow", command)
	}
	got := run(t, "", "seek", rawControls, "--to", "end", "--url", answering(t, http.StatusOK, `{}`).URL)
	require.Equal(t, "moved __QUEUE_MODE__ on "+escapedControls+" in 0 partitions\n", got.stdout)
	got = run(t, "", "dlq", "list", "--url", answering(t, http.StatusBadRequest, `{"error":"a\u001b[2J\u202e"}`).URL)
	require.Contains(t, got.stderr, `a\u001b[2J\u202e`)
}

func escapesSafely(text string) bool {
	var encoded strings.Builder
	w := escapingWriter{&encoded}
	var decoded string
	return writeJSON(w, text, "") == nil && json.Unmarshal([]byte(encoded.String()), &decoded) == nil &&
		decoded == string([]rune(text)) &&
		!strings.ContainsFunc(show.EscapeValue(text)+show.ShellWord(text), show.ControlsTerminal)
}

func TestEscapePreservesJSONValues(t *testing.T) {
	t.Parallel()
	property := func(data []byte) bool { return escapesSafely(string(data)) }
	require.NoError(t, quick.Check(property, &quick.Config{Rand: rand.New(rand.NewSource(1))}))
}

func FuzzEscape(f *testing.F) {
	f.Add(rawControls)
	f.Fuzz(func(t *testing.T, text string) { require.True(t, escapesSafely(text)) })
}

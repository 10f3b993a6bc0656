package yamlfile_test

import (
	"bytes"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"

	"waggle/internal/lib/yamlfile"
)

// mistakes are texts of one or two lines, whose last line is wrong.
var mistakes = map[string]struct{ text, remedy string }{
	"Latin-1":            {"name: caf\xe9 au lait", "save the file as UTF-8"},
	"a code fence":       {"```yaml", "remove the Markdown code fences"},
	"a variable in [ ]":  {"urls: [${URL}]", "${VARIABLE} needs quotes"},
	"a path in { }":      {"key: {path: $.items[0]}", "a path with brackets needs quotes"},
	"a tab":              {"queues:\n\tname: a", "indent with spaces, not tabs"},
	"a reserved start":   {"schedule: @daily", "quote a value that begins with @"},
	"a Windows path":     {`file: "C:\queues"`, "put a value with backslashes in single quotes"},
	"a colon in a value": {"note: see: this", "quote a value that contains a colon and a space"},
	"a deeper key":       {"name: a\n  size: 1", "check this line's indentation"},
	"an alias":           {"password: *secret", "quote a value that begins with *"},
	"an open quote":      {`name: "a`, "close the quote that opens on this line"},
}

func TestASyntaxErrorNamesItsLineAndRemedy(t *testing.T) {
	for name, mistake := range mistakes {
		t.Run(name, func(t *testing.T) {
			for _, newline := range []string{"\n", "\r\n", "\r"} {
				text := "first: 1\nsecond: 2\n" + mistake.text + "\nlast: 3\n"
				text = strings.ReplaceAll(text, "\n", newline)

				_, err := yamlfile.Documents([]byte(text))
				require.NotNil(t, err, "%q", text)
				require.Equal(t, 3+strings.Count(mistake.text, "\n"), err.Line, "%q", text)
				require.Contains(t, err.Cause, mistake.remedy, "%q", text)
			}
		})
	}
}

func TestAPasswordThatLooksLikeAnAliasIsNotRepeated(t *testing.T) {
	_, err := yamlfile.Documents([]byte("password: *hunter2\n"))
	require.NotNil(t, err)
	require.NotContains(t, err.Error(), "hunter2")
}

func TestEmptyDocumentsAreLeftOut(t *testing.T) {
	documents, err := yamlfile.Documents([]byte("---\n# a comment\n---\na: 1\n---\n---\nb: 2\n"))
	require.Nil(t, err)
	require.Len(t, documents, 2)
	require.Equal(t, 4, documents[0].Line)
	require.Equal(t, 7, documents[1].Line)
}

func FuzzDocuments(f *testing.F) {
	for _, mistake := range mistakes {
		f.Add([]byte(mistake.text))
	}

	f.Fuzz(func(t *testing.T, text []byte) {
		documents, err := yamlfile.Documents(text)
		if err == nil {
			return
		}

		lineEnds := bytes.Count(text, []byte("\n")) + bytes.Count(text, []byte("\r"))
		require.Empty(t, documents)
		require.Positive(t, err.Line)
		require.LessOrEqual(t, err.Line, lineEnds+1)
		require.False(t, strings.ContainsFunc(err.Error(), unicode.IsControl), "%q", err.Error())
	})
}

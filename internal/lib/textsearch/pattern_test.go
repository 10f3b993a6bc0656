package textsearch

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestJSONIsFoundInAnyLayout(t *testing.T) {
	t.Parallel()
	const plain = `{"note":"other","id":12,"list":[1,2],"text":"a,b  c","word":"xy"}`
	const escaped = `{"city":"Z\u00fcrich \u0026 \ud83d\ude00","say":"\"hi\"\nC:\\new"}`

	for _, c := range []struct {
		document, sought string
		want             bool
	}{
		{plain, ``, true},
		{plain, `"note": "other"`, true},
		{plain, `ote": "oth`, true},
		{plain, `  "id": 12,   "list": [     1,     2   ], `, true},
		{plain, `a,b c`, true},
		{plain, `"note": "\u006fther"`, true},
		{plain, `"id": 1`, true},
		{plain, `"id": 1 `, false},
		{plain, `1 2`, false},
		{plain, `x y`, false},
		{plain, `a, b`, false},
		{plain, `"note": "Other"`, false},
		{plain, `"note": " other"`, false},
		{plain, "\xff", false},
		{`{"a":1}`, " ", false},
		{`{ "a" : 1 }`, `{"a":1}`, true},
		{escaped, `"city": "Zürich & 😀"`, true},
		{escaped, `"city": "Z\u00fcrich \u00`, true},
		{escaped, `de00", "say": "\"`, true},
		{escaped, "\"hi\"\nC:\\new", true},
		{escaped, `"city": "Zurich`, false},
	} {
		assert.Equal(t, c.want, New([]byte(c.sought)).InJSON([]byte(c.document)), "%q in %s", c.sought, c.document)
	}
}

func TestTextIsFoundAsItIsShown(t *testing.T) {
	t.Parallel()
	text := []byte("failed:\r\n\tat main  \x1b[0m C:\\new")
	for sought, want := range map[string]bool{
		"": true, "failed: at main ": true, `failed:\r\n\tat`: true, `\u001b[0m`: true, `C:\new`: true,
		"failed:at": false, `main\n`: false, "Failed": false, " failed": true, "new\t": true, "\n\n": false,
	} {
		assert.Equal(t, want, New([]byte(sought)).InText(text), "%q", sought)
	}
	assert.False(t, New([]byte("failed: at")).InBytes(text))
}

func randomString(random *rand.Rand) string {
	pieces := []string{"a", "b", " ", "  ", `"`, `\`, "\n", ",", ":", "{", "]", "é", "&", "😀", "u00e9"}
	var text strings.Builder
	for range random.IntN(6) {
		text.WriteString(pieces[random.IntN(len(pieces))])
	}
	return text.String()
}

func randomValue(random *rand.Rand, depth int) any {
	switch kind := random.IntN(4); {
	case depth > 0 && kind == 0:
		return []any{randomValue(random, depth-1), randomValue(random, depth-1), []any{}}
	case depth > 0 && kind == 1:
		return map[string]any{randomString(random): randomValue(random, depth-1), "k": nil}
	case kind == 2:
		return random.IntN(200)
	}
	return randomString(random)
}

func randomPart(random *rand.Rand, text []byte) []byte {
	from := random.IntN(len(text) + 1)
	return text[from : from+random.IntN(len(text)-from+1)]
}

// requireShownPartIsFound searches for a part of an indented document, as it is pasted into a field of one line.
func requireShownPartIsFound(t *testing.T, random *rand.Rand, document []byte) {
	var shown bytes.Buffer
	require.NoError(t, json.Indent(&shown, document, "", "  "))

	part := bytes.ReplaceAll(randomPart(random, shown.Bytes()), []byte("\n"), []byte(" "))
	if len(bytes.TrimSpace(part)) > 0 {
		require.True(t, New(part).InJSON(document), "%q in %s", part, document)
	}
}

func TestEveryPartOfAShownDocumentIsFound(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		value := randomString(random)
		document, err := json.Marshal([]any{randomValue(random, 3), value})
		require.NoError(t, err)

		requireShownPartIsFound(t, random, document)
		part := randomPart(random, []byte(value))
		require.True(t, New(part).InJSON(document), "%q in %s", part, document)
	}
}

func TestSpacesDoNotJoinOrSplitWords(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(3, 4))
	word := func() string {
		letters := make([]byte, 1+random.IntN(6))
		for i := range letters {
			letters[i] = "ab ,"[random.IntN(4)]
		}
		return string(appendFolded(nil, letters))
	}

	for range 20_000 {
		value, sought := word(), word()
		found := New([]byte(sought)).InJSON([]byte(`"` + value + `"`))
		require.Equal(t, strings.Contains(value, sought), found, "%q in %q", sought, value)
	}
}

func FuzzPattern(f *testing.F) {
	f.Add([]byte(`{"a":["\ud83d\ude00\"",1]}`), []byte(`"a": [ "\ud83d`), uint64(1))
	f.Fuzz(func(t *testing.T, document, sought []byte, seed uint64) {
		pattern := New(sought)
		inJSON, inText := pattern.InJSON(document), pattern.InText(document)
		require.True(t, inJSON && inText || !bytes.Contains(document, sought))

		if json.Valid(document) && utf8.Valid(document) {
			requireShownPartIsFound(t, rand.New(rand.NewPCG(seed, 0)), document)
		}
	})
}

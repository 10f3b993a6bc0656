package connector

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// requireSameAsDecoded compares paths over a body's bytes with the library's result for the decoded body.
func requireSameAsDecoded(t *testing.T, body []byte) (matches int) {
	var decoded any
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.UseNumber()
	_ = decoder.Decode(&decoded) // an invalid body leaves nil

	for _, text := range []string{"$", "$.a", "$.b", "$.a.b", "$[0]", "$[1].a", "$[-1]", "$[-3]", "$.a[-2]", "$['']"} {
		var path Path
		require.NoError(t, path.UnmarshalText([]byte(text)))

		want := ""
		for _, value := range path.path.Select(decoded) {
			switch value := value.(type) {
			case string:
				want = value
			case json.Number:
				want = value.String()
			}
		}
		require.Equal(t, want, path.Text(DocumentOf(body)), "%s of %q", text, body)
		if want != "" {
			matches++
		}
	}
	return matches
}

func randomDocument(random *rand.Rand, depth int) string {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	space := func() string { return pick("", "", " ", "\n\t") }
	if depth == 0 || random.IntN(4) == 0 {
		return pick(`-1.50e3`, `7`, `null`, `true`, `""`, `"x\\"`, `"\"],:}"`, `"\ud800é"`, "\"\xff\"")
	}

	brackets := pick("[]", "{}")
	children := make([]string, random.IntN(4))
	for i := range children {
		if brackets == "{}" {
			children[i] = space() + pick(`"a"`, `"b"`, `"\u0061"`, `""`, "\"\xff\"") + space() + ":"
		}
		children[i] += space() + randomDocument(random, depth-1) + space()
	}
	return brackets[:1] + strings.Join(children, ",") + space() + brackets[1:]
}

func TestPathsSelectWhatTheyWouldInADecodedBody(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	matches := 0
	for range 1000 {
		body := []byte(" " + randomDocument(random, 3) + "\n")
		matches += requireSameAsDecoded(t, body)
		requireSameAsDecoded(t, body[:random.IntN(len(body))])
		requireSameAsDecoded(t, append(body, `{"a":"second line"}`...))
	}
	require.Greater(t, matches, 300)
}

func FuzzPathText(f *testing.F) {
	f.Add([]byte(`{"a":{"b":"\""},"b":[1, 2],"b":3}`))
	f.Fuzz(func(t *testing.T, body []byte) { requireSameAsDecoded(t, body) })
}

func TestAPathDoesNotDecodeTheBody(t *testing.T) {
	var path Path
	require.NoError(t, path.UnmarshalText([]byte("$.id")))
	body := []byte(`{` + strings.Repeat(`"other":{"a":0},`, 10_000) + `"id":7}`)

	allocations := testing.AllocsPerRun(1, func() { require.Equal(t, "7", path.Text(DocumentOf(body))) })
	require.Less(t, allocations, 1000.0)
}

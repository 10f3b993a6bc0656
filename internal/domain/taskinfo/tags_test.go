package taskinfo

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func numberedTags(count int) string {
	members := make([]string, count)
	for i := range members {
		members[i] = `"` + strconv.Itoa(i) + `":""`
	}
	return "{" + strings.Join(members, ",") + "}"
}

func TestTagsAreEncodedCompactlyAndInOrder(t *testing.T) {
	header, err := EncodeTags(map[string]string{"b": "<é\u2028>", "a": `"\`})
	require.NoError(t, err)
	require.Equal(t, `{"a":"\"\\","b":"<é`+"\u2028"+`>"}`, header) //nolint:testifylint // the bytes matter

	_, err = EncodeTags(map[string]string{"a": strings.Repeat(`"`, MaxTagBytes/2)})
	require.ErrorContains(t, err, "1024 bytes")
}

func TestTheLimitsOfTags(t *testing.T) {
	longest := `{"a":"` + strings.Repeat("x", MaxTagBytes-8) + `"}`
	for _, header := range []string{"", "{}", longest, numberedTags(MaxTags), `{ "b": "=", "a": "\u00e9" }`} {
		_, err := ParseTags(header)
		require.NoError(t, err, header)
	}

	for _, header := range []string{
		longest + " ", numberedTags(MaxTags + 1), "null", "[]", `"a"`, "{", "{}{}", `{"a":1}`, `{"a":null}`,
		`{"a":"1","a":"2"}`, `{"":"1"}`, `{"a=b":"1"}`, `{"a\n":"1"}`, `{"a":"\u001b"}`, `{"a":"\u0085"}`,
		`{"a":"\ud800"}`, "{\"a\":\"\xff\"}",
	} {
		_, err := ParseTags(header)
		require.ErrorContains(t, err, "tag", header)
	}
}

func TestRandomTagsSurviveTheirHeader(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	alphabet := []rune(`ab"\{}:, é€😀`)
	text := func() string {
		runes := make([]rune, 1+random.IntN(6))
		for i := range runes {
			runes[i] = alphabet[random.IntN(len(alphabet))]
		}
		return string(runes)
	}

	for range 1000 {
		tags := map[string]string{}
		for range random.IntN(MaxTags + 1) {
			tags[text()] = text()
		}
		header, err := EncodeTags(tags)
		require.NoError(t, err)
		parsed, err := ParseTags(header)
		require.NoError(t, err)
		require.Equal(t, tags, parsed)
	}
}

func FuzzParseTags(f *testing.F) {
	f.Add(`{"b":"\u00e9\\","a":""}`)
	f.Fuzz(func(t *testing.T, header string) {
		tags, err := ParseTags(header)
		if err != nil {
			return
		}
		encoded, err := EncodeTags(tags)
		require.NoError(t, err)
		again, err := ParseTags(encoded)
		require.NoError(t, err)
		require.Equal(t, tags, again)
	})
}

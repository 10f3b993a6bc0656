package connector

import (
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func split(t testing.TB, path, body string) ([]string, error) {
	var p SplitPath
	require.NoError(t, p.UnmarshalText([]byte(path)))

	elements, err := p.Split([]byte(body))
	var texts []string
	for _, element := range elements {
		texts = append(texts, string(element))
	}
	return texts, err
}

func TestSplitKeepsBytesAndOrder(t *testing.T) {
	for _, test := range []struct {
		path, body string
		want       []string
	}{
		{
			`$[*]`, ` [ {"b": 1.0, "a":"\u00e9"} , 12345678901234567890123,null ] `,
			[]string{`{"b": 1.0, "a":"\u00e9"}`, `12345678901234567890123`, `null`},
		},
		{`$[*]`, `[]`, nil},
		{`$[*]`, `{"id":1,"x":2}`, []string{`{"id":1,"x":2}`}},
		{`$.events[*]`, `{"x":[0],"ev\u0065nts":[1,[2]]}`, []string{`1`, `[2]`}},
		{`$.events[*]`, `{"events":{"id":1}}`, []string{`{"id":1}`}},
		{`$.events.*`, `{"events":{"z":1,"a":2,"m":3,"b":4}}`, []string{`1`, `2`, `3`, `4`}},
		{`$.entry[*].changes[*]`, `{"entry":[{"changes":[1,2]},{},{"changes":[3]}]}`, []string{`1`, `2`, `3`}},
		{`$[?@.n > 1]`, `[{"n":1},{"n":2},{"n":3}]`, []string{`{"n":2}`, `{"n":3}`}},
		{`$[2,0,0]`, `[1,2,3]`, []string{`1`, `3`}},
		{`$..a`, `{"a":{"a":1},"b":{"a":2}}`, []string{`{"a":1}`, `2`}},
	} {
		got, err := split(t, test.path, test.body)
		require.NoError(t, err, test.path)
		require.Equal(t, test.want, got, test.path)
	}
}

func TestSplitRefusesWhatIsNoBatch(t *testing.T) {
	for body, want := range map[string]string{
		`{"type":"ping"}`: "no array or object at",
		`{"events":3}`:    "no array or object at",
		`{"events":[1]`:   "not a valid JSON message",
		``:                "not a valid JSON message",
	} {
		_, err := split(t, "$.events[*]", body)
		require.ErrorContains(t, err, want)
	}
}

func TestSplitIsBounded(t *testing.T) {
	list := func(n int) string { return "[" + strings.Repeat("0,", n-1) + "0]" }

	elements, err := split(t, "$[*]", list(MaxElements))
	require.NoError(t, err)
	require.Len(t, elements, MaxElements)

	_, err = split(t, "$[*]", list(MaxElements+1))
	require.ErrorIs(t, err, ErrBatchTooLarge)
	_, err = split(t, "$.*", "{"+strings.Repeat(`"a":0,`, MaxElements)+`"a":0}`)
	require.ErrorIs(t, err, ErrBatchTooLarge)
	_, err = split(t, "$[*]", "["+list(maxBatchValues)+"]")
	require.ErrorContains(t, err, "JSON values")
}

func randomJSON(random *rand.Rand, depth int) string {
	space := func() string { return []string{"", " ", "\n\t"}[random.IntN(3)] }
	kind := random.IntN(3)
	if depth == 0 || kind == 0 {
		return []string{`1e400`, `"],\"{"`, `null`, `-0.10`, `"\\"`}[random.IntN(5)]
	}

	var children []string
	for range random.IntN(4) {
		name := []string{"", `"a"` + space() + ":"}[kind-1]
		children = append(children, space()+name+space()+randomJSON(random, depth-1)+space())
	}
	return "[{"[kind-1:kind] + strings.Join(children, ",") + space() + "]}"[kind-1:kind]
}

func TestSplitReturnsWhatWasJoined(t *testing.T) {
	random := rand.New(rand.NewPCG(37, 1))
	for range 500 {
		var want []string
		for range random.IntN(5) {
			want = append(want, randomJSON(random, 3))
		}

		body := `{"before":` + randomJSON(random, 3) + `, "events" : [ ` + strings.Join(want, " , ") + "]}"
		got, err := split(t, "$.events[*]", body)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func FuzzSplit(f *testing.F) {
	f.Add(`{"a":[1,{"a":[]}],"a":{"\u0061":"]"}}`)
	f.Fuzz(func(t *testing.T, body string) {
		for _, path := range []string{"$[*]", "$.a.*", "$..a", "$[*][*]"} {
			elements, _ := split(t, path, body)
			for _, element := range elements {
				require.True(t, json.Valid([]byte(element)))
			}
		}
	})
}

package inbound

import (
	"encoding/json"
	"math/rand/v2"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const formType = "application/x-www-form-urlencoded"

func TestJSONIsNoForm(t *testing.T) {
	for _, body := range []string{`{"a":"b=c"}`, ` ["a=b"]`, `"a=b"`, `{"a=`, `1`, `null`, `hello`, ``} {
		require.False(t, IsForm(formType, []byte(body)), body)
	}
	require.True(t, IsForm(formType+"; charset=UTF-8", []byte("a=b")))
	require.False(t, IsForm("text/plain", []byte("a=b")))
}

func TestFormsBecomeJSON(t *testing.T) {
	for form, want := range map[string]string{
		"a=1&b=x+%3Cy%3E;z&a=2&&c\n":     `{"a":["1","2"],"b":"x <y>;z","c":""}`,
		"payload=%7B%22n%22%3A+1e400%7D": `{"n": 1e400}`,
		"payload=%7B%7D&token=t":         `{"payload":"{}","token":"t"}`,
		"payload=%7B":                    `{"payload":"{"}`,
		"payload=7":                      `{"payload":"7"}`,
		"payload=":                       `{"payload":""}`,
	} {
		got, err := FormToJSON([]byte(form))
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
}

func TestBadFormsAreRefused(t *testing.T) {
	for form, want := range map[string]string{
		"a=1&b=100%":                           "field 2 has a %",
		"a=%ff":                                "field 1 is not UTF-8",
		strings.Repeat("a=&", maxFormFields+1): "more than 10000 fields",

		"a=" + strings.Repeat("\x01", maxFormControls+1): "control characters",
	} {
		_, err := FormToJSON([]byte(form))
		require.ErrorContains(t, err, want)
	}
}

func TestFormsKeepTheirText(t *testing.T) {
	random := rand.New(rand.NewPCG(37, 2))
	text := func() string {
		alphabet, picked := []rune("a&=+%; \"\\\n\x00é😀"), []rune{}
		for range random.IntN(5) {
			picked = append(picked, alphabet[random.IntN(len(alphabet))])
		}
		return string(picked)
	}

	for range 500 {
		want, form := map[string]string{}, url.Values{}
		for range 1 + random.IntN(4) {
			name, value := text(), text()
			want[name] = value
			form.Set(name, value)
		}

		converted, err := FormToJSON([]byte(form.Encode()))
		require.NoError(t, err)
		var got map[string]string
		require.NoError(t, json.Unmarshal(converted, &got))
		require.Equal(t, want, got)
	}
}

func FuzzFormToJSON(f *testing.F) {
	f.Add("a=1&a=%22&payload=%5B%5D")
	f.Fuzz(func(t *testing.T, form string) {
		converted, err := FormToJSON([]byte(form))
		require.True(t, err != nil || json.Valid(converted))
	})
}

package payload_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/payload"
	"waggle/internal/lib/jsonscan"
)

func TestValuesAreClassifiedAndShown(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		value          []byte
		encoding, data string
	}{
		{[]byte(`{"a": 1}`), "", `{"a": 1}`},
		{[]byte(`12`), "", `12`},
		{[]byte(` 12`), "text", `" 12"`},
		{[]byte("12\n"), "text", `"12\n"`},
		{[]byte(`null`), "text", `"null"`},
		{[]byte("say \"é\"\t\\"), "text", `"say \"é\"\t\\"`},
		{[]byte{}, "text", `""`},
		{[]byte{0}, "base64", `{"base64":"AA=="}`},
		{[]byte("\x1b[0m"), "base64", `{"base64":"G1swbQ=="}`},
		{[]byte("\"\xff\""), "base64", `{"base64":"Iv8i"}`},
		{nil, "null", `null`},
	} {
		encoding := payload.Classify(row.value)
		require.Equal(t, row.encoding, encoding.String(), "%q", row.value)
		require.Equal(t, row.data, string(payload.JSON(encoding, row.value)))
		require.Equal(t, row.value == nil, payload.IsNull(encoding, row.value))
		checkRoundTrip(t, row.value)
	}
	require.True(t, payload.IsNull(payload.Plain, []byte(" null ")))
}

func TestEachByteIsJudgedAlikeInEveryPosition(t *testing.T) {
	t.Parallel()
	for c := range 256 {
		want := c >= ' ' && c < 0x7f || c == '\t' || c == '\n' || c == '\r'
		for position := range 20 {
			value := []byte("~ ~ ~ ~ ~ ~ ~ ~ ~ ~ ")
			value[position] = byte(c)
			require.Equal(t, want, payload.IsText(value), "%q", value)
		}
	}
}

func TestDataThatDoesNotFitItsEncodingIsRefused(t *testing.T) {
	t.Parallel()
	for encoding, values := range map[payload.Encoding][]string{
		payload.Text:   {`1`, `null`, `"\u0000"`},
		payload.Null:   {`""`, `0`},
		payload.Base64: {`"AA=="`, `{}`, `null`, `{"base64":null}`, `{"base64":"A"}`, `{"base64":"","more":""}`},
	} {
		for _, data := range values {
			_, err := payload.FromJSON(encoding, []byte(data))
			require.Error(t, err, "%v %s", encoding, data)
		}
	}

	_, err := payload.ParseEncoding("hex")
	require.Error(t, err)
}

func TestRandomValuesRoundTrip(t *testing.T) {
	t.Parallel()
	pieces := []string{"{", "}", `"`, `\`, "1", "null", " ", "\n", "\x00", "\xff", "é", "\ufffd", "[", "]", ":"}
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		value := []byte{}
		for range random.IntN(5) {
			value = append(value, pieces[random.IntN(len(pieces))]...)
		}
		checkRoundTrip(t, value)
	}
}

func FuzzRoundTrip(f *testing.F) {
	f.Add([]byte(`{"a":"\u00e9"}`))
	f.Add([]byte("a\r\n\x00"))
	f.Fuzz(checkRoundTrip)
}

func checkRoundTrip(t *testing.T, value []byte) {
	encoding, err := payload.ParseEncoding(payload.Classify(value).String())
	require.NoError(t, err)
	data := payload.JSON(encoding, value)
	require.NoError(t, jsonscan.Check(data))

	stored, err := payload.FromJSON(encoding, data)
	require.NoError(t, err)
	require.Equal(t, value, stored)
	require.NoError(t, jsonscan.Check(payload.JSON(payload.Text, value)), "a wrong mark must not break a response")
}

package jsonscan_test

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"waggle/api/jsonwire"
	"waggle/internal/lib/jsonscan"
)

// faults maps documents to their errors.
var faults = map[string]string{
	" ":          "expected a value at byte 1",
	"\x00":       "expected a value at byte 0",
	"nul":        "expected a value at byte 0",
	"1 \x00":     "unexpected text after the value at byte 2",
	"01":         "unexpected text after the value at byte 1",
	"\"é\xff\"":  "invalid UTF-8 at byte 3",
	"[1":         "unexpected end of the document at byte 2",
	"[1}":        "expected ',' or a closing bracket at byte 2",
	`{"a":1,}`:   "expected a key at byte 7",
	`{"a" 1}`:    "expected ':' at byte 5",
	"1.e1":       "expected a digit at byte 2",
	`"\x"`:       "invalid escape at byte 1",
	`"\u12g4"`:   `invalid \u escape at byte 1`,
	"\"ab\x1f\"": "control character in a string at byte 3",

	strings.Repeat("[", 513):    "nested too deep at byte 512",
	strings.Repeat(`{"":`, 513): "nested too deep at byte 2048",
}

func TestCheckNamesTheFirstFault(t *testing.T) {
	t.Parallel()
	for document, want := range faults {
		require.EqualError(t, jsonscan.Check([]byte(document)), want, "%q", document)
		requireAgreement(t, []byte(document))
	}

	deepest := strings.Repeat(`[{"":`, 256) + "0" + strings.Repeat("}]", 256)
	require.NoError(t, jsonscan.Check([]byte(deepest)))
}

func TestCheckAgreesWithTheScannerOnDamagedDocuments(t *testing.T) {
	t.Parallel()
	const damage = "\x00\x1f\xff\xc3 \n\"\\,:[]{}0-.eu"
	random := rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		document := []byte(randomValue(random, 4))
		require.NoError(t, jsonscan.Check(document), "%q", document)

		at := random.IntN(len(document))
		extra := damage[random.IntN(len(damage))]
		requireAgreement(t, document)
		requireAgreement(t, document[:at])
		requireAgreement(t, slices.Concat(document[:at], document[at+1:]))
		requireAgreement(t, slices.Concat(document[:at], []byte{extra}, document[at:]))
		requireAgreement(t, append(document, extra))
	}
}

func FuzzCheck(f *testing.F) {
	f.Add([]byte(` {"a": [1.5e-3, true, null, "\u00e9 long enough for a word"]} `))
	for document := range faults {
		f.Add([]byte(document))
	}
	f.Fuzz(requireAgreement)
}

// requireAgreement compares the error with the Scanner's. The two share code, so encoding/json also judges validity.
func requireAgreement(t *testing.T, document []byte) {
	var scanner jsonwire.Scanner
	scanner.Reset(document)
	scanner.Raw()
	want := scanner.End()

	got := jsonscan.Check(document)
	valid := utf8.Valid(document) && json.Valid(document)
	if want == nil {
		require.NoError(t, got, "%q", document)
		require.True(t, valid, "%q", document)
		return
	}

	var syntax *jsonwire.SyntaxError
	require.ErrorAs(t, want, &syntax)
	require.Equal(t, &jsonscan.Error{Offset: syntax.Offset, Text: syntax.Text}, got, "%q", document)
	require.EqualError(t, got, want.Error())
	if syntax.Text != "nested too deep" { // encoding/json has a higher limit
		require.False(t, valid, "%q", document)
	}
}

func randomValue(random *rand.Rand, depth int) string {
	scalars := []string{"0", "-12.5E+3", "true", "false", " null\t", `""`, `"é\n\u00e9\"\\"`, `"more than eight bytes"`}
	if depth == 0 || random.IntN(3) == 0 {
		return scalars[random.IntN(len(scalars))]
	}

	opening, key, closing := "[", "", "]"
	if random.IntN(2) == 0 {
		opening, key, closing = "{ ", `"k" :`, "}"
	}
	members := make([]string, random.IntN(4))
	for i := range members {
		members[i] = key + randomValue(random, depth-1)
	}
	return opening + strings.Join(members, ", ") + closing
}

package jsonata

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand"
	"reflect"
	"strings"
	"testing"
	"testing/quick"
)

func decode(t *testing.T, text string) (value any) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return value
}

func TestCopiesKeepEveryValue(t *testing.T) {
	t.Parallel()
	program := compile(t, newEngine(t), `$ ~> |$|{}|`, generous)

	keeps := func(ids map[string]int64, unsigned []uint64, small int32, text string) bool {
		input, err := json.Marshal(map[string]any{
			"ids": ids, "unsigned": unsigned, "small": small, "text": fmt.Sprint(text, `\"`, unsigned),
		})
		if err != nil {
			return false
		}

		output, err := run(t, program, string(input))
		return err == nil && reflect.DeepEqual(decode(t, output), decode(t, string(input)))
	}
	if err := quick.Check(keeps, &quick.Config{MaxCount: 50, Rand: rand.New(rand.NewSource(1))}); err != nil {
		t.Error(err)
	}
}

func FuzzQuoteLarge(f *testing.F) {
	const marker = "MARKER"
	f.Add([]byte(`{"a\"1e99":[9007199254740993,-1e400,0.5,true,"\\"]}`))
	f.Add([]byte(`"\`))

	f.Fuzz(func(t *testing.T, text []byte) {
		quoted, err := quoteLarge(string(text), marker)
		if err != nil || !json.Valid(text) || bytes.Contains(text, []byte(marker)) {
			return
		}

		restored, err := unquoteLarge(quoted, marker)
		if !json.Valid([]byte(quoted)) || restored != string(text) {
			t.Errorf("%s became %s and then %s, %v", text, quoted, restored, err)
		}
	})
}

func FuzzEvaluate(f *testing.F) {
	engine := newEngine(f)
	f.Add(`{"sum": $sum(a), "id": id}`)
	f.Add(`a[`)

	f.Fuzz(func(t *testing.T, expression string) {
		limits := generous
		limits.Time = compileTime / 50
		program, err := engine.Compile(expression, limits)
		if err != nil {
			wantFailure(t, expression, err, "")
			return
		}

		output, err := run(t, program, `{"a":[1,2],"id":9007199254740993}`)
		if !json.Valid([]byte(output)) {
			wantFailure(t, expression, err, "")
		}
	})
}

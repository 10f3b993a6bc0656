package filter

import (
	"encoding/json"
	"fmt"
	"math/big"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"github.com/theory/jsonpath"

	"waggle/broker/segment"
)

// generator makes messages and expressions from few names and values, so that they often meet. It avoids the cases in
// which the library departs from RFC 9535, which TestExpressions covers: ordering other types than numbers and strings,
// alternatives in match(), and integers beyond 53 bits.
type generator struct{ *rand.Rand }

func (g generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

func (g generator) ordered() string {
	return g.pick(`0`, `1`, `1.0`, `-2.5`, `10`, `1e1`, `2`, `""`, `"a"`, `"\u0061"`, `"ab"`, `"é\n"`)
}

func (g generator) scalar() string {
	return g.pick(g.ordered(), g.ordered(), g.pick("true", "false", "null"))
}

func (g generator) document(depth int) string {
	if depth == 0 || g.IntN(5) == 0 {
		return g.scalar()
	}

	var parts []string
	if g.IntN(2) == 0 {
		for range g.IntN(5) {
			parts = append(parts, g.document(depth-1))
		}
		return "[" + strings.Join(parts, g.pick(",", " , ")) + g.pick("]", " ]")
	}

	for _, name := range []string{`"a"`, `"\u0062"`, `"c"`} {
		if g.IntN(4) > 0 {
			parts = append(parts, name+g.pick(":", " : ")+g.document(depth-1))
		}
	}
	return g.pick("{", "{ ") + strings.Join(parts, ",") + "}"
}

func (g generator) metadata() (m segment.Metadata) {
	if g.IntN(2) == 0 {
		m = m.WithKey([]byte(g.pick("a", "ab", "")))
	}
	for _, name := range []string{"a", "b"} {
		if g.IntN(2) == 0 {
			m = m.WithHeader([]byte(name), []byte(g.pick("a", "ab")))
		}
	}
	return m.WithSchemaVersion(g.Uint32N(3))
}

func (g generator) singular(root string) string {
	if root != "@" && g.IntN(6) == 0 {
		return g.pick("@.key", "@.schemaVersion", "@.headers", "@.headers.a", "@['headers']['b']")
	}
	for range g.IntN(3) {
		root += g.pick(".a", ".b", "['c']", "[0]", "[1]", "[-1]")
	}
	return root
}

func (g generator) query(root string, depth int) string {
	step := g.pick(".*", "[*]", "..a", "..*", "..[0]", "[1:]", "[::-2]", "[-3:3:2]", "[2:0:-1]", "[::0]", "[0,'a',0]")
	if depth > 0 && g.IntN(2) == 0 {
		step = g.pick("[?", "[0, ?", "..[?") + g.condition("@", depth-1) + "]"
	}
	return g.singular(root) + step + g.singular("@")[1:]
}

func (g generator) operand(root string, depth int) string {
	switch g.IntN(6) {
	case 0:
		return "length(" + g.singular(root) + ")"
	case 1:
		return g.pick("count(", "value(") + g.query(root, depth) + ")"
	}
	return g.singular(root)
}

func (g generator) condition(root string, depth int) string {
	switch choice := g.IntN(9); {
	case choice < 2 && depth > 0:
		return g.condition(root, depth-1) + g.pick(" && ", "||") + g.condition(root, depth-1)
	case choice == 2 && depth > 0:
		return g.pick("(", "!(") + g.condition(root, depth-1) + ")"
	case choice == 3:
		return g.pick("", "!") + g.pick(g.singular(root), g.query(root, depth))
	case choice == 4:
		return g.pick("match(", "search(", "!match(") + g.singular(root) + g.pick(", 'a')", ", 'a.*')", ",'.+')")
	case choice == 5:
		return g.operand(root, depth) + g.pick(" < ", "<=", " > ", " >= ") + g.ordered()
	}
	return g.operand(root, depth) + g.pick(" == ", "!=") + g.pick(g.scalar(), g.operand(root, depth))
}

func libraryMatch(t *testing.T, expression string, metadata segment.Metadata, payload string) bool {
	var decoded any
	require.NoError(t, json.Unmarshal([]byte(payload), &decoded))

	headers := map[string]any{}
	for name, text := range metadata.Headers() {
		headers[string(name)] = string(text)
	}

	message := map[string]any{"headers": headers, "payload": decoded}
	if key, present := metadata.Key(); present {
		message["key"] = string(key)
	}
	if version := metadata.SchemaVersion(); version > 0 {
		message["schemaVersion"] = version
	}
	return len(jsonpath.MustParse("$[?"+expression+"]").Select([]any{message})) > 0
}

func TestMatchAgreesWithTheLibrary(t *testing.T) {
	t.Parallel()
	g := generator{rand.New(rand.NewPCG(3, 4))}

	results := map[bool]int{}
	for range 3000 {
		expression := g.condition("@.payload", 3)
		f, err := Compile(nil, expression)
		if err != nil {
			require.Regexp(t, "too expensive|no members|are strings|is a number|is an object|not null", err.Error())
			continue
		}

		for range 5 {
			metadata, payload := g.metadata(), g.document(3)
			want := libraryMatch(t, expression, metadata, payload)
			require.Equal(t, want, f.Match(metadata, []byte(payload)), "%s on %q %s", expression, metadata, payload)
			results[want]++
		}
	}
	require.Greater(t, min(results[true], results[false]), 2000)
}

func TestNumbersCompareExactly(t *testing.T) {
	t.Parallel()
	g := generator{rand.New(rand.NewPCG(5, 6))}
	number := func() (string, *big.Rat) {
		text := g.pick("", "-") + g.pick("0", "1", "10", "101", "9007199254740993", "9007199254740992") +
			g.pick("", ".0", ".1", ".01", ".010", ".101") + g.pick("", "e1", "E+2", "e-1", "e-02", "e400")
		exact, ok := new(big.Rat).SetString(text)
		require.True(t, ok)
		return text, exact
	}

	for range 20_000 {
		a, exactA := number()
		b, exactB := number()
		require.Equal(t, exactA.Cmp(exactB), decimalOf([]byte(a)).compare(decimalOf([]byte(b))), "%s and %s", a, b)
	}
}

func FuzzFilter(f *testing.F) {
	g := generator{rand.New(rand.NewPCG(7, 8))}
	for range 30 {
		f.Add(g.condition("@.payload", 3), []byte(g.document(3)))
	}

	f.Fuzz(func(t *testing.T, expression string, payload []byte) {
		compiled, err := Compile(nil, expression)
		if err != nil {
			var invalid *Error
			require.ErrorAs(t, err, &invalid)
			require.Positive(t, invalid.Position)
			require.LessOrEqual(t, invalid.Position, utf8.RuneCountInString(expression)+1)
			return
		}
		if compiled == nil {
			return
		}

		// An expression and its negation cannot both skip a message.
		negation, err := Compile(nil, fmt.Sprintf("!(%s)", expression))
		if len(expression)+3 <= MaxExpressionBytes {
			require.NoError(t, err)
			require.True(t, compiled.Match(orderMetadata(), payload) || negation.Match(orderMetadata(), payload))
		}
	})
}

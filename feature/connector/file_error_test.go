package connector

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"waggle/internal/lib/yamlfile"

	"github.com/stretchr/testify/require"
)

const validFile = `# connectors
sources:
  orders:
    type: http
    queue: orders
    storeHeaders:
      - X-One
    auth:
      type: stripe
      secret: hunter2
destinations:
  billing:
    type: kafka
    queue: orders
    topic: orders
    bootstrapServers: localhost:9092
    securityProtocol: SASL_SSL
    saslUsername: user
    saslPassword: hunter2
`

// errorsOf returns the errors of a text as the file f.
func errorsOf(text string) []string {
	_, errs := parse([]byte(text), noVariables)
	var lines []string
	for _, err := range yamlfile.InFile("f", errs) {
		lines = append(lines, err.Error())
	}
	return lines
}

func TestOneMistakeGivesOneErrorOnItsLine(t *testing.T) {
	t.Parallel()
	require.Empty(t, errorsOf(validFile))

	const syntax, source, destination = "invalid YAML: ", "sources.orders.", "destinations.billing."
	for _, test := range []struct{ old, new, want string }{
		{"    queue: orders\n", "", "3: " + source + "queue: is required"},
		{"    type: http\n", "", "3: " + source + "type: is required"},
		{"type: http", "type: htp", "4: " + source + "type: must be one of http, rabbitmq, kafka, nats"},
		{"type: http", "typ: http", "4: " + source + "typ: unknown key; did you mean type?"},
		{"type: stripe", "type: ${KIND}", "9: " + source + "auth.type: the variable KIND is not set"},
		{"queue: orders", "consumption: pul\n    table: t", "5: " + source + "consumption: must be one of push, pull"},
		{"queue: orders", "qeueu: orders", "5: " + source + "qeueu: unknown key; did you mean queue?"},
		{"storeHeaders", "store_headers", "6: " + source + "store_headers: unknown key; did you mean storeHeaders?"},
		{"storeHeaders", "topics", "6: " + source + "topics: unknown key here; it applies only with type kafka"},
		{
			"X-One", "Cookie",
			"7: " + source + "storeHeaders[0]: the header Cookie holds credentials and cannot be stored",
		},
		{"secret: hunter2", "secret: ${UNSET}", "10: " + source + "auth.secret: the variable UNSET is not set"},
		{"topic: orders", "topic: a\n    topic: b", "16: " + destination + "topic: is given twice; see line 15"},
		{"Password: hunter2", "Password: ${P}", "19: " + destination + "saslPassword: the variable P is not set"},
		{
			"topic: orders", "topic: {topic}",
			"15: " + destination + "topic: must be a single value; quote a value that begins with {",
		},
		{
			"auth:\n      type: stripe\n      secret: hunter2", "auth: stripe",
			"8: " + source + "auth: must be a mapping of keys to values",
		},
		{
			"queue: orders", "<<: {queue: orders}",
			"5: sources.orders: merge keys (<<) are not supported; repeat the keys, or alias a whole value",
		},
		{"destinations:", "---\ndestinations:", "12: top level: the file must hold one YAML document"},
		{"    topic:", "   topic:", "15: " + syntax + "did not find expected key"},
		{"type: http", "type:", "4: " + source + "type: is empty, but must be a single value"},
		{
			"# connectors", "```yaml",
			"1: " + syntax + "found character that cannot start any token; remove the Markdown code fences",
		},
		{
			"type: http", "type:\u00a0http",
			"5: " + syntax + "mapping values are not allowed in this context; " +
				"the line above has a no-break space (U+00A0)",
		},
		{"# connectors", "]", "1: " + syntax + "did not find expected node content"},
		{"user", "us\x00er", "18: " + syntax + "control characters are not allowed"},
		{"user", "us\xe9r", "18: " + syntax + "invalid trailing UTF-8 octet; save the file as UTF-8"},
		{"user", "[a, b", "18: " + syntax + "did not find expected ',' or ']'"},
		{"user", `"u`, "18: " + syntax + "found unexpected end of stream; close the quote that opens on this line"},
		{
			"user", "[${A}, ${B}]",
			"18: " + syntax + "did not find expected ',' or ']'; inside { } and [ ], ${VARIABLE} needs quotes",
		},
		{"user", `["${A}" b]`, "18: " + syntax + "did not find expected ',' or ']'"},
		{
			"user", "{a: $.b[0],\n      c: d}",
			"18: " + syntax + "did not find expected ',' or '}'; inside { } and [ ], a path with brackets needs quotes",
		},
		{
			"user", "@user",
			"18: " + syntax + "found character that cannot start any token; quote a value that begins with @, ` or %",
		},
		{
			"    topic:", "\ttopic:",
			"15: " + syntax + "found a tab character that violates indentation; indent with spaces, not tabs",
		},
		{
			"secret: hunter2", "secret: *hunter2",
			"10: " + syntax + "an alias has no anchor before it; " +
				"define the anchor, or quote a value that begins with *",
		},
	} {
		for _, newline := range []string{"\n", "\r\n"} {
			text := strings.ReplaceAll(strings.Replace(validFile, test.old, test.new, 1), "\n", newline)
			require.Equal(t, []string{"f:" + test.want}, errorsOf(text), "%q", test.new)
		}
	}
}

func TestErrorsAreSortedByLineAndFollowAliases(t *testing.T) {
	t.Parallel()
	const text = `sources:
  z: {type: http, queue: q, auth: &shared {type: bearer, tokn: t}}
  a: {type: kafak, topics: [t], qeue: q}
  m:
    type: http
    auth: *shared
`
	require.Equal(t, []string{
		"f:2: sources.m.auth.tokn: unknown key; did you mean token?",
		"f:2: sources.z.auth.tokn: unknown key; did you mean token?",
		"f:3: sources.a.qeue: unknown key; did you mean queue?",
		"f:3: sources.a.type: must be one of http, rabbitmq, kafka, nats",
		"f:4: sources.m.queue: is required",
	}, errorsOf(text))
}

func TestEnumerationsIgnoreCase(t *testing.T) {
	t.Parallel()
	f, errs := parse([]byte(`
sources: {s: {type: HTTP, consumption: Pull, table: t, auth: {type: GitHub, secret: s}}}
destinations: {d: {type: Kafka, queue: q, topic: t, bootstrapServers: k, securityProtocol: ssl}}
---
`), noVariables)
	require.Empty(t, errs)

	s, d := f.Sources["s"], f.Destinations["d"]
	got := []string{s.Type, s.Consumption, s.Auth.Type, d.Type, d.SecurityProtocol}
	require.Equal(t, []string{"http", "pull", "github", "kafka", "SSL"}, got)
}

func TestListsOfSecretsAreChecked(t *testing.T) {
	t.Parallel()
	source := func(auth string) string { return "sources: {s: {type: http, queue: q, auth: {" + auth + "}}}" }
	for auth, want := range map[string]string{
		`type: hmac, secret: ""`:                           "secret: is required, and must not be empty",
		`type: bearer, token: ["", "${OLD:-}"]`:            "token: is required, and must not be empty",
		`type: api-key, key: [a, b, c, d, e, f, g, h, i]`:  "key: takes at most 8 secrets",
		`type: standard-webhooks, secret: [AAAA, hunter2]`: "secret[1]: must be whsec_ followed by base64",
	} {
		require.Len(t, errorsOf(source(auth)), 1, auth)
		require.Contains(t, errorsOf(source(auth))[0], want)
	}

	f, errs := parse([]byte(source(`type: slack, secret: [new, "${OLD:-}"]`)+`
destinations: {d: {type: http, queue: q, baseUrl: "http://localhost", signingSecret: "${OPTIONAL:-}"}}`), noVariables)
	require.Empty(t, errs)
	require.Equal(t, Secrets{"new"}, f.Sources["s"].Auth.Secret)
	require.Empty(t, f.Destinations["d"].SigningSecret)
}

func TestTheListOfErrorsIsBounded(t *testing.T) {
	t.Parallel()
	var text strings.Builder
	for i := range 150 {
		fmt.Fprintf(&text, "key%d: 1\n", i)
	}
	lines := errorsOf(text.String())
	require.Len(t, lines, 101)
	require.Equal(t, "f:101: too many errors; 50 more from this line on are not shown", lines[100])

	long := errorsOf("? " + strings.Repeat("k", 5000) + "\n: 1")
	require.Less(t, len(long[0]), 400)
}

func TestAliasesCannotMultiplyTheWork(t *testing.T) {
	t.Parallel()
	for _, route := range []string{
		"{topicPattern: " + strings.Repeat("t", 400<<10) + ", queues: [q]}",
		"{" + strings.Repeat("queues: [q], ", 400) + "topicPattern: t}",
	} {
		text := "outboxes: {a: {routes: [&r " + route + strings.Repeat(", *r", 400) + "]}}"
		_, errs := parse([]byte(text), noVariables)
		require.Len(t, errs, 1)
		require.ErrorContains(t, errs[0], "more than 100000 values")
	}
}

// requireWellFormed checks what holds for the errors of any text.
func requireWellFormed(t *testing.T, text []byte) {
	_, errs := parse(text, noVariables)
	lastLine := 1 + strings.Count(string(text), "\n")
	for _, other := range []string{"\r", "\u0085", "\u2028", "\u2029"} {
		lastLine += strings.Count(string(text), other)
	}

	previous := 1
	for _, err := range errs {
		located, ok := errors.AsType[*FileError](err)
		require.True(t, ok)
		require.GreaterOrEqual(t, located.Line, previous, "%q", text)
		require.LessOrEqual(t, located.Line, lastLine, "%q", text)
		require.False(t, strings.ContainsFunc(err.Error(), func(r rune) bool { return !strconv.IsPrint(r) }), "%q", err)
		previous = located.Line
	}
}

func TestErrorsOfDamagedFilesAreWellFormed(t *testing.T) {
	t.Parallel()
	requireWellFormed(t, []byte(`"a\e[2J\nb\u202e": 1`))

	random := rand.New(rand.NewPCG(3, 7))
	damage := []string{
		"", "\n", " ", "\t", ":", "{", "[", "\"", "*a", "&a ", "${X}", "\x1b", "\u202e", "\xff", "- ", "\n---\n", "#",
	}
	for range 1000 {
		text := validFile
		for range 1 + random.IntN(3) {
			at := random.IntN(len(text) - 3)
			text = text[:at] + damage[random.IntN(len(damage))] + text[at+random.IntN(3):]
		}
		requireWellFormed(t, []byte(text))
	}
}

func FuzzFileErrors(f *testing.F) {
	for _, seed := range []string{validFile, faultyFile, "a: *b", "sources: &a {s: *a, <<: *a}", "\"\\e\": [${A}]"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(requireWellFormed)
}

package declared

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"waggle/cli/internal/show"
	"waggle/client"
)

const anchored = `# shared
x-a: &a {retryLimit: 1, leaseTime: 1m}
x-b: &b {<<: *a, retryLimit: 2, maxBytes: 1KiB}
queues:
  1e3:
    options:
      leaseTime: 2m # wins, although the merge follows
      <<: [*b, *a]
      defaultPartition: 007
      paused: null
`

func TestAnchorsMergesAndWindowsFiles(t *testing.T) {
	t.Parallel()
	for _, text := range []string{anchored, "\ufeff" + strings.ReplaceAll(anchored, "\n", "\r\n")} {
		f := Parse("f", []byte(text))
		require.NoError(t, f.Err())
		require.Equal(t, "1e3", f.items[0].Queue)
		const want = `{"leaseTime":120,"retryLimit":2,"maxBytes":1024,"defaultPartition":"007","paused":null}`
		require.EqualValues(t, decoded[settings]([]byte(want)), f.items[0].Settings)
	}
}

func TestMistakesHaveLines(t *testing.T) {
	t.Parallel()
	bomb := "x-0: &a0 " + strings.Repeat("x", 2000) + "\n"
	for i := range 5 {
		bomb += fmt.Sprintf("x-%d: &a%[1]d [%s]\n", i+1, strings.Repeat(fmt.Sprintf("*a%d, ", i), 10))
	}

	for _, c := range [][2]string{
		{"# nothing", "f:1: the file is empty"},
		{"queue:\n", "f:1: queue: unknown key; did you mean queues?"},
		{"queues:\n  a:\n  'a':\n", "f:3: queues.a: is given twice; see line 2"},
		{"queues:\n  a:\n    option: {}\n  b: 1\n", "did you mean options?\nf:4: queues.b: must be a mapping"},
		{"queues:\n\ta:\n", "f:2: invalid YAML"},
		{"queues:\n  \u00a0a:\n", "no-break space"},
		{"queues:\n---\nqueues:\n", "f:3: the file must hold one"},
		{"queues: {a: {options: {leaseTime: 1500ms}}}", "must be a multiple of 1s"},
		{"queues: {<<: {}, <<: {}}", "is given twice"},
		{"queues: {[a]: {}}", "a key must be text"},
		{"queues: !include other", "tags are not supported"},
		{"schedules: {a: {cron: 0 6,18 * * *}}", "quote values with commas"},
		{"schedules: {a: {payload: [010]}}", "010 is not a JSON number"},
		{"schedules: {a: {payload: 1, payloadJSON: '1'}}", "not both"},
		{"queues: &a {<<: *a}", "refers to itself"},
		{"x-a: " + strings.Repeat("[", 70) + strings.Repeat("]", 70), "nested more than"},
		{bomb, "too many values"},
		{strings.Repeat(" ", MaxFileBytes+1), "larger than 16 MiB"},
	} {
		require.ErrorContains(t, Parse("f", []byte(c[0])).Err(), c[1])
	}
}

func requireRoundTrip(t *testing.T, name, payload string) {
	t.Helper()
	text := json.RawMessage(jsonText(name))
	all := []client.Declaration{
		{Kind: client.DeclaredQueue, Queue: name, Settings: settings{"task": text, "retryBackoffMs": []byte("1500")}},
		{Kind: client.DeclaredGroup, Queue: name, Name: name, Settings: settings{"filter": text}},
		{Kind: client.DeclaredSchedule, Name: name, Settings: settings{
			"payloadJSON": jsonText(payload), "headers": fmt.Appendf(nil, "{%s:%[1]s}", text),
		}},
		{Kind: client.DeclaredGroup, Queue: name, Name: name, Omitted: true},
	}
	file, err := format(all)
	require.NoError(t, err)
	require.Equal(t, show.EscapeControls(file), file)

	read := Parse("f", []byte(file))
	require.NoError(t, read.Err(), file)
	require.Len(t, read.items, 3)
	for i, it := range read.items {
		require.Equal(t, all[i], it.Declaration, file)
	}
}

func TestExportsAreReadBackExactly(t *testing.T) {
	t.Parallel()
	pieces := []string{
		"", "no", "1e3", "<<", "\n", "\r", "\t", "\x1b[2J", "\x7f", "\u0085", "\u202e", "\u2028", "\ufeff", "\u00a0",
		"~", "null", "*a", "&a", "#", ": ", "'", `"`, `\`, "é", "😀", "_1", "2031-04-05", "---",
		" ", strings.Repeat("a ", 600),
	}
	payloads := []string{
		"123456789012345678901234567890", "1e999", "-0", "1.10", "null", "[]", "{}", "true", `"\ud800"`, `"\u00e9"`,
		`{"b":1,"a":2}`, `{"a":1,"a":2}`, "{\"a\":\n 1}", strings.Repeat("[", 62) + strings.Repeat("]", 62),
	}

	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		name := ""
		for range 1 + random.IntN(3) {
			name += pieces[random.IntN(len(pieces))]
		}
		payload := payloads[random.IntN(len(payloads))]
		requireRoundTrip(t, name, payload)
		requireRoundTrip(t, name, fmt.Sprintf("{%s:[%[1]s,%s]}", jsonText(name), payload))
	}
}

func FuzzParse(f *testing.F) {
	f.Add(anchored)
	f.Add(`{"schedules":{"a":{"payload":[1e3,"x"]}}}`)
	f.Fuzz(func(t *testing.T, text string) {
		for _, it := range Parse("f", []byte(text)).items {
			_, err := json.Marshal(it.Declaration)
			require.NoError(t, err)
		}
		if utf8.ValidString(text) {
			requireRoundTrip(t, text, text)
		}
	})
}

func TestOnlyTighterRulesRemove(t *testing.T) {
	t.Parallel()
	const retains, compacts = `"retentionEnabled":true,`, `"compaction":true,`
	removals := func(from, to string) []string {
		before := decoded[settings]([]byte("{" + from + "}"))
		after := decoded[settings]([]byte("{" + to + "}"))
		return append(queueRemovals(before, after), groupRemovals(before, after)...)
	}

	for _, c := range [][2]string{
		{`"retentionSeconds":5`, retains + `"retentionSeconds":5`},
		{retains + `"retentionSeconds":0`, retains + `"retentionSeconds":5`},
		{retains + `"completedRetentionSeconds":9`, retains + `"completedRetentionSeconds":5`},
		{``, `"maxWaitTimeSeconds":5`},
		{`"maxBytes":5`, `"maxBytes":5,"whenFull":"dropOldest"`},
		{``, `"compaction":true`},
		{compacts + `"tombstoneSeconds":5`, compacts + `"tombstoneSeconds":0`},
		{`"deadLetterQueue":true`, `"deadLetterQueue":false`},
		{`"deadLetterRetentionSeconds":9`, `"deadLetterRetentionSeconds":5`},
		{`"historySeconds":5`, ``},
		{``, `"filter":"@.key"`},
		{`"topics":["a","b"]`, `"topics":["a"]`},
	} {
		require.NotEmpty(t, removals(c[0], c[1]), c)
		require.Empty(t, removals(c[1], c[0]), c)
	}
	require.NotEmpty(t, removals(``, `"deadLetterRetentionSeconds":5`))
	require.NotEmpty(t, removals(`"deadLetterRetentionSeconds":5`, ``))
}

package cli_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

func TestPushingFiles(t *testing.T) {
	s := testkit.NewShell(t)
	s.Write("a.json", "[1,2,3]")
	s.Write("cut.json", "[4,5,")
	s.Write("bad.jsonl", "\ufeff6\nbad\n7\n")
	require.Equal(
		t,
		"1\n2\n3\ndry run: format array, would store 3, refused 0\n",
		s.Run(0, "", "push q a.json --dry-run"),
	)
	require.Equal(t, "stored 3, duplicates 0, refused 0, failed 0\n", s.Run(0, "", "push q a.json"))
	require.Contains(t, s.Run(1, "", "push q cut.json"), "nothing was stored")
	advice := s.Run(1, "", "push q bad.jsonl")
	require.Contains(t, advice, "in a new file")
	require.NotContains(t, advice, "--from")
	require.Equal(t, "1\n2\n3\n6\n7\n", s.Run(0, "", "tail q --all --data-only"))
	require.Contains(t, s.Run(0, "\ufeff"+s.Stdout("pop q"), "ack"), "acknowledged 5")
	require.Contains(t, s.Run(1, `{"data":"`+strings.Repeat("x", 8<<20), "ack"), "--max-line")
}

func TestOperatingAKeyedQueue(t *testing.T) {
	s := testkit.NewShell(t)
	s.Run(0, "id,user\n1,ann\n2,ann\n", "push q --key-by user --header origin=a,b --schema-version 1")
	s.Run(0, "3\n", "push q --key ann --schema-version 2")
	s.Run(0, "4\n", "push q --key ann")
	require.Equal(t, "3\n4\n", s.Run(0, "", "tail q -n 2 --data-only"))
	first := s.Run(0, "", "pop q --group g --from all --batch 1")
	require.Contains(
		t,
		first,
		`"key":"ann","headers":{"origin":"a,b"},"schemaVersion":1,"data":{"id":"1","user":"ann"}`,
	)
	require.Contains(t, s.Run(2, first, "ack --delay 1s"), "--status")
	s.Run(0, first, "ack --status dlq")
	s.Run(0, "", "pop q --group h --from all --batch 3 --ack")
	require.Regexp(
		t,
		`HANDLER\nnone +g +1 +0 .*\nnone +h +1 +0 .*\n1 +g +1 +1 .*\n2 +g +1 +0 .*\n\n`,
		s.Run(0, "", "queue versions q"),
	)

	s.Run(0, s.Run(0, "", "pop q --group g --batch 1"), "ack --status retry --delay 1h")
	require.Contains(t, s.Run(0, "", "why q --group g --json"), `"retry_backoff"`)
	require.Contains(t, s.Run(1, "", "queue pause misspelled"), "not found")
	s.Run(0, "", "queue pause q")
	require.Contains(t, s.Run(0, "", "why q --group h"), "waggle queue resume q")
	require.NotContains(t, s.Run(0, "", "pop q --group h"), `"data"`)
	s.Run(0, "", "queue resume q")

	followed := testkit.NewLog()
	testkit.StartProcess(t, nil, followed, "tail", "q", "-f", "-n", "1", "--url", s.URL)
	followed.Await(t, `"data":4`)
	require.Equal(t, "purged 4 messages from q\n", s.Run(0, "", "queue purge q"))
	s.Run(0, "5\n", "push q --key ann")
	require.Equal(t, "5\n", s.Run(0, "", "pop q --group g --data-only --ack"), "the purge ended the retry delay")
	s.Run(0, "6\n", "push q --partition other")
	followed.Await(t, `"data":5`)
	followed.Await(t, `"data":6`)
	require.Equal(t, 3, strings.Count(followed.String(), `"data"`))
}

package node_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

// shell runs CLI commands against one broker.
type shell struct {
	*testing.T
	url, dir string
}

func newShell(t *testing.T) shell {
	t.Parallel()
	s := shell{T: t, dir: t.TempDir()}
	// The broker starts only if it ignores the byte order mark.
	s.write("url", "\ufeff"+pgtest.New(t, pgtest.Empty()).URL+"\r\n")
	s.url = startCluster(t, "", 1, "WAGGLE_DATABASE_URL_FILE="+filepath.Join(s.dir, "url"))[0].url
	return s
}

func (s shell) write(name, content string) {
	require.NoError(s, os.WriteFile(filepath.Join(s.dir, name), []byte(content), 0o600))
}

// run checks the exit code and returns all output.
func (s shell) run(exit int, stdin, arguments string) string {
	s.Helper()
	command := exec.CommandContext(s.Context(), program, strings.Fields(arguments)...)
	command.Dir, command.Env, command.Stdin = s.dir, []string{"WAGGLE_URL=" + s.url}, strings.NewReader(stdin)
	output, _ := command.CombinedOutput()
	require.Equal(s, exit, command.ProcessState.ExitCode(), "%s: %s", arguments, output)
	return string(output)
}

func TestPushingFiles(t *testing.T) {
	s := newShell(t)
	s.write("a.json", "[1,2,3]")
	s.write("cut.json", "[4,5,")
	s.write("bad.jsonl", "\ufeff6\nbad\n7\n")
	require.Equal(t, "1\n2\n3\ndry run: format array, would store 3, refused 0\n", s.run(0, "", "push q a.json --dry-run"))
	require.Equal(t, "stored 3, duplicates 0, refused 0, failed 0\n", s.run(0, "", "push q a.json"))
	require.Contains(t, s.run(1, "", "push q cut.json"), "nothing was stored")
	advice := s.run(1, "", "push q bad.jsonl")
	require.Contains(t, advice, "in a new file")
	require.NotContains(t, advice, "--from")
	require.Equal(t, "1\n2\n3\n6\n7\n", s.run(0, "", "tail q --all --data-only"))
	require.Contains(t, s.run(0, "\ufeff"+s.run(0, "", "pop q"), "ack"), "acknowledged 5")
	require.Contains(t, s.run(1, `{"data":"`+strings.Repeat("x", 8<<20), "ack"), "--max-line")
}

func TestOperatingAKeyedQueue(t *testing.T) {
	s := newShell(t)
	s.run(0, "id,user\n1,ann\n2,ann\n", "push q --key-by user --header origin=a,b --schema-version 1")
	s.run(0, "3\n", "push q --key ann --schema-version 2")
	s.run(0, "4\n", "push q --key ann")
	require.Equal(t, "3\n4\n", s.run(0, "", "tail q -n 2 --data-only"))
	first := s.run(0, "", "pop q --group g --from all --batch 1")
	require.Contains(t, first, `"key":"ann","headers":{"origin":"a,b"},"schemaVersion":1,"data":{"id":"1","user":"ann"}`)
	require.Contains(t, s.run(2, first, "ack --delay 1s"), "--status")
	s.run(0, first, "ack --status dlq")
	s.run(0, "", "pop q --group h --from all --batch 3 --ack")
	require.Regexp(t, `HANDLER\nnone +g +1 +0 .*\nnone +h +1 +0 .*\n1 +g +1 +1 .*\n2 +g +1 +0 .*\n\n`, s.run(0, "", "queue versions q"))

	s.run(0, s.run(0, "", "pop q --group g --batch 1"), "ack --status retry --delay 1h")
	require.Contains(t, s.run(0, "", "why q --group g --json"), `"retry_backoff"`)
	require.Contains(t, s.run(1, "", "queue pause misspelled"), "not found")
	s.run(0, "", "queue pause q")
	require.Contains(t, s.run(0, "", "why q --group h"), "waggle queue resume q")
	require.NotContains(t, s.run(0, "", "pop q --group h"), `"data"`)
	s.run(0, "", "queue resume q")

	followed := newLogBook()
	startProcess(t, nil, followed, "tail", "q", "-f", "-n", "1", "--url", s.url)
	followed.await(t, `"data":4`)
	require.Equal(t, "purged 4 messages from q\n", s.run(0, "", "queue purge q"))
	s.run(0, "5\n", "push q --key ann")
	require.Equal(t, "5\n", s.run(0, "", "pop q --group g --data-only --ack"), "the purge ended the retry delay")
	s.run(0, "6\n", "push q --partition other")
	followed.await(t, `"data":5`)
	followed.await(t, `"data":6`)
	require.Equal(t, 3, strings.Count(followed.String(), `"data"`))
}

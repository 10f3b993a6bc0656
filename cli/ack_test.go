package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAckDoesNotWaitForMore(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	requireCode(t, ExitDone, run(t, "1\n2\n", "push", "q", "--url", f.URL))
	lines := strings.SplitAfter(run(t, "", "pop", "q", "--url", f.URL).stdout, "\n")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	in, worker := io.Pipe()
	defer worker.Close()
	done := make(chan outcome)
	go func() { done <- invocation{stdin: in}.run(ctx, "ack", "--url", f.URL) }()
	for i, line := range lines[:2] {
		_, err := io.WriteString(worker, line)
		require.NoError(t, err)
		require.Eventually(t, func() bool { return f.acked() == i+1 }, 30*time.Second, time.Millisecond,
			"the worker may be busy for long")
	}
	interrupt()
	select {
	case got := <-done:
		requireCode(t, ExitFailed, got)
		require.Equal(t, "acknowledged 2, refused 0, dead-lettered 0\n", got.stdout)
		require.Equal(t, "waggle: interrupted\n", got.stderr)
	case <-time.After(30 * time.Second):
		t.Fatal("the first interrupt does nothing while ack reads")
	}
}

func TestAckSendsWhatStoodBeforeABadLine(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	requireCode(t, ExitDone, run(t, "1\n2\n3\n", "push", "q", "--url", f.URL))
	taken := run(t, "", "pop", "q", "--url", f.URL).stdout
	got := run(t, taken[:len(taken)-9], "ack", "--url", f.URL)
	requireCode(t, ExitFailed, got)
	require.Contains(t, got.stderr, "read message 3: value 3 is not JSON: unexpected EOF")
	require.Equal(t, "acknowledged 2, refused 0, dead-lettered 0\n", got.stdout)
	require.Equal(t, 2, f.acked())
}

func TestAckTakesManyLinesACall(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	var lines strings.Builder
	for i := range 5000 {
		fmt.Fprintf(&lines, `{"group":"g","partitionId":"p","transactionId":"%d"}`+"\n", i)
	}
	requireCode(t, ExitFailed, run(t, lines.String(), "ack", "--url", f.URL))
	sent := 0
	for _, a := range f.acks {
		for _, ack := range a["acknowledgments"].([]any) {
			require.Equal(t, fmt.Sprint(sent), ack.(map[string]any)["transactionId"], "in order")
			sent++
		}
	}
	require.Equal(t, 5000, sent)
	require.Less(t, len(f.acks), 500)
}

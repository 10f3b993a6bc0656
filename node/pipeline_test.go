package node_test

import (
	"bytes"
	"fmt"
	"io"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// worker takes its time for each line, then hands it on.
type worker struct {
	to   io.Writer
	done chan int
	seen int
}

func (w *worker) Write(p []byte) (int, error) {
	for line := range bytes.Lines(p) {
		testkit.Pace(time.Millisecond) // the work
		w.seen += bytes.Count(line, []byte("\n"))
		if _, err := w.to.Write(line); err != nil {
			return 0, err
		}
	}
	w.done <- w.seen
	return len(p), nil
}

// What the help of both commands suggests: pop --follow | worker | ack.
func TestAPipelineDoesEachMessageOnce(t *testing.T) {
	t.Parallel()
	const messages = 500
	url := testkit.StartCluster(t, pgtest.New(t).URL, 1)[0].URL
	items := make([]client.Item, messages)
	for i := range items {
		items[i] = client.Item{Queue: "work", Payload: fmt.Append(nil, i)}
	}
	_, err := testkit.NewClient(t, url).Push(t.Context(), items)
	require.NoError(t, err)

	ack := testkit.StartProcess(t, nil, nil, "ack", "--url", url)
	w := &worker{to: ack.Stdin.(io.Writer), done: make(chan int, 10_000)}
	pop := testkit.StartProcess(t, nil, w, "pop", "work", "--follow", "--batch", "100", "--lease", "10m", "--url", url)
	for seen := 0; seen < messages; {
		select {
		case seen = <-w.done:
		case <-time.After(testkit.Timeout):
			t.Fatalf("%d messages came", seen)
		}
	}
	pop.Signal(syscall.SIGINT)
	require.Zero(t, pop.ExitCode(t, testkit.Timeout), pop.Log)
	require.NoError(t, ack.Stdin.Close())
	require.Zero(t, ack.ExitCode(t, testkit.Timeout), ack.Log)
	require.Equal(t, fmt.Sprintf("acknowledged %d, refused 0, dead-lettered 0\n", messages), ack.Log.String())
}

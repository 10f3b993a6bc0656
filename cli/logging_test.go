package cli

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// closedPipe returns the writing end of a pipe whose reader has gone.
func closedPipe(t *testing.T) *os.File {
	reader, writer, err := os.Pipe()
	require.NoError(t, err)
	require.NoError(t, reader.Close())
	return writer
}

// fullPipe returns a pipe in which the next write blocks.
func fullPipe(t *testing.T) (reader, writer *os.File) {
	reader, writer, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, reader.Close()) })

	raw, err := writer.SyscallConn()
	require.NoError(t, err)
	require.NoError(t, raw.Control(func(descriptor uintptr) {
		for err == nil {
			_, err = syscall.Write(int(descriptor), []byte(strings.Repeat("\n", 512)))
		}
	}))
	require.ErrorIs(t, err, syscall.EAGAIN)
	return reader, writer
}

// startInto runs waggle with both of its streams on a pipe, which it takes over. exitCode is -1 after a fatal signal.
func startInto(t *testing.T, pipe *os.File, environ []string, args ...string) (_ *os.Process, exitCode func() int) {
	command := exec.CommandContext(t.Context(), testkit.Program(t), args...)
	command.Env = append([]string{"HOME=" + t.TempDir()}, environ...)
	command.Stdout, command.Stderr = pipe, pipe
	require.NoError(t, command.Start())
	require.NoError(t, pipe.Close())

	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = command.Wait() // the state has the result
	}()
	t.Cleanup(func() { <-done })

	return command.Process, func() int {
		select {
		case <-done:
		case <-time.After(testkit.Timeout):
			t.Fatalf("waggle %v has not ended", args)
		}
		return command.ProcessState.ExitCode()
	}
}

func TestTheReaderOfItsLogCannotStopABroker(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t).URL
	_, stalled := fullPipe(t)
	late, delayed := fullPipe(t)

	var brokers testkit.Cluster
	var stops []func()
	var exitCodes []func() int
	for _, pipe := range []*os.File{closedPipe(t), stalled, delayed} {
		name := "broker-" + strings.Repeat("i", len(brokers)+1)
		broker := testkit.NewMember(t, name, database, "WAGGLE_LOG_LEVEL=debug")
		process, exitCode := startInto(t, pipe, broker.Environ, "serve")
		testkit.Eventually(t, name+" is healthy", func() bool {
			response, err := testkit.TryCall(t.Context(), http.MethodGet, broker.URL+"/health", "")
			return err == nil && response.Status == http.StatusOK
		})

		brokers, exitCodes = append(brokers, broker), append(exitCodes, exitCode)
		stops = append(stops, func() { require.NoError(t, process.Signal(syscall.SIGTERM)) })
	}

	brokers.AwaitMesh(t)
	testkit.SendAndWork(t, testkit.NewClient(t, brokers[0].URL), testkit.NewClient(t, brokers[1].URL), "orders")
	require.Positive(t, brokers[0].Metric(t, "waggle_log_lines_dropped_total"))
	require.Zero(t, brokers[1].Metric(t, "waggle_log_lines_dropped_total"))

	for _, stop := range stops {
		stop()
	}
	said, err := io.ReadAll(late)
	require.NoError(t, err)
	require.Regexp(t, `(?s)"msg":"listening".*"msg":"stopped"`, string(said))
	for _, exitCode := range exitCodes {
		require.Zero(t, exitCode())
	}
}

// Each command fails before it connects, and writes that to its log.
func TestLongRunningCommandsOutliveTheReaderOfTheirLog(t *testing.T) {
	t.Parallel()
	const nowhere = " --url http://127.0.0.1:1"
	var exitCodes []func() int
	commands := []string{
		"dev --brokers 0",
		"migrate status --database-url postgres://127.0.0.1:x",
		"pop orders --batch 0" + nowhere,
	}
	for _, command := range commands {
		_, stalled := fullPipe(t)
		for _, pipe := range []*os.File{closedPipe(t), stalled} {
			_, exitCode := startInto(t, pipe, nil, strings.Fields(command)...)
			exitCodes = append(exitCodes, exitCode)
		}
	}

	for i, exitCode := range exitCodes {
		require.Positive(t, exitCode(), commands[i/2])
	}
}

func TestAnExitWaitsForTheLastLines(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		reader, writer := io.Pipe()
		logs := &processLogs{}
		_, err := io.WriteString(logs.buffer(writer), "stopped\n")
		require.NoError(t, err)

		go func() {
			logs.flush()
			_ = writer.Close() // never fails
		}()
		time.Sleep(logFlushTimeout / 2)
		said, err := io.ReadAll(reader)
		require.NoError(t, err)
		require.Equal(t, "stopped\n", string(said))
	})
}

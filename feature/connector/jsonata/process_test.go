package jsonata

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
)

const endless = `($f := function() {$f()}; $f())`

func startWorker(t *testing.T) *process {
	worker, err := startProcess(t.Context())
	require.NoError(t, err)
	t.Cleanup(worker.stop)
	return worker
}

func TestASignalIsNotTheMessagesFault(t *testing.T) {
	t.Parallel()
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGABRT} {
		worker := startWorker(t)
		require.NoError(t, worker.command.Process.Signal(signal))

		_, err := worker.exchange(t.Context(), request{
			Expression: endless, Limits: generous, Input: []byte("1"),
			Variables: []byte("{}"),
		})
		require.ErrorContains(t, err, "the worker has ended")
	}
}

func TestOnlyPanicsAndStackOverflowsBlameTheMessage(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		"panic: runtime error: index out of range":                           true,
		"runtime: goroutine stack exceeds 1000000000-byte limit":             true,
		"runtime: failed to create new OS thread (have 4 already; errno=11)": false,
		"fatal error: runtime: out of memory":                                false,
	} {
		var report crashReport
		_, err := fmt.Fprint(&report, text, strings.Repeat("\n", 2*maxReportBytes))
		require.NoError(t, err)
		require.Equal(t, want, report.blamesRequest(), text)
		require.Len(t, report.text, maxReportBytes)
	}
}

func TestAWorkerIsApartFromTheBroker(t *testing.T) {
	t.Parallel()
	worker := startWorker(t)
	pid := worker.command.Process.Pid

	group, err := syscall.Getpgid(pid)
	require.NoError(t, err)
	require.NotEqual(t, syscall.Getpgrp(), group)

	if runtime.GOOS == "linux" {
		environment, err := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
		require.NoError(t, err)
		require.Equal(t, "TZ=UTC\x00GOMAXPROCS=2\x00", string(environment))
	}

	// systemd signals every process of a service.
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP} {
		require.NoError(t, worker.command.Process.Signal(signal))
	}
	_, err = worker.exchange(t.Context(), request{Expression: "1", Limits: generous, CompileOnly: true})
	require.NoError(t, err)
}

func TestABusyWorkerEndsWithItsBroker(t *testing.T) {
	t.Parallel()
	if os.Getenv("ACT_AS_BROKER") != "" {
		// The worker inherits descriptor 3, and so holds the test's pipe open.
		worker := startWorker(t)
		r := request{Expression: endless, Limits: generous, Input: []byte("1"), Variables: []byte("{}")}
		r.Limits.Time = 2 * time.Minute
		require.NoError(t, worker.requests.Encode(r))
		fmt.Println("busy", worker.command.Process.Pid)
		_, _ = io.Copy(io.Discard, os.Stdin) // blocks until the test kills this process, or ends
		return
	}

	held, holder, err := os.Pipe()
	require.NoError(t, err)
	broker := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	broker.Env, broker.ExtraFiles = []string{"ACT_AS_BROKER=1"}, []*os.File{holder}
	_, err = broker.StdinPipe()
	require.NoError(t, err)
	out, err := broker.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, errors.Join(broker.Start(), holder.Close()))

	var workerID int
	_, err = fmt.Fscanf(out, "busy %d\n", &workerID)
	require.NoError(t, err)
	worker, err := os.FindProcess(workerID)
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			_ = worker.Kill() // it would keep a core busy for minutes, unless it has ended after all
		}
	})

	require.NoError(t, broker.Process.Kill())
	require.Error(t, broker.Wait())

	require.NoError(t, held.SetReadDeadline(time.Now().Add(30*time.Second)))
	_, err = io.ReadAll(held)
	require.NoError(t, errors.Join(err, held.Close()), "the worker is still running")
}

func TestLargePayloadsShareTheMemoryOfThePool(t *testing.T) {
	t.Parallel()
	engine := newEngine(t)
	program := compile(t, engine, `$`, generous)
	release, err := engine.admit(t.Context(), 25<<20)
	require.NoError(t, err)
	other := engine.memory.NewHold()
	require.False(t, other.TryResize(baseMemory), "the largest payload runs alone")

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	_, err = program(ctx, []byte(`1`), []byte(`{}`))
	require.ErrorIs(t, err, connector.ErrEngineUnavailable)

	release()
	_, err = run(t, program, `1`)
	require.NoError(t, err)
}

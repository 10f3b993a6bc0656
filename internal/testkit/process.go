package testkit

import (
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Process is one run of the waggle program.
type Process struct {
	command *exec.Cmd
	// Stdin ends a process that runs with --end-with-stdin when it is closed.
	Stdin io.WriteCloser
	// Log receives standard error.
	Log *Log
	// Done is closed when the process has ended.
	Done chan struct{}
}

// StartProcess runs `waggle ARGUMENTS` and kills it when the test ends. Its environment holds only PATH, HOME and
// environ. If stdout is nil, standard output goes to the log.
func StartProcess(t testing.TB, environ []string, stdout io.Writer, arguments ...string) *Process {
	t.Helper()
	return StartProgram(t, Program(t), environ, stdout, arguments...)
}

// StartProgram is StartProcess for another executable, such as an earlier release.
func StartProgram(t testing.TB, program string, environ []string, stdout io.Writer, arguments ...string) *Process {
	t.Helper()
	p := &Process{command: exec.Command(program, arguments...), Log: NewLog(), Done: make(chan struct{})}
	p.command.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME")}, environ...)
	p.command.Stdout, p.command.Stderr = stdout, p.Log
	if stdout == nil {
		p.command.Stdout = p.Log
	}
	var err error
	p.Stdin, err = p.command.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, p.command.Start(), "start waggle")
	go func() {
		_ = p.command.Wait() // the state says it all
		p.Log.close()
		close(p.Done)
	}()
	t.Cleanup(func() {
		p.Kill()
		_ = p.Stdin.Close()
	})
	return p
}

// Signal sends a signal. It does nothing if the process has ended.
func (p *Process) Signal(s syscall.Signal) { _ = p.command.Process.Signal(s) }

// Kill ends the process as a crash would, and waits for that.
func (p *Process) Kill() {
	p.Signal(syscall.SIGKILL)
	<-p.Done
}

// ExitCode waits for the process to end. It returns -1 if a signal ended it.
func (p *Process) ExitCode(t testing.TB, limit time.Duration) int {
	t.Helper()
	select {
	case <-p.Done:
		return p.command.ProcessState.ExitCode()
	case <-time.After(limit):
		t.Fatalf("%v did not end within %v, its log ends with:\n%s", p.command.Args, limit, p.Log.Tail(10))
		return 0
	}
}

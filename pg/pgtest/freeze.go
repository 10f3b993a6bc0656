package pgtest

import (
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"
)

// Freeze suspends all processes of the server. The kernel still accepts connections and acknowledges data, but nothing
// responds until Thaw. A server that is still frozen when its test ends is thawed.
func (s *Server) Freeze() {
	s.t.Helper()

	// The main process stops first, so that it starts no further ones.
	s.suspend(s.PID())
	s.suspend(s.children()...)
	s.t.Cleanup(s.Thaw)
}

// Thaw resumes the server after Freeze. It does nothing if the server is not frozen.
func (s *Server) Thaw() {
	for _, pid := range s.frozen {
		_ = syscall.Kill(pid, syscall.SIGCONT) // the process may have exited
	}
	s.frozen = nil
}

// suspend returns when the processes have stopped or exited. Signals are delivered asynchronously.
func (s *Server) suspend(pids ...int) {
	var list []string
	for _, pid := range pids {
		_ = syscall.Kill(pid, syscall.SIGSTOP) // the process may have exited
		list = append(list, strconv.Itoa(pid))
	}
	s.frozen = append(s.frozen, pids...)

	for {
		// ps fails if all of them have exited.
		states, _ := exec.Command("ps", "-o", "state=", "-p", strings.Join(list, ",")).Output()
		if !strings.ContainsAny(string(states), "RSD") {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

// children lists the processes that the main process has started. Each has a process group of its own.
func (s *Server) children() []int {
	s.t.Helper()
	listed, err := exec.Command("pgrep", "-P", strconv.Itoa(s.PID())).Output()
	require.NoError(s.t, err, "list the server's processes")

	var pids []int
	for field := range strings.FieldsSeq(string(listed)) {
		pid, err := strconv.Atoi(field)
		require.NoError(s.t, err, "parse process ID")
		pids = append(pids, pid)
	}
	return pids
}

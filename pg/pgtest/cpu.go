package pgtest

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

// CPUTime returns the time that the server's processes have used, including those that have exited. It leaves out the
// running backends that are named. It needs Linux.
func (s *Server) CPUTime(except ...int) time.Duration {
	s.t.Helper()
	const tick = 10 * time.Millisecond

	var total time.Duration
	for _, pid := range append(s.children(), s.PID()) {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil || slices.Contains(except, pid) {
			continue
		}

		// These are utime, stime, cutime and cstime; see proc_pid_stat(5).
		_, afterName, _ := strings.Cut(string(stat), ") ")
		for _, field := range strings.Fields(afterName)[11:15] {
			ticks, err := strconv.Atoi(field)
			require.NoError(s.t, err, "parse CPU time")
			total += time.Duration(ticks) * tick
		}
	}
	return total
}

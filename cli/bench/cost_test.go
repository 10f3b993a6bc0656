package bench

import (
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAChildThatEndsDuringTheScanIsCountedOnce(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("processor times come from /proc")
	}

	const parent = 1 << 30 // no process has this ID
	for _, endsBeforeItIsRead := range []bool{true, false} {
		ended := false
		read := func(pid int) (processStat, error) {
			switch {
			case pid == parent && ended:
				return processStat{own: time.Second, reaped: time.Minute}, nil
			case pid == parent:
				return processStat{own: time.Second}, nil
			case pid != os.Getpid() || ended:
				return processStat{}, os.ErrNotExist
			}

			ended = true
			if endsBeforeItIsRead {
				return processStat{}, os.ErrNotExist
			}
			return processStat{parent: parent, own: time.Minute}, nil
		}
		require.Equal(t, time.Minute+time.Second, scanFamily(parent, read))
	}
}

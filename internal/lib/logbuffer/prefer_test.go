package logbuffer

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOtherLinesDoNotDisplacePreferredOnes(t *testing.T) {
	reader, stalled := io.Pipe()
	w := New(stalled, 200, func(int) []byte { return []byte("gap\n") })
	w.Prefer("audit")
	for i := range 20 {
		_, _ = fmt.Fprintf(w, "audit %d\n", i)
		for range 10 {
			_, _ = fmt.Fprintln(w, "noise")
		}
	}

	go func() {
		w.Flush(time.Minute)
		_ = stalled.Close()
	}()
	text, err := io.ReadAll(reader)
	require.NoError(t, err)
	require.Contains(t, strings.ReplaceAll(string(text), "gap\n", ""), "audit 0\naudit 1\naudit 2\naudit 3\naudit 4\n")
	require.NotContains(t, string(text), "audit 9", "the second buffer is bounded too")
}

package health

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/queuesize"
)

func TestRemediesTakeOnlyPlainNames(t *testing.T) {
	t.Parallel()
	for name, word := range map[string]string{"a.b": "a.b", "GROUP": "GROUP", "$(id)": "QUEUE", "-x": "QUEUE"} {
		report := &queuesize.Report{Queue: name, Holders: []queuesize.Holder{{Group: "g"}}}
		findings := Size{Report: report, Flags: []string{"--url", "U"}}.Check()
		require.Contains(t, findings[0].Remedy, "`waggle group delete g --queue "+word+" --url U`")
	}
}

package clienttest_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

func TestEveryDocumentedFeatureHasAScenario(t *testing.T) {
	page, err := os.ReadFile(testkit.Path(t, "docs/reference/clients.md"))
	require.NoError(t, err)
	_, table, found := strings.Cut(string(page), "---|\n")
	require.True(t, found)
	table, _, _ = strings.Cut(table, "\n\n")

	scenarios, err := exec.CommandContext(t.Context(), os.Args[0], "-test.list", "^Test").Output()
	require.NoError(t, err)
	for row := range strings.Lines(table) {
		cells := strings.Split(row, "|")
		name := strings.Trim(cells[len(cells)-2], " `")
		require.Contains(t, strings.Fields(string(scenarios)), strings.TrimPrefix(name, "test/clienttest."))
	}
}

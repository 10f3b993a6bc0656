package mesh

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

// TestTheGuideExplainsEveryMetric holds the tables of docs/internals/mesh.md against what a mesh registers: no metric
// and no reason is missing there, and none is there that does not exist.
func TestTheGuideExplainsEveryMetric(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../docs/internals/mesh.md")
	require.NoError(t, err)
	var metrics, reasons []string
	for line := range strings.Lines(string(text)) {
		cells := strings.Split(line, " | ")
		name := firstCell.FindStringSubmatch(line)
		switch {
		case name != nil && strings.HasPrefix(name[1], "waggle_"):
			metrics = append(metrics, name[1])
		case name != nil && len(cells) == 3:
			reasons = append(reasons, name[1])
		default:
			continue
		}
		require.Greater(t, len(cells[len(cells)-1]), 15, "what to do: %s", line)
	}
	cfg := goodConfig()
	registry := prometheus.NewRegistry()
	cfg.Registerer = registry
	_, err = New(cfg)
	require.NoError(t, err)
	families, err := registry.Gather()
	require.NoError(t, err)
	var registered []string
	for _, family := range families {
		registered = append(registered, family.GetName())
	}
	require.ElementsMatch(t, registered, metrics)
	require.ElementsMatch(t, dropReasons, reasons)
	for _, name := range anyMetric.FindAllString(string(text), -1) {
		require.Contains(t, registered, name)
	}
	for _, kind := range kinds {
		require.Contains(t, string(text), "\n| "+strings.ReplaceAll(kind.String(), "_", " ")+" | ")
	}
}

var (
	firstCell = regexp.MustCompile("^\\| `(\\w+)` \\|")
	anyMetric = regexp.MustCompile(`\bwaggle_mesh_\w+\b`)
)

package repotest_test

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/compat"
	"waggle/mesh"
	"waggle/pg/schema"
)

var update = flag.Bool("update", false, "write the grids of the upgrade guide instead of comparing them")

const upgradeGuide = "docs/reference/compatibility.md"

// The grids of the upgrade guide are what the functions say that decide when brokers run.
func TestTheGridsOfTheUpgradeGuide(t *testing.T) {
	grids := map[string]string{"features": featureGrid(), "releases": releaseGrid()}
	grids["losses"] = lossGrid()
	for name, grid := range grids {
		t.Run(name, func(t *testing.T) {
			text := readFile(t, upgradeGuide)
			begin, end := "<!-- grid: "+name+" -->\n", "<!-- end of grid -->\n"
			before, rest, found := strings.Cut(text, begin)
			require.True(t, found, begin)
			written, after, found := strings.Cut(rest, end)
			require.True(t, found, end)
			if *update {
				require.NoError(t, os.WriteFile(upgradeGuide, []byte(before+begin+grid+end+after), 0o644))
				return
			}
			require.Equal(t, grid, written,
				"regenerate with: go test -C test ./repotest -run TestTheGridsOfTheUpgradeGuide -update")
		})
	}
}

func TestTheLastReleaseIsThisBuild(t *testing.T) {
	t.Parallel()
	last := schema.Releases[len(schema.Releases)-1]
	version := strings.TrimSpace(readFile(t, "version.txt"))
	require.Equal(t, schema.Release{Build: schema.ThisBuild(version), FrameMin: mesh.FrameMin, FrameMax: mesh.FrameMax}, last)
	for _, release := range schema.Window() {
		_, common := mesh.VersionFor(frames(release), frames(last))
		require.True(t, common, "%s and %s speak to each other", release.Version, last.Version)
	}
	require.GreaterOrEqual(t, len(schema.Window()), 3, "the two previous releases can share a cluster with this build")
}

func frames(r schema.Release) mesh.FrameRange {
	return mesh.FrameRange{Min: r.FrameMin, Max: r.FrameMax}
}

func featureGrid() string {
	grid := "| Feature | Release | Needs | An older broker |\n|---|---|---|---|\n"
	for _, f := range compat.Features {
		needs := ""
		if f.Step > 0 && !f.Early {
			needs = fmt.Sprint("migration ", f.Step)
		}

		older := capitalized(f.Older)
		if f.Effect == compat.LockedOut {
			older = "**Is locked out.** It would " + f.Older
		}

		page := strings.TrimPrefix("../"+f.Page, "../reference/")
		page = strings.TrimPrefix(page, "compatibility.md")
		grid += fmt.Sprintf("| [%s](%s) | %s | %s | %s |\n", capitalized(f.Title), page, f.Release, needs, older)
	}
	return grid
}

func lossGrid() string {
	grid := "| Migration | Name | What goes |\n|---|---|---|\n"
	for step := schema.BuildKnows; step > 0; step-- {
		for _, loss := range compat.LossesOf(step, nil) {
			grid += fmt.Sprintf("| %d | `%s` | %s |\n", step, loss.Name, loss.Text)
		}
	}
	return grid
}

func capitalized(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

func releaseGrid() string {
	grid := "| Release | Latest schema version | Record formats | Frames | PostgreSQL | With this release |\n" +
		"|---|---|---|---|---|---|\n"
	for _, r := range schema.Releases {
		relation := "shares a cluster"
		if r.Knows < schema.BuildNeeds {
			relation = "its data opens"
		}
		grid += fmt.Sprintf("| %s | %d | %s | %s | %d and later | %s |\n", r.Version, r.Knows,
			span(schema.RecordNeeds, r.RecordKnows), span(int(r.FrameMin), int(r.FrameMax)), schema.MinServer/10000,
			relation)
	}
	return grid
}

func span(from, to int) string {
	if from == to {
		return fmt.Sprint(from)
	}
	return fmt.Sprintf("%d to %d", from, to)
}

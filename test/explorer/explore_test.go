package explorer

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

var (
	minutes   = flag.Float64("minutes", 0, "how long TestExplore starts new rounds")
	firstSeed = flag.Uint64("seed", 0, "the seed of the first round; 0 chooses a fresh one")
	program   = flag.String("program", "", "the path of another build of waggle")
	planFile  = flag.String("plan", "", "a plan to play instead of seeds")
	only      = flag.String("only", "", "a pattern for the rows that every sequence or round must have one of")
	reduces   = flag.Bool("reduce", true, "reduce the first failure of each rule")
)

func init() {
	flag.DurationVar(&stallTimeout, "stall", stallTimeout, "how long work may make no progress")
}

func TestMain(m *testing.M) { testkit.Main(m) }

// TestExplore is `make explore`.
func TestExplore(t *testing.T) {
	if *minutes <= 0 {
		t.Skip("run `make explore`")
	}
	e := newExplorer(t, fromRoot(t, *program))

	if *planFile != "" {
		e.explore("replayed", readPlan(t, *planFile).multiplied())
	} else {
		exploreSeeds(e)
		e.coverage.print(os.Stdout)
	}
	if *reduces {
		e.reduceFailures()
	}
}

// TestFixedSeeds plays the first seeds that have these faults, and none that needs a release to be built.
func TestFixedSeeds(t *testing.T) {
	e := newExplorer(t, "")
	for _, faults := range [][]string{{"restore", "kill"}, {"failover", "roll"}} {
		seed := uint64(1)
		for !isFixedPlan(generate(seed, nil), faults) {
			seed++
		}
		e.explore(fmt.Sprintf("seed-%d", seed), generate(seed, nil))
	}
}

func isFixedPlan(p plan, faults []string) bool {
	lacks := func(name string) bool { return named(p.clusterWide(), name) == nil }
	return p.brokers == 2 && !slices.ContainsFunc(faults, lacks) && !setupOf(p).needsPrevious
}

func TestEveryChangeHasARowOrAReason(t *testing.T) {
	var accountedFor []string
	for _, r := range allRows() {
		accountedFor = append(accountedFor, r.covers...)
	}
	for _, names := range withoutRow {
		for _, name := range names {
			require.NotContains(t, accountedFor, name, "it has a row, or two reasons")
			accountedFor = append(accountedFor, name)
		}
	}

	offers := offersOf(t, testkit.Program(t))
	for _, name := range offers {
		assert.True(t, slices.Contains(accountedFor, name), "%s needs a row, or a reason in left_out.go", name)
	}
	require.Subset(t, offers, accountedFor)
}

func exploreSeeds(e *explorer) {
	seed := *firstSeed
	if seed == 0 {
		seed = 1000 + rand.Uint64N(1_000_000_000)
	}

	var pattern *regexp.Regexp
	if *only != "" {
		var err error
		pattern, err = regexp.Compile(*only)
		require.NoError(e.t, err, "ONLY must be a regular expression")
		names := namesOf(allRows())
		require.True(e.t, slices.ContainsFunc(names, pattern.MatchString), "ONLY must match one of %v", names)
	}

	end := time.Now().Add(time.Duration(*minutes * float64(time.Minute)))
	for hasTime := true; hasTime; hasTime = time.Now().Before(end) {
		e.explore(fmt.Sprintf("seed-%d", seed), generate(seed, pattern))
		seed++
	}
}

// fromRoot resolves a path as make would.
func fromRoot(t *testing.T, path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return testkit.Path(t, path)
}

func readPlan(t *testing.T, path string) plan {
	text, err := os.ReadFile(fromRoot(t, path))
	require.NoError(t, err)

	p, err := parsePlan(string(text))
	require.NoError(t, err, path)
	return p
}

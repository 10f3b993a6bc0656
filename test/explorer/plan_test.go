package explorer

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestASeedHasOnePlanThatSurvivesItsTextForm(t *testing.T) {
	t.Parallel()
	for seed := range uint64(30) {
		text := generate(seed, nil).String()
		require.Equal(t, text, generate(seed, nil).String())

		parsed, err := parsePlan(text)
		require.NoError(t, err)
		require.Equal(t, text, parsed.String())
	}
}

func FuzzParsePlan(f *testing.F) {
	f.Add("cluster 2 mesh-off\n 4 kill leader @1\nsequence key # a comment\n 1 flow reject @2\n")
	f.Fuzz(func(t *testing.T, text string) {
		parsed, err := parsePlan(text)
		if err != nil {
			return
		}
		again, err := parsePlan(parsed.String())
		require.NoError(t, err)
		require.Equal(t, parsed.String(), again.String())
	})
}

func TestABadPlanNamesItsLineAndTheChoices(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"":                                       "has no sequence",
		"sequence key":                           `line 1: expected "cluster 3"`,
		"cluster 4":                              "between 1 and 3",
		"cluster 1\n1 purge":                     `line 2: "purge" is not known here; use one of kill,`,
		"cluster 1\nsequence key\n1 push":        `line 3: push has no variant ""; use one of ["succeed"`,
		"cluster 1\nsequence key\n1 purge @2":    "the broker must be between 1 and 1",
		"cluster 1\nsequence key\n99 purge":      "the tick must be between 0 and 15",
		"cluster 1\nsequence kafka\n1 task fail": "task does not suit the consumer kafka",
	} {
		_, err := parsePlan(text)
		require.ErrorContains(t, err, want)
	}
}

func TestConsecutiveSeedsPlanEveryPairAndFault(t *testing.T) {
	t.Parallel()
	c := newCoverage(func(*row) bool { return true })
	// Any run of twice as many pairs has one whole pass through the list.
	seeds := 2*len(possiblePairs(features(), adminRows))/sequencesPerRound + 1
	for seed := range uint64(seeds) {
		p := generate(123456+seed, nil)
		inCluster := map[string]bool{}
		for _, r := range p.clusterWide() {
			inCluster[r.name] = true
		}

		for _, s := range p.scripts {
			inSequence := map[string]bool{s.consumer.name: true}
			for _, planned := range s.steps {
				inSequence[planned.row.name], inSequence[planned.variant] = true, true
			}
			c.add(inSequence, inCluster)
		}
	}

	var report strings.Builder
	c.print(&report)
	require.Contains(t, report.String(), "(100.0%)")
}

func TestOnlyGivesEverySequenceAMatchingRow(t *testing.T) {
	t.Parallel()
	for _, s := range generate(1, regexp.MustCompile("^unique$")).scripts {
		require.True(t, s.uses("unique"), s)
	}
	require.NotNil(t, named(generate(1, regexp.MustCompile("^store$")).clusterWide(), "store"))
}

func TestRowsHaveDistinctNames(t *testing.T) {
	t.Parallel()
	names := namesOf(allRows())
	require.Len(t, slices.Compact(slices.Sorted(slices.Values(names))), len(names))

	for _, faults := range knownFaults {
		for _, known := range faults {
			require.Subset(t, names, append(list(known.leftOut), known.together...))
		}
	}
}

func TestABuildGetsOnlyWhatItOffers(t *testing.T) {
	t.Parallel()
	p, err := parsePlan("cluster 1 pooler grants\n1 rollback\nsequence worker\nsequence key\n1 flow fail\n2 purge")
	require.NoError(t, err)

	b := &builds{offers: list(post("/purge"), post("/ack/batch"))}
	require.Equal(t, "cluster 1 grants\nsequence key\n  2 purge @1\n", b.adapt(p).String())
}

func TestAFailureIsReducedToWhatCausesIt(t *testing.T) {
	t.Parallel()
	p, err := parsePlan("cluster 2 pooler mesh-off\n2 roll\n3 freeze 3s\nsequence message\nsequence key\n" +
		strings.Repeat("1 push fail\n", 7) + "8 flow reject\n9 purge\n" + strings.Repeat("10 kv fail\n", 7))
	require.NoError(t, err)

	r := reducer{roundsLeft: 100, failing: func(p plan) (failed []int) {
		for index, s := range p.scripts {
			if s.uses("flow") && s.uses("purge") && named(p.clusterWide(), "freeze") != nil {
				failed = append(failed, index)
			}
		}
		return failed
	}}
	reduced, hasRecurred := r.reduce(p, 1)
	require.True(t, hasRecurred)
	require.Equal(t, "cluster 2\n  3 freeze 3s @1\nsequence key\n  8 flow reject @1\n  9 purge @1\n", reduced.String())

	_, hasRecurred = r.reduce(p, 0)
	require.False(t, hasRecurred)
}

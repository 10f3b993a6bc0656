package explorer

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// pair is a feature, and an action or fault that it meets.
type pair struct{ feature, action *row }

// possiblePairs leaves out the pairs that no consumer suits, such as a Kafka group with a dead-letter replay.
func possiblePairs(features, actions []*row) []pair {
	var pairs []pair
	for _, feature := range features {
		for _, action := range actions {
			if slices.ContainsFunc(consumerRows, func(c *row) bool { return suits(c, feature, action) }) {
				pairs = append(pairs, pair{feature, action})
			}
		}
	}
	return pairs
}

// coverage counts a pair as exercised once both halves have succeeded in one sequence. A fault or a cluster option
// counts for all sequences of its round.
type coverage struct {
	possible  []pair
	exercised map[pair]bool
}

func newCoverage(available func(*row) bool) *coverage {
	possible := possiblePairs(filter(features(), available), filter(actions(), available))
	return &coverage{possible: possible, exercised: map[pair]bool{}}
}

// add takes the names of the rows that have succeeded.
func (c *coverage) add(inSequence, inCluster map[string]bool) {
	for _, p := range c.possible {
		if inSequence[p.feature.name] && (inSequence[p.action.name] || inCluster[p.action.name]) {
			c.exercised[p] = true
		}
	}
}

func (c *coverage) percent() float64 {
	return 100 * float64(len(c.exercised)) / float64(len(c.possible))
}

// print shows for each action how many features it has met, and names the others.
func (c *coverage) print(to io.Writer) {
	text := "\n"
	for _, action := range actions() {
		var missing []string
		possible := filter(c.possible, func(p pair) bool { return p.action == action })
		for _, p := range possible {
			if !c.exercised[p] {
				missing = append(missing, p.feature.name)
			}
		}

		text += fmt.Sprintf("%-32s has met %d of %d features", action.name, len(possible)-len(missing), len(possible))
		if len(missing) > 0 && len(missing) < len(possible) {
			text += ", and not " + strings.Join(missing, ", ")
		}
		text += "\n"
	}

	text += fmt.Sprintf("%d of %d possible pairs were exercised (%.1f%%).\n",
		len(c.exercised), len(c.possible), c.percent())
	_, _ = io.WriteString(to, text)
}

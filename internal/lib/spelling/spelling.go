// Package spelling finds the name that a mistyped one stands for.
package spelling

import (
	"fmt"
	"strings"

	"github.com/agnivade/levenshtein"
)

// maxEdits is the largest distance of a near miss.
const maxEdits = 2

var separators = strings.NewReplacer("_", "", "-", "")

// NearMiss returns the known name that is closest to name, or "" if none is close. It ignores case, dashes and
// underscores, and allows one edit in a name of up to three letters and two in a longer one.
func NearMiss(name string, known []string) string {
	name = fold(name)
	best, limit := "", min(maxEdits, len(name)/2)
	for _, candidate := range known {
		folded := fold(candidate)
		if len(name) > len(folded)+limit {
			continue
		}

		if distance := Distance(name, folded); distance <= limit {
			best, limit = candidate, distance-1
		}
	}
	return best
}

func fold(name string) string { return strings.ToLower(separators.Replace(name)) }

// Distance counts the insertions, deletions and replacements between two names.
func Distance(a, b string) int {
	return levenshtein.ComputeDistance(a, b)
}

// Clip cuts a user's text after so many characters, and marks the cut.
func Clip(text string, runes int) string {
	if head := fmt.Sprintf("%.*s", runes, text); len(head) < len(text) {
		return head + "..."
	}
	return text
}

package store

import (
	"strings"
)

// Form selects the optional parts of statements.
type Form struct {
	// Tracked says that the group has history or cancellations.
	// Statements have those parts in comments of the form /*tracked ... tracked*/.
	Tracked bool
	// Routed says that the group is routed by task, which implies Tracked. Its comments are /*routed ... routed*/.
	Routed bool
}

// Covers reports whether statements of this form have the columns that the settings need.
func (f Form) Covers(jobs JobSettings) bool {
	return (f.Tracked || !jobs.Tracked()) && (f.Routed || !jobs.Routed)
}

// variants holds all forms of a statement.
type variants struct {
	untracked string
	tracked   string
	routed    string
}

func parseVariants(text string) variants {
	tracked := strings.NewReplacer("/*tracked", "", "tracked*/", "").Replace(text)
	routed := strings.NewReplacer("/*routed", "", "routed*/", "").Replace(tracked)
	return variants{untracked: text, tracked: tracked, routed: routed}
}

func (v variants) text(form Form) string {
	if form.Routed {
		return v.routed
	}
	if form.Tracked {
		return v.tracked
	}
	return v.untracked
}

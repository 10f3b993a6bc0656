package store

import (
	"strings"

	"waggle/internal/storage/stamps"
)

// Form selects the optional parts of statements.
type Form struct {
	// Stamped says that the schema has migration.Stamps.
	Stamped bool
	// Tracked says that the group has history or cancellations, and so that the schema has migration.JobControl.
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
	untracked stamps.Statement
	tracked   string
	routed    string
}

func parseVariants(text string) variants {
	untracked := stamps.Parse(text)
	tracked := strings.NewReplacer("/*tracked", "", "tracked*/", "").Replace(untracked.Text(true))
	routed := strings.NewReplacer("/*routed", "", "routed*/", "").Replace(tracked)
	return variants{untracked: untracked, tracked: tracked, routed: routed}
}

func (v variants) text(form Form) string {
	if form.Routed {
		return v.routed
	}
	if form.Tracked {
		return v.tracked
	}
	return v.untracked.Text(form.Stamped)
}

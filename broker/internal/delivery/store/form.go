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
}

// variants holds all forms of a statement.
type variants struct {
	untracked stamps.Statement
	tracked   string
}

func parseVariants(text string) variants {
	untracked := stamps.Parse(text)
	uncomment := strings.NewReplacer("/*tracked", "", "tracked*/", "")
	return variants{untracked: untracked, tracked: uncomment.Replace(untracked.Text(true))}
}

func (v variants) text(form Form) string {
	if form.Tracked {
		return v.tracked
	}
	return v.untracked.Text(form.Stamped)
}

package store

import (
	"context"
	"regexp"
	"slices"
	"strings"
)

const createClaimIndex = `create index concurrently on "outbox" ("sequence") where "state" = 'processing';`

// onlyProcessing matches a predicate that compares one column with 'processing', with or without casts.
var onlyProcessing = regexp.MustCompile(`^[^']* = 'processing'[^']*$`)

// MissingClaimIndex returns the statement that creates an outbox's optional index of claimed rows, or "" if the last
// usable layout has that index.
func (t *Table) MissingClaimIndex(ctx context.Context) (string, error) {
	layout, err := t.Layout(ctx)
	if err != nil {
		return "", err
	}

	for _, found := range layout.Indexes {
		if slices.Equal(found.Columns, []string{t.Column("sequence")}) && onlyProcessing.MatchString(found.Predicate) {
			return "", nil
		}
	}

	statement := createClaimIndex
	if layout.Kind == partitionedTable { // PostgreSQL cannot index those concurrently
		statement = strings.Replace(statement, " concurrently", "", 1)
	}
	return t.SQL(statement), nil
}

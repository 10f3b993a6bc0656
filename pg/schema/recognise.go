package schema

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// Codes of databases that are left alone.
const (
	CodeStranger    = "WG0055"
	CodeHalfApplied = "WG0056"
)

const strangerRemedy = "use another database, or rename that schema, or choose another with --schema"

const restoreRemedy = "wait for a restore that is running, or repeat it as docs/operate/backup.md describes"

// StrangerError says that the schema waggle of a database is not what this program made, or only a part of it. Its text says
// what to do.
type StrangerError struct {
	Code   string
	Reason string
}

func (e *StrangerError) Error() string { return e.Code + " " + e.Reason }

// Recognise refuses a schema that another program owns, and one whose trail has gaps. The error is a *StrangerError.
func Recognise(ctx context.Context, q Querier, steps []Step) error {
	var relations []string
	var ours, hasKey bool
	if err := q.QueryRow(ctx, sqlText("recognise")).Scan(&relations, &ours, &hasKey); err != nil {
		return fmt.Errorf("inspect schema: %w", err)
	}
	if len(relations) == 0 {
		return nil
	}

	name, err := nameOf(ctx, q)
	if err != nil {
		return err
	}

	trail := slices.Contains(relations, "schema_step")
	switch {
	case !trail && areOurTables(relations):
		return &StrangerError{CodeHalfApplied, fmt.Sprintf("the schema is partially applied: "+
			"it contains %s and no schema_step table; %s", some(relations), restoreRemedy)}
	case !trail:
		return &StrangerError{CodeStranger, fmt.Sprintf("schema %s belongs to another application: "+
			"it contains %s and no schema_step table; %s", name, some(relations), strangerRemedy)}
	case !ours:
		return &StrangerError{CodeStranger, fmt.Sprintf("schema %s belongs to another application: "+
			"its schema_step table has unexpected columns; %s", name, strangerRemedy)}
	}
	var versions []int
	if err := q.QueryRow(ctx, sqlText("read_trail")).Scan(&versions); err != nil {
		return fmt.Errorf("read migration history: %w", err)
	}
	current, known := Unbroken(versions), 0
	for _, step := range steps {
		if step.Scope == System {
			known = max(known, step.Version)
		}
	}
	if i := slices.IndexFunc(versions, func(v int) bool { return v > current && v <= known }); i >= 0 {
		return &StrangerError{CodeHalfApplied, fmt.Sprintf("the schema is partially applied: step %d is recorded but the earlier step %d is not; "+
			"%s was modified or only some tables were restored; restore the whole database",
			versions[i], current+1, name.Table("schema_step"))}
	}
	if current > 1 && len(relations) == 1 {
		return &StrangerError{CodeHalfApplied, fmt.Sprintf("the schema is partially applied: steps up to %d are recorded but their tables are missing; "+
			"restore the whole database, or drop the schema to start over", current)}
	}
	if !hasKey { // a restore adds the keys after it has loaded all rows
		return &StrangerError{CodeHalfApplied, fmt.Sprintf("the schema is partially applied: %s has no primary key; %s",
			name.Table("schema_step"), restoreRemedy)}
	}
	return nil
}

// areOurTables does not count a single table, whose name may be a common one.
func areOurTables(relations []string) bool {
	tables := TableNames()
	isForeign := func(relation string) bool { return !slices.Contains(tables, relation) }
	return len(relations) > 1 && !slices.ContainsFunc(relations, isForeign)
}

// some names a few of many.
func some(names []string) string {
	const most = 5
	quoted := make([]string, 0, most)
	for _, name := range names[:min(len(names), most)] {
		quoted = append(quoted, pgx.Identifier{name}.Sanitize())
	}
	if len(names) > most {
		return strings.Join(quoted, ", ") + fmt.Sprintf(" and %d more", len(names)-most)
	}
	return strings.Join(quoted, ", ")
}

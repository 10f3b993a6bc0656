package schema

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/migration"
	"waggle/internal/storage/namespace"
)

// KeptTable is a table that Down has left in place. Earlier builds ignore it, and the next upgrade uses it again.
type KeptTable struct {
	// Name includes the schema.
	Name string `json:"name"`
	// Reason says what dropping the table would have lost, such as "it has grants".
	Reason string `json:"reason"`
}

// revert undoes a step, and adds what it has dropped and kept to the result.
//
// The error wraps a *LossError if the step has data whose loss is not accepted.
func (a *applier) revert(ctx context.Context, step Step, accepted []string, result *Result) error {
	before, err := ReadShape(ctx, a.conn)
	if err != nil {
		return err
	}
	tables := createdTables(step)
	attachments, err := readAttachments(ctx, a.conn, tables)
	if err != nil {
		return err
	}

	if step.Version == migration.Steps && before["replay"] != nil {
		if err := a.conn.QueryRow(ctx, sqlText("count_suspended")).Scan(&result.SuspendedJobs); err != nil {
			return fmt.Errorf("count suspended jobs: %w", err)
		}
	}

	keepsAll := staysInPlace(step, attachments)
	if !keepsAll {
		check := lossGuard(step, before, accepted)
		for _, group := range grouped(step.Down) {
			if err := a.executeGuarded(ctx, downFolder+"/"+step.File, group, check); err != nil {
				return explainLateRefusal(err)
			}
			check = nil // the first group drops what the check reads
		}
	}

	after, err := ReadShape(ctx, a.conn)
	if err != nil {
		return err
	}
	result.Dropped = append(result.Dropped, dropped(a.name(), before, after)...)

	for _, table := range tables {
		if after[table] == nil {
			continue
		}

		kept := KeptTable{Name: a.name().Table(table), Reason: "it has rows"}
		if attachments[table] != "" {
			kept.Reason = "it has " + attachments[table]
		} else if keepsAll {
			kept.Reason = "another table of its migration is kept"
		}
		result.Kept = append(result.Kept, kept)
	}
	return nil
}

// stopAt records the steps up to version again, and holds the schema there. It follows a downgrade that was refused
// before it touched them. Otherwise the next upgrade would take their tables for leftovers, and empty them.
func (a *applier) stopAt(ctx context.Context, version int) error {
	err := pgx.BeginFunc(ctx, a.conn, func(tx pgx.Tx) error {
		for _, step := range upTo(a.options.Steps, version) {
			if step.Scope != System {
				continue
			}
			_, err := tx.Exec(ctx, sqlText("record_step"), step.Scope, step.Version, step.Name, a.options.Build)
			if err != nil {
				return err
			}
		}
		_, err := tx.Exec(ctx, sqlText("hold_write"), version)
		return err
	})
	if err != nil {
		return fmt.Errorf("record that the schema stays at step %d: %w", version, err)
	}
	return nil
}

// staysInPlace reports whether Down leaves a step's tables alone. Grants and policies belong to the table itself and
// would be lost with it, so an additive step is left in place if one of its tables has any.
func staysInPlace(step Step, attachments map[string]string) bool {
	return len(attachments) > 0 && !step.RaisesFloor
}

var createsTable = regexp.MustCompile(`(?i)^create table if not exists waggle\.([a-z_0-9]+)`)

func createdTables(step Step) []string {
	tables := []string{}
	for _, statement := range step.Statements {
		if match := createsTable.FindStringSubmatch(statement.Text); match != nil {
			tables = append(tables, match[1])
		}
	}
	return tables
}

// readAttachments describes, by table, what users have added to it.
func readAttachments(ctx context.Context, q rowsQuerier, tables []string) (map[string]string, error) {
	rows, err := q.Query(ctx, sqlText("table_attachments"), tables)
	if err != nil {
		return nil, fmt.Errorf("read grants: %w", err)
	}

	attachments := map[string]string{}
	var table, attached string
	_, err = pgx.ForEachRow(rows, []any{&table, &attached}, func() error {
		attachments[table] = attached
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read grants: %w", err)
	}
	return attachments, nil
}

// dropped names the tables and columns that only the first shape has.
func dropped(name namespace.Name, before, after Shape) []string {
	var names []string
	for _, table := range slices.Sorted(maps.Keys(before)) {
		if after[table] == nil {
			names = append(names, "table "+name.Table(table))
			continue
		}

		for _, column := range slices.Sorted(maps.Keys(before[table].Columns)) {
			if _, remains := after[table].Columns[column]; !remains {
				names = append(names, "column "+name.Table(table)+"."+column)
			}
		}
	}
	return names
}

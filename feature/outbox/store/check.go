package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/usertable/inspect"
	"waggle/pg"
)

// builtInName is for parameters, which are not rewritten for the schema as statements are.
func (t Table) builtInName() string { return t.DB.Schema().Table("outbox") }

// Check returns an error if the table's definition or settings can hide, hold up or reorder rows. deletes says whether
// rows are deleted from an application's table.
func (t Table) Check(ctx context.Context, deletes bool) error {
	if t.Own == nil {
		return t.checkBuiltIn(ctx)
	}

	var commands []string
	if deletes {
		commands = append(commands, inspect.Delete)
	}
	if _, err := t.Own.Check(ctx, commands...); err != nil {
		return err
	}
	return t.checkStates(ctx)
}

func (t Table) checkBuiltIn(ctx context.Context) error {
	read := func(ctx context.Context, statement string, args ...any) (string, error) {
		return pg.ReadValue[string](ctx, t.DB, statement, args...)
	}

	if err := inspect.Access(ctx, read, t.builtInName(), inspect.Select, inspect.Update, inspect.Delete); err != nil {
		return err
	}
	return inspect.Sequence(ctx, read, t.builtInName(), "sequence")
}

// checkStates finds an application that calls its new rows something other than pending.
func (t Table) checkStates(ctx context.Context) error {
	unknown, err := pg.Collect(ctx, t.Own.Pool, pgx.RowTo[string], t.Own.SQL(sql("own_unknown_state")))
	if err != nil || len(unknown) == 0 {
		return err
	}

	const format = "the rows of table %s have states such as %q, and only 'pending' is relayed; " +
		"insert rows with that state, or map state to a new name in columnMapping"
	return fmt.Errorf(format, t.Own.Name, unknown[0])
}

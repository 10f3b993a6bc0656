// Package store connects to an application's table, checks its definition, and fills and prunes it.
package store

import (
	"context"
	"embed"
	"errors"
	"sync/atomic"

	"waggle/internal/storage/sqlfs"
	"waggle/internal/storage/usertable"
	"waggle/internal/storage/usertable/inspect"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Table is an application's table and the connections to its database.
type Table struct {
	*usertable.Table
	Pool *Pool

	// layout is the last one that was usable.
	layout atomic.Pointer[Layout]
}

// Open does not connect. url is called for every new connection.
func Open(table *usertable.Table, url func() string) (*Table, error) {
	pool, err := openPool(url)
	if err != nil {
		return nil, err
	}
	return &Table{Table: table, Pool: pool}, nil
}

// Check returns a *MismatchError, and no layout, if the table cannot be used. It returns the layout together with an
// *inspect.Problem if a setting may hide, refuse or reorder rows. The commands are needed besides the usual ones.
func (t *Table) Check(ctx context.Context, commands ...string) (*Layout, error) {
	layout, err := t.readLayout(ctx)
	if err != nil {
		return nil, err
	}

	commands = append([]string{inspect.Select, inspect.Update}, commands...)
	if t.Kind == usertable.Inbox {
		commands = append(commands, inspect.Insert)
	}
	if err := inspect.Access(ctx, t.queryText, t.Name, commands...); err != nil {
		return layout, err
	}

	if layout.Columns[t.Column("id")].isInteger() {
		if err := inspect.Behind(ctx, t.queryText, t.Name, t.Column("id"), "true"); err != nil {
			return layout, err
		}
	}

	if t.Kind == usertable.Inbox {
		return layout, t.checkInboxLimits(layout)
	}
	if err := inspect.Sequence(ctx, t.queryText, t.Name, t.Column("sequence")); err != nil {
		return layout, err
	}

	// Only these rows can be overtaken, and only they are in the index.
	waiting := t.SQL(`"state" in ('pending', 'processing')`)
	return layout, inspect.Behind(ctx, t.queryText, t.Name, t.Column("sequence"), waiting)
}

// Layout returns the last usable layout. It reads the catalog only if there has been none.
func (t *Table) Layout(ctx context.Context) (*Layout, error) {
	if layout := t.layout.Load(); layout != nil {
		return layout, nil
	}
	return t.readLayout(ctx)
}

func (t *Table) queryText(ctx context.Context, statement string, args ...any) (string, error) {
	var text string
	err := t.Pool.QueryRow(ctx, statement, args...).Scan(&text)
	return text, err
}

// Prune deletes finished rows: of an outbox if source is empty, and otherwise those of that source in an inbox.
func (t *Table) Prune(ctx context.Context, days int, source string) error {
	statement, args := "prune_outbox", []any{days}
	if source != "" {
		statement, args = "prune_inbox", append(args, source)

		layout, err := t.readLayout(ctx)
		if err != nil {
			return err
		}
		if layout.Columns[t.Column("updated_at")].takesTime() {
			statement = "prune_inbox_by_update"
		}
	}

	for {
		tag, err := t.Pool.Exec(ctx, t.SQL(sql(statement)), args...)
		if err != nil {
			return err
		}
		if tag.RowsAffected() == 0 {
			return t.checkPruning(ctx)
		}
	}
}

// checkPruning fails if row-level security keeps every row from being deleted. It ignores lesser problems, because an
// error makes the caller scan the table again within seconds.
func (t *Table) checkPruning(ctx context.Context) error {
	err := inspect.Access(ctx, t.queryText, t.Name, inspect.Delete)
	if problem, found := errors.AsType[*inspect.Problem](err); found && problem.HidesAllRows {
		return problem
	}
	return nil
}

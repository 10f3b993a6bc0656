// Package store connects to an application's table, checks its shape, and fills and prunes it.
package store

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"waggle/internal/lib/pgconnect"
	"waggle/internal/lib/sqlfs"
	"waggle/internal/lib/usertable"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Table has a pool of two connections, which are opened on demand.
type Table struct {
	*usertable.Table
	Pool *pgxpool.Pool
}

// Open does not connect. url is called for every new connection.
func Open(table *usertable.Table, url func() string) (*Table, error) {
	config, err := pgxpool.ParseConfig("pool_max_conns=2 pool_max_conn_idle_time=1m")
	if err != nil {
		return nil, err
	}
	config.BeforeConnect = func(_ context.Context, conn *pgx.ConnConfig) error {
		parsed, err := pgconnect.Parse(url())
		if err == nil {
			*conn = *parsed
			conn.DefaultQueryExecMode, conn.RuntimeParams["application_name"] = pgx.QueryExecModeCacheDescribe, "waggle connector"
		}
		return err
	}
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	return &Table{table, pool}, err
}

// MismatchError holds the script that repairs a table.
type MismatchError struct{ Table, Script string }

func (e *MismatchError) Error() string {
	return fmt.Sprintf("table %s lacks what the connector needs; correct table and columnMapping, or run:\n%s", e.Table, e.Script)
}

// KeepLines tells the command line not to join the lines of the script.
func (*MismatchError) KeepLines() {}

// accepted lists the catalog's types that can stand for a defined one.
var accepted = map[string]string{
	"text": "text,character varying,uuid,bigint,integer", "jsonb": "jsonb,json,text", "bigint": "bigint,integer", "integer": "integer,bigint,smallint",
	"timestamptz": "timestamp with time zone", "uuid": "uuid",
}

// Check returns the type of the ID column, or a *MismatchError.
func (t *Table) Check(ctx context.Context) (idType string, err error) {
	var types map[string]string
	var indexes []usertable.Index
	var unfilled []string
	if err := t.Pool.QueryRow(ctx, sql("describe"), t.Name).Scan(&types, &indexes, &unfilled); err != nil {
		return "", err
	}
	if types == nil {
		return "", &MismatchError{t.Name, t.DDL()}
	}
	script := ""
	for i, c := range t.Columns {
		name, wanted := usertable.Quote(c.Name), strings.Fields(c.Definition)[0]
		if i == 0 { // the ID
			wanted = "text"
		}
		if types[c.Name] == "" {
			script += fmt.Sprintf("alter table %s add column %s %s;\n", t.Name, name, strings.TrimSuffix(c.Definition, " not null"))
		} else if !slices.Contains(strings.Split(accepted[wanted], ","), types[c.Name]) {
			script += fmt.Sprintf("alter table %s alter column %s type %s using %[2]s::text::%[3]s;\n", t.Name, name, wanted)
		}
	}
	script += t.repairRows(types, unfilled)
	for _, wanted := range t.Indexes {
		if !slices.ContainsFunc(indexes, func(found usertable.Index) bool { return satisfies(found, wanted) }) {
			script += wanted.Definition + "\n"
		}
	}
	if script != "" {
		return "", &MismatchError{t.Name, script}
	}
	return types[t.Columns[0].Name], nil
}

// repairRows returns the part of the script that makes sure that old and new rows are relayed, and in order.
func (t *Table) repairRows(types map[string]string, unfilled []string) (script string) {
	sequence := t.Column("sequence")
	if sequence == "" { // an inbox, whose rows the broker writes
		return ""
	}
	if types[sequence] == "" { // a new identity column is filled in physical order
		order := `"created_at", "id"`
		if types[t.Column("created_at")] == "" {
			order = `"id"`
		}
		script += `update "outbox" o set "sequence" = n.n from (select "id", row_number() over (order by ` + order + `) from "outbox") n (id, n) where o."id" = n.id;` + "\n"
	} else if slices.Contains(unfilled, sequence) {
		script += `-- Rows without "sequence" are never relayed. Make it an identity column, or map sequence to a new column.` + "\n"
	}
	if types[t.Column("state")] == "" {
		script += `-- All existing rows will be sent. To skip them, also run: update "outbox" set "state" = 'sent';` + "\n"
	} else if slices.Contains(unfilled, t.Column("state")) {
		script += `alter table "outbox" alter column "state" set default 'pending';` + "\n"
	}
	return t.SQL(script)
}

func satisfies(found, wanted usertable.Index) bool {
	lacks := slices.ContainsFunc(wanted.Columns, func(c string) bool { return !slices.Contains(found.Columns, c) })
	return !lacks && (!wanted.Unique || found.Unique && len(found.Columns) == len(wanted.Columns))
}

// Received is a row for an inbox. With Error, it is stored as dead.
type Received struct {
	Source, Key, Aggregate, EventType, Error string
	Payload                                  []byte
	Headers                                  map[string]string
}

// ErrRejected means that PostgreSQL cannot hold a row's data, such as \u0000 in jsonb.
var ErrRejected = errors.New("the inbox table cannot hold the message")

// Receive reports whether the row is new.
func (t *Table) Receive(ctx context.Context, r Received) (bool, error) {
	tag, err := t.Pool.Exec(ctx, t.SQL(sql("receive")), r.Source, r.Key, r.Aggregate, r.EventType, string(r.Payload), r.Headers, r.Error)
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok && (refused.Code[:2] == "22" || refused.Code[:2] == "54") {
		err = fmt.Errorf("%w: %s", ErrRejected, refused.Message)
	}
	return tag.RowsAffected() > 0, err
}

// Prune deletes finished rows: of an outbox if source is empty, and otherwise those of that source in an inbox.
func (t *Table) Prune(ctx context.Context, days int, source string) error {
	statement, args := "prune_outbox", []any{days}
	if source != "" {
		statement, args = "prune_inbox", append(args, source)
	}
	for {
		if tag, err := t.Pool.Exec(ctx, t.SQL(sql(statement)), args...); tag.RowsAffected() == 0 {
			return err
		}
	}
}

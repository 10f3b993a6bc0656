// Package store holds the queries of waggle.outbox and of applications' own outbox tables.
package store

import (
	"context"
	"embed"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/client"
	"waggle/internal/lib/sqlfs"
	tables "waggle/internal/lib/usertable/store"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Row is a due row.
type Row struct {
	Sequence       int64
	ID, Topic, Key string
	// Payload is nil if it is too large.
	Payload       []byte
	Headers       string
	SchemaVersion *int64
	// Claimed is set while another relay holds a lease.
	Claimed bool
	// Version is the row's xmin, which changes with every update.
	Version uint32
	ReadAt  time.Time
}

// Skip selects rows that a poll leaves out.
type Skip struct {
	Topics, Keys []string
	Sequences    []int64
}

// Table is an application's table if Own is set, and otherwise waggle.outbox.
type Table struct {
	DB  *pg.DB
	Own *tables.Table
}

func query[T any](ctx context.Context, t Table, scan pgx.RowToFunc[T], name string, args ...any) ([]T, error) {
	if t.Own == nil {
		return pg.ReadIndexed(ctx, t.DB, scan, strings.ReplaceAll(sql(name), `"rows" r`, sql("builtin_rows")+" r"), args...)
	}
	return pg.Collect(ctx, t.Own.Pool, scan, strings.ReplaceAll(sql(name), `"rows" r`, t.Own.SQL(sql("own_rows"))+" r"), args...)
}

// Pending returns the next batch in sequence order.
func (t Table) Pending(ctx context.Context, from int64, since time.Time, skip Skip) ([]*Row, error) {
	return query(ctx, t, func(row pgx.CollectableRow) (*Row, error) {
		r := new(Row)
		return r, row.Scan(&r.Sequence, &r.ID, &r.Topic, &r.Key, &r.Payload, &r.Headers, &r.SchemaVersion, &r.Claimed, &r.Version, &r.ReadAt)
	}, "pending", from, since, append([]string{}, skip.Topics...), append([]string{}, skip.Keys...), append([]int64{}, skip.Sequences...))
}

// Writers returns the open transactions that have written to the table.
func (t Table) Writers(ctx context.Context) ([]string, error) {
	if t.Own == nil {
		return query(ctx, t, pgx.RowTo[string], "writers", "waggle.outbox")
	}
	return query(ctx, t, pgx.RowTo[string], "writers", t.Own.Name)
}

// Age returns how many seconds the first due row has waited.
func (t Table) Age(ctx context.Context) (float64, error) {
	ages, err := query(ctx, t, pgx.RowTo[float64], "age")
	return slices.Max(append(ages, 0)), err
}

// Failed returns the first 1,000 rows that could not be stored.
func (t Table) Failed(ctx context.Context) ([]client.FailedOutboxRow, error) {
	return query(ctx, t, pgx.RowToStructByPos[client.FailedOutboxRow], "failed")
}

// Retry makes a failed row pending again, or all if id is empty.
func (t Table) Retry(ctx context.Context, id string) (int64, error) {
	if t.Own == nil {
		return t.write(ctx, "builtin_retry", id)
	}
	tag, err := t.Own.Pool.Exec(ctx, t.Own.SQL(sql("own_retry")), id)
	return tag.RowsAffected(), err
}

func (t Table) write(ctx context.Context, name string, args ...any) (rows int64, err error) {
	err = t.DB.Write(ctx, func(tx pg.Tx) error {
		tag, err := tx.Exec(ctx, sql(name), args...)
		rows = tag.RowsAffected()
		return err
	})
	return rows, err
}

// Take deletes rows of waggle.outbox and returns the versions of those that existed, by sequence.
func Take(ctx context.Context, tx pg.Tx, sequences []int64) (map[int64]uint32, error) {
	rows, err := tx.Query(ctx, sql("builtin_take"), sequences)
	if err != nil {
		return nil, err
	}
	versions := make(map[int64]uint32, len(sequences))
	var row Row
	_, err = pgx.ForEachRow(rows, []any{&row.Sequence, &row.Version}, func() error {
		versions[row.Sequence] = row.Version
		return nil
	})
	return versions, err
}

// Unlocked returns those of the given rows of waggle.outbox that no transaction has locked.
func (t Table) Unlocked(ctx context.Context, sequences []int64) (unlocked []int64, err error) {
	err = t.DB.Write(ctx, func(tx pg.Tx) error {
		unlocked, err = pg.Collect(ctx, tx, pgx.RowTo[int64], sql("builtin_unlocked"), sequences)
		return err
	})
	return unlocked, err
}

// Fail sets rows of waggle.outbox aside.
func (t Table) Fail(ctx context.Context, sequences []int64, message string) error {
	_, err := t.write(ctx, "builtin_fail", sequences, message)
	return err
}

// Claim is a lease on rows of an application's table. After it expires, another relay can replace its token.
type Claim struct {
	Table  *tables.Table
	IDType string
	Token  uuid.UUID
}

func (c Claim) statement(name string) string {
	return c.Table.SQL(strings.ReplaceAll(sql(name), `"ids"`, "$1::text[]::"+c.IDType+"[]"))
}

// Acquire returns the sequences of the rows that it has claimed.
func (c Claim) Acquire(ctx context.Context, ids []string, versions []uint32) ([]int64, error) {
	return pg.Collect(ctx, c.Table.Pool, pgx.RowTo[int64], c.statement("own_claim"), ids, c.Token, versions)
}

// Finish moves claimed rows to a state, or deletes them if the state is empty.
func (c Claim) Finish(ctx context.Context, ids []string, state, message string) (err error) {
	if state == "" {
		_, err = c.Table.Pool.Exec(ctx, c.statement("own_delete"), ids, c.Token)
	} else {
		_, err = c.Table.Pool.Exec(ctx, c.statement("own_finish"), ids, c.Token, state, message)
	}
	return err
}

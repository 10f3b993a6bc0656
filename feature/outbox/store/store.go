// Package store holds the queries of waggle.outbox and of applications' own outbox tables.
package store

import (
	"context"
	"embed"
	"math"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/client"
	"waggle/internal/storage/sqlfs"
	tables "waggle/internal/storage/usertable/store"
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
	// FillsBatch is set for the last row of a batch that has reached its size limit.
	FillsBatch bool
}

// Skip selects rows that a poll leaves out.
type Skip struct {
	Topics, Keys []string
	Sequences    []int64
}

// Poll says which rows to read.
type Poll struct {
	// From is the first sequence. 1 or less is no bound.
	From int64
	// Since lowers the bound to the first row that has become due after that time.
	Since time.Time
	Skip  Skip
	// SearchUpTo allows a search by due time if a walk would pass many rows up to this sequence. Zero forbids it.
	SearchUpTo int64
}

// Table is an application's table if Own is set, and otherwise waggle.outbox.
type Table struct {
	DB  *pg.DB
	Own *tables.Table
}

// statement returns a statement for this table. In it, "rows" stands for builtin_rows.sql or own_rows.sql.
func (t Table) statement(name string) string { return t.statementBy(bySequence, name) }

// statementBy also replaces "due" by the SQL of the way, and "bound" by bound.sql.
func (t Table) statementBy(w way, name string) string {
	statement := strings.ReplaceAll(sql(name), `"due" d`, sql(string(w))+" d")
	statement = strings.ReplaceAll(statement, `"bound"`, sql("bound"))

	rows := sql("builtin_rows")
	if t.Own != nil {
		rows = t.Own.SQL(sql("own_rows"))
	}
	return strings.ReplaceAll(statement, `"rows" r`, rows+" r")
}

func query[T any](ctx context.Context, t Table, scan pgx.RowToFunc[T], statement string, args ...any) ([]T, error) {
	if t.Own == nil {
		return pg.ReadIndexed(ctx, t.DB, scan, statement, args...)
	}

	var found []T
	batch := &pgx.Batch{} // one transaction
	batch.Queue(sql("own_planner"))
	batch.Queue(statement, args...).Query(func(rows pgx.Rows) (err error) {
		found, err = pgx.CollectRows(rows, scan)
		return err
	})

	conn, err := t.Own.Pool.Acquire(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Release()

	err = conn.SendBatch(ctx, batch).Close()
	return found, err
}

// Pending returns the next batch in sequence order.
func (t Table) Pending(ctx context.Context, poll Poll) ([]*Row, error) {
	if poll.From <= 1 { // a sequence may start below 1
		poll.From = math.MinInt64
	}
	w, err := t.chooseWay(ctx, poll)
	if err != nil {
		return nil, err
	}
	statement, err := t.pendingStatement(ctx, w)
	if err != nil {
		return nil, err
	}

	// A nil slice would be sent as null, which matches no row.
	topics := append([]string{}, poll.Skip.Topics...)
	keys := append([]string{}, poll.Skip.Keys...)
	sequences := append([]int64{}, poll.Skip.Sequences...)
	return query(ctx, t, scanRow, statement, poll.From, poll.Since, topics, keys, sequences)
}

// PendingStatement returns the usual SQL of Pending, which depends on the type of the payload column.
func (t Table) PendingStatement(ctx context.Context) (string, error) {
	return t.pendingStatement(ctx, bySequence)
}

func (t Table) pendingStatement(ctx context.Context, w way) (string, error) {
	format := "text"
	if t.Own != nil {
		layout, err := t.Own.Layout(ctx)
		if err != nil {
			return "", err
		}
		if layout.Columns[t.Own.Column("payload")].Type == "bytea" {
			format = "bytea"
		}
	}
	return strings.ReplaceAll(t.statementBy(w, "pending"), "{format}", format), nil
}

func scanRow(row pgx.CollectableRow) (*Row, error) {
	r := new(Row)
	err := row.Scan(&r.Sequence, &r.ID, &r.Topic, &r.Key, &r.Payload, &r.Headers, &r.SchemaVersion, &r.Claimed,
		&r.Version, &r.ReadAt, &r.FillsBatch)
	return r, err
}

// Last returns the highest sequence above after among the rows that a poll may pass, due or not, or zero.
func (t Table) Last(ctx context.Context, after int64) (int64, error) {
	return t.sequence(ctx, "last_walked", after)
}

func (t Table) sequence(ctx context.Context, name string, args ...any) (int64, error) {
	last, err := query(ctx, t, pgx.RowTo[int64], t.statement(name), args...)
	if err != nil {
		return 0, err
	}
	return last[0], nil
}

// Writers returns the open transactions that have written to the table.
func (t Table) Writers(ctx context.Context) ([]string, error) {
	if t.Own == nil {
		return query(ctx, t, pgx.RowTo[string], sql("writers"), t.builtInName())
	}
	return query(ctx, t, pgx.RowTo[string], sql("writers"), t.Own.Name)
}

// Age returns how many seconds the first due row has waited. If there seems to be none, it returns the error of Check,
// so that no broker shows a table as empty whose rows it cannot see.
func (t Table) Age(ctx context.Context) (float64, error) {
	age, err := t.readAge(ctx)
	if err != nil || age > 0 {
		return age, err
	}

	err = t.Check(ctx, false)
	if ctx.Err() != nil { // the age has been read, and the next call checks again
		return 0, nil
	}
	return 0, err
}

// Failed returns the first 1,000 rows that could not be stored.
func (t Table) Failed(ctx context.Context) ([]client.FailedOutboxRow, error) {
	return query(ctx, t, pgx.RowToStructByPos[client.FailedOutboxRow], t.statement("failed"))
}

// Retry makes a failed row pending again, or all if id is empty.
func (t Table) Retry(ctx context.Context, id string) (int64, error) {
	if t.Own == nil {
		return t.write(ctx, "builtin_retry", id)
	}
	tag, err := t.Own.Pool.Exec(ctx, t.Own.SQL(sql("own_retry")), id)
	if err == nil && tag.RowsAffected() == 0 { // an earlier attempt may have done it
		err = pg.SettleIn(ctx, t.Own.Pool)
	}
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

// QueueTake adds the deletion of rows of waggle.outbox to a batch. Sending it fills the result with the versions of
// those that existed, by sequence.
func QueueTake(batch *pgx.Batch, sequences []int64) map[int64]uint32 {
	versions := make(map[int64]uint32, len(sequences))
	batch.Queue(sql("builtin_take"), sequences).Query(func(rows pgx.Rows) error {
		var row Row
		_, err := pgx.ForEachRow(rows, []any{&row.Sequence, &row.Version}, func() error {
			versions[row.Sequence] = row.Version
			return nil
		})
		return err
	})
	return versions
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
func (c Claim) Acquire(ctx context.Context, ids []string, sequences []int64, versions []uint32) ([]int64, error) {
	return pg.Collect(ctx, c.Table.Pool, pgx.RowTo[int64], c.statement("own_claim"), ids, c.Token, versions, sequences)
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

package outbox

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/client"
	"waggle/client/internal/taskhook"
	"waggle/client/task"
	"waggle/internal/domain/taskinfo"
)

// The inserts name only columns that both the built-in table and that of `waggle outbox ddl` have.
const (
	insertJob = `insert into %s (id, topic, key, payload, headers)
values ($1::text::uuid, $2, nullif($3, ''), $4::text::json, $5::text::jsonb)`
	insertDelayedJob = `insert into %s (id, topic, key, payload, headers, scheduled_at)
values ($1::text::uuid, $2, nullif($3, ''), $4::text::json, $5::text::jsonb,
  clock_timestamp() + $6::bigint * interval '1 microsecond')`

	ownTableRemedy = "create a table with `waggle outbox ddl`, list it in the connectors file, " +
		"and name it in task.Config.Outbox"
)

// Task sends the jobs of a task in the application's transaction, through its app's middleware. It needs no broker, and
// returns no handles. The table is the app's task.Config.Outbox, or else the built-in one.
//
// A job with task.WithDelay waits in the table, and cannot be found or cancelled until it is due. task.WithUnique and
// task.WithDebounce are refused with client.ErrInvalid: send a plain job whose handler submits the other.
type Task[A, R any] struct {
	task *task.Task[A, R]
	// ownTable is empty for the built-in outbox, which the stream names.
	ownTable string
	stream   Stream[json.RawMessage]
}

// ForTask returns the sender for a task.
func ForTask[A, R any](t *task.Task[A, R]) Task[A, R] {
	return Task[A, R]{task: t, ownTable: taskhook.Describe(t).Outbox}
}

// InSchema is Stream.InSchema. It replaces the app's own table.
func (t Task[A, R]) InSchema(schema string) Task[A, R] {
	t.ownTable = ""
	t.stream = t.stream.InSchema(schema)
	return t
}

// Send inserts a job, which runs if the transaction commits.
func (t Task[A, R]) Send(ctx context.Context, tx pgx.Tx, args A, options ...task.SendOption) error {
	return t.send(ctx, args, options, func(ctx context.Context, statement string, values ...any) error {
		_, err := tx.Exec(ctx, statement, values...)
		return err
	})
}

// SendSQL is Send for database/sql.
func (t Task[A, R]) SendSQL(ctx context.Context, tx *sql.Tx, args A, options ...task.SendOption) error {
	return t.send(ctx, args, options, func(ctx context.Context, statement string, values ...any) error {
		_, err := tx.ExecContext(ctx, statement, values...)
		return err
	})
}

// execute runs a statement in the application's transaction.
type execute func(ctx context.Context, statement string, values ...any) error

func (t Task[A, R]) send(ctx context.Context, args A, options []task.SendOption, exec execute) error {
	if t.stream.badSchema != nil {
		return t.stream.badSchema
	}

	job := t.task.Job(args, options...).Raw()
	return taskhook.SendToOutbox(ctx, job, func(ctx context.Context, item client.Item) error {
		return t.insert(ctx, item, exec)
	})
}

func (t Task[A, R]) insert(ctx context.Context, item client.Item, exec execute) error {
	table := t.stream.schema.Table("outbox")
	remedy := builtInRemedy + "; or " + ownTableRemedy
	if t.ownTable != "" {
		table = pgx.Identifier(strings.Split(t.ownTable, ".")).Sanitize()
		remedy = ownTableRemedy
	}

	if item.Delay > 0 {
		item.Headers = maps.Clone(item.Headers)
		item.Headers[taskinfo.DelayHeader] = strconv.FormatInt((item.Delay + time.Millisecond - 1).Milliseconds(), 10)
	}

	headers, _ := json.Marshal(item.Headers) // only strings
	statement := insertJob
	values := []any{item.TransactionID, item.Queue, item.Key, string(item.Payload), string(headers)}
	if item.Delay > 0 {
		statement = insertDelayedJob
		values = append(values, item.Delay.Microseconds())
	}

	err := exec(ctx, fmt.Sprintf(statement, table), values...)
	return withRemedy(err, remedy)
}

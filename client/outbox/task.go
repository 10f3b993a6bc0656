package outbox

import (
	"context"
	"database/sql"
	"encoding/json"

	"github.com/jackc/pgx/v5"

	"waggle/client"
	"waggle/client/internal/taskhook"
	"waggle/client/task"
)

// Task sends the jobs of a task in the application's transaction, through its app's middleware. It needs no broker, and
// returns no handles. It refuses task.WithDelay, task.WithUnique and task.WithDebounce with client.ErrInvalid.
type Task[A, R any] struct {
	task   *task.Task[A, R]
	stream Stream[json.RawMessage]
}

// ForTask returns the sender for a task.
func ForTask[A, R any](t *task.Task[A, R]) Task[A, R] {
	return Task[A, R]{task: t, stream: NewStream[json.RawMessage]("")} // each job names its queue
}

// InSchema is Stream.InSchema.
func (t Task[A, R]) InSchema(schema string) Task[A, R] {
	t.stream = t.stream.InSchema(schema)
	return t
}

// Send inserts a job, which runs if the transaction commits.
func (t Task[A, R]) Send(ctx context.Context, tx pgx.Tx, args A, options ...task.SendOption) error {
	job := t.task.Job(args, options...).Raw()
	return taskhook.SendToOutbox(ctx, job, func(ctx context.Context, item client.Item) error {
		return t.stream.Send(ctx, tx, item.Payload, asItem(item))
	})
}

// SendSQL is Send for database/sql.
func (t Task[A, R]) SendSQL(ctx context.Context, tx *sql.Tx, args A, options ...task.SendOption) error {
	job := t.task.Job(args, options...).Raw()
	return taskhook.SendToOutbox(ctx, job, func(ctx context.Context, item client.Item) error {
		return t.stream.SendSQL(ctx, tx, item.Payload, asItem(item))
	})
}

func asItem(item client.Item) client.SendOption { return func(sent *client.Item) { *sent = item } }

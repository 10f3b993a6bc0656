// Package outbox sends messages in the application's own transaction, through the table waggle.outbox.
//
//	orders := outbox.NewStream[Order]("orders")
//	err := orders.Send(ctx, tx, order, client.WithKey(order.Customer))
package outbox

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/client"
)

const insert = `insert into waggle.outbox (id, topic, key, payload, headers, schema_version)
values ($1::text::uuid, $2, nullif($3, ''), $4::text::json, nullif($5, 'null')::jsonb, nullif($6::bigint, 0))`

// Stream sends values of type T to one queue. It takes the options of client.Stream, except WithPartition,
// WithDelay and WithDeliverAt. A transaction ID must be a UUID.
type Stream[T any] struct{ encoder *client.Stream[T] }

// NewStream returns a stream. The options apply to all its messages.
func NewStream[T any](queue string, options ...client.SendOption) Stream[T] {
	return Stream[T]{client.NewStream[T](nil, queue, options...)}
}

// Send inserts a message, which is delivered if the transaction commits.
func (s Stream[T]) Send(ctx context.Context, tx pgx.Tx, value T, options ...client.SendOption) error {
	args, err := s.arguments(ctx, value, options)
	if err == nil {
		_, err = tx.Exec(ctx, insert, args...)
	}
	return err
}

// SendSQL is Send for database/sql.
func (s Stream[T]) SendSQL(ctx context.Context, tx *sql.Tx, value T, options ...client.SendOption) error {
	args, err := s.arguments(ctx, value, options)
	if err == nil {
		_, err = tx.ExecContext(ctx, insert, args...)
	}
	return err
}

func (s Stream[T]) arguments(ctx context.Context, value T, options []client.SendOption) ([]any, error) {
	item, err := s.encoder.Item(ctx, value, options...)
	id := cmp.Or(item.TransactionID, uuid.NewString())
	if item.Partition != "" || uuid.Validate(id) != nil {
		return nil, fmt.Errorf("%w: an outbox message takes a key instead of a partition, and a UUID as its transaction ID", client.ErrInvalid)
	}
	if item.Delay != 0 || !item.DeliverAt.IsZero() {
		return nil, fmt.Errorf("%w: an outbox message cannot have a delay; use a client.Stream", client.ErrInvalid)
	}
	headers, _ := json.Marshal(item.Headers) // only strings
	return []any{id, item.Queue, item.Key, string(item.Payload), string(headers), int64(item.SchemaVersion)}, err
}

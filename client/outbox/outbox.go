// Package outbox sends messages in the application's own transaction, through the table waggle.outbox.
//
//	orders := outbox.NewStream[Order]("orders")
//	err := orders.Send(ctx, tx, order, client.WithKey(order.Customer))
//
// For brokers that run with --schema, see [Stream.InSchema]. For the jobs of a task, see [ForTask].
package outbox

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/client"
	"waggle/internal/storage/namespace"
)

const insert = `insert into waggle.outbox (id, topic, key, payload, headers, schema_version)
values ($1::text::uuid, $2, nullif($3, ''), $4::text::json, nullif($5, 'null')::jsonb, nullif($6::bigint, 0))`

const (
	// undefinedTable is the SQLSTATE of a missing table, also if its schema is missing.
	undefinedTable = "42P01"
	builtInRemedy  = "use the brokers' database, and InSchema if they run with --schema"
)

// Stream sends values of type T to one queue. It takes the options of client.Stream, except WithPartition,
// WithDelay and WithDeliverAt. A transaction ID must be a UUID.
type Stream[T any] struct {
	encoder *client.Stream[T]
	schema  namespace.Name
	// badSchema is why InSchema refused its name.
	badSchema error
}

// NewStream returns a stream. The options apply to all its messages.
func NewStream[T any](queue string, options ...client.SendOption) Stream[T] {
	return Stream[T]{encoder: client.NewStream[T](nil, queue, options...)}
}

// InSchema returns a stream that inserts into the outbox of the installation in a PostgreSQL schema. The default is
// "waggle". If the name is invalid, every send fails with client.ErrInvalid.
func (s Stream[T]) InSchema(schema string) Stream[T] {
	name, err := namespace.Parse(schema)
	if err != nil {
		err = fmt.Errorf("%w: schema %q %w", client.ErrInvalid, schema, err)
	}

	s.schema, s.badSchema = name, err
	return s
}

// Send inserts a message, which is delivered if the transaction commits.
func (s Stream[T]) Send(ctx context.Context, tx pgx.Tx, value T, options ...client.SendOption) error {
	args, err := s.arguments(ctx, value, options)
	if err == nil {
		_, err = tx.Exec(ctx, s.schema.SQL(insert), args...)
	}
	return withRemedy(err, builtInRemedy)
}

// SendSQL is Send for database/sql.
func (s Stream[T]) SendSQL(ctx context.Context, tx *sql.Tx, value T, options ...client.SendOption) error {
	args, err := s.arguments(ctx, value, options)
	if err == nil {
		_, err = tx.ExecContext(ctx, s.schema.SQL(insert), args...)
	}
	return withRemedy(err, builtInRemedy)
}

// withRemedy explains the error of an insert if its table is missing. The errors of pgx and lib/pq have SQLState.
func withRemedy(err error, remedy string) error {
	type databaseError interface {
		error
		SQLState() string
	}
	if failure, ok := errors.AsType[databaseError](err); ok && failure.SQLState() == undefinedTable {
		return fmt.Errorf("the outbox table is not in the transaction's database; %s: %w", remedy, err)
	}
	return err
}

func (s Stream[T]) arguments(ctx context.Context, value T, options []client.SendOption) ([]any, error) {
	if s.badSchema != nil {
		return nil, s.badSchema
	}

	item, err := s.encoder.Item(ctx, value, options...)
	id := cmp.Or(item.TransactionID, uuid.NewString())
	if item.Partition != "" || uuid.Validate(id) != nil {
		return nil, fmt.Errorf("%w: an outbox message takes a key instead of a partition, and a UUID as its transaction ID", client.ErrInvalid)
	}
	if item.Delay != 0 || !item.DeliverAt.IsZero() {
		return nil, fmt.Errorf("%w: an outbox message cannot have a delay; use a client.Stream", client.ErrInvalid)
	}
	if item.Bytes != nil || item.Wire != nil {
		return nil, fmt.Errorf("%w: an outbox message is JSON, without Bytes or Wire; use a client.Stream",
			client.ErrInvalid)
	}
	headers, _ := json.Marshal(item.Headers) // only strings
	return []any{id, item.Queue, item.Key, string(item.Payload), string(headers), int64(item.SchemaVersion)}, err
}

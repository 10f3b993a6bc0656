package store

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/storage/usertable"
	"waggle/internal/storage/usertable/inspect"
)

// Received is a row for an inbox. With Error, it is stored as dead.
type Received struct {
	Source, Key, Aggregate, EventType, Error string
	Payload                                  []byte
	Headers                                  map[string]string
	// CorrelationID is the result of the function CorrelationID. If it is empty, the row gets a random one.
	CorrelationID string
}

// ErrRejected means that PostgreSQL cannot hold a row's data, such as \u0000 in jsonb.
var ErrRejected = errors.New("the inbox table cannot hold the message")

// Receive reports whether the row is new. A dead row is stored even if its keys do not fit their columns.
func (t *Table) Receive(ctx context.Context, r Received) (bool, error) {
	layout, err := t.Layout(ctx)
	if err != nil {
		return false, err
	}

	isNew, err := t.insert(ctx, layout, r)
	if _, refused := errors.AsType[*pgconn.PgError](err); !refused {
		return isNew, err
	}

	// The table may have been altered.
	layout, problem := t.Check(ctx)
	if layout == nil {
		return false, problem
	}
	isNew, err = t.insert(ctx, layout, r)
	if isDataError(err) && r.Error != "" {
		isNew, err = t.insert(ctx, layout, t.withoutKeys(layout, r))
	}
	return isNew, explain(err, problem)
}

func (t *Table) insert(ctx context.Context, layout *Layout, r Received) (bool, error) {
	// This would refuse every message, so it must not pass for the fault of one.
	if source := layout.Columns[t.Column("source")]; source.Fit(r.Source) != r.Source {
		const format = "column %s of table %s is too short for the name %q; change its type to text"
		return false, fmt.Errorf(format, usertable.Quote(t.Column("source")), t.Name, r.Source)
	}

	lastError := layout.Columns[t.Column("last_error")].Fit(r.Error)
	args := []any{r.Source, r.Key, r.Aggregate, r.EventType, string(r.Payload), r.Headers, lastError}

	columns, values := t.unfilled(layout)
	if column := layout.Columns[t.Column("correlation_id")]; column.takesCorrelationID() {
		args = append(args, column.fitCorrelationID(r.CorrelationID))
		columns += `"correlation_id",`
		values += fmt.Sprintf("$%d::text::%s,", len(args), column.Type)
	}
	statement := strings.NewReplacer(
		"{unfilled columns}", columns,
		"{unfilled values}", values,
		"{aggregate type}", layout.Columns[t.Column("aggregate_id")].Type,
	).Replace(sql("receive"))

	tag, err := t.Pool.Exec(ctx, t.SQL(statement), args...)
	return tag.RowsAffected() > 0, err
}

// unfilled returns the columns that the table does not fill itself, and their values. Each is followed by a comma.
func (t *Table) unfilled(layout *Layout) (columns, values string) {
	if !layout.Columns[t.Column("id")].isInteger() {
		columns, values = `"id",`, "gen_random_uuid(),"
	}
	if !layout.Columns[t.Column("scheduled_at")].Filled {
		columns, values = columns+`"scheduled_at",`, values+"now(),"
	}
	if !layout.Columns[t.Column("attempt")].Filled {
		columns, values = columns+`"attempt",`, values+"0,"
	}
	if layout.Columns[t.Column("updated_at")].takesTime() { // its default may be null, or the transaction's start
		columns, values = columns+`"updated_at",`, values+"clock_timestamp(),"
	}
	return columns, values
}

// withoutKeys moves a dead row's keys into its error. Its new key is derived from the old one, so that a redelivery is
// still a duplicate.
func (t *Table) withoutKeys(layout *Layout, r Received) Received {
	r.Error += fmt.Sprintf(" (idempotency key %.200q, aggregate %.200q, event type %.200q)",
		r.Key, r.Aggregate, r.EventType)
	r.Aggregate, r.EventType = "", ""

	digest := sha256.Sum256([]byte(r.Key))
	column := layout.Columns[t.Column("idempotency_key")]
	r.Key = column.Fit(uuid.UUID(digest[:16]).String())
	if column.isInteger() { // negative, to stay clear of real keys
		bits := map[string]int{"smallint": 15, "integer": 31, "bigint": 63}[column.Type]
		r.Key = "-" + strconv.FormatUint(binary.BigEndian.Uint64(digest[:])>>(64-bits), 10)
	}
	return r
}

// isDataError recognizes the classes "data exception" and "program limit exceeded". An exhausted sequence is in the
// first, but refuses every message.
func isDataError(err error) bool {
	const sequenceExhausted = "2200H"

	refused, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || refused.Code == sequenceExhausted {
		return false
	}
	return strings.HasPrefix(refused.Code, "22") || strings.HasPrefix(refused.Code, "54")
}

// explain classifies the error of an insert, and adds the remedy if the check has found one.
func explain(err, problem error) error {
	refused, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return err
	}
	if isDataError(err) {
		return fmt.Errorf("%w: %s", ErrRejected, refused.Message)
	}
	if _, found := errors.AsType[*inspect.Problem](problem); found {
		return fmt.Errorf("%w: %w", err, problem)
	}
	return err
}

package store

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	tables "waggle/internal/storage/usertable/store"
	"waggle/pg"
)

// ReplayHeader is a stored format: the member of a row's headers that holds the ID of its latest replay. No other
// column keeps a value through claims, failures and retries, also by older brokers.
const ReplayHeader = "waggle-outbox-replay"

// Replay selects sent rows of an application's table. A filter with its zero value selects all.
type Replay struct {
	Table  *tables.Table
	Layout *tables.Layout
	// ID is written into the rows. Those that have it already are not selected.
	ID     uuid.UUID
	RowIDs []string
	// Topic is a regular expression of PostgreSQL.
	Topic        string
	Since, Until time.Time
}

// Span is a range of sequences. It includes both ends.
type Span struct{ First, Last int64 }

// RowKey identifies a row.
type RowKey struct {
	ID       string
	Sequence int64
}

// sentRow is a locked row. Headers is nil if they are too large.
type sentRow struct {
	ID       string
	Sequence int64
	Headers  *string
}

func (r Replay) statement(name string) string {
	typeOf := func(column string) string { return r.Layout.Columns[r.Table.Column(column)].Type }

	text := strings.ReplaceAll(sql(name), "{rows}", sql("replay_rows"))
	text = strings.ReplaceAll(text, `"ids"`, "$1::text[]::"+typeOf("id")+"[]")
	text = strings.ReplaceAll(text, "{headers type}", typeOf("headers"))
	return r.Table.SQL(text)
}

// filter returns the arguments of replay_rows.sql.
func (r Replay) filter() []any {
	args := []any{nil, r.Topic, nil, nil, ""}
	if len(r.RowIDs) > 0 {
		args[0] = r.RowIDs
	}
	if !r.Since.IsZero() {
		args[2] = r.Since
	}
	if !r.Until.IsZero() {
		args[3] = r.Until
	}
	if r.ID != uuid.Nil {
		args[4] = r.ID.String()
	}
	return args
}

// Count returns the number of selected rows, and the span of their sequences.
func (r Replay) Count(ctx context.Context) (count int64, span Span, err error) {
	row := r.Table.Pool.QueryRow(ctx, r.statement("replay_count"), r.filter()...)
	err = row.Scan(&count, &span.First, &span.Last)
	return count, span, err
}

// List returns the first selected rows of a span, in sequence order. It reads the whole table unless an index has the
// sequences of sent rows.
func (r Replay) List(ctx context.Context, span Span, limit int) ([]RowKey, error) {
	args := append(r.filter(), span.First, span.Last, limit)
	return pg.Collect(ctx, r.Table.Pool, pgx.RowToStructByPos[RowKey], r.statement("replay_list"), args...)
}

// Reset makes those of the rows pending that are still sent, in one transaction. It skips a row whose headers cannot
// take the replay's ID.
func (r Replay) Reset(ctx context.Context, keys []RowKey) (reset, skipped int, err error) {
	tx, err := r.Table.Pool.BeginTx(ctx, pgx.TxOptions{IsoLevel: pgx.ReadCommitted})
	if err != nil {
		return 0, 0, err
	}
	defer func() { _ = tx.Rollback(ctx) }() // fails after the commit

	rows, err := r.lock(ctx, tx, keys)
	if err != nil {
		return 0, 0, err
	}

	var ids, headers []string
	var sequences []int64
	for _, row := range rows {
		if marked, ok := r.mark(row.Headers); ok {
			ids = append(ids, row.ID)
			sequences = append(sequences, row.Sequence)
			headers = append(headers, marked)
		}
	}

	tag, err := tx.Exec(ctx, r.statement("replay_reset"), ids, sequences, headers)
	if err != nil {
		return 0, 0, err
	}
	return int(tag.RowsAffected()), len(rows) - len(ids), tx.Commit(ctx)
}

// Settle waits until the synchronous standbys have the rows that an earlier attempt of the replay has reset.
func (r Replay) Settle(ctx context.Context) error { return pg.SettleIn(ctx, r.Table.Pool) }

func (r Replay) lock(ctx context.Context, tx pgx.Tx, keys []RowKey) ([]sentRow, error) {
	if _, err := tx.Exec(ctx, sql("replay_begin")); err != nil {
		return nil, err
	}

	ids := make([]string, len(keys))
	sequences := make([]int64, len(keys))
	for i, key := range keys {
		ids[i], sequences[i] = key.ID, key.Sequence
	}
	return pg.Collect(ctx, tx, pgx.RowToStructByPos[sentRow], r.statement("replay_lock"), ids, sequences, r.ID.String())
}

// mark adds the replay's ID to headers. It fails unless they are empty, null or an object.
func (r Replay) mark(headers *string) (string, bool) {
	if headers == nil {
		return "", false
	}

	var members map[string]json.RawMessage
	if *headers != "" && json.Unmarshal([]byte(*headers), &members) != nil {
		return "", false
	}
	if members == nil {
		members = map[string]json.RawMessage{}
	}

	members[ReplayHeader] = json.RawMessage(`"` + r.ID.String() + `"`)

	var marked strings.Builder
	encoder := json.NewEncoder(&marked)
	encoder.SetEscapeHTML(false) // that could grow the headers beyond what the next replay takes
	err := encoder.Encode(members)
	return strings.TrimSpace(marked.String()), err == nil
}
